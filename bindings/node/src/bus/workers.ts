// The consumers and relays that one bus runs.
import type { TrilhaError } from '../foundation/errors.js';
import { now, sleep } from '../foundation/timers.js';
import type { Session } from '../session/session.js';
import type { RunningWorker } from '../session/worker.js';

/** The part of a drain that is left when signals abort, so that handlers can clean up. */
const ABORT_SHARE = 0.1;

/** @internal */
export class Workers {
  readonly all = new Set<RunningWorker>();
  draining = false;
  kafkaFailure: TrilhaError | undefined;

  constructor(private readonly session: Session) {}

  active(): RunningWorker[] {
    return [...this.all].filter((worker) => !worker.ended && !worker.stopping);
  }

  /** A worker that failed stays, for health(), until one of the same name replaces it. */
  track<T extends RunningWorker>(worker: T): T {
    for (const other of this.all) if (other.failure !== undefined && other.name === worker.name) this.all.delete(other);
    this.all.add(worker);
    worker.done.then(
      () => this.all.delete(worker),
      () => undefined,
    );
    return worker;
  }

  /** Nobody awaits these starts, so a failure is logged and reported by health(). */
  startInBackground<T extends RunningWorker>(start: () => T): T | undefined {
    try {
      return this.track(start());
    } catch (error) {
      this.session.logWorkerFailure('Kafka cannot be used', (this.kafkaFailure = error as TrilhaError));
      return undefined;
    }
  }

  /**
   * Stops consumers and relays and waits for the work in progress, but still accepts publishes.
   *
   * Shortly before the time ends it aborts their signals, and in the `last` drain those of subscribers too.
   */
  async drain(timeoutMs: number, last: boolean): Promise<void> {
    const deadline = now() + timeoutMs;
    let abortAt = deadline - timeoutMs * ABORT_SHARE;
    const waitFor = async (condition: () => boolean): Promise<boolean> => {
      for (; !condition(); await sleep(1)) {
        const time = now();
        if (time >= abortAt) {
          abortAt = Infinity;
          this.session.interrupt(last);
        } else if (time >= deadline) {
          return false;
        }
      }
      return true; // not tested again: other threads may have made it false since
    };
    const workers = [...this.all];
    this.session.beginDrain();
    for (const worker of workers) void worker.stop();
    this.draining = true;
    try {
      await waitFor(() => workers.every((worker) => worker.ended));
      await this.session.finishCurrentWork(waitFor);
    } finally {
      this.draining = false;
    }
  }
}
