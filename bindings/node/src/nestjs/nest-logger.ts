// Passes a diagnostic to the application's logger. Nest has no common form for fields, so each kind of logger gets its own.
import { Logger } from '@nestjs/common';
import { type Diagnostic, formatDiagnostic } from '../foundation/diagnostics.js';

const METHODS = { debug: 'debug', info: 'log', warn: 'warn', error: 'error' } as const;

interface Shapes {
  /** Nest's ConsoleLogger. */
  printMessages?: unknown;
  options?: { json?: boolean; structuredParams?: boolean };
  /** The same from Nest 12 on. */
  stringifyParams?: unknown;
  /** The Logger of nestjs-pino. */
  contextName?: unknown;
  call?: unknown;
  /** The logger of nest-winston. */
  getWinstonLogger?: unknown;
}

function argumentsOf(diagnostic: Diagnostic, logger: Shapes): [message: unknown, ...rest: unknown[]] {
  const { message, level } = diagnostic;
  // pino uses `name` for the application's.
  const fields: Diagnostic['fields'] = { diagnostic: diagnostic.name, ...diagnostic.fields };
  if (logger.contextName !== undefined && logger.call !== undefined) return [fields, message];
  if (logger.getWinstonLogger !== undefined) return [{ ...fields, message }];
  // An application's own logger may take its message for a string, as Nest's are.
  if (logger.printMessages === undefined || !logger.options?.json) return [formatDiagnostic(diagnostic)];
  const { stack, ...withoutStack } = fields;
  const [own, trailing] = level === 'error' && stack ? [withoutStack, [stack]] : [fields, []];
  const hasParams = logger.stringifyParams !== undefined && logger.options.structuredParams !== false;
  return hasParams ? [message, own, ...trailing] : [{ message, ...own }, ...trailing];
}

/** @internal The application may replace its logger at any time. */
export function nestLogger(): (diagnostic: Diagnostic) => void {
  const nest = new Logger('EventBus');
  return (diagnostic) =>
    nest[METHODS[diagnostic.level]](...argumentsOf(diagnostic, (nest.localInstance ?? {}) as Shapes));
}
