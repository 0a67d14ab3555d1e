// Transactions that Trilha watches: they never report a commit that did not happen, and they run callbacks after it.
import { completeQueries, completionOf } from '../handlers/completion.js';
import { observeDrizzleQueries } from '../handlers/drizzle-queries.js';
import { TrilhaError, invalidArgument } from '../foundation/errors.js';
import { type HostFault, reportToAll } from '../health/host-faults.js';
import { type OptionNames, refuseUnknownOptions } from '../session/native.js';
import { ambientTransaction, noteAmbientSource, rootOf } from './ambient.js';
import { refuseBypassedWrites } from './bypassed-writes.js';
import {
  type Connection,
  type PrismaEngine,
  type Row,
  type TransactionOf,
  type TransactionOptions,
  type Work,
  begin,
  checkBegin,
  connectionOf,
  dataSourceOf,
  dialectOf,
  isQueryFunction,
  isRunner,
  isTransaction,
  libraryOf,
  sharesConnection,
} from './database.js';
import { databaseError, isDatabaseError } from './database-errors.js';
import { type Call, LAST_STATEMENT, inDialect, refuseRolledBack } from './dialects.js';
import { guardConnection, guardDrivers, guardPool } from './pg-guard.js';
import type { PgPipeline } from './pg-pipeline.js';
import type { HandlerLevel } from './handler-level.js';
import { requireLevel } from './isolation.js';
import { hasOneConnection, joinBeforeBegin, joinForeign, visiblePoolOf } from './join.js';
import { inSavepoint } from './nested.js';
import { awaitEndOfLeft } from './pool-deadlock.js';
import { Scope, endedError, enter, findFrame, frameOn, openScope } from './scope.js';
import { refuseSplitting } from './prisma-extensions.js';
import { withHandlerLimit } from './prisma-timeout.js';
import { beginOnSqlite } from './sqlite-transaction.js';
import { STANDBY_SETTINGS, StandbyWait } from './standby.js';
import type { Statement } from './statements.js';

export interface WatchedTransactionOptions extends TransactionOptions {
  /** Receives what an afterCommit() callback throws. Default: a process warning. */
  onAfterCommitError?: (error: unknown) => void;
}

interface Watch {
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
  /** On PostgreSQL, the transaction that has an inbox's new row. */
  xid?: string;
}

const OPTIONS: OptionNames<WatchedTransactionOptions> = {
  isolationLevel: true,
  timeoutMs: true,
  maxWaitMs: true,
  onAfterCommitError: true,
};

const SHARED: HostFault = {
  level: 'warn',
  name: 'transaction.shared',
  message:
    "on SQLite, other requests' writes and messages join this ORM's own transaction while it awaits, and are lost in its rollback: begin the outermost transaction with transaction()",
};
const COMMIT_UNGUARDED: HostFault = {
  level: 'warn',
  name: 'client.unprotected',
  message:
    "Trilha cannot check the commit of this client's own transaction, so an enqueue that is caught or not awaited can lose writes: use transaction(), or a supported version",
};
const JOIN_UNGUARDED: HostFault = {
  level: 'warn',
  name: 'client.unprotected',
  message:
    'a transaction() failed inside an ambient transaction whose commit Trilha cannot prevent. If you catch its error, its writes so far commit: begin the outermost transaction with transaction()',
};
const OBSERVABLE_RETURNED: HostFault = {
  level: 'warn',
  name: 'transaction.observable_returned',
  message:
    'the work of a transaction() returned an Observable, which does not run in that transaction: await lastValueFrom() inside, or create the Observable afterwards',
};

/** It fails, with this text in the server's log. */
const ABORT: Statement = { postgres: "SELECT 'Trilha aborts a transaction in which work failed'::integer" };

const watches = new WeakMap<object, Watch>();
const scopeWatches = new WeakMap<Scope, Watch>();
/** The scopes around work in transactions that others began, by the transaction's key. */
const adopted = new WeakMap<object, Scope>();
const newWatch = (): Watch => ({ pending: undefined, failure: undefined, callbacks: [], wakes: new Set() });
const ignore = (): void => undefined;

