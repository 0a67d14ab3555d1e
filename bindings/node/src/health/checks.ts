// The checks of `trilha status` on a bus's log and outboxes, for health().
import { now, within } from '../foundation/timers.js';
import { completeAdvice } from '../session/native.js';
import type { KnownOutbox, Session } from '../session/session.js';
import type { Health } from './health.js';
import { FEW, HANGS_MS, Samples } from './samples.js';

/** A check that found a problem or could not run. `trilha doctor` shows its cause and its remedy. */
export interface HealthFinding {
  /** 'broken': the check found a problem. 'unknown': it could not run. */
  state: 'broken' | 'unknown';
  /** The check's name. 'application' reports a fault of your code or set-up. */
  check: string;
  /** A stable name for the problem, such as 'relay_failing', if it has one. */
  kind: string | null;
  /** The code of the error behind it, if any. */
  code: string | null;
  /** What is wrong, in a sentence for people. */
  text: string;
  /** 'log', or 'outbox' and its schema. */
  subject?: string;
}

/** Nothing is stuck, but it needs attention. */
export type HealthWarning = Omit<HealthFinding, 'state'>;

type Finding = HealthFinding & { level: string; dead?: number };

interface Run {
  findings: Promise<Finding[] | undefined>;
  startedAt: number;
  validUntil: number;
  /** The newest result: its own, or until then that of the run before. */
  newest: Finding[];
}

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

const needsAction = ({ level, state }: Finding): boolean => level === 'problem' || state === 'unknown';
const subjectOf = ({ schema }: KnownOutbox): string => `outbox ${schema ?? 'default'}`;

export class Checks {
  readonly #session: Session;
  readonly #outboxes = new Samples<KnownOutbox, Finding[]>(
    async (outbox) =>
      (await this.#shared({ ...outbox, part: 'database' }, 0).findings) ?? [
        { ...UNFINISHED, subject: subjectOf(outbox) },
      ],
    (findings) => findings.some(needsAction),
  );
  readonly #runs = new Map<string, Run>();

  constructor(session: Session) {
    this.#session = session;
  }

  async results(timeoutMs: number): Promise<Pick<Health, 'findings' | 'warnings' | 'deadMessages'>> {
    const { store, outboxes, hasLog } = this.#session;
    const run = async (subject: string, options: object, validMs = 0): Promise<Finding[]> => {
      const shared = this.#shared(options, validMs);
      const findings = await within(timeoutMs, shared.findings);
      const isOnlySlow = outboxes.length > FEW && shared.validUntil === Infinity && now() - shared.startedAt < HANGS_MS;
      return findings ?? (isOnlySlow ? shared.newest : [{ ...UNFINISHED, subject }]);
    };
    const runs = hasLog ? [run('log', {}), run('log', { server: true }, DATABASE_VALID_MS)] : [];
    const databases = new Set(hasLog ? [store] : []);
    // With a log, the probe itself asks only the log's database.
    const elsewhere = outboxes.filter(
      ({ url }, index) => hasLog && url !== store && outboxes.findIndex((other) => other.url === url) === index,
    );
    const sampled = this.#outboxes.read(outboxes, elsewhere, timeoutMs);
    runs.push(sampled.then((all) => this.#warnOfUnchecked(outboxes.filter((_, index) => all[index] !== 'late'))));
    for (const [index, outbox] of outboxes.entries()) {
      const subject = subjectOf(outbox);
      runs.push(sampled.then((all) => (all[index] === 'late' ? this.#whileLate(outbox) : (all[index] ?? []))));
      runs.push(within(timeoutMs, this.#shared({ ...outbox, part: 'relay' }, 0).findings).then((found) => found ?? []));
      if (!databases.has(outbox.url)) runs.push(run(subject, { ...outbox, server: true }, DATABASE_VALID_MS));
      databases.add(outbox.url);
    }
    // health() has the count of the log's dead letters.
    const all = (await Promise.all(runs)).flat().filter(({ kind }) => kind !== 'dead_letters');
    const findings = all.filter(needsAction);
    const warnings = all.filter(({ level, state }) => level === 'warning' && state !== 'unknown');
    const deadMessages = all.reduce((sum, { dead = 0 }) => sum + dead, 0);
    return {
      ...(findings.length > 0 && { findings: findings.map((each) => ({ state: each.state, ...describe(each) })) }),
      ...(warnings.length > 0 && { warnings: warnings.map(describe) }),
      ...(deadMessages > 0 && { deadMessages }),
    };
  }

  /** The outboxes that a probe reads. Of many in one database: the first, and a few whose checks have failed. */
  toProbe(): KnownOutbox[] {
    const { outboxes } = this.#session;
    return [...new Set(outboxes.map(({ url }) => url))].flatMap((url) => {
      const all = outboxes.filter((outbox) => outbox.url === url);
      if (all.length <= FEW) return all;
      return all.filter((outbox, index) => index === 0 || this.#isUnreadable(outbox)).slice(0, FEW);
    });
  }

  /** With a large backlog, every check can outlast the probe that began it. The next probe then reports its findings. */
  #whileLate(outbox: KnownOutbox): Finding[] {
    const recent = this.#outboxes.isUnchecked(outbox) ? [] : (this.#outboxes.last(outbox) ?? []);
    return [...recent.filter(({ kind }) => kind !== UNFINISHED.kind), { ...UNFINISHED, subject: subjectOf(outbox) }];
  }

  /** A first or rare probe can end before all outboxes have had their turn. Its lack of findings then proves nothing. */
  #warnOfUnchecked(outboxes: KnownOutbox[]): Finding[] {
    const count = outboxes.filter((outbox) => this.#outboxes.isUnchecked(outbox)).length;
    const text = `${count} of the outboxes have no recent check: call again, or pass a longer time limit`;
    return count === 0
      ? []
      : [{ level: 'warning', state: 'broken', check: 'connection', kind: 'unchecked', code: null, text }];
  }

  /** A dead letter, for one, is no reason to doubt that. */
  #isUnreadable(outbox: KnownOutbox): boolean {
    const findings = this.#outboxes.last(outbox) ?? [];
    return findings.some((each) => needsAction(each) && each.check !== 'lanes' && each.check !== 'workers');
  }

  /** Calls that overlap share one run, so probes do not pile up on a store that hangs. */
  #shared(options: object, validMs: number): Run {
    const key = JSON.stringify(options);
    const last = this.#runs.get(key);
    if (last !== undefined && now() < last.validUntil) return last;
    const findings = this.#session
      .job('checkHealth', options)
      .then(
        (picture): Finding[] => (run.newest = (picture as { findings: Finding[] }).findings),
        () => undefined,
      )
      .finally((): void => void (run.validUntil = now() + validMs));
    const run: Run = { findings, startedAt: now(), validUntil: Infinity, newest: last?.newest ?? [] };
    this.#runs.set(key, run);
    return run;
  }
}
