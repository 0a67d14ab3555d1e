// Generated from docs/openapi.yaml by `make reference`. Do not edit.

export interface Page {
  linhas: Event[];
  total: number;
  limite: number;
  deslocamento: number;
}

/** A page requested with apos; it has no total, so every page costs the same */
export interface KeysetPage {
  linhas: Event[];
  limite: number;
  proximo: string | null;
}

export interface Event {
  sequence_number: string;
  event_id: string;
  tipo: string;
  versao_schema: string;
  timestamp: string;
  origem: string;
  correlacao_id: string | null;
  payload: string;
  criado_em: string;
  payload_estado: 'completo' | 'redigido' | 'apagado';
  /** absent if the event has none */
  tenant_id?: string;
}

export interface CloudEvent {
  specversion: '1.0';
  id: string;
  source: string;
  type: string;
  time: string;
  recordedtime: string;
  /** names the type's version */
  dataschema: string;
  /** the aggregate's key */
  subject?: string;
  /** the same as subject */
  partitionkey?: string;
  tenantid?: string;
  correlationid?: string;
  causationid?: string;
  traceparent?: string;
  tracestate?: string;
  payloadestado: 'completo' | 'redigido';
  datacontenttype: 'application/json';
  /** the type of the aggregate whose key is subject */
  aggregatetype?: string;
  sequence: string;
  logsequence?: string;
  aggregatesequence?: string;
  companyid?: string;
  /** the same as payloadestado */
  payloadstate?: string;
  data: string;
}

export interface Reprocessed {
  reprocessados: number;
  falhas: number;
  motivo?: 'colony paused' | 'no live listener' | 'no handler for the type' | 'nothing pending' | 'not finished in time';
  /** the same as falhas */
  failed: number;
  /** the same as motivo; null where motivo is absent */
  reason: string | null;
}

export interface DeadLetter {
  id: string;
  event_id: string;
  sequence_number: string;
  tipo: string;
  colonia: string;
  handler_nome: string;
  mensagem_erro: string;
  pilha_erro: string | null;
  tentativas: number;
  ultima_tentativa: string;
  status: 'pendente' | 'retrying' | 'resolved' | 'failed_permanent';
  criado_em: string;
  resolvido_em: string | null;
  /** only of a dismissed dead letter that is read by its id */
  dismissal?: Dismissal;
  cause?: string;
  error_class?: string;
  error_location?: string;
}

export interface DeadLetters {
  linhas: DeadLetter[];
  proximo: string | null;
  /** of a search: the resolved rows that were dismissed */
  dismissals?: Dismissal[];
  /** of a search: the rows that have a cause */
  causes?: DeadLetterCause[];
}

export interface Stats {
  pendentes_por_colonia: Record<string, number>;
  total_pendentes: number;
}

export interface Types {
  linhas: EventType[];
}

export interface EventType {
  tipo: string;
  versao: string;
  descricao: string | null;
  status: 'ativo' | 'deprecated';
  criado_em: string;
  schema: string | boolean | null;
  /** What is stored of each field and why, as `trilha registry explain --json` prints it. */
  explanation?: {
    tipo: string;
    versao: string;
    fields?: ExplainedField[];
    warnings?: {
      pointer: string;
      reason: string;
    }[];
    error?: {
      code: string;
      text: string;
    };
  };
}

export interface ExplainedField {
  pointer: string;
  kind: 'payload' | 'member' | 'item' | 'unlisted';
  /** The pointer of the field whose members and items it has */
  same_as?: string;
  outcomes: {
    stored: string;
    reason: string;
    types: string[];
    /** The decimal places of a rounded number */
    places?: number;
    sealed_for?: string;
    salted_for?: string;
    subject_kind?: string;
    subject_form?: string;
    expires_after_s?: number;
  }[];
}

export interface Consumers {
  linhas: Consumer[];
}

export interface Consumer {
  colonia: string;
  grupo: string | null;
  tipo: string;
  state: 'catching-up' | 'retired' | 'live' | 'behind' | 'stopped' | 'cursor-lost' | 'cursor-ahead' | 'cursor-diverged' | 'records-lost' | 'unread' | 'blocked' | 'unknown' | 'subscription' | 'pausing' | 'paused' | 'held' | 'retrying' | 'standby';
  holder: string | null;
  last_sequence: string;
  lag_events: number | null;
  lag_seconds: number | null;
  /** where the consumer reads */
  feed?: 'log' | 'kafka';
  /** null for the log */
  topic?: string | null;
  /** null for the log */
  partition?: number | null;
  /** why a Kafka partition is not read. Only partitions have this member and the next six */
  problem?: string | null;
  /** deleted before they were read */
  lost_records?: number;
  /** not handled and soon deleted by retention */
  expiring_records?: number;
  /** waiting for a version or a retry, counted up to 10000 */
  waiting_records?: number;
  /** the TYPE@VERSION that is not registered */
  waiting_for?: string | null;
  /** since the brokers were asked */
  checked_seconds?: number | null;
  /** why the brokers did not answer */
  check_code?: string | null;
  resume_after?: string;
  running_sequence?: string;
  running_seconds?: number;
  concurrency?: number;
  in_flight?: number;
  window?: number;
  window_used?: number;
  oldest_unfinished?: string;
  oldest_unfinished_seconds?: number;
  finished_ahead?: number;
  retry_sequence?: string;
  retry_failures?: number;
  retry_seconds?: number;
  /** The start of the last failure's text, masked like a dead letter's; absent if that would be sealed */
  retry_error?: string;
  cause?: string;
  error_class?: string;
  error_location?: string;
  paused_at?: string;
  paused_by?: string;
  pause_reason?: string;
  updated_at: string;
}

