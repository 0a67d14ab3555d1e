// Names the schedules that a process without a relay has, and that no other process runs.
import { declareHandlers } from '../relay/declaration.js';
import type { HostFault, KnownOutbox, Session } from '../session/session.js';

const ONLY_READS = { routes: 'keep', onlyEnqueues: true } as const;

/** @internal */
export class UnrunSchedules {
  #reading: Promise<HostFault[]> | undefined;

  /** A name leaves once a live build has declared it, so a healthy process reads nothing. */
  constructor(
    private readonly session: Session,
    private readonly outbox: KnownOutbox,
    private names: readonly string[],
  ) {}

  /** Undefined if there is nothing to check. */
  faults(): Promise<HostFault[]> | undefined {
    if (this.names.length === 0) return undefined;
    return (this.#reading ??= this.#read().finally(() => (this.#reading = undefined)));
  }

  async #read(): Promise<HostFault[]> {
    const result = await declareHandlers(this.session, this.outbox, [], ONLY_READS).catch(() => undefined);
    if (result === undefined) return [];
    this.names = this.names.filter((name) => !result.liveSchedules.includes(name));
    return this.names.map((name) => ({
      level: 'error',
      name: 'schedule_not_running',
      message: `no process runs the schedule '${name}', and this one has relay: false: give it to forRoot() in the worker that has the @Handle() methods, and start that worker`,
    }));
  }
}
