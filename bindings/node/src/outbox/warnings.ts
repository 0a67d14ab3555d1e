// An Outbox or Inbox may have no bus, and so no logger.
const WARNINGS_MAX = 1000;
const warned = new Set<string>();

/** @internal */
export type Warn = (name: string, message: string) => void;

/** @internal A process warning, once for each message. */
export const warnProcess: Warn = (name, message) => {
  if (warned.has(message) || warned.size >= WARNINGS_MAX) return;
  warned.add(message);
  process.emitWarning(message, { type: 'TrilhaWarning', code: name });
};