export interface AuditLogs {
  linhas: AuditRow[];
  proximo: string | null;
}

export interface AuditRow {
  id: string;
  created_at: string;
  action: string | null;
  user: string;
  change_type: 'Created' | 'Updated' | 'Deleted' | 'Accessed';
  entity: string;
  entity_id: string;
  metadata: string;
}

export interface AuditActions {
  linhas: {
    action: string;
  }[];
}

export interface Findings {
  findings: Finding[];
}

export interface Finding {
  level: 'ok' | 'skipped' | 'warning' | 'problem';
  subject: string;
  check: string;
  text: string;
  /** The first sentence of the text */
  headline: string;
  /** The time of the next try */
  next_at: string | null;
  /** A shell command */
  fix: string | null;
  /** One of the messages that failed */
  message_id?: string;
  /**
   * Selects these failures, as `cause` of a bulk action. Of a colony's dead letters it selects those of the most
   * frequent cause; if it is `none`, also pass the finding's `cause` as `error`
   */
  cause_id?: string;
  /** That no handler takes */
  message_type?: string;
  /** How many of the counted lanes have a dead letter at their head */
  dead?: number;
  error_class?: string;
  error_location?: string;
  state: 'fine' | 'broken' | 'unknown';
  /** A stable name; later releases add some */
  kind: string | null;
  code: string | null;
  /** As the other side gave it */
  cause: string | null;
  source: string | null;
  destination: string | null;
  tenant: string | null;
  colonia: string | null;
  instance: string | null;
  part: string | null;
  since: string | null;
  count: number | null;
  /** Requests of this API that repair it */
  actions: {
    name: string;
    method: string;
    path: string;
  }[];
}

export interface Overview {
  state: 'fine' | 'broken' | 'unknown';
  problems: number;
  warnings: number;
  /** Checks that could not run */
  unknown: number;
  passed: number;
  findings: Finding[];
  instances: Instance[];
  log: LogGauges | null;
  sources: SourceHealth[];
}

export interface SourceHealth {
  source: string;
  state: 'fine' | 'broken' | 'unknown';
  problems: number;
  warnings: number;
  /** Checks that could not run */
  unknown: number;
  passed: number;
  up?: boolean;
  error?: string | null;
  destinations?: {
    destination: string;
    backlog: number;
    head_age_us: number;
    ready: number;
    leased: number;
    waiting: number;
    held: number;
    dead: number;
  }[];
}

export interface Instance {
  instance: string;
  host: string | null;
  pid: number;
  version: string | null;
  status: 'running' | 'silent';
  started_at: string | null;
  seen_at: string | null;
  /** serve.only or serve.skip leaves out a part of its file */
  partial?: boolean;
  /** The configuration file differs from the one that runs */
  file_changed: boolean;
  /** The setting whose file the instance can no longer read */
  file_missing?: string | null;
  reloading: boolean;
  reloads: number;
  /** Why the answering instance cannot store its report */
  unstored?: InstanceError;
  /** The last one */
  reload: {
    at: string;
    refused: boolean;
    code: string | null;
    cause: string | null;
  } | null;
  parts: {
    name: string;
    state: string;
    since: string | null;
    failures: number;
    last_error: string | null;
    cause: string | null;
    /** Its last run failed, and no later one has lasted yet */
    failing: boolean;
    /** It has just been started */
    settling: boolean;
    /** The last error after which it tried again */
    retried?: InstanceError;
    /** How long a purge or archive run has made no progress, once that is too long */
    stalled_seconds?: number;
  }[];
}

export interface InstanceError {
  code: string;
  cause: string | null;
  at: string | null;
}

export interface InstanceRequested {
  requested: boolean;
}

export interface ErrorCodes {
  linhas: {
    /** a code, a suffix with its underscore, or * for all others */
    code: string;
    status: number;
    rule: 'exact' | 'suffix' | 'otherwise';
  }[];
}

export interface OutboxSource {
  source: string;
  store: string;
  schema: string | null;
  destinations: string[];
  timeout_ms: number;
  margin_ms: number;
  lease_ms: number;
  /** With time, a message is retried for a day, and attempts limits only its expired leases in a row */
  retry_limit?: 'attempts' | 'time';
  attempts: number;
  backoff_ms: number;
  quota: number;
  weight: number;
  messages_days: number;
  receipts_days?: number;
  aggregates_days?: number;
  inbox_marks_days?: number;
  inbox_days: number;
  retry_days: number;
  restore_days: number;
  batch: number;
  run: number;
  scan_ms: number;
  /** the same as destinations; an array in the CLI too */
  destination_names: string[];
}

