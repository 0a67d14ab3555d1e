// The callers of this process that wait for an SQLite file, in the order of their arrival.
import { TrilhaError } from '../../foundation/errors.js';
import { sleep, within } from '../../foundation/timers.js';

/** @internal */
export const LOCK_WAIT_MS = 30_000;
/** @internal For what gives no signal when it is free. */
export const POLL_MS = 2;

/** For each file: settles when its last queued caller has ended. */
const queues = new Map<string, Promise<true>>();

/** @internal */
export function busyError(): TrilhaError {
  const message =
    'timed out waiting for another SQLite transaction of this process: keep transactions short, and do not await one inside another';
  return new TrilhaError({ code: 'STORE_BUSY', kind: 'timeout', retriable: true, message });
}

/** @internal Runs `work` when the file's earlier callers have ended. */
export function queued<R>(file: string, waitMs: number, work: () => R | PromiseLike<R>): Promise<R> {
  const earlier = queues.get(file);
  const result = (async (): Promise<R> => {
    if (earlier !== undefined && !(await within(waitMs, earlier))) throw busyError();
    return work();
  })();
  // The pause lets a caller run its next statements, and lets relays and other processes take the write lock.
  const ended: Promise<true> = Promise.allSettled([earlier, result]).then(async () => {
    if (queues.get(file) === ended) queues.delete(file);
    else await sleep(0);
    return true as const;
  });
  queues.set(file, ended);
  return result;
}
