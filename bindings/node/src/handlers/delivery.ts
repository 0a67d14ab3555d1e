import { AsyncLocalStorage } from 'node:async_hooks';
import type { EventoConsultado, Payload } from '../foundation/dto.js';

/** Runs one SQL statement in your open transaction, for example `(sql, values) => client.query(sql, values)`. */
export type Query = (sql: string, values: string[]) => PromiseLike<unknown>;

/** One call of a handler. */
export interface Delivery {
  /** The handler's colony; for an outbox message, its destination. */
  readonly colonia: string;
  /** The id of the event or outbox message. Null in a batch of several events. */
  readonly event_id: string | null;
  /** The correlation id of the event or message. What the handler publishes or enqueues inherits it. */
  readonly correlacao_id: string | null;
  /** Of the event or message, or of all events of a batch. What the handler publishes or enqueues inherits it. */
  readonly tenant_id?: string;
  /** The number of this attempt, from 1. */
  readonly attempt: number;
  /** The W3C Trace Context of the publish or enqueue, if it had one. */
  readonly traceparent: string | undefined;
  /**
   * Aborted at the time limit, and when a shutdown stops waiting. A handler that has read `signal` is then taken to have
   * given up, even if it returns normally.
   */
  readonly signal: AbortSignal;
  /**
   * Moves a durable consumer's cursor inside your PostgreSQL transaction, so that it commits with the effect.
   *
   * Await it before the commit. It rejects, and the transaction fails, when the lease was lost or the time is over.
   */
  confirm(query: Query): Promise<void>;
}

/** A handler fails by throwing or rejecting; the event then becomes a dead letter of its colony. */
export type ManipuladorEvento<P = Payload> = (evento: EventoConsultado<P>, delivery: Delivery) => unknown;

/** Runs around each call of a handler. It must call `next`, which settles as the handler does. */
export type AroundDelivery = (delivery: Delivery, next: () => Promise<void>) => unknown;

/** Gets what a handler threw, or the TrilhaError of its time limit. `handler` is a name such as 'Billing.bill'. */
export type HandlerErrorHook = (
  error: unknown,
  context: {
    /** The handler's name, such as 'Billing.bill'. */
    handler: string;
    /** The call that failed. */
    delivery: Delivery;
  },
) => unknown;

/** @internal */
export const deliveries = new AsyncLocalStorage<Delivery | undefined>();

/** Returns the delivery whose handler the calling code runs in, across awaits, timers and callbacks. */
export function currentDelivery(): Delivery | undefined {
  return deliveries.getStore();
}

/** Calls `work` outside the current delivery: what it publishes inherits no tenant, correlation, cause or nesting depth. */
export function outsideDelivery<T>(work: () => T): T {
  return deliveries.run(undefined, work);
}
