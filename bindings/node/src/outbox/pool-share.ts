// Keeps one connection of the application's pool free of inbox handlers. A relay leases more messages than a pool has
// connections, and requests would otherwise queue behind all of them.

interface PgPool {
  totalCount?: number;
  options?: { max?: unknown };
}

interface PoolOwner extends PgPool {
  /** Drizzle. */
  $client?: PgPool;
  /** TypeORM's DataSource, and its EntityManager. */
  driver?: { master?: PgPool };
  dataSource?: PoolOwner;
  connection?: PoolOwner;
  /** Prisma. */
  _engineConfig?: { adapter?: { adapterName?: string; externalPool?: PgPool | null; config?: { max?: unknown } } };
}

interface Share {
  free: number;
  waiting: (() => void)[];
}

const PG_DEFAULT_SIZE = 10;
const shares = new WeakMap<object, Share>();

/** Undefined unless `db` runs on a pool of `pg`. */
function poolOf(db: PoolOwner): { key: object; size: number } | undefined {
  const adapter = db._engineConfig?.adapter;
  const candidates = [db, db.$client, (db.dataSource ?? db.connection ?? db).driver?.master, adapter?.externalPool];
  const pool = candidates.find((each) => typeof each?.totalCount === 'number');
  if (pool) return { key: pool, size: Number(pool.options?.max) };
  if (adapter?.adapterName !== '@prisma/adapter-pg') return undefined;
  return { key: adapter, size: Number(adapter.config?.max || PG_DEFAULT_SIZE) };
}

/** @internal Runs `work`, which takes one connection, in call order. All inboxes on one pool have one share. */
export async function withinPoolShare<R>(db: object, work: () => Promise<R>): Promise<R> {
  const pool = poolOf(db);
  if (!pool?.size) return work();
  const share = shares.get(pool.key) ?? { free: Math.max(1, pool.size - 1), waiting: [] };
  shares.set(pool.key, share);
  if (share.free > 0) share.free--;
  else await new Promise<void>((resolve) => share.waiting.push(resolve));
  try {
    return await work();
  } finally {
    const next = share.waiting.shift();
    if (next === undefined) share.free++;
    else next();
  }
}
