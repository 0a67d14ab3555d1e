// Chooses how each library's client joins a transaction.
import { invalidArgument } from '../foundation/errors.js';
import { refuseBypassedWrites } from '../orm/bypassed-writes.js';
import {
  type Shapes,
  connectionOf,
  dataSourceOf,
  dialectOf,
  fullAdapterOf,
  libraryOf,
  pgPoolOf,
  refuseUnlessOneConnection,
} from './adapters.js';
import { requireGuard } from '../driver/pg/guard.js';
import { type PgPool, adoptConnection, joinPool, joinSingle } from '../driver/pg/join.js';
import type { PgConnection } from '../driver/pg/lease.js';
import { joinEngine } from '../orm/prisma/engine.js';
import { joinPrismaPool, keepContexts } from '../orm/prisma/join.js';
import { poolDriverOf } from '../orm/prisma8/adapter.js';
import type { Scope } from '../transaction/scope.js';
import { adoptSqlite } from '../driver/sqlite/lease.js';

/** @internal The pool of `pg` that a client shows, or what stands for its library's own pool. */
export function visiblePoolOf(db: object): PgPool | undefined {
  return pgPoolOf(db) ?? fullAdapterOf(db)?.ownPool?.(db);
}

const isSingle = (client: Shapes | undefined): boolean => client?.connectionParameters !== undefined;

/** @internal Whether a second transaction of this client has to wait for the first. */
export function hasOneConnection(client: Shapes): boolean {
  return (
    dialectOf(client) === 'sqlite' ||
    libraryOf(client) === 'like pg' ||
    isSingle(client) ||
    isSingle(client.session?.client)
  );
}

/** A replica would not have what the transaction wrote. */
function joinReplicas(scope: Scope, client: Shapes): void {
  for (const replica of dataSourceOf(client)?.driver?.slaves ?? []) joinPool(scope, replica as PgPool);
}

/** @internal Call it before the transaction begins. Returns the client to begin it on. */
export async function joinBeforeBegin(scope: Scope, client: Shapes): Promise<object> {
  const library = libraryOf(client);
  const full = fullAdapterOf(client);
  if (full !== undefined) {
    await full.join(client, scope);
  } else if (library === 'prisma') {
    if (scope.joins) keepContexts(client);
    await requireGuard(client);
    await joinPrismaPool(scope, client);
  } else if (library === 'prisma 8') {
    const driver = await poolDriverOf(client as never);
    if (driver !== undefined) joinPool(scope, driver, 'acquireClient');
  }
  if (library.startsWith('prisma') || dialectOf(client) === 'sqlite') return client;
  const pool = visiblePoolOf(client as object);
  if (pool !== undefined) {
    joinPool(scope, pool);
    joinReplicas(scope, client);
    return client;
  }
  if (library === 'like pg') await refuseUnlessOneConnection(client);
  if (library.endsWith('pg')) return joinSingle(scope, client as PgConnection);
  const { session } = client;
  if (library !== 'drizzle' || !isSingle(session?.client)) return client;
  const own = Object.create(session as object, {
    client: { value: joinSingle(scope, session?.client as PgConnection) },
  });
  return Object.create(client, { session: { value: own } }) as object;
}

/** @internal Like joinAfterBegin(), for a transaction that the application has begun. */
export async function joinOwn(scope: Scope, db: object, tx: object): Promise<void> {
  const full = fullAdapterOf(tx);
  if (full?.own === undefined) return joinAfterBegin(scope, db, tx);
  const client = fullAdapterOf(db) === full && full.rootOf(db) === full.rootOf(tx) ? db : tx;
  await full.join(client, scope);
  const connection = await full.own.connectionOf(tx);
  if (connection === undefined) return;
  if (dialectOf(tx) === 'sqlite') return adoptSqlite(scope, full.own.sqlite(tx), connection);
  const pool = visiblePoolOf(client);
  if (pool !== undefined) adoptConnection(scope, pool, connection as PgConnection);
}

/** @internal Call it once `tx` has begun. It does nothing if the client `db` has joined at the begin. */
export function joinAfterBegin(scope: Scope, db: Shapes, tx: Shapes): void {
  if (scope.savepoints !== undefined) return;
  if (fullAdapterOf(tx) !== undefined)
    throw invalidArgument(
      "this transaction's connection is not from the client's pool, so the client's other statements would commit separately: an adapter's pool() must return the Pool that its begin() uses",
    );
  const { client, prisma } = connectionOf(tx);
  if (prisma !== undefined) {
    if (scope.joins) keepContexts(tx);
    return joinEngine(scope, prisma, dialectOf(tx), tx._engineConfig?.adapter?.adapterName === '@prisma/adapter-pg');
  }
  const pool = visiblePoolOf(tx as object) ?? visiblePoolOf(db as object);
  if (!(pool as { _clients?: unknown[] } | undefined)?._clients?.includes(client))
    return refuseBypassedWrites(scope, db, tx);
  adoptConnection(scope, pool as PgPool, client as PgConnection);
  joinReplicas(scope, tx);
}
