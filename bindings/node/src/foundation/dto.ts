/**
 * Maps an event type to its payload. Add members by declaration merging:
 *
 *     declare module 'trilha' {
 *       interface EventTypes { 'pedido.criado': { pedido_id: string } }
 *     }
 *
 * A key 'tipo@versao' takes precedence when that version is published. Types without a key accept any object.
 */
// eslint-disable-next-line @typescript-eslint/no-empty-object-type
export interface EventTypes {}

/** The same for payloads as the log stores them, after redaction. Durable consumers and replays receive these. */
// eslint-disable-next-line @typescript-eslint/no-empty-object-type
export interface StoredEventTypes {}

export type Payload = Record<string, unknown>;

/** Unlike Payload, it accepts a value of an interface or class type. */
// eslint-disable-next-line @typescript-eslint/no-explicit-any
type AnyObject = Record<string, any>;

/** The same members as an anonymous type, which is assignable to Payload where an interface is not. */
type Members<P> = { [K in keyof P]: P[K] };

/** The payload that a subscriber of a type receives live. */
export type PayloadOf<T extends string> = T extends keyof EventTypes ? Members<EventTypes[T]> : Payload;
export type StoredPayloadOf<T extends string> = T extends keyof StoredEventTypes
  ? Members<StoredEventTypes[T]>
  : Payload;
/** The payload that a version of a type is published with. */
export type PublishedPayloadOf<T extends string, V extends string> = `${T}@${V}` extends keyof EventTypes
  ? EventTypes[`${T}@${V}`]
  : T extends keyof EventTypes
    ? EventTypes[T]
    : AnyObject;

/** Optional members that Trilha stores beside an event. */
export interface EventMetadata {
  /** Default in a handler: the tenant of its event or message. */
  tenant_id?: string;
  /** A subdivision of the tenant. */
  company_id?: string;
  /** The kind of thing that the event is about, such as 'order'. */
  aggregate_type?: string;
  /** Identifies that thing. A concurrent consumer keeps the order of each aggregate's events. */
  aggregate_key?: string;
  /** The event that caused this one. Default in a handler: the event that it handles. */
  causation_id?: string;
  /** W3C Trace Context. Default: the active OpenTelemetry span. */
  traceparent?: string;
  /** The vendors' part of W3C Trace Context, which accompanies `traceparent`. */
  tracestate?: string;
}

export interface PublicarEventoDto<T extends string = string, V extends string = string> extends EventMetadata {
  /** The event's type, which must be registered. */
  tipo: T;
  /** The event's data. It is validated against the type's schema, and stored redacted. */
  payload: PublishedPayloadOf<T, V>;
  /** The publishing colony. */
  origem: string;
  /** A UUID; default: a new one. An id that the log has returns the stored event and delivers nothing. */
  event_id?: string;
  /** Default: '1.0.0'. */
  versao_schema?: V;
  /** ISO 8601 with Z or an offset; default: now. */
  timestamp?: string | Date;
  /** A UUID. Default: in a handler that of its event, otherwise `event_id`. */
  correlacao_id?: string | null;
  /** The event's position among those of its aggregate. Default: none. */
  aggregate_sequence?: number | bigint;
}

export interface EventoConsultado<P = Payload, T extends string = string> extends EventMetadata {
  /** The event's position in the log. JSON.stringify() of the event writes it as a string. */
  sequence_number: bigint;
  /** The event's UUID. */
  event_id: string;
  /** The event's type. */
  tipo: T;
  /** The version of the type that it was published with. */
  versao_schema: string;
  /** When it happened, according to its publisher, in ISO 8601. */
  timestamp: string;
  /** The publishing colony. */
  origem: string;
  /** The UUID that links the events of one flow. */
  correlacao_id: string | null;
  /** The event's data. `payload_estado` says whether it is redacted. */
  payload: P;
  /** When the log stored it, in ISO 8601. */
  criado_em: string;
  /** Whether `payload` is complete or redacted. Trilha always sets it. */
  payload_estado?: 'completo' | 'redigido' | 'apagado';
  /** The event's position among those of its aggregate, if it was published with one. */
  aggregate_sequence?: bigint;
}

/** An event as the log stores it. */
export type StoredEvent<T extends string = string> = T extends string ? EventoConsultado<StoredPayloadOf<T>, T> : never;

