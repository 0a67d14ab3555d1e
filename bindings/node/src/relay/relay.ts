// The outbox relay. To add an option: declare it here, list it in RELAY_OPTIONS, and read it in the library's jobs/relay.c.
import { type Payload, withToJson } from '../foundation/dto.js';
import { TrilhaError, ignore, invalidArgument } from '../foundation/errors.js';
import { type OptionNames, refuseUnknownOptions } from '../foundation/options.js';
import { refuseDeadlock, sqliteFileOf } from '../foundation/sqlite-lock.js';
import { now } from '../foundation/timers.js';
import type { Delivery } from '../handlers/delivery.js';
import { type ReservationEnd, toJobJson } from '../session/native.js';
import { refuseIgnoredValues } from '../session/option-values.js';
import type { Session } from '../session/session.js';
import { RunningWorker, type Worker } from '../session/worker.js';
import { declareHandlers } from './declaration.js';
import type { OutboxLane } from './outbox-records.js';
import { noteOutbox } from './outboxes.js';
import { type HandlerLimits, limitArguments, timeoutOf, typeHandlerOf } from './relay-limits.js';
import { type RetentionOptions, retentionArgument } from './retention.js';
import {
  type Route,
  installedRoutes,
  storedRoutes,
  takes,
  warnOfMissingRoute,
  warnOfUndeclaredRoutes,
} from './routes.js';
import { refuseSharedConsumers } from './shared-consumers.js';

/** One outbox message on its way to one destination. */
export interface OutboxEnvelope<P = Payload> {
  /** The message's UUID. It is the same in every attempt, so it serves as an idempotency key. */
  message_id: string;
  /** The destination that gets it. */
  destination: string;
  /** Its tenant; 'default' in an application without tenants. */
  tenant_id: string;
  /** A subdivision of the tenant. */
  company_id?: string;
  /** The kind of thing that the message is about, such as 'order'. */
  aggregate_type: string;
  /** The key of that thing. One aggregate's messages arrive one at a time, in commit order. */
  aggregate_key: string;
  /** The message's position among those of its aggregate. A destination can see gaps. */
  aggregate_sequence: bigint;
  /** Of the message that this destination received before this one; 0n: none. */
  previous_sequence: bigint;
  /** The message's type, such as 'order.placed'. */
  message_type: string;
  /** The semantic version of its payload. */
  version: string;
  /** The producer's name. */
  origin: string;
  /** The UUID that links the messages of one flow. */
  correlation_id: string;
  /** The id of the message or event whose handler enqueued this one. */
  causation_id?: string;
  /** The W3C Trace Context of the enqueue. */
  traceparent?: string;
  /** When it happened, according to the producer, in ISO 8601. */
  occurred_at: string;
  /** The payload's revision; 1 until an operator corrects it. */
  revision: number;
  /** The number of this attempt, from 1. */
  attempt: number;
  /** Of the payload's stored bytes, as an inbox needs it. */
  payload_sha256: string;
  /** The message's data, parsed from JSON. */
  payload: P;
}

/** A failure is retried with backoff. An error with `permanent: true` makes the message a dead letter at once; see also DeliveryError. */
export type OutboxHandler = (envelope: OutboxEnvelope, delivery: Delivery) => unknown;

export interface OutboxLocation {
  /** The producer's database. Default: the bus's store. */
  url?: string;
  /** Required on PostgreSQL; on SQLite an optional prefix of the tables. */
  schema?: string;
  /** How long a write waits for a lock of the outbox, in milliseconds. Default: 30,000. */
  lockTimeoutMs?: number;
}

export interface InstallOutboxOptions extends OutboxLocation {
  /** The destinations of each type pattern: a type, a prefix followed by '*', or '*'. Other stored routes stay, with a warning. */
  routes?: Record<string, string | readonly string[]>;
}

