// Describes the span of one attempt. A message's has the name and attributes of .NET's, and an event's those of the C library's.
import type { EventoConsultado } from '../foundation/dto.js';
import type { SpanDescription, Trace } from '../foundation/tracing.js';
import type { Delivery } from './delivery.js';
import type { Subject } from './running-delivery.js';

/** An application may set `occurred_at` by a clock that is ahead of the database's. */
const CLOCK_SKEW_MS = 1000;

type Envelope = Record<'message_type' | 'message_id' | 'destination' | 'occurred_at', string> & Trace;

function describeMessage({ value, enqueuedAtMs = Infinity }: Subject): SpanDescription {
  const { message_type, message_id, destination, occurred_at, traceparent } = value as Envelope;
  // A delayed message occurs when it is due. As a child, it would join a trace that ended long ago.
  const isDelayed = Date.parse(occurred_at) > enqueuedAtMs + CLOCK_SKEW_MS;
  return {
    name: `process ${message_type}`,
    operation: 'process',
    attributes: { 'messaging.destination.name': destination, 'messaging.message.id': message_id },
    ...(isDelayed ? { parent: {}, links: [{ traceparent }] } : { parent: { traceparent } }),
  };
}

function describeEvents(subject: Subject, { colonia, attempt, traceparent }: Delivery): SpanDescription {
  const events = [subject.value ?? []].flat() as EventoConsultado[];
  const isBatch = events.length > 1;
  return {
    name: 'event.process',
    operation: 'process',
    attributes: {
      'messaging.destination.name': new Set(subject.tipos).size === 1 ? subject.tipos?.[0] : undefined,
      'messaging.consumer.group.name': colonia,
      'messaging.message.id': subject.eventId ?? undefined,
      'messaging.message.conversation_id': subject.correlationId ?? undefined,
      'messaging.batch.message_count': isBatch ? events.length : undefined,
      'trilha.attempt': attempt,
    },
    ...(isBatch ? { parent: {}, links: events } : { parent: { traceparent, tracestate: subject.tracestate } }),
  };
}

/** @internal */
export function describeAttempt({ subject, delivery }: { subject: Subject; delivery: Delivery }): SpanDescription {
  return subject.outboxKey === undefined ? describeEvents(subject, delivery) : describeMessage(subject);
}
