import { invalidArgument } from '../foundation/errors.js';
import { type OptionNames, refuseUnknownOptions } from '../foundation/options.js';

/** When a message is due: `delayMs` from now by the database's clock, or at `dueAt`. */
export type Delay = (
  | {
      /** The milliseconds from now, by the database's clock. */
      delayMs: number;
      dueAt?: undefined;
    }
  | {
      /** A Date, or ISO 8601 with Z or an offset. A time in the past is due at once. */
      dueAt: Date | string;
      delayMs?: undefined;
    }
) & {
  /** For cancelDelayed(). The message replaces the tenant's waiting message with the same key. */
  key?: string;
};

export interface DelayedEnqueued {
  /** The message's UUID. */
  message_id: string;
  /** When it becomes due. */
  due_at: Date;
  /** A message with the same key was still waiting, and will never be sent. */
  replaced: boolean;
}

const MEMBERS: OptionNames<Delay> = { delayMs: true, dueAt: true, key: true };
const DELAY_MS_MAX = 36_525 * 86_400_000;
/** @internal */
export const INSTANT = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/;

/** @internal */
export function checkDelayMs(name: string, ms: unknown): number {
  if (typeof ms === 'number' && ms >= 0 && ms <= DELAY_MS_MAX && Number.isInteger(ms)) return ms;
  throw invalidArgument(`${name} must be a whole number of milliseconds from 0 to 100 years`);
}

/** @internal A delay given to enqueue() would be ignored, and the message sent at once. */
export function refuseDelay(extra: unknown): void {
  if (typeof extra === 'object' && extra !== null && ['delayMs', 'dueAt', 'delay'].some((name) => name in extra))
    throw invalidArgument('enqueue() takes no delay: use enqueueDelayed() with { delayMs } or { dueAt }');
}

/** @internal Returns the due time and the delay, of which one is null. With a test's `now`, a due time becomes a delay from it. */
export function dueValues(delay: Delay, now: Date | undefined): [dueAt: string | null, delayMs: string | null] {
  if (typeof delay !== 'object' || delay === null) throw invalidArgument('the delay must be { delayMs } or { dueAt }');
  refuseUnknownOptions('a delay', delay, MEMBERS);
  const { delayMs, dueAt } = delay;
  if ((delayMs === undefined) === (dueAt === undefined)) throw invalidArgument('give either delayMs or dueAt');
  if (dueAt === undefined) return [null, String(checkDelayMs('delayMs', delayMs))];
  const text = dueAt instanceof Date ? dueAt.toJSON() : dueAt;
  if (typeof text !== 'string' || !INSTANT.test(text) || Number.isNaN(Date.parse(text)))
    throw invalidArgument('dueAt must be a valid Date, or ISO 8601 with Z or an offset');
  return now === undefined ? [text, null] : [null, String(Math.max(0, Date.parse(text) - now.getTime()))];
}
