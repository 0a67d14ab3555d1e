// Keeps one connection of the application's pool free of inbox handlers. A relay leases more messages than a pool has
// connections, and requests would otherwise queue behind all of them.
import { behindRunner, poolOf } from '../client/database.js';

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

const shares = new WeakMap<object, Share>();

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
  const pool = poolOf(behindRunner(db));
  const size = Number(pool?.options?.max);
  if (pool === undefined || !size) return work();
  const share = shares.getOrInsertComputed(pool, () => ({
    free: Math.max(1, size - 1),
    arrivals: 0,
    queues: new Map(),
  }));
  const queue = share.queues.getOrInsert(queueName, { running: 0, waiting: [] });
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
