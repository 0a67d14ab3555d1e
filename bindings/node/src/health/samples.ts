// Keeps the newest result of a check for each of many subjects, so that a probe's time does not grow with their number.
// A few subjects are all checked at every probe. Of more, a probe checks two, and has the outdated results renewed in
// the background. Nothing runs while nobody probes.
import { now, within } from '../foundation/timers.js';

/** @internal */
export const FEW = 4;
const AT_ONCE = 2;
/** The age from which a result is renewed. */
const REUSE_MS = 15_000;
/** A probe waits a part of its time for results that are missing, faulty or older than this. */
const TOO_OLD_MS = 30_000;
/** @internal Among many, some check is always running. It counts as unfinished only after this long. */
export const HANGS_MS = 5000;

class Sample<S, R> {
  readonly subject: S;
  result: R | undefined;
  startedAt = 0;
  endedAt = -Infinity;
  faulty = false;
  running = false;
  /** Resolves at the end of its next check. */
  next!: Promise<void>;
  #ended: (() => void) | undefined;

  constructor(subject: S) {
    this.subject = subject;
    this.renewNext();
  }

  renewNext(): void {
    this.#ended?.();
    this.next = new Promise((resolve) => (this.#ended = resolve));
  }

  isOlderThan(ms: number): boolean {
    return this.faulty || now() - this.endedAt >= ms;
  }
}

/** @internal */
export class Samples<S, R> {
  readonly #check: (subject: S) => Promise<R>;
  readonly #isFaulty: (result: R) => boolean;
  readonly #samples = new Map<string, Sample<S, R>>();
  #due: Sample<S, R>[] = [];
  #running = 0;

  /** `check` must not reject. A faulty result is not reused. */
  constructor(check: (subject: S) => Promise<R>, isFaulty: (result: R) => boolean) {
    this.#check = check;
    this.#isFaulty = isFaulty;
  }

  last(subject: S): R | undefined {
    return this.#sampleOf(subject).result;
  }

  /** Whether it has no result, or one that is too old to rely on. */
  isUnchecked(subject: S): boolean {
    return now() - this.#sampleOf(subject).endedAt >= TOO_OLD_MS;
  }

  /**
   * A subject's result is 'late' if its check is overdue, and undefined if its first one has not ended yet.
   * Those of `always` are checked at every probe.
   */
  async read(subjects: S[], always: S[], timeoutMs: number): Promise<(R | 'late' | undefined)[]> {
    const all = subjects.map((subject) => this.#sampleOf(subject));
    const idle = all.filter((each) => !each.running).sort((a, b) => a.endedAt - b.endedAt || 0);
    const fresh = all.length <= FEW ? FEW : Math.max(0, Math.min(AT_ONCE, AT_ONCE + 1 - this.#running));
    const faultyFirst = [...idle].sort((a, b) => Number(b.faulty) - Number(a.faulty));
    for (const sample of faultyFirst.slice(0, fresh)) void this.#run(sample);
    for (const sample of always.map((subject) => this.#sampleOf(subject))) if (!sample.running) void this.#run(sample);
    this.#due = idle.filter((each) => !each.running && each.isOlderThan(REUSE_MS));
    const late = new Set(all.filter((each) => each.running));
    const required = [...late].map((each) => each.next.then(() => late.delete(each)));
    const wanted = this.#due.filter((each) => each.isOlderThan(TOO_OLD_MS)).map((each) => each.next);
    await within(timeoutMs, Promise.all([...required, ...wanted]));
    const overdue = all.length <= FEW ? Infinity : now() - HANGS_MS;
    return all.map((each) => (late.has(each) && each.startedAt < overdue ? 'late' : each.result));
  }

  #sampleOf(subject: S): Sample<S, R> {
    return this.#samples.getOrInsertComputed(JSON.stringify(subject), () => new Sample<S, R>(subject));
  }

  async #run(sample: Sample<S, R>): Promise<void> {
    sample.running = true;
    sample.startedAt = now();
    this.#running++;
    const result = await this.#check(sample.subject);
    Object.assign(sample, { result, endedAt: now(), faulty: this.#isFaulty(result), running: false });
    sample.renewNext();
    this.#running--;
    for (let next; this.#running < AT_ONCE && (next = this.#due.shift());) void this.#run(next);
  }
}
