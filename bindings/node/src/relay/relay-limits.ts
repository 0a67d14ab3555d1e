// The settings that a relay's handlers have of their own. The library's relay/limits.c has the rules.
import { majorOf } from '../foundation/dto.js';
import { invalidArgument } from '../foundation/errors.js';
import { type OptionNames, checkMilliseconds, refuseUnknownOptions } from '../foundation/options.js';
import type { Session } from '../session/session.js';
import type { OutboxEnvelope, OutboxHandler, RelayOptions } from './relay.js';
import { takes } from './routes.js';

const TIMEOUT_MS = 30_000;
/** By which C wants a lease to outlive a send. */
const LEASE_MARGIN_MS = 5000;
/** After a crash, messages wait for their lease to end. A longer one must be asked for. */
const INHERITED_LEASE_MAX_MS = 15 * 60_000;

/** A message that waits for this limit uses no attempt, and keeps its order. */
export interface RateLimit {
  /** The most messages that are claimed in any period, counting all replicas. Retries count too. */
  max: number;
  /** The length of the period. */
  periodMs: number;
  /** Each tenant has this rate for itself. Default: false, so tenants take turns. */
  perTenant?: boolean;
}

/** Each defaults to the relay's setting. All but `timeoutMs` belong to the handler's name, so give them once. */
export interface HandlerLimits {
  /** The time limit of each call, and of its transaction on Prisma. Default: the relay's, which is 30,000. */
  timeoutMs?: number;
  /** Attempts before a message becomes a dead letter. */
  maxAttempts?: number;
  /** How long a message is retried before it becomes a dead letter, in place of `maxAttempts`. Waits count too. */
  retryForMs?: number;
  /** The longest first pause after a failure; it doubles with each attempt. */
  initialBackoffMs?: number;
  /** The longest pause between two attempts. */
  maxBackoffMs?: number;
  /** The most calls at once, counting all replicas. 1 makes the name serial. */
  concurrency?: number;
  /** The most messages in a period, counting all replicas. */
  rateLimit?: RateLimit;
}

/** @internal */
export interface LimitedHandler extends HandlerLimits {
  name: string;
  place?: string;
  /** Its destinations, which differ from its name during a move. */
  runsAt?: string[];
}

/** @internal A member of a relay's options: its LimitedHandlers. Without it, each of `handlers` is one. */
export const PLACED = Symbol('placed');

/** @internal */
export interface TypeHandler {
  handler: OutboxHandler;
  /** Default: the relay's. */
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

/** @internal */
export const LIMITS: OptionNames<HandlerLimits> = {
  timeoutMs: true,
  maxAttempts: true,
  retryForMs: true,
  initialBackoffMs: true,
  maxBackoffMs: true,
  concurrency: true,
  rateLimit: true,
};

/** @internal The limits among a decorator's options. */
export function limitsIn(options: HandlerLimits): HandlerLimits {
  return Object.fromEntries(Object.entries(options).filter(([name, value]) => name in LIMITS && value !== undefined));
}

/** @internal The time limit that the options give all handlers of a name. */
export function timeoutOf({ limits, timeoutsMs }: RelayOptions, name: string): number | undefined {
  const of = <T>(all: Record<string, T> = {}) => (Object.hasOwn(all, name) ? all[name] : undefined);
  return of(limits)?.timeoutMs ?? of(timeoutsMs);
}

/** @internal What the library needs to check and apply the limits. `timeoutMs` is for the handlers that have none. */
export function limitArguments(session: Session, options: RelayOptions): { limits: object[]; timeoutMs: number } {
  for (const option of ['limits', 'timeoutsMs', 'maxInFlight'] as const) {
    if (typeof (options[option] ?? {}) !== 'object') throw invalidArgument(`${option} maps destinations to limits`);
    for (const name of Object.keys(options[option] ?? {}))
      if (!Object.hasOwn(options.handlers ?? {}, name) && name !== options.busDestination)
        throw invalidArgument(`${option} names '${name}', which has no handler`);
  }
  for (const [name, limit] of Object.entries(options.maxInFlight ?? {}))
    if (!Number.isInteger(limit) || limit < 1)
      throw invalidArgument(`maxInFlight of '${name}' must be a whole number of 1 or more`);
  const { [PLACED]: placed = Object.keys(options.handlers ?? {}).map((name): LimitedHandler => ({ name })) } =
    options as { [PLACED]?: LimitedHandler[] };
  const named = Object.entries(options.limits ?? {}).map(([name, own]): LimitedHandler => {
    refuseUnknownOptions(`limits of '${name}'`, own, LIMITS);
    return { name, ...own };
  });
  const all = [...placed, ...named].map(({ name, rateLimit, timeoutMs, ...rest }) => {
    if (rateLimit !== undefined)
      refuseUnknownOptions(`the rateLimit of '${name}'`, rateLimit, { max: true, periodMs: true, perTenant: true });
    return { ...rest, name, rateLimit, timeoutMs: timeoutMs ?? timeoutOf(options, name) };
  });
  const inherits = all.some(({ name, timeoutMs }) => timeoutMs === undefined && name !== options.busDestination);
  const common = checkMilliseconds('timeoutMs', Number(options.timeoutMs ?? 0));
  // A lease need not cover a limit that no handler uses.
  const unused = Math.max(1, Math.min(common || TIMEOUT_MS, Number(options.leaseMs ?? Infinity) - LEASE_MARGIN_MS - 1));
  const timeoutMs = inherits ? common || inheritedLimit(session, options) : unused;
  const { retryDelayMs } = session.test;
  const inTest = retryDelayMs === undefined ? {} : { initialBackoffMs: undefined, maxBackoffMs: undefined };
  // As text, because JSON would turn NaN and Infinity into null, which means the default.
  const json = JSON.stringify(
    all.map((each) => ({ ...each, ...inTest })),
    (_, value: unknown) => (typeof value === 'number' || typeof value === 'bigint' ? String(value) : value),
  );
  return { limits: JSON.parse(json) as object[], timeoutMs };
}
