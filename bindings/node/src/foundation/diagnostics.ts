// The records that a bus logs.

export type LogLevel = 'debug' | 'info' | 'warn' | 'error';

/** One log record. It never contains a value of a payload. */
export interface Diagnostic {
  /** The record's severity. */
  level: LogLevel;
  /** A stable name, such as 'event.handler_failed'. */
  name: string;
  /** A sentence for people. Match on `name`, not on this text. */
  message: string;
  /** Details by name, such as `destination` and `message_id`, or for an event `colonia` and `event_id`. */
  fields: Record<string, string | null>;
}

/** @internal In the order of trilha_level. */
export const LOG_LEVELS: readonly LogLevel[] = ['debug', 'info', 'warn', 'error'];

/** @internal One line: the message, then the name and the fields. A stack follows on lines of its own. */
export function formatDiagnostic({ name, message, fields: { stack, ...fields } }: Diagnostic): string {
  const pairs = Object.entries(fields).map(
    ([key, value]) => ` ${key}=${value !== null && /^[\w.:@/-]+$/.test(value) ? value : JSON.stringify(value)}`,
  );
  return `${message} [${name}${pairs.join('')}]${stack ? `\n${stack}` : ''}`;
}