export interface OutboxSources {
  linhas: OutboxSource[];
}

export interface OutboxStanding {
  destination: string;
  ready: number;
  waiting: number;
  /** lanes that wait without using attempts */
  held: number;
  /** the codes of the holds, separated by ", " */
  held_because: string | null;
  leased: number;
  dead: number;
  head_at: string | null;
  /** tenants that are at their quota and have more lanes due */
  at_quota: {
    tenant_id: string;
    leased: number;
    quota: number;
  }[];
}

export interface OutboxCheck {
  check: 'delivery windows' | 'retention windows' | 'reachable' | 'version' | 'grants' | 'destinations';
  ok: boolean;
  /** the problem and its fix; for a database error only its code */
  text: string | null;
  source: string;
}

export interface OutboxChecks {
  linhas: OutboxCheck[];
}

export interface OutboxStatus {
  linhas: OutboxStanding[];
}

/** One aggregate's unfinished messages for one destination, described by the first of them. */
export interface OutboxLane {
  /** The lane's destination. */
  destination: string;
  /** The aggregate's tenant. */
  tenant_id: string;
  /** The kind of thing that the messages are about. */
  aggregate_type: string;
  /** The key of that thing. */
  aggregate_key: string;
  /** The first message's status. */
  status: 'Pending' | 'Dispatching' | 'Failed' | 'DeadLettered';
  /** The first message's position among those of its aggregate. */
  head_sequence: string;
  /** Its failed attempts, including those whose lease ran out. */
  attempts: number;
  /** The messages that wait behind the first, counted up to 1,000. */
  behind: number;
  /** The first message's UUID. */
  message_id: string | null;
  /** The first message's type. */
  message_type: string | null;
  /** The time of its next attempt, or the end of its lease; null if it is never sent without an operator. */
  due_at: string | null;
  /** The worker that has the lease, if any. */
  owner: string | null;
  /** The code of its last failure. */
  error_code: string | null;
  /**
   * The part of that failure's text that cannot quote the payload. Revealing the message's errors returns all of it.
   */
  error_text: string | null;
  /** When the first message was enqueued. */
  head_at: string | null;
  /** When it failed last; null if it has not failed. */
  failed_at: string | null;
  /** Why nobody sends it although it is due, such as 'BREAKER_OPEN'; null if it is not held. */
  held: string | null;
  /** A pagination cursor. Pass it as `apos`, or in Node as `after`, to get the lanes after this one. */
  place: string;
  /** If a handler threw: the id that selects the failures with this class and location. */
  cause?: string;
  /** The class of the error that the handler threw. */
  error_class?: string;
  /** Where in the code it was thrown. */
  error_location?: string;
  /** Why it waits, such as 'no_handler' or 'lanes_failing'; absent while it only takes its turn. */
  wait_reason?: string;
}

export interface OutboxLanes {
  linhas: OutboxLane[];
  proximo: string | null;
}

export interface OutboxMany {
  linhas: OutboxLane[];
  count: number;
  /** somebody else changed these meanwhile */
  passed: number;
  dry_run: boolean;
  selected: number;
  /** the same as count */
  done: number;
  failed: number;
  untried: number;
  first_failed: string | null;
  /** of the dry run of a discard: heads that need a reconciliation or an override */
  unreconciled?: number;
  /** of a retry: heads older than the retry window, which are selected only with allow_old */
  old?: number;
  /** pass it as after; absent on the last page */
  next?: string;
}

export interface InboxEntry {
  tenant_id: string;
  consumer: string;
  message_id: string;
  payload_sha256: string;
  accepted_at: string;
  result_bytes: number | null;
  duplicates: number;
  conflicts: number;
  place: string;
}

export interface Inbox {
  linhas: InboxEntry[];
  proximo: string | null;
}

export interface InboxConflict {
  tenant_id: string;
  consumer: string;
  message_id: string;
  accepted_sha256: string | null;
  accepted_at: string | null;
  received_sha256: string;
  received_at: string;
  place: string;
}

export interface InboxConflicts {
  linhas: InboxConflict[];
  proximo: string | null;
}

export interface OutboxBreaker {
  destination: string;
  state: 'open' | 'closed';
  /** set if it is open only because this one of several tenants fails while the others send nothing */
  only_tenant?: string | null;
  /** since the destination last accepted a message */
  failures: number;
  failing_since: string | null;
  opened_at: string | null;
  probe_at: string | null;
  retry_at: string | null;
  error_code: string | null;
  error_text: string | null;
}

export interface OutboxBreakers {
  linhas: OutboxBreaker[];
  /** Paused and failing tenants */
  tenants?: OutboxTenantState[];
  /** For each open breaker, the message whose attempts reveal the destination's last answer */
  last_answered?: {
    destination: string;
    message_id: string;
  }[];
}