/** Queues `step` behind Trilha's other statements. transaction() reports a failure that nobody awaits. */
function enlist<T>(watch: Watch, step: () => Promise<T>): Promise<T> {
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

type PrismaWatches = Map<string | undefined, { watch: Watch; connection: Connection }>;
const prismaWatches = new WeakMap<PrismaEngine, PrismaWatches>();

/**
 * Prisma's own $transaction() commits without waiting for a running statement, and takes the ROLLBACK with which
 * PostgreSQL answers the COMMIT of a failed transaction for success. It has no hook, so its engine's method is wrapped.
 * A transaction in which Trilha has no running or failed statement passes straight through.
 */
function guardCommits(engine: PrismaEngine): PrismaWatches {
  const watched: PrismaWatches = new Map();
  const original = engine.transaction.bind(engine);
  async function settle(
    action: 'commit' | 'rollback',
    id: string | undefined,
    watch: Watch,
    connection: Connection,
  ): Promise<void> {
    while (watch.pending !== undefined) await watch.pending;
    watched.delete(id);
    if (action === 'commit' && watch.failure !== undefined) await checkBeforeCommit(connection, watch);
  }
  engine.transaction = (action, headers, info) => {
    const found = watched.get(info?.id);
    if (action === 'start' || found === undefined) return original(action, headers, info);
    return settle(action, info?.id, found.watch, found.connection).then(() => original(action, headers, info));
  };
  prismaWatches.set(engine, watched);
  return watched;
}

/** The transaction that the other statements of this client or transaction join. */
function joinedScope(db: object): Scope | undefined {
  const scope = isQueryFunction(db) ? undefined : frameOn(rootOf(db))?.scope;
  return scope?.savepoints && scope;
}

async function completed<R>(tx: object, work: () => R | PromiseLike<R>): Promise<R> {
  observeDrizzleQueries(tx);
  return await completeQueries(await work(), () => reportToAll(OBSERVABLE_RETURNED));
}

/** @internal Runs the application's part of the open transaction `tx`. What it runs on the client `db` joins `tx`. */
export async function runWork<R>(db: object, tx: object, work: () => R | PromiseLike<R>): Promise<R> {
  const complete = (): Promise<R> => completed(tx, work);
  const { key } = connectionOf(tx);
  const client = db && isRunner(db) ? db.tx : (db ?? {});
  if (isQueryFunction(tx) || watches.has(key) || frameOn(rootOf(tx)) || frameOn(visiblePoolOf(client)))
    return complete();
  for (let other = adopted.get(key); other !== undefined; other = adopted.get(key)) {
    if (other.state === 'open') return other.track(enter({ scope: other, inWork: true }, complete));
    await other.ended;
  }
  const scope = new Scope(rootOf(tx));
  adopted.set(key, scope);
  scope.atEnd(() => adopted.delete(key));
  return scope.run(async () => {
    joinForeign(scope, client, tx);
    const { savepoints } = scope;
    if (savepoints === undefined) refuseBypassedWrites(scope, client, tx);
    const result = await scope.open(tx, complete);
    await savepoints?.inTurn(() => savepoints.restoreSettings());
    return result;
  });
}

/** @internal The transaction around the running code, for a call that was given none. */
export function currentTransaction(what: string): object {
  const scope = openScope();
  const tx = ambientTransaction(scope?.root) ?? scope?.tx;
  if (tx === undefined) {
    const message = `${what}() without a tx must be called inside transaction() or a handler's transaction, while that runs: wrap it in transaction(db, …) together with your writes`;
    throw new TrilhaError({ code: 'NOT_IN_TRANSACTION', kind: 'usage', message });
  }
  // The caller may be inside one of the ORM's own transactions, whose rollback would then have to undo the message.
  if (tx === scope?.tx) for (const part of scope.savepoints?.guests ?? []) part.inseparable = true;
  return tx;
}

/** @internal A single `pg` Client stands for the transaction that it is in. */
export function transactionOf(given: object): object {
  const scope = findFrame((frame) => !frame.left && frame.scope.root === given)?.scope;
  return scope?.state === 'open' && 'connectionParameters' in given ? scope.tx : given;
}

function enlistInPrisma<T>(
  connection: Connection,
  engine: PrismaEngine,
  id: string,
  step: () => Promise<T>,
): Promise<T> {
  const watched = prismaWatches.get(engine) ?? guardCommits(engine);
  const watch = watched.get(id)?.watch ?? newWatch();
  watched.set(id, { watch, connection });
  const result = enlist(watch, step);
  void watch.pending?.then(() => {
    // Nothing will commit or roll back a transaction that has ended.
    const needed =
      watch.pending !== undefined || (watch.failure !== undefined && watch.failure.code !== 'NOT_IN_TRANSACTION');
    if (!needed && watched.get(id)?.watch === watch) watched.delete(id);
  });
  return result;
}

/** The queues of transactions that nobody watches, while a statement of theirs waits for its values, and all of TypeORM's. */
const queues = new WeakMap<object, Watch>();

/**
 * TypeORM's own transaction has the same faults as Prisma's, but a public hook. On SQLite, a COMMIT that fails would
 * also break all later transactions of TypeORM 0.3.20.
 */
const TYPEORM_SUBSCRIBER = {
  async beforeTransactionCommit({ queryRunner }: { queryRunner: object }): Promise<void> {
    const queue = queues.get(queryRunner);
    while (queue?.pending !== undefined) await queue.pending;
    if (queue?.failure === undefined) return;
    await checkBeforeCommit(connectionOf(queryRunner), queue);
    queue.failure = undefined; // it was rolled back
  },
};

function guardTypeOrmCommits(tx: object): void {
  const subscribers = dataSourceOf(tx)?.subscribers;
  if (!Array.isArray(subscribers)) reportToAll(COMMIT_UNGUARDED);
  else if (!subscribers.includes(TYPEORM_SUBSCRIBER)) subscribers.push(TYPEORM_SUBSCRIBER);
}

/** For a transaction that Trilha did not begin. */
function guardForeign(tx: object, { client }: Connection): void {
  if (isQueryFunction(tx)) return guardDrivers();
  guardPool(tx);
  guardConnection(client);
}

/** @internal Runs a statement in the caller's open transaction, in call order. A promise of `call` must not reject. */
export function statement(what: string, tx: object, sql: Statement, call: Call | Promise<Call>): Promise<Row> {
  const connection = connectionOf(tx);
  const watch = watches.get(connection.key);
  if (watch?.standby && sql.standby) watch.standby.function = sql.standby;
  const run = (current: Connection, ready: Call): Promise<Row> =>
    inDialect(what, current, async (dialect) => {
      if (current.extensions !== undefined && !joinedScope(tx)) await refuseSplitting(tx, current);
      const open = current.knownOpen || watch !== undefined;
      const row = await dialect.run(watch?.pipeline?.next(current) ?? current, open, sql, ready);
      return sql.complete ? await sql.complete(row, current, ready.values) : row;
    }).catch((error) => Promise.reject(error.code === 'NOT_IN_TRANSACTION' ? error : (ready.refusal ?? error)));
  const step = (): Promise<Row> =>
    'values' in call ? run(connection, call) : call.then((ready) => run(connection, ready));
  if (watch !== undefined) return enlist(watch, step);
  guardForeign(tx, connection);
  if (sharesConnection(tx) && !joinedScope(tx)) reportToAll(SHARED);
  if (connection.prisma !== undefined)
    return enlistInPrisma(connection, connection.prisma.engine, connection.prisma.id, step);
  if (connection.library === 'prisma') reportToAll(COMMIT_UNGUARDED);
  const runsNow = 'values' in call && queues.get(connection.key)?.pending === undefined;
  if (connection.library === 'typeorm') guardTypeOrmCommits(tx);
  else if (runsNow) return step();
  const queue = queues.get(connection.key) ?? newWatch();
  queues.set(connection.key, queue);
  if (runsNow) return enlist(queue, step);
  // The transaction may end meanwhile.
  return enlist(queue, () =>
    Promise.resolve(call).then((ready) => run({ ...connectionOf(tx), knownOpen: false }, ready)),
  );
}

/** @internal Refuses a call that lets other requests run, in a transaction that their writes would join. */
export function refuseSharedTransaction(what: string, tx: object): void {
  if (sharesConnection(tx) && !watches.has(connectionOf(tx).key) && !joinedScope(tx))
    throw invalidArgument(
      `on SQLite, ${what} needs the tx of transaction() as the outermost transaction, because other requests' writes would join the ORM's own, and be lost in its rollback: inside @Transactional() or the ORM's transaction, call outbox.enqueue() instead`,
    );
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
  const watch = watches.get(connectionOf(tx).key);
  if (watch?.pipeline && (replaces || watch.xid === undefined)) watch.xid = xid;
}

/** Adds the failure that aborted the transaction. */
function withCause(error: TrilhaError, { failure }: Watch): TrilhaError {
  const { code, kind, message, sqlstate } = error;
  if (code !== 'TRANSACTION_ABORTED' || failure === undefined) return error;
  return new TrilhaError(
    { code, kind, sqlstate, retriable: failure.retriable, message: `${message}; ${failure.message}` },
    { cause: failure },
  );
}

/** Returns the number of the last callback that was not rolled back. It fails in an aborted transaction, whose COMMIT would not. */
async function checkBeforeCommit(connection: Connection, watch: Watch): Promise<number> {
  const marked = watch.callbacks.length > 0 || watch.failure !== undefined;
  try {
    return await inDialect('the commit', connection, (dialect) =>
      dialect.beforeCommit(connection, marked, watch.standby, watch.xid),
    );
  } catch (error) {
    throw withCause(error as TrilhaError, watch);
  }
}

/** The same in the COMMIT's round trip. Any other error may be the COMMIT's, and is passed on unchanged. */
async function checkAndCommit(connection: Connection, watch: Watch, pipeline: PgPipeline): Promise<number> {
  watch.standby?.listen(connection);
  try {
    const last = await pipeline.commitAfter(`${LAST_STATEMENT}, ${STANDBY_SETTINGS}`);
    await refuseRolledBack(connection, last, watch.xid);
    return Number(last.mark);
  } catch (error) {
    if (error instanceof TrilhaError) throw error;
    const failure = databaseError('the commit', error);
    throw failure.code === 'TRANSACTION_ABORTED' ? withCause(failure, watch) : error;
  }
}

function survivingCallbacks(watch: Watch, last: number): (() => unknown)[] {
  const survivors = [];
  for (let entry = watch.callbacks[last - 1]; entry !== undefined; entry = watch.callbacks[entry.previous - 1])
    survivors.push(entry.run);
  return survivors.reverse();
}

function warn(error: unknown): void {
  const { message } = isDatabaseError(error) ? databaseError('a statement', error) : (Object(error) as Error);
  process.emitWarning(`an afterCommit callback failed: ${message ?? String(error)}`, { code: 'TRILHA_AFTER_COMMIT' });
}

/**
 * Runs `work` in a transaction of a pg Pool or Client, a PrismaClient, a TypeORM DataSource or a Drizzle database,
 * or of a database of better-sqlite3, libsql or node:sqlite. On SQLite, the transactions of one file run one at a time.
 * What `work` runs on that client or its repositories joins the transaction, unless it is in allowSeparateCommit().
 *
 * Inside another transaction() it is a savepoint. Inside an ambient transaction it joins that, which cannot commit if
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
  return runTransaction(db, work, options);
}

/**
 * @internal Keeps a caller that catches the error from committing half of the work. A savepoint would also undo, without
 * an error, what the caller wrote concurrently. Returns false if the client would take the aborted commit for a success.
 */
export async function preventCommit(tx: object, message: string, cause: unknown): Promise<boolean> {
  const { key, prisma, library } = connectionOf(tx);
  if (!watches.has(key) && prisma === undefined && library !== 'typeorm') return false;
  const refusal = new TrilhaError({ code: 'TRANSACTION_DOOMED', kind: 'conflict', message }, { cause });
  await statement('the transaction', tx, ABORT, { values: [], refusal }).catch(ignore);
  return true;
}

/** The commit belongs to the ambient transaction's owner, whose ORM may report success for an aborted one. */
async function joinAmbient<R>(db: object, tx: object, work: (tx: object) => R | PromiseLike<R>): Promise<R> {
  const connection = connectionOf(tx);
  guardForeign(tx, connection);
  try {
    const result = await runWork(db, tx, () => work(tx));
    await queues.get(connection.key)?.pending;
    await checkBeforeCommit(connection, newWatch());
    return result;
  } catch (error) {
    await queues.get(connection.key)?.pending;
    const prevented = await preventCommit(tx, 'a transaction() that had joined this one failed', error).catch(ignore);
    if (prevented === false) reportToAll(JOIN_UNGUARDED);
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

/** @internal With a `pipeline`, `work` must begin with statement(). */
export async function runTransaction<D extends object, R>(
  db: D,
  typedWork: (tx: TransactionOf<D>) => R | PromiseLike<R>,
  options: WatchedTransactionOptions,
  pipeline?: PgPipeline,
  level?: HandlerLevel,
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
    return await runTransaction(db, typedWork, options, pipeline, level);
  }
  const ambient = isTransaction(client) ? client : ambientTransaction(rootOf(client));
  const open = ambient ?? scope?.tx;
  if (open === undefined) return await runOutermost(db, work, options, pipeline, level);
  const atLevel = async (tx: object): Promise<R> => {
    if (options.isolationLevel) await requireLevel(scope, connectionOf(tx), options.isolationLevel);
    return await work(tx);
  };
  if (scope === undefined) return await joinAmbient(db, open, atLevel);
  const nested = (tx: object): Promise<R> => runNested(scope, tx, atLevel);
  // A runner, or another library on the same pool, needs a transaction object of its own.
  const needsOwnTx = ambient === undefined && (isRunner(db) || libraryOf(client) !== libraryOf(scope.tx));
  return await inSavepoint(scope, () => (needsOwnTx ? (begin(db, nested, {}) as Promise<R>) : nested(open)));
}

async function runOutermost<R>(
  db: object,
  work: (tx: object) => R | PromiseLike<R>,
  options: WatchedTransactionOptions,
  pipeline?: PgPipeline,
  level?: HandlerLevel,
): Promise<R> {
  const client = isRunner(db) ? db.tx : db;
  guardPool(client);
  if (hasOneConnection(client)) await awaitEndOfLeft(rootOf(client));
  const scope = new Scope(rootOf(client));
  scope.level = level;
  const standby = new StandbyWait();
  const watch: Watch = { ...newWatch(), standby, pipeline };
  scopeWatches.set(scope, watch);
  let lastCallback = 0;
  const watchedWork: Work = async (tx) => {
    const connection = connectionOf(tx);
    let result: R;
    guardConnection(connection.client);
    if (scope.savepoints === undefined) refuseBypassedWrites(scope, client, tx);
    watches.set(connection.key, watch);
    try {
      result = await scope.open(tx, () => completed(tx, () => work(tx)));
    } finally {
      // Also before a rollback: a statement that ran after it would commit on its own.
      while (watch.pending !== undefined) await watch.pending;
      watches.delete(connection.key);
    }
    lastCallback = await (pipeline?.canCommit
      ? checkAndCommit(connection, watch, pipeline)
      : checkBeforeCommit(connection, watch));
    return result;
  };
  const committed = await scope
    .run(async () => {
      const joined = await joinBeforeBegin(scope, client);
      const start = (given: Work): Promise<unknown> =>
        (dialectOf(client) === 'sqlite' ? beginOnSqlite : begin)(isRunner(db) ? db : joined, given, options, pipeline);
      return options.timeoutMs === undefined ? withHandlerLimit(client, watchedWork, start) : start(watchedWork);
    })
    .finally(() => standby.stop());
  standby.check();
  for (const wake of watch.wakes) wake();
  for (const callback of survivingCallbacks(watch, lastCallback)) {
    try {
      await completionOf(callback(), undefined);
    } catch (error) {
      (options.onAfterCommitError ?? warn)(error);
    }
  }
  return committed as R;
}
