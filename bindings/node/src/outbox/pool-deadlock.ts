// Ends the deadlock in which every connection of a pool has an ambient transaction that waits for a second connection.
import { AsyncResource } from 'node:async_hooks';
import { TrilhaError } from '../foundation/errors.js';
import { clearInterval, setInterval } from '../foundation/timers.js';
import { PASS_RUNNER, ambientTransactionOn } from './ambient.js';
import { poolOf } from './pool-share.js';

/** A transaction that does not await its second one ends by itself, so a full pool alone proves nothing. */
const STALL_MS = 10_000;

interface Waiter {
  /** The ambient transaction around the call, while it is open. */
  holder(): object | undefined;
  fail(error: TrilhaError): void;
}

interface Queue {
  waiters: Set<Waiter>;
  timer?: NodeJS.Timeout;
}

const queues = new WeakMap<object, Queue>();

function failIfDeadlocked({ waiters }: Queue, size: number): void {
  const holding = [...waiters].filter((waiter) => waiter.holder() !== undefined);
  if (new Set(holding.map((waiter) => waiter.holder())).size < size) return;
  const message = `all ${size} connections of the pool are in ambient transactions that wait for a second one: ${PASS_RUNNER}`;
  for (const waiter of holding) waiter.fail(new TrilhaError({ code: 'TRANSACTION_DEADLOCK', kind: 'usage', message }));
}

function restartTimer(queue: Queue, size: number): void {
  clearInterval(queue.timer);
  if (queue.waiters.size >= size) queue.timer = setInterval(() => failIfDeadlocked(queue, size), STALL_MS).unref();
}

/** @internal `run` waits for a connection of `db`, and then calls `endWait`, which throws if the call has failed meanwhile. */
export function unlessDeadlocked<R>(db: object, run: (endWait: () => void) => Promise<R>): Promise<R> {
  const pool = ambientTransactionOn(db) && poolOf(db);
  if (!pool?.size) return run(() => undefined);
  const queue: Queue = queues.get(pool.key) ?? { waiters: new Set() };
  queues.set(pool.key, queue);
  return new Promise((resolve, reject) => {
    let failure: TrilhaError | undefined;
    const leave = (): void => {
      if (queue.waiters.delete(waiter)) restartTimer(queue, pool.size);
    };
    const waiter: Waiter = {
      holder: AsyncResource.bind(() => ambientTransactionOn(db)),
      fail(error) {
        leave();
        reject((failure = error));
      },
    };
    queue.waiters.add(waiter);
    restartTimer(queue, pool.size);
    const running = run(() => {
      leave();
      if (failure !== undefined) throw failure;
    });
    running.finally(leave).then(resolve, reject);
  });
}