export interface OutboxProbed {
  destination: string;
  /** false when no send has failed since the last accepted message */
  asked: boolean;
}

export interface OutboxWorker {
  worker: string;
  status: 'running' | 'draining' | 'silent';
  destinations: string;
  started_at: string;
  seen_at: string;
  expected_by: string;
  drain_at: string | null;
  drain_user: string | null;
  drain_reason: string | null;
  threads: number;
  leases: number;
}

export interface OutboxHandler {
  name: string;
  type_pattern: string;
  /** Its class or method, or a transport and a digest of its receiver */
  place: string | null;
  /** It only handles what waits */
  retired: boolean;
  /** Where it gets new messages; another name before a move has begun, or after a rollback */
  destination: string;
  /** The running workers that declare it, separated by a comma and a space */
  workers: string;
}

/** The settings that a destination's handlers have of their own. 0 keeps the outbox's */
export interface OutboxLimits {
  destination: string;
  /** The running workers that have these values, separated by a comma and a space */
  workers: string;
  /** The longest of its handlers */
  timeout_ms: number;
  max_attempts: number;
  retry_for_ms: number;
  initial_backoff_ms: number;
  max_backoff_ms: number;
  concurrency: number;
  rate_max: number;
  rate_period_ms: number;
  rate_per_tenant: boolean;
  /** A message is due, and waits for the rate limit */
  waiting_for_rate: boolean;
}

export interface OutboxWorkers {
  linhas: OutboxWorker[];
  handlers: OutboxHandler[];
  limits: OutboxLimits[];
}

export interface OutboxDrained {
  worker: string;
  done: 'asked to drain';
}

export interface OutboxDelivery {
  /** The destination that this state belongs to. */
  destination: string;
  /** The message's status at this destination. */
  status: 'Pending' | 'Dispatching' | 'Failed' | 'DeadLettered' | 'Dispatched' | 'Discarded';
  /** Why nobody sends the message although it is due, such as 'BREAKER_OPEN'; null if it is not held. */
  held: string | null;
  /** When it is tried again, if it waits for that. */
  next_attempt_at: string | null;
  /** When its lease ends, if a worker has one. */
  lease_until: string | null;
  /** When the destination acknowledged it; null if it has not, or if the time is unknown. */
  dispatched_at: string | null;
  /** When the destination received it, according to a receipt. */
  received_at: string | null;
  /** When the destination applied it, according to a receipt. */
  applied_at: string | null;
  /** The fact of the last receipt, such as 'Applied'. */
  said: string | null;
  /** When that receipt was recorded. */
  said_at: string | null;
  /** Its attempts at this destination. */
  attempts: number;
  /** The revision that the destination acknowledged; 0: none. */
  dispatched_revision: number;
}

export interface OutboxMessage {
  /** The message's tenant. */
  tenant_id: string;
  /** A subdivision of the tenant. */
  company_id: string | null;
  /** The kind of thing that the message is about. */
  aggregate_type: string;
  /** The key of that thing. */
  aggregate_key: string;
  /** The message's type. */
  message_type: string;
  /** The semantic version of its payload. */
  version: string;
  /** The producer's name. */
  origin: string;
  /** The UUID that links the messages of one flow. */
  correlation_id: string;
  /** The id of the message or event whose handler enqueued this one. */
  causation_id: string | null;
  /** The W3C Trace Context of the enqueue. */
  traceparent: string | null;
  /** When it happened, according to the producer. */
  occurred_at: string;
  /** When the outbox stored it. */
  created_at: string;
  /** The hash of the current revision, in hexadecimal. */
  payload_sha256: string;
  /** The message's position among those of its aggregate. */
  aggregate_sequence: string;
  /** The size of the current revision. */
  payload_bytes: number;
  /** The payload's current revision; 1 until somebody corrects it. */
  revision: number;
  /** The message's state at each of its destinations. */
  deliveries: OutboxDelivery[];
}

export interface OutboxRevision {
  /** 1 is the enqueued payload, and each correction adds one. */
  revision: number;
  /** The payload's size; 0 once the message is purged. */
  payload_bytes: number;
  /** When this revision was stored. */
  at: string;
  /** Who corrected the message; null for revision 1. */
  user: string | null;
  /** Why; null for revision 1. */
  reason: string | null;
  /** The payload's hash, in hexadecimal; null once the message is purged. */
  payload_sha256: string | null;
  /** The names of the destinations that had acknowledged an earlier revision, if any. */
  accepted: string | null;
  /** What the correction changed; null for revision 1. */
  diff: {
    /** How the value changed. */
    op?: 'add' | 'remove' | 'replace';
    /** The value's JSON Pointer. */
    path?: string;
    /** The number of changes that are not listed. */
    more?: number;
  }[] | null;
}

export interface OutboxRevisions {
  linhas: OutboxRevision[];
}

