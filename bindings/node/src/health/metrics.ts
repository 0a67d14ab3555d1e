// The metrics of a bus's log and outboxes, as one text for Prometheus.
import { type TrilhaError, invalidArgument } from '../foundation/errors.js';
import { refuseUnknownOptions } from '../foundation/options.js';
import { within } from '../foundation/timers.js';
import type { OutboxMetric } from '../relay/outbox-records.js';
import { type NamedOutbox, outboxArguments } from '../relay/outboxes.js';
import type { EventCounts } from '../session/event-counts.js';
import type { Session } from '../session/session.js';

export interface MetricsOptions {
  /** Adds the metrics that name tenants. */
  tenants?: boolean;
  /** A database that has not answered by then counts as down. Keep it below the scrape timeout. Default: 5,000. */
  timeoutMs?: number;
}

type Labels = Record<string, string>;

const TIMEOUT_MS = 5000;
const TIMEOUT_MAX_MS = 600_000;
const STORE_UP = 'trilha_store_up';
const OUTBOX_UP = 'trilha_outbox_up';

function upMetric(name: string, subject: string, up: boolean): OutboxMetric {
  const help = `Whether the ${subject} could be read. Its other metrics are absent otherwise.`;
  return { name, help, type: 'gauge', samples: [{ labels: {}, value: Number(up) }] };
}

function samplesOf(counts: Map<string, Record<string, number>>, labels: Labels = {}): OutboxMetric['samples'] {
  return [...counts].flatMap(([tipo, byStatus]) =>
    Object.entries(byStatus).map(([status, value]) => ({ labels: { ...labels, tipo, status }, value })),
  );
}

function eventMetrics({ published, processed }: EventCounts): OutboxMetric[] {
  return [
    {
      name: 'trilha_events_published_total',
      help: 'Publishes of this process, by type and outcome.',
      type: 'counter',
      samples: samplesOf(published),
    },
    {
      name: 'trilha_events_processed_total',
      help: "Attempts of this process's handlers, one for each event, by colony, type and outcome.",
      type: 'counter',
      samples: [...processed].flatMap(([colonia, types]) => samplesOf(types, { colonia })),
    },
  ];
}

/** Prometheus drops a sample whose labels repeat, so databases of one schema and one name are numbered. */
function labelsOf(outbox: NamedOutbox, all: NamedOutbox[]): Labels {
  const namesakes = all.filter(({ name }) => name === outbox.name);
  if (namesakes.length === 1) return { source: outbox.name };
  const number = namesakes.filter(({ database }) => database === outbox.database).indexOf(outbox) + 1;
  const suffix = number > 1 || outbox.database === undefined ? `#${number}` : '';
  return { source: outbox.name, database: (outbox.database ?? '') + suffix };
}

function formatLabels(labels: Labels): string {
  const pairs = Object.entries(labels).map(
    ([name, value]) => `${name}="${value.replace(/["\\]/g, '\\$&').replace(/\n/g, '\\n')}"`,
  );
  return pairs.length === 0 ? '' : `{${pairs.join(',')}}`;
}

/** The format needs all samples of a metric below one heading. */
function format(subjects: { labels: Labels; metrics: OutboxMetric[] }[]): string {
  const families = new Map<string, string>();
  for (const subject of subjects) {
    for (const { name, help, type, samples } of subject.metrics) {
      const lines = samples.map(
        ({ labels, value }) => `${name}${formatLabels({ ...subject.labels, ...labels })} ${value}\n`,
      );
      families.set(name, (families.get(name) ?? `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`) + lines.join(''));
    }
  }
  return [...families.values()].join('');
}

/** @internal */
export class Metrics {
  readonly #session: Session;
  readonly #reading = new Map<string, Promise<unknown>>();

  constructor(session: Session) {
    this.#session = session;
  }

  async text(options: MetricsOptions): Promise<string> {
    refuseUnknownOptions('prometheusMetrics', options, { tenants: true, timeoutMs: true });
    const { tenants = false, timeoutMs = TIMEOUT_MS } = options;
    if (typeof tenants !== 'boolean') throw invalidArgument('tenants must be true or false');
    if (typeof timeoutMs !== 'number' || !(timeoutMs > 0 && timeoutMs <= TIMEOUT_MAX_MS))
      throw invalidArgument(`timeoutMs must be above 0, and at most ${TIMEOUT_MAX_MS}`);
    const all = outboxArguments(this.#session, undefined);
    const [log, ...outboxes] = await Promise.all([
      this.#session.hasLog ? this.#logText(timeoutMs) : '',
      ...all.map(async (outbox) => {
        const { name, url, schema } = outbox;
        const reading = this.#read<OutboxMetric[]>(`the outbox ${name}`, 'outboxMetrics', { url, schema, tenants });
        const metrics = await within(timeoutMs, reading);
        const up = upMetric(OUTBOX_UP, 'outbox', metrics !== undefined);
        return { labels: labelsOf(outbox, all), metrics: [up, ...(metrics ?? [])] };
      }),
    ]);
    return log + format(outboxes);
  }

  async #logText(timeoutMs: number): Promise<string> {
    const log = await within(timeoutMs, this.#read<{ text: string }>('the log', 'logMetrics', {}));
    const metrics = [upMetric(STORE_UP, 'log', log !== undefined), ...eventMetrics(this.#session.eventCounts)];
    return format([{ labels: {}, metrics }]) + (log?.text ?? '');
  }

  /** Scrapes that overlap share one call, so they do not pile up on a database that hangs. */
  #read<T>(subject: string, job: string, options: object): Promise<T | undefined> {
    const key = JSON.stringify([job, options]);
    return this.#reading.getOrInsertComputed(key, () =>
      this.#session
        .job(job, options)
        .catch(({ code }: TrilhaError) => {
          if (this.#session.closing) return;
          const advice = code === 'STORE_DENIED' ? '; grant the login the duty reader' : '';
          this.#session.warnOnce('metrics.unreadable', `the metrics of ${subject} cannot be read: ${code}${advice}`);
        })
        .finally(() => this.#reading.delete(key)),
    ) as Promise<T | undefined>;
  }
}
