// What Trilha records of a transaction: its running statements, its failure, and the callbacks for after its commit.
import { TrilhaError, invalidArgument } from '../foundation/errors.js';
import { type Connection, connectionOf } from '../client/adapters.js';
import { inDialect } from './dialects.js';
import { currentMockTransaction } from '../testing/mock-transaction.js';
import type { PgPipeline } from '../driver/pg/pipeline.js';
import { Scope, openScope } from './scope.js';
import type { StandbyWait } from './standby.js';

/** @internal */
export interface Watch {
  /** Settles when all of Trilha's statements so far have. */
  pending: Promise<unknown> | undefined;
  failure: TrilhaError | undefined;
  /** By number, from 1. `previous` is the last callback that was not rolled back when this one was added. */
  callbacks: { run: () => unknown; previous: number }[];
  /** Run after the commit whatever savepoints were undone. */
  wakes: Set<() => void>;
  /** Only in a transaction that Trilha began. */
  standby?: StandbyWait;
  pipeline?: PgPipeline;
}

/** @internal By the transaction's key. */
export const watches = new WeakMap<object, Watch>();

/** @internal */
export const scopeWatches = new WeakMap<Scope, Watch>();

/** @internal */
export const newWatch = (): Watch => ({ pending: undefined, failure: undefined, callbacks: [], wakes: new Set() });

const ignore = (): void => undefined;

/** @internal Queues `step` behind Trilha's other statements. transaction() reports a failure that nobody awaits. */
export function enlist<T>(watch: Watch, step: () => Promise<T>): Promise<T> {
  const result = watch.pending === undefined ? step() : watch.pending.then(step);
  const pending = result
    .then(ignore, (error) => {
      if (error?.code !== 'TRANSACTION_ABORTED') watch.failure = error;
    })
    .then(() => {
      if (watch.pending === pending) watch.pending = undefined;
    });
  watch.pending = pending;
  return result;
}

/** @internal Returns false if transaction() did not begin it. Otherwise `wake` runs after the commit. */
export function wakeAfterCommit(connection: Connection, wake: () => void): boolean {
  const [watch, scope] = [watches.get(connection.key), openScope()];
  (watch ?? (scope && scopeWatches.get(scope)))?.wakes.add(wake);
  return watch !== undefined;
}

/**
 * Calls `callback` after the commit of a transaction(), and never after a rollback, also not of a savepoint.
 *
 * Callbacks run in order, before transaction() resolves. A crash loses them: use the outbox for what must happen.
 * Their errors do not undo the commit. In an ambient transaction, transaction() must have begun the outermost one.
 * With Prisma 8, pass the outermost `tx`. A query function has no afterCommit().
 */
export async function afterCommit(tx: object, callback: () => unknown): Promise<void> {
  if (typeof callback !== 'function') throw invalidArgument('afterCommit takes a function');
  const mock = currentMockTransaction();
  if (mock?.state === 'open') return void mock.callbacks.push(callback);
  const connection = connectionOf(tx);
  const watch = watches.get(connection.key);
  if (watch === undefined)
    throw invalidArgument(
      "afterCommit needs the tx of a running transaction(db, work): an ORM's own transaction, or that of @Transactional(), does not report its commit",
    );
  const entry = { run: callback, previous: 0 };
  const number = watch.callbacks.push(entry);
  await enlist(watch, async () => {
    entry.previous = await inDialect('afterCommit', connection, (dialect) => dialect.addCallback(connection, number));
  });
}

/** @internal Makes a transaction of inbox.process() fail if `xid` is rolled back before its end. It may replace another. */
export function expectCommit(tx: object, xid: string, replaces = false): void {
  const pipeline = watches.get(connectionOf(tx).key)?.pipeline;
  if (pipeline && (replaces || pipeline.xid === undefined)) pipeline.xid = xid;
}

/** @internal Adds the failure that aborted the transaction. */
export function withCause(error: TrilhaError, { failure }: Watch): TrilhaError {
  const { code, kind, message, sqlstate } = error;
  if (code !== 'TRANSACTION_ABORTED' || failure === undefined) return error;
  return new TrilhaError(
    { code, kind, sqlstate, retriable: failure.retriable, message: `${message}; ${failure.message}` },
    { cause: failure },
  );
}

/** @internal Returns the number of the last callback that was not rolled back. It fails in an aborted transaction, whose COMMIT would not. */
export async function checkBeforeCommit(connection: Connection, watch: Watch): Promise<number> {
  const marked = watch.callbacks.length > 0 || watch.failure !== undefined;
  try {
    return await inDialect('the commit', connection, (dialect) =>
      dialect.beforeCommit(connection, marked, watch.standby, watch.pipeline?.xid),
    );
  } catch (error) {
    throw withCause(error as TrilhaError, watch);
  }
}

/** @internal */
export function survivingCallbacks(watch: Watch, last: number): (() => unknown)[] {
  const survivors = [];
  for (let entry = watch.callbacks[last - 1]; entry !== undefined; entry = watch.callbacks[entry.previous - 1])
    survivors.push(entry.run);
  return survivors.reverse();
}