export interface EventoReentrega extends Omit<EventoConsultado, 'sequence_number' | 'tipo'> {
  /** The event's position in the log. A number or a string, as in parsed JSON, is accepted too. */
  sequence_number: bigint | number | string;
  /** Ignored: the call's argument `tipo` applies. */
  tipo?: string;
}

/** Filters are combined with AND, and ranges include both ends. */
export interface ConsultarEventosDto {
  /** Only events of this type. */
  tipo?: string;
  /** Only events that this colony published. */
  origem?: string;
  /** Only events with this correlation id. */
  correlacao_id?: string;
  /** The earliest `timestamp`: a Date, or ISO 8601 with Z or an offset. */
  timestamp_inicio?: string | Date;
  /** The latest `timestamp`, in the same form. */
  timestamp_fim?: string | Date;
  /** The lowest sequence number. */
  sequence_inicio?: number | bigint | string;
  /** The highest sequence number. */
  sequence_fim?: number | bigint | string;
  /** The size of a page. Default: 100. More than 500 is lowered to 500. */
  limite?: number;
  /** The number of matching events to skip. Default: 0. */
  deslocamento?: number;
}

export interface ResultadoPaginado<T> {
  /** The rows of this page. */
  linhas: T[];
  /** The number of matching rows on all pages. */
  total: number;
  /** The page size that was applied. */
  limite: number;
  /** The number of rows that were skipped. */
  deslocamento: number;
}

export interface ReprocessarDlqDto {
  /** The colony whose pending dead letters run again. */
  colonia: string;
}

export interface DLQEstatisticas {
  /** The number of pending dead letters of each colony that has any. */
  pendentes_por_colonia: Record<string, number>;
  /** The number of pending dead letters of all colonies. */
  total_pendentes: number;
}

export type DLQStatus = 'pendente' | 'retrying' | 'resolved' | 'failed_permanent';

/** A dead letter: one colony's failure to handle one event. */
export interface DLQEntrada {
  /** The dead letter's own id. */
  id: bigint;
  /** The UUID of the failed event. */
  event_id: string;
  /** That event's position in the log. */
  sequence_number: bigint;
  /** That event's type. */
  tipo: string;
  /** The colony whose handler failed. */
  colonia: string;
  /** The handler's name, if it is known. */
  handler_nome: string | null;
  /** The error's message. It can quote the payload. */
  mensagem_erro: string;
  /** The error's stack, if it had one. */
  pilha_erro: string | null;
  /** The attempts so far. At the bus's `maxAttempts`, the status becomes 'failed_permanent'. */
  tentativas: number;
  /** The time of the last attempt, in ISO 8601. */
  ultima_tentativa: string;
  /** 'pendente' waits for a reprocessing, 'retrying' is in one, and 'failed_permanent' has used up its attempts. */
  status: DLQStatus;
  /** When the dead letter was made, in ISO 8601. */
  criado_em: string;
  /** When it was resolved, in ISO 8601; null until then. */
  resolvido_em: string | null;
}

export interface DeadLetterFilter {
  /** Only this colony's dead letters. */
  colonia?: string;
  /** Only those of events of this type. */
  tipo?: string;
  /** Only those with this status. 'resolved' is both 'dismissed' and 'resolved_only'; 'unresolved' is all others. */
  status?: DLQStatus | 'dismissed' | 'resolved_only' | 'unresolved';
  /** Only those of this event. */
  event_id?: string;
  /** For the next page: the `id` of the last row. */
  afterId?: bigint | number;
  /** The size of a page. Default: 100; at most 500. */
  limite?: number;
}

export interface Reprocessed {
  /** Dead letters that were resolved. */
  reprocessados: number;
  /** Dead letters that failed again; absent when none did. */
  falhas?: number;
  /** Why pending dead letters were not run: 'colony paused', 'no live listener', 'no handler for the type' or
   * 'not finished in time'. */
  motivo?: string;
}

