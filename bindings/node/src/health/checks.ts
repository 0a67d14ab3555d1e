// The checks of `trilha status` on a bus's log and outboxes, for health().
import type { Health } from '../bus.js';
import { completeAdvice } from '../session/native.js';
import { now, within } from '../foundation/timers.js';
import type { Session } from '../session/session.js';

/** A check that found a problem or could not run. `trilha doctor` shows its cause and its remedy. */
export interface HealthFinding {
  state: 'broken' | 'unknown';
  check: string;
  kind: string | null;
  code: string | null;
  text: string;
  /** 'log', or 'outbox' and its schema. */
  subject?: string;
}

/** Nothing is stuck, but it needs attention. */
export type HealthWarning = Omit<HealthFinding, 'state'>;

type Finding = HealthFinding & { level: string; count?: number | null };

/** The checks of the server need a connection of their own, so their result is reused. */
const DATABASE_VALID_MS = 30_000;

const UNFINISHED: Finding = {
  level: 'skipped',
  state: 'unknown',
  check: 'connection',
  kind: 'no_result',
  code: null,
  text: 'the checks have not finished',
};

const describe = ({ check, kind, code, text, subject }: Finding): HealthWarning => ({
  check,
  kind,
  code,
  text: completeAdvice(text),
  subject,
});

export class Checks {
  readonly #session: Session;
  readonly #runs = new Map<string, { findings: Promise<Finding[] | undefined>; validUntil: number }>();

  constructor(session: Session) {
    this.#session = session;
  }

  async results(timeoutMs: number): Promise<Pick<Health, 'findings' | 'warnings' | 'deadMessages'>> {
    const { store, outboxes, hasLog } = this.#session;
    const run = async (subject: string, options: object, validMs = 0): Promise<Finding[]> =>
      (await within(timeoutMs, this.#shared(options, validMs))) ?? [{ ...UNFINISHED, subject }];
    const runs = hasLog ? [run('log', {}), run('log', { server: true }, DATABASE_VALID_MS)] : [];
    const databases = new Set(hasLog ? [store] : []);
    for (const outbox of outboxes) {
      const subject = `outbox ${outbox.schema ?? 'default'}`;
      runs.push(run(subject, outbox));
      if (!databases.has(outbox.url)) runs.push(run(subject, { ...outbox, server: true }, DATABASE_VALID_MS));
      databases.add(outbox.url);
    }
    // health() has the count of the log's dead letters.
    const all = (await Promise.all(runs)).flat().filter(({ kind }) => kind !== 'dead_letters');
    const findings = all.filter(({ level, state }) => level === 'problem' || state === 'unknown');
    const warnings = all.filter(({ level, state }) => level === 'warning' && state !== 'unknown');
    const deadMessages = all.reduce((sum, { kind, count }) => sum + (kind === 'lanes_dead' ? Number(count) : 0), 0);
    return {
      ...(findings.length > 0 && { findings: findings.map((each) => ({ state: each.state, ...describe(each) })) }),
      ...(warnings.length > 0 && { warnings: warnings.map(describe) }),
      ...(deadMessages > 0 && { deadMessages }),
    };
  }

  /** Calls that overlap share one run, so probes do not pile up on a store that hangs. */
  #shared(options: object, validMs: number): Promise<Finding[] | undefined> {
    const key = JSON.stringify(options);
    const last = this.#runs.get(key);
    if (last !== undefined && now() < last.validUntil) return last.findings;
    const findings = this.#session
      .job('checkHealth', options)
      .then(
        (picture) => (picture as { findings: Finding[] }).findings,
        () => undefined,
      )
      .finally((): void => void (run.validUntil = now() + validMs));
    const run = { findings, validUntil: Infinity };
    this.#runs.set(key, run);
    return findings;
  }
}
