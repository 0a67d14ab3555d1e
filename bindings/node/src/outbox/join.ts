// Chooses how each library's client joins a transaction.
import { type Shapes, connectionOf, dataSourceOf, dialectOf, libraryOf } from './database.js';
import { type PgPool, adoptConnection, joinPool, joinSingle } from './pg-join.js';
import type { PgConnection } from './pg-lease.js';
import { poolOf } from './pool-share.js';
import { joinPrismaPool } from './prisma-join.js';
import type { Scope } from './scope.js';

/** @internal The pool of `pg` that a client shows. */
export function visiblePoolOf(db: object): PgPool | undefined {
  const pool = poolOf(db)?.key as Shapes | undefined;
  return pool?.totalCount === undefined ? undefined : (pool as PgPool);
}

const isSingle = (client: Shapes | undefined): boolean => client?.connectionParameters !== undefined;

/** @internal Whether a second transaction of this client has to wait for the first. */
export function hasOneConnection(client: Shapes): boolean {
  return dialectOf(client) === 'sqlite' || isSingle(client) || isSingle(client.session?.client);
}

/** A replica would not have what the transaction wrote. */
function joinReplicas(scope: Scope, client: Shapes): void {
  for (const replica of dataSourceOf(client)?.driver?.slaves ?? []) joinPool(scope, replica as PgPool);
}

/** @internal Call it before the transaction begins. Returns the client to begin it on. */
export async function joinBeforeBegin(scope: Scope, client: Shapes): Promise<object> {
  const library = libraryOf(client);
  if (library === 'prisma') await joinPrismaPool(scope, client);
  if (library === 'prisma' || dialectOf(client) === 'sqlite') return client;
  const pool = visiblePoolOf(client as object);
  if (pool !== undefined) {
    joinPool(scope, pool);
    joinReplicas(scope, client);
    return client;
  }
  if (library === 'pg') return joinSingle(scope, client as PgConnection);
  const { session } = client;
  if (library !== 'drizzle' || !isSingle(session?.client)) return client;
  const own = Object.create(session as object, {
    client: { value: joinSingle(scope, session?.client as PgConnection) },
  });
  return Object.create(client, { session: { value: own } }) as object;
}

/** @internal For a transaction `tx` of the client `db` that somebody else began. */
export function joinForeign(scope: Scope, db: Shapes, tx: Shapes): void {
  const { client, dialect } = connectionOf(tx);
  const pool = visiblePoolOf(tx as object) ?? visiblePoolOf(db as object);
  const isOfPool = (pool as { _clients?: unknown[] } | undefined)?._clients?.includes(client);
  if (dialect !== 'postgres' || pool === undefined || !isOfPool) return;
  adoptConnection(scope, pool, client as PgConnection);
  joinReplicas(scope, tx);
}
