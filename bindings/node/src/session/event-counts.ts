// Counts the outcomes of one bus's publishes and of its event handlers' calls, for Prometheus.

type Counts<Status extends string> = Map<string, Record<Status, number>>;

/** @internal Each status of a type starts at 0, so that rate() sees its first failure. */
export class EventCounts {
  readonly published: Counts<'success' | 'failure' | 'duplicate'> = new Map();
  /** By colony. */
  readonly processed = new Map<string, Counts<'success' | 'failure'>>();

  /** `tipo` must be registered, because a label takes only a bounded set of values. */
  countPublish(tipo: string, status: 'success' | 'failure' | 'duplicate'): void {
    this.published.getOrInsertComputed(tipo, () => ({ success: 0, failure: 0, duplicate: 0 }))[status]++;
  }

  /** For a failure that does not show whether the type is registered. */
  countRefusal(tipo: unknown): void {
    this.countPublish(this.published.has(tipo as string) ? (tipo as string) : '', 'failure');
  }

  countAttempt(colonia: string, tipo: string, status: 'success' | 'failure'): void {
    const types = this.processed.getOrInsertComputed(colonia, () => new Map());
    types.getOrInsertComputed(tipo, () => ({ success: 0, failure: 0 }))[status]++;
  }
}
