// The time limits of a relay's handlers.
import { majorOf } from '../foundation/dto.js';
import { invalidArgument } from '../foundation/errors.js';
import { checkMilliseconds } from '../foundation/options.js';
import type { Session } from '../session/session.js';
import type { OutboxEnvelope, OutboxHandler, RelayOptions } from './relay.js';
import { takes } from './routes.js';

const TIMEOUT_MS = 30_000;
/** By which C wants a lease to outlive a send. */
const LEASE_MARGIN_MS = 5000;
/** After a crash, messages wait for their lease to end. A longer one must be asked for. */
const INHERITED_LEASE_MAX_MS = 15 * 60_000;

/** @internal */
export interface TypeHandler {
  handler: OutboxHandler;
  /** Default: its destination's. */
  timeoutMs: number | undefined;
  /** The name that the code gives it. */
  name: string;
  /** Those that take its place for single major versions. */
  versions?: ReadonlyMap<string, TypeHandler>;
}

/** By a destination's handler: the handlers that take its place for single types or patterns. */
const typeHandlers = new WeakMap<OutboxHandler, ReadonlyMap<string, TypeHandler>>();

/** @internal */
export function typeHandlerOf(handler: OutboxHandler, envelope: OutboxEnvelope): TypeHandler | undefined {
  const { message_type: type, version } = envelope;
  const types = typeHandlers.get(handler);
  const ofType = types && (types.get(type) ?? [...types].find(([pattern]) => takes(pattern, type))?.[1]);
  return ofType?.versions?.get(majorOf(version)) ?? ofType;
}

/** @internal Returns `otherTypes`. A delivery then has the name and the limit of its type's handler. */
export function withTypeHandlers(otherTypes: OutboxHandler, types: ReadonlyMap<string, TypeHandler>): OutboxHandler {
  typeHandlers.set(otherTypes, types);
  return otherTypes;
}

function inheritedLimit({ handlerTimeoutMs }: Session, { leaseMs }: RelayOptions): number {
  if (handlerTimeoutMs > 0 && handlerTimeoutMs <= TIMEOUT_MS) return handlerTimeoutMs;
  if (handlerTimeoutMs > 0 && handlerTimeoutMs + LEASE_MARGIN_MS < (leaseMs ?? INHERITED_LEASE_MAX_MS))
    return handlerTimeoutMs;
  throw invalidArgument(
    "an outbox's handlers need a time limit within their lease, which the bus's handlerTimeoutMs exceeds: give their relay the option timeoutMs",
  );
}

/** @internal The lease covers the `longest`. */
export function relayLimits(session: Session, options: RelayOptions): { limits: Map<string, number>; longest: number } {
  const destinations = Object.keys(options.handlers ?? {});
  if (typeof (options.timeoutsMs ?? {}) !== 'object') throw invalidArgument('timeoutsMs maps destinations to limits');
  const limits = new Map(Object.entries(options.timeoutsMs ?? {}));
  for (const [destination, limit] of limits) {
    if (!destinations.includes(destination))
      throw invalidArgument(`timeoutsMs names '${destination}', which has no handler`);
    if (checkMilliseconds('timeoutMs', limit) === 0)
      throw invalidArgument(`the handler of '${destination}' needs a time limit, because its lease has one`);
  }
  const common = checkMilliseconds('timeoutMs', Number(options.timeoutMs ?? 0));
  for (const destination of destinations)
    if (!limits.has(destination)) limits.set(destination, common || inheritedLimit(session, options));
  const ofTypes = Object.values(options.handlers ?? {}).flatMap((handler) =>
    [...(typeHandlers.get(handler)?.values() ?? [])]
      .flatMap((each) => [each, ...(each.versions?.values() ?? [])])
      .map(({ timeoutMs }) => timeoutMs ?? 0),
  );
  const longest = Math.max(...limits.values(), ...ofTypes, options.busDestination ? common || TIMEOUT_MS : 1);
  return { limits, longest };
}

/** @internal `maxInFlight` as the library reads it: each destination, followed by its limit. */
export function inFlightArguments(options: RelayOptions): (string | number)[] {
  if (typeof (options.maxInFlight ?? {}) !== 'object') throw invalidArgument('maxInFlight maps destinations to limits');
  const limits = Object.entries(options.maxInFlight ?? {});
  for (const [destination, limit] of limits) {
    if (!Object.hasOwn(options.handlers ?? {}, destination) && destination !== options.busDestination)
      throw invalidArgument(`maxInFlight names '${destination}', which has no handler`);
    if (!Number.isInteger(limit) || limit < 1)
      throw invalidArgument(`maxInFlight of '${destination}' must be a whole number of 1 or more`);
  }
  return limits.flat();
}