export interface RelayOptions extends OutboxLocation {
  /** The handler of each destination. Messages of one aggregate arrive one at a time, in order. */
  handlers?: Record<string, OutboxHandler>;
  /** The destination whose messages are published on this bus, usually 'bus'. */
  busDestination?: string;
  /** What the handlers promise, for operators. Default: 'durable'. */
  guarantee?: 'atomic' | 'durable' | 'best effort';
  /** Required with 'best effort': the reason. */
  because?: string;
  /** Threads, each with a connection. Default: 1. */
  workers?: number;
  /** Aggregates in flight for each worker and destination. Default: 16, and up to 256 during a backlog, when very quick handlers also get more prefetched. */
  maxLanes?: number;
  /**
   * One tenant's aggregates in flight, counting all workers. Default: half of each worker's own lanes, and at least
   * 8.
   */
  maxLanesPerTenant?: number;
  /** The retries, time limit, concurrency and rate of single destinations. A decorator takes the same. */
  limits?: Record<string, HandlerLimits>;
  /** Another way to give `concurrency` to single destinations. */
  maxInFlight?: Record<string, number>;
  /** The most messages of one aggregate that a worker takes with one lease. Default: 16. */
  messagesPerLease?: number;
  /**
   * The time limit of one call of a handler. Default: 30,000, or a longer `handlerTimeoutMs` under 15 minutes.
   *
   * At the limit `signal` aborts, and the message stays leased until the call ends, or for five times the limit. A late
   * success counts only if the handler has not read `signal`. If it comes after five times the limit, this process
   * acknowledges the message's retry without calling the handler, for 15 minutes. A resend always calls the handler.
   */
  timeoutMs?: number;
  /** Another way to give `timeoutMs` to single destinations. */
  timeoutsMs?: Record<string, number>;
  /** Must exceed the longest time limit by more than 5,000. Default: each name's longest limit plus 20,000. */
  leaseMs?: number;
  /** The longest first pause after a failure; it doubles with each attempt. Default: 1,000. */
  initialBackoffMs?: number;
  /** The longest pause between two attempts, in milliseconds. Default: 300,000. */
  maxBackoffMs?: number;
  /** Attempts before a message becomes a dead letter and blocks its aggregate. Default: as many as fit in a day; 10 if a backoff is set. */
  maxAttempts?: number;
  /** The longest pause of an idle relay. Default: 100. */
  pollIntervalMs?: number;
  /** Restart with backoff after an error, such as a missing schema or privilege, instead of rejecting `done`. Default: true in OutboxModule, otherwise false. */
  restart?: boolean;
  /** Purge every hour, in one of the replicas. `true` keeps settled messages for 30 days and inbox rows for 60. Default: nothing is deleted. */
  retention?: boolean | RetentionOptions;
  /** End when nothing is due. */
  once?: boolean;
  /** The service credential, where the outbox asks for one. Default: the PostgreSQL login. */
  credential?: string;
}

export interface Relay extends Worker {
  /** Makes the relay poll now. Call it after committing an enqueue, to save the wait for its next poll. */
  wake(): void;
}

/** @internal A member of a relay's options: the build that its heartbeat keeps live. */
export const BUILD = Symbol('build');

/** Until then, a new route's messages may wait for the relay's next poll. */
const ROUTES_MEMORY_MS = 60_000;

const LOCATION_OPTIONS: OptionNames<OutboxLocation> = { url: true, schema: true, lockTimeoutMs: true };
const INSTALL_OPTIONS: OptionNames<InstallOutboxOptions> = { ...LOCATION_OPTIONS, routes: true };
const RELAY_OPTIONS: OptionNames<RelayOptions> = {
  ...LOCATION_OPTIONS,
  handlers: true,
  busDestination: true,
  guarantee: true,
  because: true,
  workers: true,
  maxLanes: true,
  maxLanesPerTenant: true,
  limits: true,
  maxInFlight: true,
  messagesPerLease: true,
  timeoutMs: true,
  timeoutsMs: true,
  leaseMs: true,
  initialBackoffMs: true,
  maxBackoffMs: true,
  maxAttempts: true,
  pollIntervalMs: true,
  restart: true,
  retention: true,
  once: true,
  credential: true,
};

/** @internal The database of an outbox. */
export function outboxUrl(session: Session, location: OutboxLocation): string {
  if (Object.hasOwn(location, 'url') && !location.url && !session.test.isTest)
    throw invalidArgument(
      "an outbox's url is undefined or empty: set the variable that it comes from, or leave the option out to use the bus's store",
    );
  return location.url ?? session.test.outboxUrl ?? session.store;
}