export interface OutboxKnown {
  /** The destination that reported. */
  destination: string;
  /** The revision that it speaks of. */
  revision: number;
  /**
   * What the destination says. 'Unknown': it does not know the message. 'Conflict': it has other content under this id.
   */
  fact: 'Received' | 'Applied' | 'Refused' | 'Unknown' | 'Conflict';
  /** The destination's own name for what it did. */
  operation_id: string | null;
  /** Since when the fact holds, according to the destination. */
  stated_at: string;
  /** When the outbox stored the receipt. */
  recorded_at: string;
  /** How it became known. */
  source: 'operator' | 'query' | 'callback' | 'correction';
  /** Who recorded it. */
  user: string;
  /** A remark for other operators. */
  note: string | null;
}

export interface OutboxReceipts {
  linhas: OutboxKnown[];
}

export interface OutboxRecorded {
  recorded: boolean;
}

export interface OutboxRevealed {
  revision: number;
  payload: string;
}

/** The dry run of one retry or discard */
export interface OutboxPreview {
  message_id: string;
  destination: string;
  /** null if the message does not go to this destination */
  status: string | null;
  /** whether the message's state and age allow the change */
  would: boolean;
  dry_run: true;
  /** of a retry: it is older than the retry window, and needs allow_old */
  old?: 1;
  /** of a discard: 1 if it needs a reconciliation or an override */
  unreconciled?: 0 | 1;
}

export interface OutboxDone {
  message_id: string;
  destination: string;
  done: 'retried' | 'discarded';
  dry_run: false;
}

export interface OutboxCorrected {
  /** The new revision. */
  revision: number;
  /** The number of lanes that are due again. */
  revived: number;
  /** True if nothing was changed. */
  dry_run: boolean;
  /** The names of the destinations that have an earlier revision, if any. */
  accepted: string | null;
  /** What differs from the previous revision. */
  diff: {
    /** How the value changed. */
    op?: 'add' | 'remove' | 'replace';
    /** The value's JSON Pointer. */
    path?: string;
    /** The number of changes that are not listed. */
    more?: number;
  }[];
}

export interface Me {
  subject: string;
  /** a viewer may only read */
  role: 'operator' | 'viewer';
  all_tenants: boolean;
  tenants: string[];
  lists_sources: boolean;
  /**
   * `log`: the routes of the event log answer. `service`: the host is Trilha's own program, with plots and sessions.
   */
  capabilities: string[];
  sources: string[];
  version: string;
}

export interface GaugeSeries {
  name: string;
  /** the destination or colony; null for the whole */
  of: string | null;
  /** one for each of times; null where the sample lacks it */
  values: (number | null)[];
}

export interface LogGauges {
  up: boolean;
  /** the code of the last failure to read the store */
  error: string | null;
  audit_error: string | null;
  started: string;
  requests: number;
  /** answers with a status of 500 or more */
  server_errors: number;
  /** oldest first, at least five seconds apart */
  times: string[];
  series: GaugeSeries[];
}

export interface OutboxGauges {
  up: boolean;
  /** the code of the last failure to read the source */
  error: string | null;
  /** oldest first, at least five seconds apart */
  times: string[];
  series: GaugeSeries[];
}

export interface EventSearch {
  linhas: Event[];
  proximo: string | null;
  /** the end of the log when the search began */
  last_sequence: string;
}

export interface SubjectResult {
  /** Of an erasure */
  titular_id?: string;
  already_erased?: boolean;
  dry_run?: boolean;
  /** False only in the answer 503 */
  complete: boolean;
  records: SubjectRecord[];
}

/**
 * One thing that is held about a person; of an erasure, a count of such things. Its kind decides which members it has
 */
export interface SubjectRecord {
  kind: 'event' | 'dead_letter' | 'message' | 'revision' | 'attempt' | 'receipt' | 'inbox' | 'copy' | 'log' | 'outbox' | 'origin' | 'set_aside' | 'tenants' | 'tenant' | 'file' | 'categoria';
  state: 'readable' | 'sealed' | 'expired' | 'erased' | 'unreadable' | 'tombstone' | 'mentioned' | 'not_covered' | 'unreached';
  /** The pointers of the person's values */
  fields?: string[];
  event?: Record<string, unknown>;
  revision?: number;
  destinations?: Record<string, string>;
  /** Of a message that is only about this person */
  payload?: unknown;
  /** The person's values in a message about several people */
  values?: Record<string, unknown>;
  count?: number;
  source?: string;
  tipo?: string;
  message_id?: string;
  enqueued_at?: string;
  destination?: string;
  consumer?: string;
  text?: string;
  result?: string;
  tenant_id?: string;
  code?: string;
  detail?: string;
  dead_letters?: {
    state: 'readable' | 'sealed' | 'erased';
    id: string;
    colonia: string;
    status: string;
    mensagem_erro?: string;
    pilha_erro?: string;
  }[];
}

export interface PayloadSearch {
  linhas: Event[];
  proximo: string | null;
  /** the payload index, which `trilha log index` builds on PostgreSQL */
  index: 'unsupported' | 'missing' | 'unfinished' | 'ready';
  /** a field was searched by its tokens */
  hashed: boolean;
  timed_out: boolean;
  /** after a timeout, its cause and what to do */
  notice: string | null;
}

