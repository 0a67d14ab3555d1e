// What Trilha records of a transaction: its running statements, its failure, and the callbacks for after its commit.
import { TrilhaError, ignore } from '../foundation/errors.js';
import type { Connection } from './connection.js';
import { inDialect } from './dialects.js';
import { workingScope } from './scope.js';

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
  connection?: Connection;
  /** An enqueue has succeeded, so the commit waits for a standby by itself, also if a savepoint has undone it. */
  hasWritten?: boolean;
  /** Until the first enqueue of a transaction that has an open pipeline and no handler's snapshot. */
  mayLease?: boolean;
  leases?: {
    /** The statement that must precede COMMIT, if any. */
    beforeCommit(): string | undefined;
    /** Only the first call counts. `answer` is the `lease` of LAST_STATEMENT, if that was sent with COMMIT. */
    end(outcome: 'committed' | 'unknown' | 'rolled back', answer?: string | null): void;
  };
  /** Only in an inbox's own transaction: the id of the one that has its new row. */
  inbox?: { xid?: string };
}

/** @internal By the transaction's key. */
export const watches = new WeakMap<object, Watch>();

/** @internal */
export const newWatch = (): Watch => ({ pending: undefined, failure: undefined, callbacks: [], wakes: new Set() });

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

/** @internal */
export async function addCallback(watch: Watch, connection: Connection, callback: () => unknown): Promise<void> {
  const entry = { run: callback, previous: 0 };
  const number = watch.callbacks.push(entry);
  await enlist(watch, async () => {
    entry.previous = await inDialect('afterCommit', connection, (dialect) => dialect.addCallback(connection, number));
  });
}

/** @internal An ORM takes the end of a transaction that has joined another for a commit. Its `hook` waits for the real one. */
export function atRealCommit(root: object, hook: () => unknown): unknown {
  const watch = workingScope(root)?.watch;
  return watch?.connection ? addCallback(watch, watch.connection, hook) : hook();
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
      dialect.beforeCommit(connection, marked, watch.connection !== undefined, watch.inbox?.xid),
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
