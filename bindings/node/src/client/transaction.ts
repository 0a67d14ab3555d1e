// Transactions that Trilha watches: they never report a commit that did not happen, and they run callbacks after it.
import { TrilhaError, invalidArgument } from '../foundation/errors.js';
import { completeQueries, completionOf } from '../handlers/completion.js';
import { observeDrizzleQueries } from '../orm/drizzle/lazy-queries.js';
import { type OptionNames, refuseUnknownOptions } from '../session/native.js';
import { ambientTransaction, noteAmbientSource, rootOf } from './ambient.js';
import { refuseLateStatements } from '../orm/bypassed-writes.js';
import { databaseError, isDatabaseError } from '../foundation/database-errors.js';
import {
  type TransactionOf,
  type TransactionOptions,
  type Work,
  adapterOf,
  begin,
  checkBegin,
  connectionOf,
  dataSourceOf,
  dialectOf,
  fullAdapterOf,
  hasOtherPlugins,
  isQueryFunction,
  isRunner,
  isTransaction,
  libraryOf,
} from './adapters.js';
import { inDialect } from '../transaction/dialects.js';
import { commitIsChecked, guardClient, guardForeign, queues } from './foreign-transactions.js';
import type { HandlerLevel } from '../races/handler-level.js';
import { requireLevel } from '../transaction/isolation.js';
import { hasOneConnection, joinAfterBegin, joinBeforeBegin, joinOwn, visiblePoolOf } from './join.js';
import { requireJoining } from './join-trial.js';
import { isMockClient, runMockTransaction } from '../testing/mock-transaction.js';
import { inSavepoint } from '../transaction/nested.js';
import { guardConnection } from '../driver/pg/guard.js';
import { connectionIn } from '../driver/pg/join.js';
import type { PgPipeline } from '../driver/pg/pipeline.js';
import { awaitEndOfLeft } from '../transaction/deadlock.js';
import { withHandlerLimit } from '../orm/prisma/timeout.js';
import { preventCommit } from './run-statement.js';
import { Scope, endedError, enter, frameOn } from '../transaction/scope.js';
import { beginOnSqlite } from '../driver/sqlite/transaction.js';
import { StandbyWait } from '../transaction/standby.js';
import {
  checkBeforeCommit,
  newWatch,
  scopeWatches,
  survivingCallbacks,
  type Watch,
  watches,
  withCause,
} from '../transaction/watch.js';

export interface WatchedTransactionOptions extends TransactionOptions {
  /** Receives what an afterCommit() callback throws. Default: a process warning. */
  onAfterCommitError?: (error: unknown) => void;
}

const OPTIONS: OptionNames<WatchedTransactionOptions> = {
  isolationLevel: true,
  timeoutMs: true,
  maxWaitMs: true,
  join: true,
  onAfterCommitError: true,
};

/** @internal What the transaction of a handler or an inbox has. Its work may be repeated. */
export interface Attempt {
  pipeline?: PgPipeline;
  level?: HandlerLevel;
}

/** The scopes around work in transactions that others began, by the transaction's key. */
const adopted = new WeakMap<object, Scope>();

const ignore = (): void => undefined;

/** It would run after the commit, and belongs to the caller, for whom it may never end. */
function refuseObservable(): never {
  throw invalidArgument(
    'the work of a transaction() returned an Observable, which would not run in that transaction: await lastValueFrom() inside, or create the Observable afterwards',
  );
}

const flush = (tx: object): unknown => (isQueryFunction(tx) ? undefined : adapterOf(tx).flush?.(tx));

