// Chooses how each library's client joins a transaction.
import { refuseBypassedWrites } from './bypassed-writes.js';
import {
  type Shapes,
  connectionOf,
  dataSourceOf,
  dialectOf,
  libraryOf,
  refuseUnlessOneConnection,
} from './database.js';
import { type PgPool, adoptConnection, joinPool, joinSingle } from './pg-join.js';
import type { PgConnection } from './pg-lease.js';
import { poolOf } from './pool-share.js';
import { joinEngine } from './prisma-engine.js';
import { joinPrismaPool, keepContexts } from './prisma-join.js';
import { poolDriverOf } from './prisma8.js';
import type { Scope } from './scope.js';

/** @internal The pool of `pg` that a client shows. */
export function visiblePoolOf(db: object): PgPool | undefined {
  const pool = poolOf(db)?.key as Shapes | undefined;
  return pool?.totalCount === undefined ? undefined : (pool as PgPool);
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
  if (library === 'prisma') {
    keepContexts(client);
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

/** @internal Call it once `tx` has begun. It does nothing if the client `db` has joined at the begin. */
export function joinAfterBegin(scope: Scope, db: Shapes, tx: Shapes): void {
  if (scope.savepoints !== undefined) return;
  const { client, prisma } = connectionOf(tx);
  if (prisma !== undefined) {
    keepContexts(tx);
    return joinEngine(scope, prisma, dialectOf(tx), tx._engineConfig?.adapter?.adapterName === '@prisma/adapter-pg');
  }
  const pool = visiblePoolOf(tx as object) ?? visiblePoolOf(db as object);
  if (!(pool as { _clients?: unknown[] } | undefined)?._clients?.includes(client))
    return refuseBypassedWrites(scope, db, tx);
  adoptConnection(scope, pool as PgPool, client as PgConnection);
  joinReplicas(scope, tx);
}
