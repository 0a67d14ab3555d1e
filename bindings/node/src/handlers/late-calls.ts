// Calls that outlived their attempt. JavaScript cannot stop one, so its retry waits for it and takes its success.
import type { Subject } from './running-delivery.js';
import { now } from '../foundation/timers.js';

/** A call that has run for this many times its limit is taken to hang, and no longer holds up its retry. */
const HUNG_AFTER_LIMITS = 5;
/** How long after that a call is remembered. Its retry may never come, or go to another process. */
const REMEMBERED_MS = 15 * 60_000;
/** The events of a batch come again as first attempts. After this time, a first attempt is an operator's replay. */
const FIRST_ATTEMPT_WITHIN_MS = 10_000;
const REMEMBERED_MAX = 10_000;
const EARLIER_CALLS_MAX = 10;

export class LateCall {
  state: 'running' | 'succeeded' | 'failed' = 'running';
  endedAt = Infinity;
  readonly hungAt: number;
  readonly ended: Promise<void>;
  #resolve!: () => void;

  constructor(limitMs: number) {
    this.hungAt = now() + (HUNG_AFTER_LIMITS - 1) * limitMs;
    this.ended = new Promise((resolve) => (this.#resolve = resolve));
  }

  end(succeeded: boolean): void {
    this.state = succeeded ? 'succeeded' : 'failed';
    this.endedAt = now();
    this.#resolve();
  }
}

interface Work {
  /** The token of the subscription, consumer or relay. */
  receiver: number;
  subject: Subject;
  delivery: { attempt: number };
}

/** One for each event, since those of a batch are retried alone. A corrected outbox message is new work. */
function keysOf({ receiver, subject: { value, eventId, colonia } }: Work): string[] {
  const parts = [value].flat() as ({ event_id?: string; revision?: number } | undefined)[];
  return parts.map((part) => `${receiver} ${part?.event_id ?? eventId} ${part?.revision} ${colonia}`);
}

export class LateCalls {
  /** The oldest first. */
  readonly #calls = new Map<string, LateCall[]>();

  add(work: Work, call: LateCall): void {
    for (const key of keysOf(work)) {
      const earlier = this.#calls.get(key)?.filter(({ state }) => state !== 'failed') ?? [];
      this.#calls.delete(key);
      this.#calls.set(key, [call, ...earlier.slice(0, EARLIER_CALLS_MAX)]);
    }
  }

  /** The call that has done all of this work, or else one to wait for. */
  find(work: Work): LateCall | undefined {
    if (this.#calls.size === 0) return undefined;
    for (const [key, [newest]] of this.#calls) {
      if (this.#calls.size <= REMEMBERED_MAX && now() < newest.hungAt + REMEMBERED_MS) break;
      this.#calls.delete(key);
    }
    const isRetry = work.delivery.attempt > 1 || work.subject.failedBefore;
    if (work.subject.keepsLease && !isRetry) this.forget(work); // a resend, after another process took the retry
    const calls = keysOf(work).map((key) => this.#calls.get(key) ?? []);
    const since = isRetry ? -Infinity : now() - FIRST_ATTEMPT_WITHIN_MS;
    const successes = calls.map((own) => own.find(({ state, endedAt }) => state === 'succeeded' && endedAt > since));
    if (!successes.includes(undefined)) return successes[0];
    return calls.flat().find(({ state, hungAt }) => state === 'running' && now() < hungAt);
  }

  /** Call it when the work's retries are over: a delivery after that is somebody's wish to repeat it. */
  forget(work: Work): void {
    if (this.#calls.size > 0) for (const key of keysOf(work)) this.#calls.delete(key);
  }
}
