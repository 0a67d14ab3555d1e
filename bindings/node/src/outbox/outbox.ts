import { randomUUID } from 'node:crypto';
import type { EventBus } from '../bus.js';
import { currentDelivery } from '../delivery.js';
import type { RunningDelivery } from '../dispatcher.js';
import { type PublishedPayloadOf, withToJson } from '../dto.js';
import { TrilhaError, invalidArgument } from '../errors.js';
import { type OptionNames, refuseUnknownOptions } from '../native.js';
import { snapshotPayload } from '../payload.js';
import type { Relay, RelayOptions } from '../relay.js';
import { activeTrace } from '../tracing.js';
import type { QueryFunction, Row, Values } from './database.js';
import { type Delay, type DelayedEnqueued, INSTANT, dueValues, refuseDelay } from './delay.js';
import { statement, wakeAfterCommit } from './transaction.js';

export interface OutboxOptions {
  /** The PostgreSQL schema that has the outbox. */
  schema: string;
  /** The producer's name, for messages that have no `origin`. */
  origin?: string;
  /** The tenant of messages that have no `tenant_id`. Default: in a handler that of its event or message, otherwise 'default'. */
  tenant_id?: string;
}

export interface OutboxMessage<T extends string = string, V extends string = string> {
  message_type: T;
  /** Messages of one aggregate are delivered in commit order. */
  aggregate_type: string;
  aggregate_key: string;
  payload: PublishedPayloadOf<T, V>;
  /** Default: '1.0.0'. */
  version?: V;
  tenant_id?: string;
  company_id?: string;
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
  message_id: string;
  aggregate_sequence: bigint;
}

const OPTIONS: OptionNames<OutboxOptions> = { schema: true, origin: true, tenant_id: true };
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
const UUIDS = ['correlation_id', 'message_id', 'causation_id'];
/** @internal */
export const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i;

/** @internal */
export function quoteSchema(schema: unknown): string {
  if (typeof schema === 'string' && /^[a-z_][a-z0-9_]{0,62}$/.test(schema)) return `"${schema}"`;
  throw invalidArgument('schema must be the name of the outbox: lower-case letters, digits and underscores');
}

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
    return snapshotPayload(message.payload, () => `${message.message_type}@${version}`).json;
  } catch (error) {
    // The code with which the database refuses a payload that is only slightly too large.
    if ((error as TrilhaError).code !== 'PAYLOAD_TOO_LARGE') throw error;
    throw new TrilhaError(
      { code: 'MESSAGE_REFUSED', kind: 'invalid', message: (error as TrilhaError).message },
      { cause: error },
    );
  }
}

/** Enqueues messages in PostgreSQL transactions of any driver. It has no connection of its own. */
export class Outbox {
  /** @internal OutboxModule checks its settings here, for each message, and returns the time of a test's clock. */
  testNow: (() => Date | undefined) | undefined;
  readonly #options: OutboxOptions;
  readonly #sql: Record<'enqueue' | 'enqueueDelayed' | 'cancelDelayed', string>;
  readonly #relays = new Set<Relay>();
  readonly #wake = (): void => this.#relays.forEach((relay) => relay.wake());

