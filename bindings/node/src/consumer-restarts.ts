// Restarts a declared consumer that has failed. The application has no handle of it, and so cannot do that itself.
import { type ConsumerOptions, RunningConsumer, STARTUP_SEQUENCE } from './consumer.js';
import type { Session } from './session.js';
import { now, sleep } from './timers.js';
import type { RunningWorker } from './worker.js';

const FIRST_PAUSE_MS = 250;
const PAUSE_MAX_MS = 10_000;

const succeeds = (work: Promise<void>): Promise<boolean> =>
  work.then(
    () => true,
    () => false,
  );

/** @internal `workers` is the bus's set. A failed consumer stays in it, for health(), until its successor has started. */
export async function restartAfterFailures(
  session: Session,
  workers: Set<RunningWorker>,
  first: RunningConsumer,
  options: ConsumerOptions,
): Promise<void> {
  // A log that does not know the colony was created since the start, so all of its events are new.
  const again = STARTUP_SEQUENCE in options ? { ...options, [STARTUP_SEQUENCE]: 1n } : options;
  let current = first;
  let pauseMs = FIRST_PAUSE_MS;
  let startedAt = now();
  while (!(await succeeds(current.done))) {
    const failed = current;
    pauseMs = now() - startedAt > PAUSE_MAX_MS ? FIRST_PAUSE_MS : Math.min(2 * pauseMs, PAUSE_MAX_MS);
    // In short steps, because the timer keeps the process alive.
    for (let waitedMs = 0; waitedMs < pauseMs; waitedMs += FIRST_PAUSE_MS) {
      await sleep(FIRST_PAUSE_MS);
      if (failed.stopping || session.closing) return;
    }
    startedAt = now();
    current = new RunningConsumer(session, again);
    workers.add(current);
    if (await succeeds(current.started())) {
      const message = `${current.name} has started again`;
      session.log({ level: 'info', name: 'worker.restarted', message, fields: {} });
    }
    workers.delete(failed);
  }
  workers.delete(current);
}