export interface Handler {
  handler: 'consumer' | 'subscription';
  colonia: string;
  grupo: string | null;
  tipo: string;
  guarantee: string;
  because: string | null;
  holder: string | null;
  running: boolean;
  declared_at: string | null;
}

export interface Handlers {
  linhas: Handler[];
}

export interface DeadLetterCause {
  id: string;
  cause: string;
  error_class: string;
  error_location?: string;
}

export interface DeadLetterGroup {
  colonia: string;
  /**
   * the first 200 characters of mensagem_erro. With by=cause, # replaces the numbers and ids if the texts differ in
   * those
   */
  error: string;
  count: number;
  failed_permanent: number;
  first_at: string;
  last_at: string;
  newest_id: string;
  cause?: string;
  error_class?: string;
  error_location?: string;
}

export interface DeadLetterGroups {
  linhas: DeadLetterGroup[];
}

export interface Dismissed {
  dismissed: number;
  /** 0 if none is selected */
  newest_id: string;
  dry_run: boolean;
}

export interface Dismissal {
  id: string;
  at: string;
  user: string;
  reason: string;
}

export interface Retired {
  colonia: string;
  /** cursors and Kafka partitions that were not retired before */
  cursors: number;
  waiting: number;
  dead_letters: number;
  paused: boolean;
  dry_run: boolean;
}

export interface OutboxResent {
  /** The destination that gets them again. */
  destination: string;
  /** True if the call only counted. */
  dry_run: boolean;
  /** The messages that the options select. */
  selected: number;
  /** All that are sent again: the selected ones, and the delivered ones after them in their lanes. */
  messages: number;
  /** The lanes that go back to an earlier message. */
  lanes: number;
  /** Those of `messages` that were corrected since their delivery. Their newest payload is sent. */
  corrected: number;
  /** The lanes whose dead letter gets new attempts. */
  dead: number;
  /** The lanes that a worker holds. They start when its lease has run out. */
  leased: number;
  /** The aggregates with selected messages that were purged, and so cannot be sent. */
  purged: number;
  /** Present if `since` reaches back to deleted aggregates, which `purged` cannot count. */
  incomplete?: boolean;
  /** older than the retry window and not known to be lost; they need allow_old */
  old?: number;
  /** pass it as after; absent on the last page */
  next?: string;
  /** with next: the exact time, to pass instead of a relative one */
  since?: string;
  /** of the corrected ones: erased, so a conflict counts as a delivery */
  erased?: number;
}

export interface OutboxAnswer {
  /** The destination that answered. */
  destination: string;
  /** When it answered. */
  at: string;
  /** The failure's code. */
  error_code: string | null;
  /** A webhook's HTTP status, if it sent one. */
  status: number | null;
  /** How long the attempt took, in milliseconds. */
  duration_ms: number | null;
  /** The first 1,024 bytes of a webhook's response, or else the error text. */
  body: string | null;
}

/** These texts can quote the payload. */
export interface OutboxAttemptsRevealed {
  /** The failed ones, oldest first, with their whole `error_text`. */
  attempts: OutboxAttempt[];
  /** Each destination's last failed answer. `body` is the start of a webhook's response, or else the error text. */
  answers: OutboxAnswer[];
}

export interface DeadLettersRetried {
  /** at most 10000, oldest first */
  selected: number;
  /** the selection has more than these */
  more: boolean;
  succeeded: number;
  failed: number;
  /**
   * colony paused, no live listener or no handler for the type, which refuse a retry or cut it short; nothing pending;
   * not finished in time; otherwise null
   */
  reason: string | null;
  dry_run: boolean;
  /** pass it as after; absent on the last page */
  next?: string;
  /** of the selected ones, those left alone because no running process handles their type */
  unhandled?: number;
  /** the colony is still working on them, and the counts are those so far; pass it to wait for the rest */
  request?: string;
}

export interface PauseChanged {
  name: string;
  paused: boolean;
  /** false if it already had this state; then nothing is audited */
  changed: boolean;
  /** retired cursors of a resumed colony; each that a process still declares starts again */
  retired?: number;
}

export interface TenantPauseChanged {
  name: string;
  paused: boolean;
  /** false if it already had this state; then nothing is audited */
  changed: boolean;
  /** false if the outbox has no message of this tenant, so the name may be misspelt */
  known: boolean;
}

export interface OutboxTenantState {
  tenant_id: string;
  destination: string;
  /** open: failures use no attempts; held: only probes are sent */
  breaker: 'passing' | 'failing' | 'open' | 'held';
  /** without the dead ones */
  lanes: number;
  /** since one of its messages was accepted */
  failures: number;
  failing_since: string | null;
  probe_at: string | null;
  retry_at: string | null;
  error_code: string | null;
  error_text: string | null;
  /** set if all heads that failed have the same */
  message_type: string | null;
  paused_at: string | null;
  paused_by: string | null;
  pause_reason: string | null;
}

