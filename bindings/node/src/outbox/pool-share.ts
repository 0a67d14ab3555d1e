// Keeps one connection of the application's pool free of inbox handlers. A relay leases more messages than a pool has
// connections, and requests would otherwise queue behind all of them.
import { fullAdapterOf, isRunner, pgPoolOf } from '../client/adapters.js';

interface PgPool {
  options?: { max?: unknown };
}

interface PoolOwner {
  /** Prisma. */
  _engineConfig?: { adapter?: { adapterName?: string; config?: { max?: unknown } } };
}

/** The calls of one tenant at one inbox. */
interface Queue {
  running: number;
  waiting: { arrival: number; start: () => void }[];
}

interface Share {
  free: number;
  arrivals: number;
  queues: Map<string, Queue>;
}

const PG_DEFAULT_SIZE = 10;
const shares = new WeakMap<object, Share>();

/** @internal Undefined unless `db` runs on a pool of connections of `pg`. */
export function poolOf(db: PoolOwner): { key: object; size: number } | undefined {
  const adapter = db._engineConfig?.adapter;
  const pool: PgPool | undefined = pgPoolOf(db) ?? fullAdapterOf(db)?.ownPool?.(db);
  if (pool) return { key: pool, size: Number(pool.options?.max) };
  if (adapter?.adapterName !== '@prisma/adapter-pg') return undefined;
  return { key: adapter, size: Number(adapter.config?.max || PG_DEFAULT_SIZE) };
}

/** The queue with the fewest running calls goes first, so that nobody waits behind a slow tenant's backlog. */
function startNext(share: Share): void {
  if (share.free === 0) return;
  let next: Queue | undefined;
  for (const queue of share.queues.values()) {
    if (queue.waiting.length === 0) continue;
    if (!next || (queue.running - next.running || queue.waiting[0].arrival - next.waiting[0].arrival) < 0) next = queue;
  }
  if (next === undefined) return;
  share.free--;
  next.running++;
  next.waiting.shift()?.start();
}

/** @internal Runs `work`, which takes one connection, in its queue's call order. All inboxes on one pool have one share. */
export async function withinPoolShare<R>(db: object, queueName: string, work: () => Promise<R>): Promise<R> {
  const pool = poolOf(isRunner(db) ? db.tx : db);
  if (!pool?.size) return work();
  const share: Share = shares.get(pool.key) ?? { free: Math.max(1, pool.size - 1), arrivals: 0, queues: new Map() };
  const queue = share.queues.get(queueName) ?? { running: 0, waiting: [] };
  shares.set(pool.key, share);
  share.queues.set(queueName, queue);
  await new Promise<void>((start) => {
    queue.waiting.push({ arrival: share.arrivals++, start });
    startNext(share);
  });
  try {
    return await work();
  } finally {
    share.free++;
    if (--queue.running === 0 && queue.waiting.length === 0) share.queues.delete(queueName);
    startNext(share);
  }
}
