// Begins a transaction through its library or runner, and lets the client's other statements join it.
import { adoptConnection } from '../driver/pg/join.js';
import type { PgConnection } from '../driver/pg/lease.js';
import { invalidArgument } from '../foundation/errors.js';
import type { BeginOptions, TransactionOptions, Work } from '../transaction/options.js';
import type { Scope } from '../transaction/scope.js';
import { WITHOUT_JOINING } from '../transaction/wrap-method.js';
import { findAdapter, isRunner } from './adapters.js';
import { adapterOf, behindRunner, poolOf, queriesOf, sqliteOf } from './database.js';

const LEVELS = ['read committed', 'repeatable read', 'serializable'];

/** @internal Refuses what begin() cannot do. */
export function checkBegin(db: object, options: TransactionOptions): void {
  const { isolationLevel, timeoutMs, maxWaitMs, join = true } = options;
  const client = behindRunner(db);
  if (typeof join !== 'boolean') throw invalidArgument('join must be true or false');
  // Prisma's readReplicas() and Drizzle's withReplicas() both add this member.
  if (join && (client as { $primary?: unknown } | undefined)?.$primary !== undefined)
    throw invalidArgument(
      `this client's reads go to a replica, outside the transaction: pass its primary, and use only that in a transaction; ${WITHOUT_JOINING}`,
    );
  if (isolationLevel !== undefined && !LEVELS.includes(isolationLevel))
    throw invalidArgument(`isolationLevel must be one of: ${LEVELS.join(', ')}`);
  const hasLimit = (timeoutMs ?? maxWaitMs) !== undefined;
  if (hasLimit && isRunner(db))
    throw invalidArgument('a runner begins the transaction itself: set the time limits there');
  const adapter = adapterOf(client);
  if (isRunner(db)) {
    if (!adapter.isDriver && !adapter.isSynchronous?.(client)) return;
    throw invalidArgument(
      "a runner's tx must be that of Prisma, TypeORM, Kysely, Knex or asynchronous Drizzle: pass the client itself",
    );
  }
  if (!join && adapter.isSynchronous?.(db))
    throw invalidArgument("a synchronous SQLite driver's tx is its client, so joining cannot be off: remove join");
  if (hasLimit && !adapter.hasTimeLimits) throw invalidArgument('timeoutMs and maxWaitMs apply to Prisma only');
  adapter.checkBegin?.(db, options);
  if (adapter.isTransaction(db))
    throw invalidArgument('transaction() takes the outer client, also inside another transaction');
}

/** @internal Runs `work` in a new top-level transaction of an asynchronous library. */
export async function begin(db: object, work: Work, options: BeginOptions): Promise<unknown> {
  if (!isRunner(db)) return await adapterOf(db).begin(db, work, options);
  return await db.withTransaction(async () => {
    const { tx } = db;
    if (options.isolationLevel)
      await queriesOf(tx).execute(`SET TRANSACTION ISOLATION LEVEL ${options.isolationLevel}`);
    return await work(tx);
  });
}

/** @internal Begins the transaction of `scope`. Every transaction of SQLite is serializable, whatever level is asked for. */
export async function beginJoined(scope: Scope, db: object, work: Work, options: BeginOptions): Promise<unknown> {
  const client = behindRunner(db);
  const joined = (await adapterOf(client).join?.(scope, client, options)) ?? client;
  const sqlite = sqliteOf(client);
  if (sqlite === undefined) return await begin(isRunner(db) ? db : joined, work, options);
  const beginAtAnyLevel = (locking: Work): Promise<unknown> =>
    begin(db, locking, { ...options, isolationLevel: undefined });
  return await sqlite.transact(scope, work, beginAtAnyLevel, { ofRunner: isRunner(db), waitMs: options.maxWaitMs });
}

/** @internal Lets the client `db`, which may be any object, join a transaction that has begun without it. */
export function adopt(scope: Scope, db: object, tx: object): void | Promise<void> {
  const adapter = adapterOf(tx);
  const [connection, pool] = [adapter.stateOf(tx).client as PgConnection, poolOf(tx) ?? poolOf(db)];
  if (pool?._clients?.includes(connection)) adoptConnection(scope, pool, connection);
  return adapter.adopt?.(scope, tx, findAdapter(db) === adapter ? db : tx);
}