export interface CursorMoved {
  colonia: string;
  tipo: string;
  /** only for a partition */
  grupo?: string;
  previous_sequence: string;
  last_sequence: string;
  /** events of the type, counted up to 100000; for a partition, all records */
  skipped: number;
  /** events of the type, counted up to 100000; for a partition, all records */
  repeated: number;
  /** events that are delivered although their dead letters were dismissed; absent if there are none */
  dismissed?: number;
  /** the first of those dead letters */
  dismissed_ids?: string[];
  dry_run: boolean;
}

export interface OutboxRoute {
  type_pattern: string;
  destination: string;
}

export interface OutboxRoutes {
  linhas: OutboxRoute[];
}

export interface OutboxDestination {
  destination: string;
  paused: boolean;
  paused_at: string | null;
  paused_by: string | null;
  pause_reason: string | null;
}

export interface OutboxDestinations {
  linhas: OutboxDestination[];
}

export interface BlockedGroup {
  destination: string;
  state: 'dead' | 'failing' | 'held';
  /**
   * the error code, or that of the hold; null after an expired lease, and for untried lanes that lack a worker or wait
   * for a rate limit
   */
  code: string | null;
  wait_reason: 'copy_held' | 'destination_paused' | 'tenant_paused' | 'no_worker' | 'lanes_held' | 'no_handler' | 'lanes_dead' | 'handler_refused' | 'handler_moving' | 'breaker_open' | 'tenant_failing' | 'topic_failing' | 'lanes_failing' | 'handler_crashed' | 'rate_limited';
  /** that belongs to error_text, also in a held group */
  error_code: string | null;
  /** the paused or failing tenant; null for those after the first ten */
  tenant_id?: string | null;
  /** that no handler takes */
  message_type?: string | null;
  lanes: number;
  /** the earliest last failure or due time of these lanes */
  since: string | null;
  /** of one of the lanes */
  error_text: string | null;
  /** the next try or probe */
  next_at?: string | null;
  cause?: string;
  error_class?: string;
  error_location?: string;
}

export interface BlockedGroups {
  linhas: BlockedGroup[];
}

export interface OutboxTenant {
  tenant_id: string;
  destination: string;
  lanes: number;
  dead: number;
  leased: number;
  /** messages from the heads on; an upper bound once over 10,000 follow the heads */
  backlog: number;
  /** null without a worker */
  quota: number | null;
  /** lanes whose head has failed and will be retried */
  failing: number;
  paused: boolean;
}

export interface OutboxTenants {
  linhas: OutboxTenant[];
}

export interface OutboxOperation {
  at: string;
  action: string;
  user: string;
  reason: string;
  message_id: string | null;
  destination: string | null;
  reconciliation: string | null;
  /** the worker, destination, path or table of an action on the whole outbox */
  subject: string | null;
  rows: number | null;
}

export interface OutboxOperations {
  linhas: OutboxOperation[];
  proximo: string | null;
}

export interface OutboxMessageSummary {
  deliveries: {
    destination: string;
    status: string;
  }[];
  message_id: string;
  tenant_id: string;
  aggregate_type: string;
  aggregate_key: string;
  aggregate_sequence: string;
  message_type: string;
  correlation_id: string;
  created_at: string;
}

export interface Story {
  /** each after its cause; the trees with a start first, and then the oldest */
  steps: StoryStep[];
  /** steps with a stuck delivery */
  stuck: number;
  /** other steps that are not delivered yet */
  waiting: number;
  /** empty if the story is complete */
  gaps: StoryGap[];
  /** the parameter's value */
  scan: number;
  /** scans that were made, each of at most 20,000 messages */
  windows: number;
}

export interface StoryGap {
  kind: 'unsearched' | 'scan_limit' | 'too_many' | 'start_limit' | 'start_purged' | 'purged' | 'cause_missing';
  /** null for the log, and for cause_missing */
  source: string | null;
  /** why it is unsearched */
  code: string | null;
}

export interface StoryStep {
  kind: 'message' | 'delayed' | 'event';
  /** null for an event */
  source: string | null;
  id: string;
  correlation_id: string | null;
  causation_id: string | null;
  /** in the tree, from 0 */
  depth: number;
  /** the request named it or its aggregate */
  start: boolean;
  type: string;
  origin: string;
  tenant_id: string | null;
  aggregate_type: string | null;
  aggregate_key: string | null;
  at: string;
  /** a message's destinations, or an event's unresolved dead letters */
  deliveries: StoryDelivery[];
}

export interface StoryDelivery {
  /** or the dead letter's colony */
  destination: string;
  /** of the message or the dead letter, or `delayed` */
  status: string;
  /** it has failed, is held, or waits behind such a message */
  stuck: boolean;
  /** its number */
  dead_letter: string | null;
  /** the head of its lane, if that is another message; the members below then describe the head */
  head_id: string | null;
  head_type: string | null;
  head_status: string | null;
  can_retry: boolean;
  attempts: number;
  due_at: string | null;
  held: string | null;
  /** as of its lane */
  wait_reason: string | null;
  error_code: string | null;
  error_class?: string;
  error_location?: string;
}