async function completed<R>(tx: object, work: () => R | PromiseLike<R>): Promise<R> {
  observeDrizzleQueries(tx);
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
  const { key } = connectionOf(tx);
  const client = db && isRunner(db) ? db.tx : (db ?? {});
  if (join === false || isQueryFunction(tx) || watches.has(key)) return complete();
  if (frameOn(rootOf(tx)) || frameOn(visiblePoolOf(client))) return complete();
  guardClient(tx, true);
  for (let other = adopted.get(key); other !== undefined; other = adopted.get(key)) {
    if (other.state === 'open') return other.track(enter({ scope: other, inWork: true }, complete));
    await other.ended;
  }
  const scope = new Scope(rootOf(tx));
  scope.adopted = true;
  adopted.set(key, scope);
  scope.atEnd(() => adopted.delete(key));
  return scope.run(async () => {
    await joinOwn(scope, client, tx);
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
 * Inside another transaction() it is a savepoint, under that one's time limit and `onAfterCommitError`. Inside an ambient transaction it joins that, which cannot commit if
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
  return isMockClient(db) ? runMockTransaction(db, work) : runTransaction(db, work, options);
}

/** The commit belongs to the ambient transaction's owner, whose ORM may report success for an aborted one. */
async function joinAmbient<R>(
  db: object,
  tx: object,
  work: (tx: object) => R | PromiseLike<R>,
  options: TransactionOptions,
): Promise<R> {
  const connection = connectionOf(tx);
  if (!commitIsChecked(connection))
    throw invalidArgument(
      "Trilha cannot check the commit of this client's own transaction, so half of a failed transaction() could commit with it: begin the outermost transaction with transaction()",
    );
  guardForeign(tx, connection);
  try {
    const result = await runWork(db, tx, () => work(tx), options);
    await queues.get(connection.key)?.pending;
    await checkBeforeCommit(connection, newWatch());
    return result;
  } catch (error) {
    await queues.get(connection.key)?.pending;
    await preventCommit(tx, 'a transaction() that had joined this one failed', error).catch(ignore);
    throw error;
  }
}

/** Runs `work` on `tx`, which is that of `scope`, or an ORM's transaction that has joined it. */
async function runNested<R>(scope: Scope, tx: object, work: (tx: object) => R | PromiseLike<R>): Promise<R> {
  const connection = connectionOf(tx);
  const watch = scopeWatches.get(scope);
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
  const frame = frameOn(rootOf(client)) ?? frameOn(visiblePoolOf(client));
  return frame?.inWork ? frame.scope : undefined;
}

/** @internal */
export async function runTransaction<D extends object, R>(
  db: D,
  typedWork: (tx: TransactionOf<D>) => R | PromiseLike<R>,
  options: WatchedTransactionOptions,
  attempt?: Attempt,
): Promise<R> {
  refuseUnknownOptions('transaction', options, OPTIONS);
  checkBegin(db, options);
  const work = typedWork as (tx: object) => R | PromiseLike<R>;
  const client = isRunner(db) ? db.tx : db;
  [db, dataSourceOf(client)].forEach(noteAmbientSource);
  const scope = outerScope(client);
  if (scope !== undefined && scope.state !== 'open') {
    await scope.ended;
    // The slow branch of a failed transaction begins no other.
    if (scope.matters) throw endedError();
    return await runTransaction(db, typedWork, options, attempt);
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
  const hasUnitOfWork = adapterOf(client).flush !== undefined;
  const differs = isRunner(db) || libraryOf(client) !== libraryOf(scope.tx) || hasOtherPlugins(client, scope.tx);
  const needsOwnTx = hasUnitOfWork || (ambient === undefined && differs);
  return await inSavepoint(scope, () => (needsOwnTx ? (begin(db, nested, {}) as Promise<R>) : nested(open)), {
    flush: adapterOf(open).flush && (() => flush(open)),
  });
}

/** @internal */
export async function runOutermost<R>(
  db: object,
  work: (tx: object) => R | PromiseLike<R>,
  options: WatchedTransactionOptions,
  attempt?: Attempt,
): Promise<R> {
  const { pipeline, level } = attempt ?? {};
  const beginOptions = { ...options, fresh: attempt !== undefined };
  const client = isRunner(db) ? db.tx : db;
  const { join = true } = options;
  guardClient(client, join);
  if (hasOneConnection(client)) await awaitEndOfLeft(rootOf(client));
  const scope = new Scope(rootOf(client), join);
  scope.level = level;
  scope.pipeline = pipeline;
  const standby = new StandbyWait();
  const watch: Watch = { ...newWatch(), standby, pipeline };
  scopeWatches.set(scope, watch);
  let lastCallback = 0;
  const watchedWork: Work = async (tx) => {
    const connection = connectionOf(tx);
    let result: R;
    guardConnection(connection.client);
    joinAfterBegin(scope, client, tx);
    if (fullAdapterOf(tx)) connection.client = connectionIn(scope);
    refuseLateStatements(scope, client, tx);
    watches.set(connection.key, watch);
    try {
      result = await scope.open(tx, () => completed(tx, () => work(tx)));
    } finally {
      // Also before a rollback: a statement that ran after it would commit on its own.
      while (watch.pending !== undefined) await watch.pending;
      watches.delete(connection.key);
    }
    if (pipeline?.checksAtCommit) standby.listen(connection);
    else lastCallback = await checkBeforeCommit(connection, watch);
    return result;
  };
  const committed = await scope
    .run(async () => {
      const joined = await joinBeforeBegin(scope, client);
      const start = (given: Work): Promise<unknown> =>
        dialectOf(client) === 'sqlite'
          ? beginOnSqlite(scope, db, given, beginOptions)
          : begin(isRunner(db) ? db : joined, given, beginOptions);
      return options.timeoutMs === undefined ? withHandlerLimit(client, watchedWork, start) : start(watchedWork);
    })
    .catch((error: unknown) => {
      const refusal = pipeline?.refusal;
      throw refusal ? withCause(refusal, watch) : error;
    })
    .finally(() => standby.stop());
  standby.check();
  for (const wake of watch.wakes) wake();
  for (const callback of survivingCallbacks(watch, pipeline?.outcome?.lastCallback ?? lastCallback)) {
    try {
      await completionOf(callback(), undefined);
    } catch (error) {
      (options.onAfterCommitError ?? warn)(error);
    }
  }
  return committed as R;
}
