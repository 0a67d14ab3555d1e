// Shows a handler's failure when it happens: the error goes to the hook, and its class and place to the log.
import type { Diagnostic } from '../foundation/diagnostics.js';
import type { TrilhaError } from '../foundation/errors.js';
import { now } from '../foundation/timers.js';
import { classOf } from './cause.js';
import { type Delivery, type HandlerErrorHook, outsideDelivery } from './delivery.js';
import { isRefusal } from './failure.js';

/** The same failure of the same handler is logged once in this time. */
const REPEAT_AFTER_MS = 60_000;
/** Those that one failure names in that time. */
const AGGREGATES_MAX = 20;
const REMEMBERED_MAX = 1000;
const CAUSES_MAX = 4;
const FRAMES_MAX = 30;
const FRAME = /^ {4}at .*(:\d+:\d+\)?|<anonymous>\)?|\((native|index \d+)\))$/;

/** A stack begins with the message, whose lines can look like frames. `[as key]` shows a computed property name. */
function framesOf(thrown: unknown): string[] {
  const { stack, message } = Object(thrown) as Partial<Error>;
  if (typeof stack !== 'string') return [];
  const lines = stack.replace(`${String(message)}\n`, '\n').split('\n');
  const frames = lines.slice(1).filter((line) => FRAME.test(line));
  return frames.slice(0, FRAMES_MAX).map((frame) => frame.replace(/ \[as .*\]/, ''));
}

function outline(thrown: unknown): { error: string; stack: string } {
  try {
    const lines = framesOf(thrown);
    let current = thrown as { cause?: unknown; errors?: unknown[] } | undefined;
    for (let depth = 0; depth < CAUSES_MAX && (current = (current?.cause ?? current?.errors?.[0]) as object); depth++)
      lines.push(`Caused by ${classOf(current)}`, ...framesOf(current));
    return { error: classOf(thrown), stack: lines.join('\n') };
  } catch {
    return { error: 'an unreadable value', stack: '' };
  }
}

type ReportedDelivery = Delivery & { readonly outboxKey: string | undefined };

/** The names are those of the C library's diagnostics about the outbox, or about the log. */
function fieldsOf({ colonia, event_id, attempt, outboxKey }: ReportedDelivery, handler: string): Diagnostic['fields'] {
  const ids = outboxKey === undefined ? { colonia, event_id } : { destination: colonia, message_id: event_id };
  return { handler, ...(ids as object), attempt: String(attempt) };
}

export interface MessageNames {
  message_type: string;
  aggregate_type: string;
  aggregate_key: string;
}

/** A key can be an e-mail address or a tax id, so only one that looks generated is logged. The C library has the same rule. */
const GENERATED_KEY = /^(\d{1,8}|[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12})$/i;

function whileHandling(names: MessageNames | undefined): string {
  if (names === undefined) return '';
  const key = GENERATED_KEY.test(names.aggregate_key) ? names.aggregate_key : '***';
  return ` on ${names.message_type} for ${names.aggregate_type}/${key}`;
}

interface Logged {
  at: number;
  lines: Set<string>;
}

export class FailureReporter {
  readonly #log: (diagnostic: Diagnostic) => void;
  readonly #hook: HandlerErrorHook | undefined;
  readonly #logged = new Map<string, Logged>();

  constructor(log: (diagnostic: Diagnostic) => void, hook: HandlerErrorHook | undefined) {
    this.#log = log;
    this.#hook = hook;
  }

  report(thrown: unknown, delivery: ReportedDelivery, handler: string, names?: MessageNames): void {
    if (isRefusal(thrown)) return this.#reportOwn('handler.refused', thrown, thrown.message, delivery, handler);
    const { error, stack } = outline(thrown);
    const fields = { ...fieldsOf(delivery, handler), error };
    const message = `${handler} threw ${error}${whileHandling(names)}`;
    const advice = this.#hook
      ? ''
      : "; the error's text can hold personal data, so only the option onHandlerError gets it";
    const parts = [handler, error, delivery.colonia, stack];
    const isFirst = this.#isDue(...parts);
    const { lines } = this.#logged.get(parts.join('\n')) as Logged;
    if (isFirst) {
      lines.add(message);
      this.#log({ level: 'error', name: 'handler.error', message: message + advice, fields: { ...fields, stack } });
    } else if (delivery.attempt === 1 && lines.size < AGGREGATES_MAX && !lines.has(message)) {
      // The stack is logged once, but a search for another aggregate should find its failure too.
      const more =
        lines.add(message).size === AGGREGATES_MAX ? '; further aggregates are not logged for up to a minute' : '';
      this.#log({ level: 'warn', name: 'handler.same_error', message: message + more, fields });
    }
    void this.#callHook(thrown, delivery, handler);
  }

  reportTimeout(error: TrilhaError, delivery: ReportedDelivery, handler: string, names?: MessageNames): void {
    const message = names === undefined ? error.message : `${error.message}; it worked${whileHandling(names)}`;
    this.#reportOwn('handler.timed_out', error, message, delivery, handler);
  }

  /** Trilha's own errors have no personal data in their text. */
  #reportOwn(name: string, error: TrilhaError, message: string, delivery: ReportedDelivery, handler: string): void {
    if (this.#isDue(error.message, delivery.colonia))
      this.#log({ level: 'error', name, message, fields: fieldsOf(delivery, handler) });
    void this.#callHook(error, delivery, handler);
  }

  reportLateSuccess(delivery: ReportedDelivery & { handlerName: string; limitMs: number }, outcome: string): void {
    const { handlerName, limitMs } = delivery;
    const message = `${handlerName} succeeded after its time limit of ${limitMs} ms (timeoutMs): ${outcome}`;
    this.#log({ level: 'warn', name: 'handler.late_success', message, fields: fieldsOf(delivery, handlerName) });
  }

  async #callHook(thrown: unknown, delivery: Delivery, handler: string): Promise<void> {
    try {
      await outsideDelivery(() => this.#hook?.(thrown, { handler, delivery }));
    } catch (own) {
      const fields = outline(own);
      const message = `onHandlerError threw ${fields.error}`;
      if (this.#isDue(message, fields.stack))
        this.#log({ level: 'error', name: 'handler.hook_failed', message, fields });
    }
  }

  /** Whether a line with these parts may be logged now, which then counts as done. */
  #isDue(...parts: string[]): boolean {
    const key = parts.join('\n');
    if (now() < (this.#logged.get(key)?.at ?? -Infinity) + REPEAT_AFTER_MS) return false;
    if (this.#logged.size >= REMEMBERED_MAX) this.#logged.clear();
    this.#logged.set(key, { at: now(), lines: new Set() });
    return true;
  }
}
