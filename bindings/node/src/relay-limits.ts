// The time limits of a relay's handlers, and the lease that covers the longest.
import { invalidArgument } from './errors.js';
import { checkMilliseconds } from './options.js';
import type { RelayOptions } from './relay.js';
import type { Session } from './session.js';

const TIMEOUT_MS = 30_000;
const LEASE_BEYOND_TIMEOUT_MS = 20_000;
/** By which C wants a lease to outlive a send. */
const LEASE_MARGIN_MS = 5000;
/** How long a message may wait for a busy event loop, and still get its whole limit. */
const START_WAIT_MS = 10_000;
/** After a crash, messages wait for their lease to end. A longer one must be asked for. */
const INHERITED_LEASE_MAX_MS = 15 * 60_000;

/** The bus's limit only lengthens a relay's, because earlier releases gave these handlers 30 s whatever it was. */
function inheritedLimit(session: Session, { leaseMs }: RelayOptions): number {
  const { handlerTimeoutMs } = session;
  if (handlerTimeoutMs === TIMEOUT_MS) return TIMEOUT_MS;
  if (handlerTimeoutMs > TIMEOUT_MS && handlerTimeoutMs + LEASE_MARGIN_MS < (leaseMs ?? INHERITED_LEASE_MAX_MS))
    return handlerTimeoutMs;
  const message = `outbox handlers have a time limit of ${TIMEOUT_MS} ms, not the bus's handlerTimeoutMs: give them or their relay the option timeoutMs`;
  session.warnOnce('call.value_ignored', message);
  return TIMEOUT_MS;
}

/** @internal `sendMs` is the limit in C, which counts from the moment that a message is offered. */
export function relayLimits(
  session: Session,
  options: RelayOptions,
): { limits: Map<string, number>; sendMs: number; leaseMs: number } {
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
  const longest = Math.max(...limits.values(), options.busDestination ? common || TIMEOUT_MS : 1);
  const leaseMs = options.leaseMs ?? longest + LEASE_BEYOND_TIMEOUT_MS;
  // A third of the spare time stays, or the relay would renew its lease before each message.
  const startWaitMs = Math.min(START_WAIT_MS, Math.floor(((leaseMs - longest - LEASE_MARGIN_MS) * 2) / 3));
  return { limits, sendMs: longest + (startWaitMs > 0 ? startWaitMs : 0), leaseMs };
}

/** @internal `maxInFlight` as the addon reads it: one argument for each destination. */
export function inFlightArguments(options: RelayOptions): Record<string, number> {
  if (typeof (options.maxInFlight ?? {}) !== 'object') throw invalidArgument('maxInFlight maps destinations to limits');
  const limits = Object.entries(options.maxInFlight ?? {});
  for (const [destination, limit] of limits) {
    if (!Object.hasOwn(options.handlers ?? {}, destination) && destination !== options.busDestination)
      throw invalidArgument(`maxInFlight names '${destination}', which has no handler`);
    if (!Number.isInteger(limit) || limit < 1)
      throw invalidArgument(`maxInFlight of '${destination}' must be a whole number of 1 or more`);
  }
  return Object.fromEntries(limits.map(([destination, limit]) => [`maxInFlight.${destination}`, limit]));
}