/** One cursor of a durable consumer. */
export interface ConsumerState {
  /** The consumer's colony. */
  colonia: string;
  /** The name of the colony's group of types; '' if the consumer has none. */
  grupo: string;
  /** The event type that the cursor follows. */
  tipo: string;
  /** Where the consumer reads. `topic` and `partition` are null for the log. */
  feed?: 'log' | 'kafka';
  /** The Kafka topic; null for the log. */
  topic?: string | null;
  /** The Kafka partition; null for the log. */
  partition?: number | null;
  /** What the consumer is doing, such as 'live', 'catching-up', 'behind', 'retrying', 'paused' or 'stopped'. */
  state: string;
  /** The process that has the lease. */
  holder: string | null;
  /** The cursor: the consumer has passed every event of this type up to this sequence number. */
  last_sequence: bigint;
  /** The events beyond the cursor, counted up to 10,000; null: unknown. */
  lag_events: number | null;
  /** The age of the oldest event beyond the cursor, in seconds; null: unknown. */
  lag_seconds: number | null;
  /** Present while an event is being retried in place: its sequence number. */
  retry_sequence?: bigint;
  /** The failed calls for that event. */
  retry_failures?: number;
  /** The seconds since its first failure. */
  retry_seconds?: number;
  /** The start of its last error's text, masked like a dead letter's. Absent if that would be sealed. */
  retry_error?: string;
  /** The class of that error. */
  error_class?: string;
  /** Where in the code it was thrown. */
  error_location?: string;
  /** Present with concurrency: the most calls at once. */
  concurrency?: number;
  /** The calls that are running. */
  in_flight?: number;
  /** The most events that the consumer may read beyond its cursor. */
  window?: number;
  /** How much of that window is in use. */
  window_used?: number;
  /** The sequence number of the event that the cursor waits for. */
  oldest_unfinished?: bigint;
  /** The seconds since that event was read. */
  oldest_unfinished_seconds?: number;
  /** Events that are finished beyond the cursor. */
  finished_ahead?: number;
  /** Present for a Kafka partition: the code of why it is not read, or null. */
  problem?: string | null;
  /** The partition's records that were deleted unread. */
  lost_records?: number;
  /** Its unread records that retention will soon delete. */
  expiring_records?: number;
  /** Its records that wait for a version or a retry. */
  waiting_records?: number;
  /** The TYPE@VERSION that is not registered. */
  waiting_for?: string | null;
  /** The seconds since the brokers were asked; null: never. */
  checked_seconds?: number | null;
  /** The error code of that check, or null if it succeeded. */
  check_code?: string | null;
}

/** One version of an event type, as in a type file. */
export interface TypeVersion {
  /** The type's name, such as 'order.placed'. */
  tipo: string;
  /** A semantic version, such as '1.0.0'. */
  versao: string;
  /** A description for people. */
  descricao?: string;
  /** A 'deprecated' version cannot be published. Default: a new version is 'ativo', and a registered one keeps its status. */
  status?: 'ativo' | 'deprecated';
  /** JSON Schema 2020-12 with x-redacao rules. */
  schema: object;
}

/** Who acts and why, for the audit trail. */
export interface Audited {
  /** Who acts. Default: the bus's `user`. */
  user?: string;
  /** Why. The audit trail keeps this text, so leave personal data out of it. */
  reason: string;
}

/** @internal */
export function majorOf(version: string): string {
  return version.split('.', 1)[0];
}

const BIGINTS = ['id', 'sequence_number', 'last_sequence', 'retry_sequence', 'oldest_unfinished'];

function bigintsAsText(this: object): object {
  // An application that gave bigints a toJSON() has chosen their form.
  if ('toJSON' in BigInt.prototype) return { ...this };
  const members = Object.entries(this) as [string, unknown][];
  return Object.fromEntries(members.map(([name, value]) => [name, typeof value === 'bigint' ? String(value) : value]));
}
const TO_JSON = { value: bigintsAsText, writable: true, configurable: true };

/** @internal Lets JSON.stringify() write the object's bigints, as strings. Comparisons and copies see no difference. */
export function withToJson<T extends object>(object: T): T {
  return Object.defineProperty(object, 'toJSON', TO_JSON);
}

/** @internal Converts the sequence numbers of a parsed event in place. JSON carries them as strings. */
export function reviveEvent(parsed: unknown): EventoConsultado {
  const event = parsed as EventoConsultado;
  event.sequence_number = BigInt(event.sequence_number);
  if (event.aggregate_sequence !== undefined) event.aggregate_sequence = BigInt(event.aggregate_sequence);
  return withToJson(event);
}

/** @internal The same for dead letters and cursors. */
export function reviveRows<T>(parsed: unknown): T[] {
  for (const row of parsed as Record<string, string | bigint>[]) {
    for (const name of BIGINTS) if (name in row) row[name] = BigInt(row[name]);
    withToJson(row);
  }
  return parsed as T[];
}
