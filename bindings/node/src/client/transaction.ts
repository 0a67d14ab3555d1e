// Transactions that Trilha watches: they never report a commit that did not happen, and they run callbacks after it.
import { guardConnection } from '../driver/pg/guard.js';
import { connectionIn } from '../driver/pg/join.js';
import { PgPipeline, pipelines } from '../driver/pg/pipeline.js';
import { databaseError, isDatabaseError } from '../foundation/database-errors.js';
import { type TrilhaError, ignore, invalidArgument } from '../foundation/errors.js';
import { type OptionNames, refuseUnknownOptions } from '../foundation/options.js';
import { completeQueries, completionOf } from '../handlers/completion.js';
import { awaitEndOfLeft } from '../transaction/deadlock.js';
import { inDialect } from '../transaction/dialects.js';
import { partsAround } from '../transaction/guest.js';
import { requireLevel } from '../transaction/isolation.js';
import { inSavepoint, requireParent } from '../transaction/nested.js';
import type { TransactionOptions, Work } from '../transaction/options.js';
import { type IsolationRule, Scope, endedError, enter, frameOn } from '../transaction/scope.js';
import { StandbyWait } from '../transaction/standby.js';
import {
  type Watch,
  addCallback,
  checkBeforeCommit,
  newWatch,
  survivingCallbacks,
  watches,
  withCause,
} from '../transaction/watch.js';
import { type TransactionOf, isRunner } from './adapters.js';
import { ambientTransaction, noteAmbientSource } from './ambient.js';
import { adopt, begin, beginJoined, checkBegin } from './begin.js';
import { adapterOf, behindRunner, connectionOf, dialectOf, isTransaction, poolOf, rootOf } from './database.js';
import { requireJoining } from './join-trial.js';
import { commitIsChecked, guardClient, preventCommit, queueOf, queues } from './run-statement.js';

export interface WatchedTransactionOptions extends TransactionOptions {
  /** Receives what an afterCommit() callback throws. Default: a process warning. */
  onAfterCommitError?: (error: unknown) => void;
}

/** @internal */
export const TRANSACTION_OPTIONS: OptionNames<WatchedTransactionOptions> = {
  isolationLevel: true,
  timeoutMs: true,
  maxWaitMs: true,
  join: true,
  onAfterCommitError: true,
};

/** @internal What the transaction of a handler or an inbox has. Its work may be repeated. */
export interface Attempt {
  pipeline?: PgPipeline;
  level?: IsolationRule;
}

/** @internal testOutbox() sets these. Each returns nothing for a real client or transaction. */
export const mocks: {
  transaction?<R>(db: object, work: (tx: never) => R | PromiseLike<R>): Promise<R> | undefined;
  callbacks?(): (() => unknown)[] | undefined;
} = {};

/** The scopes around work in transactions that others began, by the transaction's key. */
const adopted = new WeakMap<object, Scope>();

/** It would run after the commit, and belongs to the caller, for whom it may never end. */
function refuseObservable(): never {
  throw invalidArgument(
    'the work of a transaction() returned an Observable, which would not run in that transaction: await lastValueFrom() inside, or create the Observable afterwards',
  );
}

const flush = (tx: object): unknown => adapterOf(tx).flush?.(tx);

async function completed<R>(tx: object, work: () => R | PromiseLike<R>): Promise<R> {
  adapterOf(tx).observe?.(tx);
  const result = await completeQueries(await work(), refuseObservable);
  await flush(tx);
  return result;
}

/** @internal Runs the application's part of the open transaction `tx`. What it runs on the client `db` may join `tx`. */
export async function runWork<R>(
  db: object,
  tx: object,
  work: () => R | PromiseLike<R>,
  { join }: TransactionOptions,
): Promise<R> {
  const complete = (): Promise<R> => completed(tx, work);
  const { key, dialect } = connectionOf(tx);
  const client = behindRunner(db);
  if (join === false || dialect === 'unknown' || watches.has(key)) return complete();
  if (frameOn(rootOf(tx)) || frameOn(poolOf(client))) return complete();
  guardClient(tx, true);
  for (let other = adopted.get(key); other !== undefined; other = adopted.get(key)) {
    if (other.state === 'open') return other.track(enter({ scope: other, inWork: true }, complete));
    await other.ended;
  }
  const scope = new Scope(rootOf(tx));
  adopted.set(key, scope);
  scope.atEnd(() => adopted.delete(key));
  return scope.run(async () => {
    await adopt(scope, client, tx);
    const { savepoints } = scope;
    const result = await scope.open(tx, complete);
    await savepoints?.inTurn(() => savepoints.restoreSettings());
    return result;
  });
}

