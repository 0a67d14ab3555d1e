// The options of @Handle() and @OnOutboxMessage() that say what came before a handler.
import { invalidArgument } from '../foundation/errors.js';
import { INSTANT } from '../outbox/delay.js';
import type { Declared } from '../relay/declaration.js';

export interface HandlerHistoryOptions {
  /**
   * The handler's previous name, which renames or moves it in one deployment. It gets each message once and in order,
   * also beside older replicas and after a rollback. Delete the option once every environment has run it.
   */
  formerly?: string;
  /**
   * Where a handler with a new name starts: at the first stored message, or at a Date or an ISO 8601 time. It applies
   * only once, when the route is added. Default: 'now'.
   */
  from?: 'now' | 'start' | Date | (string & {});
}

/** @internal */
export type HandlerHistory = Pick<Declared, 'formerly' | 'from'>;

function startOf(from: unknown): string | undefined {
  if (from === undefined || from === 'now') return undefined;
  const text: unknown = from instanceof Date ? from.toJSON() : from;
  if (typeof text === 'string' && (text === 'start' || INSTANT.test(text))) return text;
  throw invalidArgument("from must be 'now', 'start', a valid Date, or ISO 8601 with Z or an offset");
}

/** @internal */
export function historyOf(name: string, { formerly, from }: HandlerHistoryOptions): HandlerHistory {
  if (formerly !== undefined && (typeof formerly !== 'string' || formerly === '' || formerly === name))
    throw invalidArgument(`formerly must be the name that the handler had before '${name}'`);
  return { formerly, from: startOf(from) };
}
