// Restarts a declared consumer that has failed. The application has no handle of it, and so cannot do that itself.
import { performance } from 'node:perf_hooks';
import type { EventBus } from './bus.js';
import { type ConsumerOptions, RunningConsumer, STARTUP_SEQUENCE } from '../log/consumer.js';
import type { TrilhaError } from '../foundation/errors.js';
import type { Session } from '../session/session.js';
import { now, sleep } from '../foundation/timers.js';
import type { RunningWorker } from '../session/worker.js';

const FIRST_PAUSE_MS = 250;
const PAUSE_MAX_MS = 10_000;
/** Sequence numbers have gaps, and a query counts its whole range. */
const PROBE_RANGE = 1000n;

const succeeds = (work: Promise<void>): Promise<boolean> =>
  work.then(
    () => true,
    () => false,
  );

/** Bisects the log, which may have been replaced: by an empty one, or by a backup with old events. */
async function firstSequenceSinceProcessStart(bus: EventBus): Promise<bigint> {
  let low = 1n;
  let high = (await bus.logPosition()) + 1n;
  while (low < high) {
    const middle = (low + high) / 2n;
    const range = { sequence_inicio: middle, sequence_fim: middle + PROBE_RANGE, limite: 1 };
    const [event] = (await bus.consultarEventos(range)).linhas;
    if (event !== undefined && Date.parse(event.criado_em) >= performance.timeOrigin) high = middle;
    else low = middle + 1n;
  }
  return low;
}

/** With `from`, a start replaces a deleted cursor and repeats every event. That is an operator's choice to make. */
async function optionsOfRestart(bus: EventBus, options: ConsumerOptions): Promise<ConsumerOptions> {
  if (!(STARTUP_SEQUENCE in options)) return options; // it reads from Kafka
  const { from = 'now', ...rest } = options;
  const first = from === 'now' ? await firstSequenceSinceProcessStart(bus) : BigInt(from === 'start' ? 1 : from);
  return Object.assign(rest, { [STARTUP_SEQUENCE]: first });
}

/** @internal `workers` is the bus's set. A failed consumer stays in it, for health(), until its successor has started. */
export async function restartAfterFailures(
  bus: EventBus,
  session: Session,
  workers: Set<RunningWorker>,
  first: RunningConsumer,
  options: ConsumerOptions,
): Promise<void> {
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
    const again = await optionsOfRestart(bus, options).catch((error: TrilhaError) =>
      session.logWorkerFailure(`${failed.name} cannot start again`, error),
    );
    if (again === undefined || failed.stopping) continue;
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
