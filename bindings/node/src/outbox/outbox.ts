import { randomUUID } from 'node:crypto';
import { connectionOf } from '../client/database.js';
import { currentTransaction, refuseSharedTransaction, statement, transactionOf } from '../client/run-statement.js';
import { type PublishedPayloadOf, withToJson } from '../foundation/dto.js';
import { TrilhaError, invalidArgument } from '../foundation/errors.js';
import { type OptionNames, refuseUnknownOptions } from '../foundation/options.js';
import { snapshotPayload } from '../foundation/payload.js';
import { acceptProxies, markTarget } from '../foundation/proxies.js';
import { type SpanDescription, activeTrace, sendInSpan, startSpan } from '../foundation/tracing.js';
import { currentDelivery } from '../handlers/delivery.js';
import type { RunningDelivery } from '../handlers/dispatcher.js';
import { type Relay, type RelayOptions, RunningRelay, outboxUrl } from '../relay/relay.js';
import { Session } from '../session/session.js';
import { type Connection, type Row, SynchronousRefusal, type Values } from '../transaction/connection.js';
import type { Call, Statement } from '../transaction/dialects.js';
import type { QueryFunction } from '../transaction/options.js';
import { openScope } from '../transaction/scope.js';
import { type Watch, watches } from '../transaction/watch.js';
import { type Delay, type DelayedEnqueued, INSTANT, dueValues, refuseDelay } from './delay.js';
import { reserveLanes } from './leases.js';
import { type EnqueuedEvent, EventChecker, type OutboxEvent, messageOf } from './publish.js';
import { type Members, type Recorded, Recorder, recordOf } from './recorded.js';
import { UUIDS, leasingEnqueue, outboxStatements, withOtherTenants } from './statements.js';

export interface OutboxOptions {
  /** The PostgreSQL schema that has the outbox; on SQLite its tables' prefix. */
  schema: string;
  /** The producer's name, for messages that have no `origin`. */
  origin?: string;
  /** The tenant of messages that have no `tenant_id`. Default: in a handler that of its event or message, otherwise 'default'. */
  tenant_id?: string;
  /** The destination whose messages the relay publishes on the bus, usually 'bus'. publish() needs one. */
  busDestination?: string;
}

export interface OutboxMessage<T extends string = string, V extends string = string> {
  /** The message's type, such as 'order.placed'. Without a route for it, the enqueue fails with NO_ROUTE. */
  message_type: T;
  /** The kind of thing that the message is about, such as 'order'. */
  aggregate_type: string;
  /** Identifies that thing, in 1 to 255 characters. Messages of one aggregate are delivered in commit order. */
  aggregate_key: string;
  /** The message's data: an object of at most 1 MiB as JSON. */
  payload: PublishedPayloadOf<T, V>;
  /** The semantic version of the payload. Default: '1.0.0'. */
  version?: V;
  /**
   * The message's tenant. Default: the outbox's `tenant_id`; in a handler that of its event or message; otherwise
   * 'default'.
   */
  tenant_id?: string;
  /** A subdivision of the tenant. Default: none. */
  company_id?: string;
  /** The producer's name. Default: the outbox's `origin`. */
  origin?: string;
  /** A UUID; default: a new one. */
  message_id?: string;
  /** A UUID. Default: in a handler that of its event or message, otherwise a new one. */
  correlation_id?: string;
  /** A UUID. Default in a handler: the id of its event or message. */
  causation_id?: string;
  /** Default: the active OpenTelemetry span, or the handler's. */
  traceparent?: string;
  /** A Date, or ISO 8601 with Z or an offset. Default: now. */
  occurred_at?: Date | string;
}

export interface Enqueued {
  /** The message's UUID. */
  message_id: string;
  /** Its position among the messages of its aggregate. */
  aggregate_sequence: bigint;
}

export interface CancelOptions {
  /** The tenant whose key it is. A request does not know a handler's tenant, so name it here and in enqueueDelayed(). */
  tenant_id?: string;
}

