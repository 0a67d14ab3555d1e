// Finds the calls of one handler that may write their inbox row last, with COMMIT, and so need no accept.
//
// A call that accepts its message asks the inbox about all first attempts that wait for a connection. A message that
// the inbox lacked may have been accepted since. Its row then fails at the primary key, and its effect rolls back.
import { now } from '../foundation/timers.js';

/** How long a refusal holds. The schema may be upgraded, or the login granted more, while the application runs. */
const REFUSAL_MS = 60_000;

/** @internal */
export interface WaitingCall {
  tenant: string;
  /** In lower case. */
  id: string;
  /** True once the inbox has said that it lacks the message, or if this process has just enqueued it. */
  isLacking: boolean;
}

/** @internal */
export class WaitingCalls {
  readonly #all = new Map<object, WaitingCall>();
  readonly #unasked = new Set<WaitingCall>();
  /** The inbox has the routines, and the handler's transactions may use them. */
  #isAllowed = false;
  #refusedUntil = -Infinity;
  #getsNewMessages = false;

  add(key: object, tenant: string, id: string, isLacking: boolean): void {
    const call = { tenant, id: id.toLowerCase(), isLacking };
    this.#all.set(key, call);
    if (isLacking) this.#getsNewMessages = true;
    else this.#unasked.add(call);
  }

  /** The call has its connection, or has failed. Returns whether it may write its row last, which is true once at most. */
  leave(key: object): boolean {
    const call = this.#all.get(key);
    if (call === undefined) return false;
    this.#all.delete(key);
    this.#unasked.delete(call);
    return call.isLacking && this.#isAllowed;
  }

  /** Whether a transaction should find out if the routines are allowed. */
  get needsProbe(): boolean {
    return !this.#isAllowed && (this.#unasked.size > 0 || this.#getsNewMessages) && now() >= this.#refusedUntil;
  }

  allow(isAllowed: boolean): void {
    this.#isAllowed = isAllowed;
    if (!isAllowed) this.#refusedUntil = now() + REFUSAL_MS;
  }

  /** Returns the calls that the caller must ask about. Each is returned once. */
  takeUnasked(): WaitingCall[] {
    if (!this.#isAllowed) return [];
    const calls = [...this.#unasked];
    this.#unasked.clear();
    return calls;
  }
}

/** @internal The first values of askingAccept(). */
export function questionAbout(calls: WaitingCall[], consumer: string): string[] {
  const arrayOf = (texts: string[]): string => `{${texts.map((text) => `"${text.replace(/["\\]/g, '\\$&')}"`).join()}}`;
  return [arrayOf(calls.map(({ tenant }) => tenant)), consumer, arrayOf(calls.map(({ id }) => id))];
}

/** @internal `lacking` is the inbox's array of ids, as text. */
export function noteAnswer(calls: WaitingCall[], lacking: string): void {
  const ids = new Set(lacking.slice(1, -1).split(','));
  // Of two calls with one id, only the first can be new.
  for (const call of calls) call.isLacking = ids.delete(call.id);
}