function warn(error: unknown): void {
  const { message } = isDatabaseError(error) ? databaseError('a statement', error) : (Object(error) as Error);
  process.emitWarning(`an afterCommit callback failed: ${message ?? String(error)}`, { code: 'TRILHA_AFTER_COMMIT' });
}

/**
 * Runs `work` in a transaction of a client of pg, Prisma, TypeORM, Drizzle, MikroORM, Kysely, Knex, Sequelize or
 * adaptClient(), or of a database of better-sqlite3, libsql or node:sqlite. On SQLite, the transactions of one file run one at a time.
 * What `work` runs on that client or its repositories joins the transaction, unless it is in allowSeparateCommit() or `join` is false.
 *
 * Inside another transaction() it is a savepoint, under that one's time limit and `onAfterCommitError`. If it outlasts
 * that one's work, it settles with that one's outcome. Inside an ambient transaction it joins that, which cannot commit if
 * `work` fails. With a TransactionRunner in place of the client, it begins an ambient transaction.
 *
 * It waits for enqueues that `work` did not await, and for an array of queries that `work` returns. It rejects with TRANSACTION_ABORTED if a failure was caught without
 * a savepoint, and with COMMIT_UNKNOWN if the wait for a synchronous standby was cancelled.
 * What `work` throws is passed on unchanged.
 */
export function transaction<D extends object, R>(
  db: D,
  work: (tx: TransactionOf<D>) => R | PromiseLike<R>,
  options: WatchedTransactionOptions = {},
): Promise<R> {
  // The parent reports its own failure, so this promise needs no handler for it. A caller's own promise still does.
  const undone = (): void => void result.catch(ignore);
  const result: Promise<R> = mocks.transaction?.(db, work) ?? runTransaction(db, work, options, undefined, undone);
  return result;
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
  if (mocks.callbacks?.()?.push(callback)) return;
  const connection = connectionOf(tx);
  const watch = watches.get(connection.key);
  if (watch === undefined)
    throw invalidArgument(
      "afterCommit needs the tx of a running transaction(db, work): an ORM's own transaction, or that of @Transactional(), does not report its commit",
    );
  await addCallback(watch, connection, callback);
}

/** The commit belongs to the ambient transaction's owner, whose ORM may report success for an aborted one. */
async function joinAmbient<R>(
  db: object,
  tx: object,
  work: (tx: object) => R | PromiseLike<R>,
  options: TransactionOptions,
): Promise<R> {
  const connection = connectionOf(tx);
  if (!commitIsChecked(tx))
    throw invalidArgument(
      "Trilha cannot check the commit of this client's own transaction, so half of a failed transaction() could commit with it: begin the outermost transaction with transaction()",
    );
  guardClient(tx);
  guardConnection(connection.client);
  const queue = queueOf(tx, connection);
  try {
    const result = await runWork(db, tx, () => work(tx), options);
    await queue.pending;
    await checkBeforeCommit(connection, newWatch());
    return result;
  } catch (error) {
    await queue.pending;
    await preventCommit(tx, 'a transaction() that had joined this one failed', error).catch(ignore);
    throw error;
  }
}

/** Runs `work` on `tx`, which is that of `scope`, or an ORM's transaction that has joined it. */
async function runNested<R>(scope: Scope, tx: object, work: (tx: object) => R | PromiseLike<R>): Promise<R> {
  const connection = connectionOf(tx);
  const { watch } = scope;
  if (watch !== undefined && !watches.has(connection.key)) {
    watches.set(connection.key, watch);
    scope.atEnd(() => watches.delete(connection.key));
  }
  const queue = (): Watch | undefined => watch ?? queues.get(connection.key);
  const failure = queue()?.failure;
  const result = await completed(tx, () => work(tx)).finally(() => queue()?.pending);
  const own = queue();
  // Only the database knows whether a savepoint has undone that failure.
  if (own !== undefined && own.failure !== failure)
    await inDialect('the commit', connection, (dialect) => dialect.refuseAborted(connection)).catch((error) => {
      throw withCause(error as TrilhaError, own);
    });
  return result;
}

/** @internal The transaction whose work has called this code on `client`. It may have just ended. */
export function outerScope(client: object): Scope | undefined {
  const frame = frameOn(rootOf(client)) ?? frameOn(poolOf(client));
  return frame?.inWork ? frame.scope : undefined;
}