export interface OutboxFound {
  linhas: {
    source: string;
    tenant_id: string;
    aggregate_type: string;
    aggregate_key: string;
    /** null for an aggregate */
    message_id: string | null;
    message_type: string | null;
    /** a delayed message that is not in its lane yet */
    delayed: boolean;
    /** null for an aggregate */
    correlation_id?: string | null;
    /** the text is the message's correlation id */
    by_correlation?: boolean;
  }[];
  /** if no outbox has a message with the id, the inboxes that accepted one */
  inbox: {
    source: string;
    tenant_id: string;
    consumer: string;
    message_id: string;
  }[];
  /** those with this name, for tokens for all tenants; absent if there is none */
  schedules?: {
    source: string;
    name: string;
  }[];
  unsearched: {
    source: string;
    code: string;
  }[];
  /** there may be more matches */
  more: boolean;
}

export interface OutboxDelayedMessage {
  message_id: string;
  tenant_id: string;
  key: string | null;
  aggregate_type: string;
  aggregate_key: string;
  message_type: string;
  version: string;
  correlation_id: string;
  due_at: string;
  written_at: string;
  /** overdue: due for over a minute; id_taken: never sent, because another message got its id */
  state: 'waiting' | 'overdue' | 'id_taken';
}

export interface OutboxDelayed {
  linhas: OutboxDelayedMessage[];
  proximo: string | null;
  /** of the whole outbox; absent in an answer for one tenant */
  counts?: {
    /** on PostgreSQL an estimate above 100000 */
    waiting: number;
    /** counted up to 100000 */
    overdue: number;
    next_due_at: string | null;
  };
  /** of the whole outbox; absent in an answer for one tenant */
  schedules?: OutboxSchedule[];
}

export interface OutboxSchedule {
  name: string;
  cron: string;
  time_zone: string;
  last_at: string | null;
  last_message_id: string | null;
  next_at: string | null;
  /** when an occurrence last reached all its destinations */
  succeeded_at: string | null;
  /** the occurrence that fails, or that the last one waits for */
  stuck_message_id: string | null;
  /**
   * `failing`: an occurrence retries or is dead, and none has succeeded since; `waiting`: the last occurrence waits for
   * an earlier one; `overdue`: `next_at` passed over a minute ago
   */
  state: 'scheduled' | 'waiting' | 'failing' | 'overdue';
}

export interface OutboxCancelled {
  message_id: string;
  cancelled: true;
}

export interface OutboxMessages {
  linhas: OutboxMessageSummary[];
  /** why deliveries of this page have failed; empty until the outbox is upgraded */
  failures?: MessageFailure[];
  proximo: string | null;
}

export interface MessageFailure {
  message_id: string;
  destination: string;
  error_code: string;
  error_class?: string;
  error_location?: string;
}

export interface LogStatus {
  /** of the events that are not archived; 0 without any */
  first_sequence: string;
  last_sequence: string;
  oldest_at: string | null;
  /** the log with its indexes; on SQLite, the used part of the file */
  database_bytes: number;
  /** unused pages of an SQLite file */
  free_bytes: number | null;
  archive: {
    last_sequence: string;
    parts: number;
    events: number;
    bytes: number;
    /** what the database keeps of archived events */
    index_bytes: number | null;
    unfinished_parts: number;
    archived_at: string | null;
    /** the last event whose id has expired; absent if none has */
    ids_expired_to?: string;
    /** when that event was stored */
    ids_expired_at?: string | null;
  };
  /** only a partitioned log has the next three members */
  layout: 'plain' | 'converting' | 'partitioned';
  open_month?: string;
  /** events that can still be published without maintenance */
  room?: number;
  maintenance_overdue?: boolean;
  partitions: {
    name: string;
    /** for which it was opened; absent for the spare */
    month?: string;
    bounds: string;
    bytes: number;
    estimated_events: number | null;
  }[];
  months: {
    month: string;
    first_sequence: string;
    last_sequence: string;
    parts: number;
    events: number;
    bytes: number;
  }[];
}

export interface OutboxAttempt {
  /** Where the attempt failed. */
  destination: string;
  /** The attempt's number, from 1. It counts on through retries and corrections. */
  attempt: number;
  /** When it failed. */
  at: string;
  /** The worker that made it, as 'host:pid:random'. */
  worker: string | null;
  /** The failure's code; LEASE_EXPIRED if the worker reported no result. */
  error_code: string | null;
  /** The failure's text. The part that can quote the payload is returned only when the errors are revealed. */
  error_text: string | null;
  /** If a handler threw: the id that selects the failures with this class and location. */
  cause?: string;
  /** The class of the error that the handler threw. */
  error_class?: string;
  /** Where in the code it was thrown. */
  error_location?: string;
}

export interface OutboxAttempts {
  linhas: OutboxAttempt[];
}