/** @internal */
export async function installOutbox(session: Session, options: InstallOutboxOptions): Promise<void> {
  refuseUnknownOptions('installOutbox', options, INSTALL_OPTIONS);
  const routes = installedRoutes(options.routes);
  const location = { url: outboxUrl(session, options), schema: options.schema };
  refuseDeadlock(sqliteFileOf(location.url), 'installOutbox()');
  await session.job('installOutbox', { ...options, ...location, routes: undefined });
  session.addOutbox(location.url, location.schema);
  if (routes.length > 0) {
    const items = routes.map(([type, name]) => ({ role: 'route' as const, type, name }));
    const { lockTimeoutMs } = options;
    await declareHandlers(session, { ...location, lockTimeoutMs }, items, { routes: 'change', onlyEnqueues: true });
  }
  if (options.routes) await warnOfUndeclaredRoutes(session, location, routes);
}

const keyOf = ({ url, schema }: OutboxLocation): string => JSON.stringify([url, schema]);

/** @internal The members that this package reads too. */
export interface RelayArguments extends OutboxLocation {
  url: string;
  destinations: string[];
  timeoutMs: number;
}

/** @internal Checks a relay's options, and returns them as the library reads them. */
export function relayArguments(session: Session, options: RelayOptions): RelayArguments {
  refuseUnknownOptions('startRelay', options, RELAY_OPTIONS);
  for (const [destination, handler] of Object.entries(options.handlers ?? {})) {
    if (typeof handler !== 'function') throw invalidArgument(`the handler of '${destination}' must be a function`);
  }
  refuseIgnoredValues('startRelay', options);
  if (options.busDestination && !session.hasLog) {
    const message = 'busDestination needs the event log: remove eventLog: false';
    throw new TrilhaError({ code: 'LOG_NOT_OPEN', kind: 'usage', message });
  }
  const { retryDelayMs } = session.test;
  const flat = {
    ...options,
    ...limitArguments(session, options),
    ...(retryDelayMs === undefined ? {} : { initialBackoffMs: retryDelayMs, maxBackoffMs: retryDelayMs }),
    url: outboxUrl(session, options),
    handlers: undefined,
    destinations: Object.keys(options.handlers ?? {}),
    timeoutsMs: undefined,
    maxInFlight: Object.entries(options.maxInFlight ?? {}).flat(),
    restart: options.restart ?? false,
    retention: retentionArgument(options.retention),
    erasures: session.erasures(),
    build: (options as { [BUILD]?: string })[BUILD],
  };
  return flat;
}

/** @internal */
export class RunningRelay extends RunningWorker implements Relay {
  readonly #session: Session;
  readonly #location: OutboxLocation;
  readonly #destinations: string[];
  readonly #handlers: ReadonlyMap<string, OutboxHandler>;
  #routes: Route[] = [];
  #routesStaleAt = -Infinity;

