// What health() reports: the store's answer, the findings of the checks, and the state of the bus's workers.
import type { DLQEstatisticas } from '../foundation/dto.js';
import type { TrilhaError } from '../foundation/errors.js';
import { within } from '../foundation/timers.js';
import { RunningConsumer } from '../log/consumer.js';
import type { HostFault, Session } from '../session/session.js';
import type { RunningWorker } from '../session/worker.js';
import type { Checks, HealthFinding, HealthWarning } from './checks.js';

export interface Health {
  /** 'down' if this process cannot do its work. A stuck message or event leaves it 'up', and appears in `findings`. */
  status: 'up' | 'down';
  /** Why it is down, or what was lost. */
  message?: string;
  /** The publishes of this bus that have not finished. */
  pendingPublishes?: number;
  /** The deliveries of this bus that have not finished. */
  pendingDeliveries?: number;
  /** The event log's pending dead letters. Those of outboxes are in `deadMessages`. */
  pendingDeadLetters?: number;
  /** This bus's consumers and subscribing colonies that are retrying an event; absent when none is. The status stays 'up'. */
  retrying?: number;
  /** Events that this bus acknowledged and that a failover or restore has lost. The bus works, so the status stays 'up'. */
  lostEvents?: {
    /** The first lost sequence number. */
    firstSequence: string;
    /** The last lost sequence number. */
    lastSequence: string;
  };
  /**
   * The problems that `trilha status` finds in the log and in the outboxes that this bus installs or relays, and the checks
   * that could not run; absent when there are none. The log's pending dead letters are only counted.
   * The check 'application' reports handlers that do not run, and work that does not share its transaction.
   * Restarting this process would not repair them, so only a relay of its own that keeps restarting changes the status.
   */
  findings?: HealthFinding[];
  /** The warnings of the same checks; absent when there are none. */
  warnings?: HealthWarning[];
  /** The dead messages of those outboxes; absent when there are none. */
  deadMessages?: number;
}

interface Workers {
  all: Iterable<RunningWorker>;
  kafkaFailure: TrilhaError | undefined;
}

/** @internal */
export function withHostFaults<H extends Omit<Health, 'status'>>(health: H, faults: Iterable<HostFault>): H {
  const result = { ...health };
  for (const { level, name, message } of faults) {
    const found: HealthWarning = { check: 'application', kind: name, code: null, text: message };
    if (level === 'warn') result.warnings = [...(result.warnings ?? []), found];
    else result.findings = [...(result.findings ?? []), { state: 'broken', ...found }];
  }
  return result;
}

/** Without an event log, the outboxes are the store. */
async function probeStore(session: Session, checks: Checks): Promise<Pick<Health, 'pendingDeadLetters'>> {
  if (session.hasLog)
    return { pendingDeadLetters: ((await session.job('deadLetterStats')) as DLQEstatisticas).total_pendentes };
  await Promise.all(checks.toProbe().map((outbox) => session.job('listOutbox', { ...outbox, which: 'known' })));
  return {};
}

function whyDown({ all, kafkaFailure }: Workers, findings: HealthFinding[] = []): string | undefined {
  if (kafkaFailure !== undefined) return `Kafka cannot be used: ${kafkaFailure.code}`;
  const failed = [...all].find((worker) => worker.failure !== undefined);
  if (failed !== undefined) return `${failed.name} has stopped: ${failed.failure?.code}`;
  const restarting = findings.find(({ kind }) => kind === 'relay_failing');
  return restarting && `the relay of ${restarting.subject} is restarting: ${restarting.code}`;
}

/** @internal */
export async function healthOf(session: Session, checks: Checks, workers: Workers, timeoutMs: number): Promise<Health> {
  if (session.closing) return { status: 'down', message: 'the bus is closed' };
  try {
    const [statistics, results] = await Promise.all([
      within(timeoutMs, probeStore(session, checks)),
      checks.results(timeoutMs / 2),
    ]);
    if (statistics === undefined) return { status: 'down', message: `the store did not answer within ${timeoutMs} ms` };
    const { publishes, deliveries, retrying, lostFirst, lostLast } = session.counts();
    const starting = [...workers.all].flatMap(
      (worker) => (worker instanceof RunningConsumer && worker.slowStart) || [],
    );
    const counts: Omit<Health, 'status'> = {
      pendingPublishes: publishes,
      pendingDeliveries: deliveries,
      ...statistics,
      ...withHostFaults(results, [...session.hostFaults.values(), ...starting]),
    };
    if (retrying > 0) counts.retrying = retrying;
    if (lostFirst !== undefined && lostLast !== undefined)
      counts.lostEvents = { firstSequence: String(lostFirst), lastSequence: String(lostLast) };
    const message = whyDown(workers, results.findings);
    if (message !== undefined) return { status: 'down', message, ...counts };
    if (counts.lostEvents !== undefined) counts.message = `acknowledged events ${lostFirst} to ${lostLast} were lost`;
    return { status: 'up', ...counts };
  } catch (error) {
    // The code alone: health endpoints are often public, and the message can name hosts and paths.
    return { status: 'down', message: `the store cannot be read: ${(error as TrilhaError).code}` };
  }
}
