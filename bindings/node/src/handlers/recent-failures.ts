// Remembers why deliveries are still unfinished, so that a test's wait can fail with the handler's error.
import { TrilhaError } from '../foundation/errors.js';
import { classOf } from './cause.js';
import { isRefusal } from './failure.js';
import type { HandlerFailure, Subject } from './running-delivery.js';

const REMEMBERED_MAX = 32;

/** @internal */
export class RecentFailures {
  /** Oldest first. An entry leaves when its message or event succeeds. */
  readonly #failures = new Map<string, HandlerFailure & { colonia: string }>();

  note({ colonia, eventId }: Subject, failure: HandlerFailure | undefined): void {
    if (failure === undefined && this.#failures.size === 0) return;
    const key = `${colonia}\n${eventId}`;
    this.#failures.delete(key);
    if (failure !== undefined) this.#failures.set(key, { ...failure, colonia });
    if (this.#failures.size > REMEMBERED_MAX) this.#failures.delete(this.#failures.keys().next().value as string);
  }

  clear(): void {
    this.#failures.clear();
  }

  /** A new relay calls its handlers again. */
  forgetRefusals(destinations: string[]): void {
    for (const [key, { colonia, error }] of this.#failures)
      if (isRefusal(error) && destinations.includes(colonia)) this.#failures.delete(key);
  }

  /** No wait ends it. */
  refusalAt(destinations: string[]): TrilhaError | undefined {
    const failures = this.#failures.values().filter(({ colonia }) => destinations.includes(colonia));
    return failures.map(({ error }) => error).find(isRefusal);
  }

  /** The error of a wait that has found this dead letter. */
  deadLetter(dead: Record<'destination' | 'message_id' | 'message_type', string>): TrilhaError {
    const message = `a message of the type ${dead.message_type} is a dead letter at ${dead.destination}`;
    const details = { code: 'DELIVERIES_UNFINISHED', kind: 'conflict', message } as const;
    const last = this.#failures.get(`${dead.destination}\n${dead.message_id}`);
    if (last === undefined)
      return new TrilhaError({ ...details, message: `${message}; if an earlier test left it, call resetOutbox()` });
    return new TrilhaError(
      { ...details, message: `${message}; ${last.handler} threw ${classOf(last.error)}` },
      { cause: last.error },
    );
  }

  /** The error of a wait that has timed out. Its cause is the last failure, if given at one of `destinations`. */
  unfinished(message: string, destinations?: string[]): TrilhaError {
    const details = { code: 'DELIVERIES_UNFINISHED', kind: 'timeout', message } as const;
    const last = [...this.#failures.values()].findLast(({ colonia }) => destinations?.includes(colonia) ?? true);
    if (last === undefined) return new TrilhaError(details);
    const failure = `in the last failure, ${last.handler} threw ${classOf(last.error)}`;
    return new TrilhaError({ ...details, message: `${message}; ${failure}` }, { cause: last.error });
  }
}