  /** `others` are the bus's running workers. */
  constructor(session: Session, options: RelayOptions, others: RunningWorker[]) {
    const flat = relayArguments(session, options);
    const handlers = new Map(Object.entries(options.handlers ?? {}));
    const json = toJobJson(flat);
    const outboxKey = keyOf(flat);
    const siblings = others
      .filter((other) => other instanceof RunningRelay)
      .filter((other) => other.outboxKey === outboxKey);
    for (const other of siblings) other.#refuseRival(handlers, options.busDestination);
    refuseSharedConsumers([...siblings.flatMap((other) => [...other.#handlers]), ...handlers]);
    super(session, 'startRelay', `the relay of ${options.schema ?? 'the outbox'}`, { json }, (parsed) => {
      const envelope = withToJson(parsed as OutboxEnvelope);
      envelope.aggregate_sequence = BigInt(envelope.aggregate_sequence);
      envelope.previous_sequence = BigInt(envelope.previous_sequence);
      const handler = handlers.get(envelope.destination) as OutboxHandler;
      const ofType = typeHandlerOf(handler, envelope);
      return {
        handler: ofType?.handler ?? handler,
        value: envelope,
        timeoutMs: (ofType ? ofType.timeoutMs : timeoutOf(options, envelope.destination)) ?? flat.timeoutMs,
        attempts: Infinity, // only C knows which one is the last
        keepsLease: true,
        outboxKey,
        declaredName: ofType?.name,
        colonia: envelope.destination,
        eventId: envelope.message_id,
        correlationId: envelope.correlation_id,
      };
    });
    this.#session = session;
    this.#handlers = handlers;
    session.recentFailures.forgetRefusals(flat.destinations);
    session.addOutbox(flat.url, options.schema);
    noteOutbox(session, flat.url, options.schema, options.retention);
    this.#location = { url: flat.url, schema: options.schema };
    this.#destinations = [...flat.destinations, ...(options.busDestination ? [options.busDestination] : [])];
  }

  async #list(which: 'served' | 'busy'): Promise<string[]> {
    return (await this.#session.job('listOutbox', { ...this.#location, which })) as string[];
  }

  /** Its destinations that have unfinished messages, apart from those behind a dead letter. */
  async busyDestinations(): Promise<string[]> {
    const busy = await this.#list('busy');
    return this.#destinations.filter((destination) => busy.includes(destination));
  }

  /** Of its own destinations. */
  async firstDeadLetter(): Promise<OutboxLane | undefined> {
    for (const destination of this.#destinations) {
      const filter = { ...this.#location, destination, status: 'DeadLettered', limit: 1 };
      const [lane] = (await this.#session.job('listLanes', filter)) as OutboxLane[];
      if (lane !== undefined) return lane;
    }
    return undefined;
  }

  /** The same for all relays of one outbox. */
  get outboxKey(): string {
    return keyOf(this.#location);
  }

  /** Makes its outbox's delayed messages due `ms` earlier. */
  async advanceDelayed(ms: number): Promise<void> {
    await this.#session.job('advanceOutbox', { ...this.#location, ms });
  }

  /** Empties its outbox and inbox; see resetOutbox() of trilha/testing. */
  async resetOutbox(confirmation: string): Promise<void> {
    await this.#session.job('resetOutbox', { ...this.#location, confirmation });
  }

  /** Only warnings: another service may add the route, or start its relay later. */
  async warnOfUnmatchedRoutes(): Promise<void> {
    // The relay itself reports an outbox that cannot be read.
    const routed = (await storedRoutes(this.#session, this.#location).catch(() => undefined))?.map(([, name]) => name);
    if (routed === undefined) return;
    const warn = (name: string, destination: string, problem: string): void =>
      this.#session.warnOnce(name, `${this.name}: the destination '${destination}' ${problem}`, { destination });
    for (const destination of this.#destinations.filter((own) => !routed.includes(own)))
      warnOfMissingRoute(this.#session, this.#location.schema, destination);
    const others = routed.filter((destination) => !this.#destinations.includes(destination));
    if (others.length === 0) return;
    // A role with only the relay's duty may not list workers.
    const served = (await this.#list('served').catch(() => [])).flatMap((names) => names.split(', '));
    for (const destination of others.filter((other) => !served.includes(other)))
      warn(
        'relay.handler_missing',
        destination,
        'has a route but no handler here: its messages wait for a relay that has one',
      );
  }

  serves(destination: string): boolean {
    return this.#destinations.includes(destination);
  }

  /** Two relays may serve a destination only in the same way. */
  #refuseRival(handlers: ReadonlyMap<string, OutboxHandler>, busDestination: string | undefined): void {
    const taken = this.#destinations.find(
      (own) => (handlers.has(own) || own === busDestination) && handlers.get(own) !== this.#handlers.get(own),
    );
    if (taken !== undefined)
      throw invalidArgument(
        `this bus has a relay with another handler for the destination '${taken}', and each message goes to only one: for two effects, use two destinations`,
      );
  }

  wake(): void {
    this.#session.wakeRelay(this.id);
  }

  /** Its destinations that get this type, by the routes as it last read them. It starts a read if that was long ago. */
  destinationsOf(type: string): string[] {
    if (now() >= this.#routesStaleAt) {
      this.#routesStaleAt = now() + ROUTES_MEMORY_MS;
      storedRoutes(this.#session, this.#location).then((routes) => (this.#routes = routes), ignore);
    }
    return this.#destinations.filter((own) => this.#routes.some(([pattern, to]) => to === own && takes(pattern, type)));
  }

  reserve(destination: string, messageId: string): string | undefined {
    return this.#session.reserveLane(this.id, destination, messageId);
  }

  endReservation(...end: ReservationEnd): void {
    this.#session.endReservation(this.id, end);
  }
}
