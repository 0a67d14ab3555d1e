// Counts the outcomes of one bus's publishes and of its event handlers' calls, for Prometheus.
import type { OutboxMetric } from '../relay/outbox-records.js';

type Counts<Status extends string> = Map<string, Record<Status, number>>;

function samplesOf<Status extends string>(counts: Counts<Status>, labels: object = {}): OutboxMetric['samples'] {
  return [...counts].flatMap(([tipo, byStatus]) =>
    Object.entries<number>(byStatus).map(([status, value]) => ({ labels: { ...labels, tipo, status }, value })),
  );
}

/** @internal Each status of a type starts at 0, so that rate() sees its first failure. */
export class EventCounts {
  readonly #published: Counts<'success' | 'failure' | 'duplicate'> = new Map();
  /** By colony. */
  readonly #processed = new Map<string, Counts<'success' | 'failure'>>();

  /** `tipo` must be registered, because a label takes only a bounded set of values. */
  countPublish(tipo: string, status: 'success' | 'failure' | 'duplicate'): void {
    let counts = this.#published.get(tipo);
    if (counts === undefined) this.#published.set(tipo, (counts = { success: 0, failure: 0, duplicate: 0 }));
    counts[status]++;
  }

  /** For a failure that does not show whether the type is registered. */
  countRefusal(tipo: unknown): void {
    this.countPublish(this.#published.has(tipo as string) ? (tipo as string) : '', 'failure');
  }

  countAttempt(colonia: string, tipo: string, status: 'success' | 'failure'): void {
    let types = this.#processed.get(colonia);
    if (types === undefined) this.#processed.set(colonia, (types = new Map()));
    let counts = types.get(tipo);
    if (counts === undefined) types.set(tipo, (counts = { success: 0, failure: 0 }));
    counts[status]++;
  }

  metrics(): OutboxMetric[] {
    return [
      {
        name: 'trilha_events_published_total',
        help: 'Publishes of this process, by type and outcome.',
        type: 'counter',
        samples: samplesOf(this.#published),
      },
      {
        name: 'trilha_events_processed_total',
        help: "Attempts of this process's handlers, one for each event, by colony, type and outcome.",
        type: 'counter',
        samples: [...this.#processed].flatMap(([colonia, types]) => samplesOf(types, { colonia })),
      },
    ];
  }
}