  constructor(options: OutboxOptions) {
    refuseUnknownOptions('Outbox', options, OPTIONS);
    this.#options = { ...options };
    const casts = NAMES.map(
      (name, i) => `$${i + 1}::text${UUIDS.includes(name) ? '::uuid' : name === 'occurred_at' ? '::timestamptz' : ''}`,
    );
    const schema = quoteSchema(options.schema);
    const due = "coalesce($14::text::timestamptz, pg_catalog.clock_timestamp() + $15::text::int8 * interval '1 ms')";
    // Each placeholder appears once and in order, because a query function may replace them by position.
    const delayed = [...casts.map((cast, i) => `${NAMES[i]} => ${cast}`), `due_at => ${due}`, 'delay_key => $16::text'];
    // Columns of one word, which no plugin converts to camel case.
    this.#sql = {
      enqueue: `SELECT e.message_id::text AS id, e.aggregate_sequence::text AS sequence FROM ${schema}.outbox_enqueue(${casts.join(', ')}) e`,
      enqueueDelayed: `SELECT e.message_id::text AS id, (extract(epoch FROM e.due_at) * 1000)::text AS due, e.replaced::text AS replaced FROM ${schema}.outbox_enqueue_delayed(${delayed.join(', ')}) e`,
      cancelDelayed: `SELECT ${schema}.outbox_cancel_delayed($1::text, $2::text)::text AS cancelled`,
    };
  }

  /**
   * Adds a message to an open transaction: that of pg, Prisma, TypeORM or Drizzle, or any other through a query function.
   *
   * Every failure aborts that transaction, so no row commits without its message.
   */
  enqueue<T extends string, V extends string = '1.0.0'>(
    tx: QueryFunction | object,
    message: OutboxMessage<T, V>,
  ): Promise<Enqueued>;
  enqueue(tx: QueryFunction | object, message: OutboxMessage, extra?: unknown): Promise<Enqueued> {
    const values = (): Values => {
      refuseDelay(extra);
      return this.#values(message, this.testNow?.());
    };
    return this.#run('enqueue', tx, this.#sql.enqueue, NAMES.length, values, (row) =>
      withToJson({ message_id: row.id as string, aggregate_sequence: BigInt(row.sequence as string) }),
    );
  }

  /**
   * Like enqueue(), for a message that is not sent before it is due. It blocks nothing until then, and then becomes the
   * next message of its aggregate. The default of its `occurred_at` is the due time.
   */
  enqueueDelayed<T extends string, V extends string = '1.0.0'>(
    tx: QueryFunction | object,
    message: OutboxMessage<T, V>,
    delay: Delay,
  ): Promise<DelayedEnqueued> {
    const values = (): Values => {
      const now = this.testNow?.();
      const due = dueValues(delay, now);
      const dueOnTestClock = now && new Date(now.getTime() + Number(due[1]));
      return [...this.#values(message as OutboxMessage, dueOnTestClock), ...due, textValue('key', delay.key)];
    };
    return this.#run('enqueueDelayed', tx, this.#sql.enqueueDelayed, NAMES.length + 3, values, (row) => ({
      message_id: row.id as string,
      due_at: new Date(Number(row.due)),
      replaced: row.replaced === 'true',
    }));
  }

  /**
   * Cancels the waiting message with this key, in an open transaction. The tenant's default is that of enqueue().
   *
   * Resolves to true if the message will never be sent, and to false if none was waiting: it became due, was cancelled
   * before, or never existed.
   */
  cancelDelayed(tx: QueryFunction | object, key: string, options: { tenant_id?: string } = {}): Promise<boolean> {
    const values = (): Values => {
      refuseUnknownOptions('cancelDelayed', options, { tenant_id: true });
      return [textValue('tenant_id', this.#tenant(options.tenant_id)), textValue('key', key)];
    };
    return this.#run('cancelDelayed', tx, this.#sql.cancelDelayed, 2, values, (row) => row.cancelled === 'true');
  }

  /** Starts a relay for this outbox, as bus.startRelay() does. A transaction() that enqueued wakes it after the commit. */
  startRelay(bus: EventBus, options: Omit<RelayOptions, 'schema'>): Relay {
    const relay = bus.startRelay({ ...options, schema: this.#options.schema });
    const forget = (): void => void this.#relays.delete(relay);
    this.#relays.add(relay);
    relay.done.then(forget, forget);
    return relay;
  }

  /** If `valuesOf` throws, the statement runs with `count` NULLs, which the database refuses: that aborts the transaction. */
  #run<R>(
    what: string,
    tx: object,
    sql: string,
    count: number,
    valuesOf: () => Values,
    resultOf: (row: Row) => R,
  ): Promise<R> {
    let watched: boolean;
    try {
      watched = wakeAfterCommit(tx, this.#wake);
    } catch (error) {
      return Promise.reject(error);
    }
    let values: Values;
    let refusal: TrilhaError | undefined;
    try {
      values = valuesOf();
    } catch (error) {
      values = Array.from({ length: count }, () => null);
      refusal = error instanceof TrilhaError ? error : invalidArgument('a getter of the message threw');
    }
    const result = statement(what, tx, sql, values, refusal).then(resultOf);
    if (watched) result.catch(() => undefined); // transaction() reports it
    return result;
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
