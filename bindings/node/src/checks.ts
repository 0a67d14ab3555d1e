// The checks of `trilha status` on a bus's log, for health().
import { now, within } from './timers.js';
import type { Session } from './session.js';

/** A check that found a problem or could not run. `trilha doctor` shows its cause and its remedy. */
export interface HealthFinding {
  state: 'broken' | 'unknown';
  check: string;
  kind: string | null;
  code: string | null;
  text: string;
}

interface Picture {
  findings: (HealthFinding & { level: string })[];
}

/** The checks of the server need a connection of their own, so their result is reused. */
const DATABASE_VALID_MS = 30_000;

const UNFINISHED: HealthFinding = {
  state: 'unknown',
  check: 'connection',
  kind: 'no_result',
  code: null,
  text: 'the checks have not finished',
};

export class Checks {
  readonly #session: Session;
  #log?: Promise<Picture>;
  #database?: Promise<Picture>;
  #databaseUntil = 0;

  constructor(session: Session) {
    this.#session = session;
  }

  /** Calls that overlap share one run, so probes do not pile up on a store that hangs. */
  async findings(timeoutMs: number): Promise<HealthFinding[]> {
    this.#log ??= this.#run({}).finally(() => (this.#log = undefined));
    if (this.#database === undefined || now() >= this.#databaseUntil) {
      this.#databaseUntil = Infinity;
      this.#database = this.#run({ store: this.#session.store }).finally(
        () => (this.#databaseUntil = now() + DATABASE_VALID_MS),
      );
    }
    const pictures = await Promise.all([within(timeoutMs, this.#log), within(timeoutMs, this.#database)]);
    const found = pictures
      .flatMap((picture) => picture?.findings ?? [])
      .filter(({ level, state }) => level === 'problem' || state === 'unknown')
      .filter(({ kind }) => kind !== 'dead_letters') // health() has their count
      .map(({ state, check, kind, code, text }) => ({ state, check, kind, code, text }));
    return pictures.includes(undefined) ? [...found, UNFINISHED] : found;
  }

  async #run(options: object): Promise<Picture> {
    try {
      return (await this.#session.job('checkHealth', options)) as Picture;
    } catch {
      return { findings: [{ ...UNFINISHED, level: 'skipped' }] };
    }
  }
}