/** @internal `onUndone` is called before it rejects only because the transaction around it has failed. */
export async function runTransaction<D extends object, R>(
  db: D,
  typedWork: (tx: TransactionOf<D>) => R | PromiseLike<R>,
  options: WatchedTransactionOptions,
  attempt?: Attempt,
  onUndone = ignore,
): Promise<R> {
  refuseUnknownOptions('transaction', options, TRANSACTION_OPTIONS);
  checkBegin(db, options);
  const work = typedWork as (tx: object) => R | PromiseLike<R>;
  const client = behindRunner(db);
  noteAmbientSource(db);
  if (client !== db) noteAmbientSource(client);
  const scope = outerScope(client);
  if (scope !== undefined && scope.state !== 'open') {
    await scope.ended;
    // The slow branch of a failed transaction begins no other.
    if (scope.matters) throw endedError();
    return await runTransaction(db, typedWork, options, attempt, onUndone);
  }
  const ambient = isTransaction(client) ? client : ambientTransaction(rootOf(client));
  const open = ambient ?? scope?.tx;
  if (open === undefined) {
    const { timeoutMs, maxWaitMs, join = true } = options;
    // As an attempt, it leaves the entities of MikroORM's request alone.
    if (join) await requireJoining(client, (trial) => runOutermost(client, trial, { timeoutMs, maxWaitMs }, {}));
    return await runOutermost(db, work, options, attempt);
  }
  const atLevel = async (tx: object): Promise<R> => {
    if (options.isolationLevel) await requireLevel(scope, connectionOf(tx), options.isolationLevel);
    return await work(tx);
  };
  if (scope === undefined) return await joinAmbient(db, open, atLevel, options);
  const nested = (tx: object): Promise<R> => runNested(scope, tx, atLevel);
  // A runner, another library on the same pool, other plugins and a unit of work each need a transaction object of their own.
  const adapter = adapterOf(client);
  const differs = isRunner(db) || adapter !== adapterOf(scope.tx) || adapter.hasOtherPlugins?.(client, scope.tx);
  const needsOwnTx = adapter.flush !== undefined || (ambient === undefined && differs);
  const result = await inSavepoint(scope, () => (needsOwnTx ? (begin(db, nested, {}) as Promise<R>) : nested(open)), {
    flush: adapterOf(open).flush && (() => flush(open)),
  });
  await requireParent(scope, partsAround(scope)).catch((error: unknown) => {
    onUndone();
    throw error;
  });
  return result;
}

/** @internal */
export async function runOutermost<R>(
  db: object,
  work: (tx: object) => R | PromiseLike<R>,
  options: WatchedTransactionOptions,
  attempt?: Attempt,
): Promise<R> {
  const { pipeline = new PgPipeline(), level } = attempt ?? {};
  const client = behindRunner(db);
  const { join = true } = options;
  guardClient(client, join);
  if (dialectOf(client) === 'sqlite' || adapterOf(client).isSingle?.(client)) await awaitEndOfLeft(rootOf(client));
  const scope = new Scope(rootOf(client), join);
  scope.level = level;
  pipelines.set(scope, pipeline);
  const standby = new StandbyWait();
  const watch: Watch = (scope.watch = { ...newWatch(), inbox: attempt?.pipeline });
  pipeline.atCommit = {
    before: () => watch.leases?.beforeCommit(),
    after: (answer) => watch.leases?.end(standby.wasCancelled ? 'unknown' : 'committed', answer),
  };
  /** Undefined until the library may commit. */
  let lastCallback: number | undefined;
  const watchedWork: Work = async (tx) => {
    const connection = (watch.connection = connectionOf(tx));
    let result: R;
    guardConnection(connection.client);
    if (scope.savepoints === undefined) await adopt(scope, client, tx);
    connection.client ??= connectionIn(scope);
    watch.mayLease = !level && pipeline.isOpen;
    watches.set(connection.key, watch);
    try {
      result = await scope.open(tx, () => completed(tx, () => work(tx)));
    } finally {
      // Also before a rollback: a statement that ran after it would commit on its own.
      while (watch.pending !== undefined) await watch.pending;
      watches.delete(connection.key);
    }
    if (watch.hasWritten) pipeline.endWith({});
    standby.listen(connection);
    lastCallback = pipeline.checksAtCommit ? 0 : await checkBeforeCommit(connection, watch);
    return result;
  };
  let committed: unknown;
  try {
    committed = await scope.run(() =>
      beginJoined(scope, db, watchedWork, { ...options, fresh: attempt !== undefined }),
    );
    standby.check();
  } catch (error) {
    watch.leases?.end(lastCallback === undefined ? 'rolled back' : 'unknown');
    const { refusal } = pipeline;
    throw refusal ? withCause(refusal, watch) : error;
  } finally {
    standby.stop();
  }
  watch.leases?.end('committed');
  for (const wake of watch.wakes) wake();
  for (const callback of survivingCallbacks(watch, pipeline.outcome?.lastCallback ?? lastCallback ?? 0)) {
    try {
      await completionOf(callback(), undefined);
    } catch (error) {
      (options.onAfterCommitError ?? warn)(error);
    }
  }
  return committed as R;
}