/** The part of an EventBus that an Outbox uses. */
export interface OutboxHost {
  /** See EventBus. */
  startRelay(options: RelayOptions): Relay;
  /** @internal */
  readonly session: Session;
  /** @internal */
  readonly inTest: boolean;
}

/** @internal Takes the place of the database. Its methods return the rows of the statements in statements.ts. */
export interface MessageStore {
  enqueue(members: Members, delay: Values): Row;
  cancel(tenant: string | null, key: string | null): Row;
  committed(type: string): Recorded[];
}

const OPTIONS: OptionNames<OutboxOptions> = { schema: true, origin: true, tenant_id: true, busDestination: true };
/** In the order of outbox_enqueue's parameters. */
const MEMBERS: OptionNames<OutboxMessage> = {
  tenant_id: true,
  aggregate_type: true,
  aggregate_key: true,
  message_type: true,
  version: true,
  payload: true,
  origin: true,
  correlation_id: true,
  message_id: true,
  company_id: true,
  causation_id: true,
  traceparent: true,
  occurred_at: true,
};
const NAMES = Object.keys(MEMBERS) as (keyof OutboxMessage)[];
const [ID, TYPE] = [NAMES.indexOf('message_id'), NAMES.indexOf('message_type')];
const KEY_CHARACTERS_MAX = 255;
/** @internal */
export const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;

/** @internal Checks what the driver would convert silently, or PostgreSQL would quote in its error. */
export function textValue(name: string, value: unknown): string | null {
  if (value === undefined || value === null) return null;
  // The driver replaces half a surrogate pair, which would merge different keys.
  if (typeof value !== 'string' || value.includes('\0') || /\p{Surrogate}/u.test(value)) {
    throw invalidArgument(`${name} must be a string of well-formed Unicode without NUL`);
  }
  if (UUIDS.includes(name) && !UUID.test(value)) throw invalidArgument(`${name} must be a UUID`);
  if (name === 'occurred_at' && !INSTANT.test(value))
    throw invalidArgument('occurred_at must be a valid Date, or ISO 8601 with Z or an offset');
  return value;
}

function payloadOf(message: OutboxMessage, version: string): string {
  try {
    return snapshotPayload(message.payload, () => `invalid payload for ${message.message_type}@${version}`).json;
  } catch (error) {
    // The code with which the database refuses a payload that is only slightly too large.
    if ((error as TrilhaError).code !== 'PAYLOAD_TOO_LARGE') throw error;
    throw new TrilhaError(
      { code: 'MESSAGE_REFUSED', kind: 'invalid', message: (error as TrilhaError).message },
      { cause: error },
    );
  }
}

/** A key belongs to its tenant, and a call for all tenants would hit other customers' messages. */
function refusalOfKey(call: string, { elsewhere }: Row): TrilhaError | undefined {
  if (elsewhere !== 'true') return undefined;
  return invalidArgument(
    `${call}() named no tenant, but only another tenant has a message with that key: pass { tenant_id }, or set the outbox's tenant_id`,
  );
}

function membersOf(values: Values): Members {
  return Object.fromEntries(NAMES.map((name, i) => [name, values[i]]));
}

function describeEnqueue(type: string): SpanDescription {
  return { name: `enqueue ${type}`, operation: 'enqueue' };
}

/** Stands for the transaction around the call. */
const CURRENT = Symbol('current transaction');
type Given = object | typeof CURRENT;

const has = (value: unknown, member: string): boolean => typeof value === 'object' && value !== null && member in value;

/** The arguments of a call, whose `tx` is optional. */
function withTx<Rest extends unknown[]>(given: unknown[], lacksTx: boolean): [Given, ...Rest] {
  return (lacksTx || given.length === 1 ? [CURRENT, ...given] : given) as [Given, ...Rest];
}

