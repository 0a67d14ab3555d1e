// Turns an event into an outbox message, and checks before the commit that the bus will get it and accept it.
import { randomUUID } from 'node:crypto';
import type { PublicarEventoDto } from '../foundation/dto.js';
import { type ErrorDetails, TrilhaError, invalidArgument } from '../foundation/errors.js';
import { refuseUnknownOptions } from '../foundation/options.js';
import { now } from '../foundation/timers.js';
import { currentDelivery } from '../handlers/delivery.js';
import type { OutboxLocation } from '../relay/relay.js';
import { type Route, storedRoutes, takes } from '../relay/routes.js';
import { COMMON_EVENT_MEMBERS, type Session } from '../session/session.js';
import type { OutboxMessage } from './outbox.js';

/** The members of publicar(). The outbox sets `aggregate_sequence`, and carries no `tracestate`. */
export type OutboxEvent<T extends string = string, V extends string = string> = Omit<
  PublicarEventoDto<T, V>,
  'aggregate_sequence' | 'tracestate'
>;

/** The event has no sequence number until the relay has published it. */
export interface EnqueuedEvent {
  /** The UUID that the event will have in the log. */
  event_id: string;
  /** Its position among the messages of its aggregate. */
  aggregate_sequence: bigint;
}

const ROUTES_VALID_MS = 10_000;
/** @internal A message needs an aggregate. Without one, the correlation id orders it, as it does for a consumer. */
export function messageOf(event: OutboxEvent): OutboxMessage {
  refuseUnknownOptions("an outbox's event", event, COMMON_EVENT_MEMBERS);
  const { tipo, origem, event_id, versao_schema, timestamp, correlacao_id, aggregate_type, aggregate_key, ...same } =
    event;
  if (!aggregate_type !== !aggregate_key)
    throw invalidArgument('give both aggregate_type and aggregate_key, or neither');
  const message_id = event_id ?? randomUUID();
  const correlation_id = correlacao_id ?? currentDelivery()?.correlacao_id ?? message_id;
  return {
    ...same,
    message_type: tipo,
    origin: origem,
    message_id,
    version: versao_schema,
    occurred_at: timestamp,
    correlation_id,
    aggregate_type: aggregate_type ?? 'correlation',
    aggregate_key: aggregate_key ?? correlation_id,
  };
}

/** @internal */
export class EventChecker {
  /** Resolves to undefined for a role that may only enqueue, which cannot read them. */
  #routes: Promise<Route[] | undefined> | undefined;
  #validUntil = 0;

  constructor(
    readonly session: Session,
    private readonly location: OutboxLocation,
    private readonly destination: string,
  ) {}

  /** `message` has the values that will be enqueued. */
  async check(message: Record<string, string | null>): Promise<void> {
    const refusal = (await this.session.job('checkMessage', message)) as ErrorDetails | null;
    if (refusal !== null) throw new TrilhaError(refusal);
    const tipo = message.message_type as string;
    if (now() < this.#validUntil && (await this.#isRouted(tipo))) return;
    this.#validUntil = now() + ROUTES_VALID_MS;
    this.#routes = storedRoutes(this.session, this.location).catch((error: TrilhaError) => {
      if (error.kind === 'denied') return undefined;
      this.#validUntil = 0;
      throw error;
    });
    if (await this.#isRouted(tipo)) return;
    throw new TrilhaError({
      code: 'NO_ROUTE',
      kind: 'not found',
      message: `no route takes ${tipo} to the bus: add { '${tipo}': '${this.destination}' } to the outbox's routes, and set busDestination: '${this.destination}'`,
    });
  }

  async #isRouted(tipo: string): Promise<boolean> {
    const delivers = ([pattern, destination]: Route): boolean =>
      destination === this.destination && takes(pattern, tipo);
    return (await this.#routes)?.some(delivers) ?? true;
  }
}
