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
  company_id?: string;
  aggregate_type?: string;
  aggregate_key?: string;
  /** The event that caused this one. Default in a handler: the event that it handles. */
  causation_id?: string;
  /** W3C Trace Context. Default: the active OpenTelemetry span. */
  traceparent?: string;
  tracestate?: string;
}

export interface PublicarEventoDto<T extends string = string, V extends string = string> extends EventMetadata {
  tipo: T;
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
  aggregate_sequence?: number | bigint;
}

export interface EventoConsultado<P = Payload, T extends string = string> extends EventMetadata {
  sequence_number: bigint;
  event_id: string;
  tipo: T;
  versao_schema: string;
  timestamp: string;
  origem: string;
  correlacao_id: string | null;
  payload: P;
  criado_em: string;
  /** Whether `payload` is complete or redacted. Trilha always sets it. */
  payload_estado?: 'completo' | 'redigido' | 'apagado';
  aggregate_sequence?: bigint;
}

/** An event as the log stores it. */
export type StoredEvent<T extends string = string> = T extends string ? EventoConsultado<StoredPayloadOf<T>, T> : never;

export interface EventoReentrega extends Omit<EventoConsultado, 'sequence_number' | 'tipo'> {
  sequence_number: bigint | number | string;
  tipo?: string;
}

/** Filters are combined with AND, and ranges include both ends. */
export interface ConsultarEventosDto {
  tipo?: string;
  origem?: string;
  correlacao_id?: string;
  timestamp_inicio?: string | Date;
  timestamp_fim?: string | Date;
  sequence_inicio?: number | bigint | string;
  sequence_fim?: number | bigint | string;
  /** Default: 100. More than 500 is lowered to 500. */
  limite?: number;
  deslocamento?: number;
}

export interface ResultadoPaginado<T> {
  linhas: T[];
  total: number;
  limite: number;
  deslocamento: number;
}

export interface ReprocessarDlqDto {
  colonia: string;
}

export interface DLQEstatisticas {
  pendentes_por_colonia: Record<string, number>;
  total_pendentes: number;
}

export type DLQStatus = 'pendente' | 'retrying' | 'resolved' | 'failed_permanent';

/** A dead letter: one colony's failure to handle one event. */
export interface DLQEntrada {
  id: bigint;
  event_id: string;
  sequence_number: bigint;
  tipo: string;
  colonia: string;
  handler_nome: string | null;
  mensagem_erro: string;
  pilha_erro: string | null;
  tentativas: number;
  ultima_tentativa: string;
  status: DLQStatus;
  criado_em: string;
  resolvido_em: string | null;
}

export interface DeadLetterFilter {
  colonia?: string;
  tipo?: string;
  status?: DLQStatus;
  event_id?: string;
  /** For the next page: the `id` of the last row. */
  afterId?: bigint | number;
  /** Default: 100; at most 500. */
  limite?: number;
}

export interface Reprocessed {
  /** Dead letters that were resolved. */
  reprocessados: number;
  /** Dead letters that failed again; absent when none did. */
  falhas?: number;
  /** Why pending dead letters were not run: 'no live listener' or 'not finished in time'. */
  motivo?: string;
}

/** One cursor of a durable consumer. */
export interface ConsumerState {
  colonia: string;
  grupo: string;
  tipo: string;
  /** Where the consumer reads. `topic` and `partition` are null for the log. */
  feed?: 'log' | 'kafka';
  topic?: string | null;
  partition?: number | null;
  state: string;
  /** The process that has the lease. */
  holder: string | null;
  last_sequence: bigint;
  /** Counted up to 10,000; null: unknown. */
  lag_events: number | null;
  lag_seconds: number | null;
  /** Present while an event is being retried in place: its sequence number, its failed calls, and the time since the first. */
  retry_sequence?: bigint;
  retry_failures?: number;
  retry_seconds?: number;
  /** Present with concurrency: the limits of calls and of the window, and how much of each is in use. */
  concurrency?: number;
  in_flight?: number;
  window?: number;
  window_used?: number;
  /** The event that the cursor waits for, and the time since it was read. */
  oldest_unfinished?: bigint;
  oldest_unfinished_seconds?: number;
  /** Events that are finished beyond the cursor. */
  finished_ahead?: number;
  /** Present for a Kafka partition: the code of why it is not read, or null. */
  problem?: string | null;
  /** Its records that were deleted unread, that retention will soon delete, and that wait for a version or a retry. */
  lost_records?: number;
  expiring_records?: number;
  waiting_records?: number;
  /** The TYPE@VERSION that is not registered. */
  waiting_for?: string | null;
  /** Since the brokers were asked (null: never), and the code of their failure. */
  checked_seconds?: number | null;
  check_code?: string | null;
}

/** One version of an event type, as in a type file. */
export interface TypeVersion {
  tipo: string;
  versao: string;
  descricao?: string;
  status?: 'ativo' | 'deprecated';
  /** JSON Schema 2020-12 with x-redacao rules. */
  schema: object;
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