/** Enqueues messages in the PostgreSQL or SQLite transactions of any driver. It has no connection of its own. */
export class Outbox {
  readonly #options: OutboxOptions;
  readonly #sql: ReturnType<typeof outboxStatements>;
  readonly #relays = new Set<Relay>();
  readonly #wake = (): void => this.#relays.forEach((relay) => relay.wake());
  readonly #withoutTenant: ReturnType<typeof withOtherTenants>;
  readonly #leasingEnqueue: Statement;
  #events: EventChecker | undefined;
  #record: ((values: Values, row: Row) => void) | undefined;
  /** @internal In a test, once a bus is attached. */
  recorder: Recorder | undefined;
  /** @internal testOutbox()'s. */
  memory: MessageStore | undefined;
  /** @internal OutboxModule's: the time of a test's clock. */
  testNow: (() => Date | undefined) | undefined;
  /** @internal Returns the remedy for a type without a route. */
  onNoRoute = (type: string): string => `add { '${type}': 'DESTINATION' } to the routes of bus.installOutbox()`;
  /** @internal OutboxModule's: compares each transaction's database with the relay's. */
  checkDialect: ((dialect: 'postgres' | 'sqlite') => void) | undefined;

  static {
    acceptProxies(this);
  }

  constructor(options: OutboxOptions) {
    markTarget(this);
    refuseUnknownOptions('Outbox', options, OPTIONS);
    this.#options = { ...options };
    this.#sql = outboxStatements(options.schema, NAMES);
    for (const sql of [this.#sql.enqueue, this.#sql.enqueueDelayed])
      sql.explain = (error, values) => this.#explain(error, values);
    this.#leasingEnqueue = leasingEnqueue(this.#sql.enqueue);
    this.#withoutTenant = withOtherTenants(options.schema, this.#sql);
    this.#withoutTenant.enqueueDelayed.refusalOf = (row) => refusalOfKey('enqueueDelayed', row);
  }

  /**
   * Names the bus that validates the events of publish(). `url` is the outbox's database.
   *
   * OutboxModule and startRelay() call it for you.
   */
  attach(bus: OutboxHost, options: Pick<RelayOptions, 'url' | 'busDestination'> = {}): this {
    refuseUnknownOptions('attach', options, { url: true, busDestination: true });
    if (!(bus?.session instanceof Session)) throw invalidArgument('attach takes an open bus');
    const location = { url: outboxUrl(bus.session, options), schema: this.#options.schema };
    this.#events = new EventChecker(
      bus.session,
      location,
      options.busDestination ?? this.#options.busDestination ?? 'bus',
    );
    const recorder = (this.recorder = bus.inTest ? Recorder.start(bus.session) : undefined);
    const { session } = bus;
    const record = (values: Values, row: Row): void => {
      const members = membersOf(values);
      recorder?.add(location, recordOf(members, row));
      const fields = { message_id: row.id as string, type: members.message_type as string };
      session.log({ level: 'info', name: 'outbox.enqueued', message: 'a message was enqueued', fields });
    };
    this.#record = recorder || session.logsInfo ? record : undefined;
    return this;
  }

  /** Publishes an event if the transaction() or handler around the call commits. Outside one it rejects. */
  publish<T extends string, V extends string = '1.0.0'>(event: OutboxEvent<T, V>): Promise<EnqueuedEvent>;
  /**
   * Publishes an event if an open transaction commits. It is validated now, and a failure aborts the transaction.
   *
   * It travels as a message, so its type needs a route to `busDestination`. Events of one aggregate keep their order; the
   * default aggregate is the correlation id. The outbox keeps the unredacted payload until the message is purged.
   */
  publish<T extends string, V extends string = '1.0.0'>(
    tx: QueryFunction | object,
    event: OutboxEvent<T, V>,
  ): Promise<EnqueuedEvent>;
  publish(...given: unknown[]): Promise<EnqueuedEvent> {
    const [tx, event, extra] = withTx<[OutboxEvent, unknown]>(given, has(given[0], 'tipo'));
    const checkedValues = async (open: object): Promise<Values> => {
      if (extra !== undefined) throw invalidArgument('publish takes an event, and no options');
      if (this.memory !== undefined) return this.#values(messageOf(event), undefined);
      if (this.#events === undefined) throw invalidArgument('publish needs a bus: call outbox.attach(bus) first');
      refuseSharedTransaction('outbox.publish', open);
      const values = this.#values(messageOf(event), this.testNow?.());
      await this.#events.check(membersOf(values));
      return values;
    };
    return this.#run('publish', event?.tipo, tx, this.#sql.enqueue, NAMES.length, checkedValues, (row) =>
      withToJson({ event_id: row.id as string, aggregate_sequence: BigInt(row.sequence as string) }),
    );
  }

  /** Adds a message to the transaction() or handler around the call. Outside one it rejects with NOT_IN_TRANSACTION. */
  enqueue<T extends string, V extends string = '1.0.0'>(message: OutboxMessage<T, V>): Promise<Enqueued>;
  /**
   * Adds a message to an open transaction: that of pg, Prisma, TypeORM or Drizzle, or any other through a query function.
   *
   * Every failure aborts that transaction, so no row commits without its message. Only with a query function on
   * SQLite must you roll back yourself.
   */
  enqueue<T extends string, V extends string = '1.0.0'>(
    tx: QueryFunction | object,
    message: OutboxMessage<T, V>,
  ): Promise<Enqueued>;
  enqueue(...given: unknown[]): Promise<Enqueued> {
    const [tx, message, extra] = withTx<[OutboxMessage, unknown]>(given, has(given[0], 'message_type'));
    const values = (): Values => {
      refuseDelay(extra);
      if (Object(extra) === extra) throw invalidArgument('enqueue takes a message, and no options');
      return this.#values(message, this.testNow?.());
    };
    return this.#run('enqueue', message?.message_type, tx, this.#sql.enqueue, NAMES.length, values, (row) =>
      withToJson({ message_id: row.id as string, aggregate_sequence: BigInt(row.sequence as string) }),
    );
  }

  /** Adds a delayed message to the transaction() or handler around the call. */
  enqueueDelayed<T extends string, V extends string = '1.0.0'>(
    message: OutboxMessage<T, V>,
    delay: Delay,
  ): Promise<DelayedEnqueued>;
  /**
   * Like enqueue(), for a message that is not sent before it is due. It blocks nothing until then, and then becomes the
   * next message of its aggregate. The default of its `occurred_at` is the due time.
   *
   * With a key and without any tenant, it fails if only another tenant has that key.
   */
  enqueueDelayed<T extends string, V extends string = '1.0.0'>(
    tx: QueryFunction | object,
    message: OutboxMessage<T, V>,
    delay: Delay,
  ): Promise<DelayedEnqueued>;
  enqueueDelayed(...given: unknown[]): Promise<DelayedEnqueued> {
    const [tx, message, delay] = withTx<[OutboxMessage, Delay]>(given, has(given[0], 'message_type'));
    const asks = Boolean(delay?.key) && !this.#hasTenant(message?.tenant_id);
    const values = (): Values => {
      const now = this.testNow?.();
      const due = dueValues(delay, now);
      const key = textValue('key', delay.key);
      const dueOnTestClock = now && new Date(now.getTime() + Number(due[1]));
      return [...this.#values(message, dueOnTestClock), ...due, ...(asks ? [key, key] : [key])];
    };
    return this.#run(
      'enqueueDelayed',
      message?.message_type,
      tx,
      (asks ? this.#withoutTenant : this.#sql).enqueueDelayed,
      NAMES.length + (asks ? 4 : 3),
      values,
      (row) => ({ message_id: row.id as string, due_at: new Date(Number(row.due)), replaced: row.replaced === 'true' }),
    );
  }

  /** Cancels the waiting message with this key, in the transaction() or handler around the call. */
  cancelDelayed(key: string, options?: CancelOptions): Promise<boolean>;
  /**
   * Cancels the waiting message with this key, in an open transaction. The tenant's default is that of enqueue().
   *
   * Resolves to true if the message will never be sent, and to false if none was waiting: it became due, was cancelled
   * before, or never existed. Without any tenant, it rejects if only another tenant has that key.
   */
  cancelDelayed(tx: QueryFunction | object, key: string, options?: CancelOptions): Promise<boolean>;
  cancelDelayed(...given: unknown[]): Promise<boolean> {
    const [tx, key, options = {}] = withTx<[string, CancelOptions?]>(given, typeof given[0] === 'string');
    const values = (): Values => {
      refuseUnknownOptions('cancelDelayed', options, { tenant_id: true });
      const both = [textValue('tenant_id', this.#tenant(options.tenant_id)), textValue('key', key)];
      if (both.every((text) => text && [...text].length <= KEY_CHARACTERS_MAX)) return both;
      const message = `cancelDelayed failed: tenant_id and delay_key must have 1 to ${KEY_CHARACTERS_MAX} characters`;
      throw new TrilhaError({ code: 'MESSAGE_REFUSED', kind: 'invalid', message });
    };
    const sql = (this.#hasTenant(options?.tenant_id) ? this.#sql : this.#withoutTenant).cancelDelayed;
    return this.#run('cancelDelayed', undefined, tx, sql, 2, values, (row) => {
      const refusal = refusalOfKey('cancelDelayed', row);
      if (refusal !== undefined) throw refusal;
      return row.cancelled === 'true';
    });
  }

  #hasTenant(given: string | undefined): boolean {
    return Boolean(given ?? this.#options.tenant_id ?? currentDelivery()?.tenant_id?.replace(/^default$/, ''));
  }

  /** Starts a relay for this outbox, as bus.startRelay() does. A transaction() that enqueued wakes it after the commit. */
  startRelay(bus: OutboxHost, options: Omit<RelayOptions, 'schema'>): Relay {
    const { schema } = this.#options;
    if (((options as RelayOptions)?.schema ?? schema) !== schema)
      throw invalidArgument(`an outbox's relay delivers the outbox ${schema}: remove its option schema`);
    const busDestination = options?.busDestination ?? this.#options.busDestination;
    const relay = bus.startRelay({ ...options, schema, busDestination });
    // A test's mock has no session.
    if (bus.session instanceof Session && (busDestination !== undefined || this.#events?.session.closing !== false))
      this.attach(bus, { url: outboxUrl(bus.session, options ?? {}), busDestination });
    const forget = (): void => void this.#relays.delete(relay);
    this.#relays.add(relay);
    relay.done.then(forget, forget);
    return relay;
  }

  /**
   * If `valuesOf` throws, the statement runs with `count` NULLs, which the database refuses: that aborts the transaction.
   * `type` is that of the message, if the call enqueues one.
   */
  #run<R>(
    what: string,
    type: string | undefined,
    given: Given,
    sql: Statement,
    count: number,
    valuesOf: (tx: object) => Values | Promise<Values>,
    resultOf: (row: Row) => R,
  ): Promise<R> {
    if (this.memory !== undefined) return this.#runInMemory(this.memory, type, valuesOf).then(resultOf);
    let tx: object, connection: Connection;
    try {
      // A model's hook in Sequelize has no tx if its call has joined the transaction.
      tx = given === CURRENT || given === undefined ? currentTransaction(what) : transactionOf(given);
      connection = connectionOf(tx);
    } catch (error) {
      if (error instanceof SynchronousRefusal) throw error;
      return Promise.reject(error);
    }
    const { dialect } = connection;
    const watch = watches.get(connection.key);
    const refused = (error: unknown): Call => ({
      values: Array.from({ length: count }, () => null),
      refusal: error instanceof TrilhaError ? error : invalidArgument('a getter of the message threw'),
    });
    const send = (): Promise<Row> => {
      let call: Call | Promise<Call>;
      try {
        const result = valuesOf(tx);
        call = Array.isArray(result) ? { values: result } : result.then((values) => ({ values }), refused);
      } catch (error) {
        call = refused(error);
      }
      const mayLease = watch?.mayLease && sql === this.#sql.enqueue && dialect === 'postgres';
      const leasing = mayLease && 'values' in call && !call.refusal ? this.#lease(tx, watch, call.values) : undefined;
      if (watch) watch.mayLease = false;
      if (!leasing) (watch ?? openScope()?.watch)?.wakes.add(this.#wake);
      const running = leasing ?? statement(what, tx, sql, call);
      const record = type === undefined ? undefined : this.#record;
      return record === undefined ? running : running.then(async (row) => (record((await call).values, row), row));
    };
    const span = type === undefined ? undefined : startSpan(describeEnqueue, type);
    const result = (span === undefined ? send() : sendInSpan(span, send, (row) => row.id as string))
      .finally(() => this.checkDialect?.(dialect !== 'unknown' ? dialect : sql.seenOnSqlite ? 'sqlite' : 'postgres'))
      .then(resultOf);
    if (watch) result.catch(() => undefined); // transaction() reports it
    return result;
  }

  /** Sends the enqueue only if the relay has reserved a lane for it. An inbox may have a message whose id was given. */
  #lease(tx: object, watch: Watch, values: Values): Promise<Row> | undefined {
    const [relay, other] = this.#relays;
    if (!(relay instanceof RunningRelay) || other || values[ID] !== null) return undefined;
    const leases = reserveLanes(relay, watch, this.#options.schema, values[TYPE] as string, () => membersOf(values));
    if (leases === undefined) return undefined;
    return statement('enqueue', tx, this.#leasingEnqueue, { values: values.with(ID, leases.request) }).then((row) => {
      if (!leases.read(row.lease as string)) watch.wakes.add(this.#wake);
      return row;
    });
  }

  async #runInMemory(
    memory: MessageStore,
    type: string | undefined,
    valuesOf: (tx: object) => Values | Promise<Values>,
  ): Promise<Row> {
    const values = await valuesOf({});
    if (values.length < NAMES.length) return memory.cancel(values[0], values[1]);
    if (type === undefined) throw invalidArgument('a message needs its message_type');
    return memory.enqueue(membersOf(values), values.slice(NAMES.length));
  }

  /** @internal The message's members as enqueue() would store them. */
  storedMembers(message: OutboxMessage): Record<string, Values[number]> {
    return membersOf(this.#values(message, undefined));
  }

  #explain(error: TrilhaError, values: Values): TrilhaError {
    if (error.code !== 'NO_ROUTE') return error;
    const type = String(values[TYPE]);
    return new TrilhaError({ ...error, message: `no route takes ${type}: ${this.onNoRoute(type)}` });
  }

  #tenant(given: string | undefined): string {
    return (
      given ??
      this.#options.tenant_id ??
      (currentDelivery() as RunningDelivery | undefined)?.inheritedTenant() ??
      'default'
    );
  }

  #values(message: OutboxMessage, defaultTime: Date | undefined): Values {
    refuseUnknownOptions('a message', message, MEMBERS);
    const occurredAt = message.occurred_at ?? defaultTime;
    const parent = currentDelivery() as RunningDelivery | undefined;
    const version = message.version ?? '1.0.0';
    const complete = {
      ...message,
      version,
      tenant_id: this.#tenant(message.tenant_id),
      origin: message.origin ?? this.#options.origin,
      correlation_id: message.correlation_id ?? parent?.correlacao_id ?? randomUUID(),
      causation_id: message.causation_id ?? parent?.event_id,
      traceparent: message.traceparent ?? activeTrace()?.traceparent ?? parent?.traceparent,
      occurred_at: occurredAt instanceof Date ? (occurredAt.toJSON() ?? '') : occurredAt,
      payload: payloadOf(message, version),
    };
    return NAMES.map((name) => (name === 'payload' ? complete.payload : textValue(name, complete[name])));
  }
}
