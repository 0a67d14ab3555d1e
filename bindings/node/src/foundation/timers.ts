// The real timers, taken before a test can replace them with fake ones.
import { performance } from 'node:perf_hooks';
import * as timers from 'node:timers';

const { clearTimeout, setTimeout } = timers;

/** @internal */
export const { clearInterval, setImmediate, setInterval } = timers;

/** @internal */
export const TIMER_MAX_MS = 2 ** 31 - 1;

/** @internal Monotonic milliseconds. */
export const now = performance.now.bind(performance);

/** @internal */
export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** @internal Ends early when `signal` aborts, and does not keep the process alive. */
export function pause(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      signal.removeEventListener('abort', end);
      resolve();
    };
    const timer = setTimeout(end, signal.aborted ? 0 : ms).unref();
    signal.addEventListener('abort', end);
  });
}

/** @internal Settles as `work` does, or with undefined after `ms`. */
export async function within<T>(ms: number, work: Promise<T>): Promise<T | undefined> {
  let timer: NodeJS.Timeout | undefined;
  try {
    return await Promise.race([
      work,
      new Promise<undefined>((resolve) => (timer = setTimeout(resolve, ms, undefined))),
    ]);
  } finally {
    clearTimeout(timer);
  }
}
