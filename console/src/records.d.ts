// The records of docs/openapi.yaml that the pages read. `payload`, `data`, `schema` and `metadata` are JSON text: see core/json.js.
export interface Page<Row> {
  failures?: MessageFailure[];
  linhas: Row[];
  proximo?: string | null;
  causes?: (Cause & { id: string })[];
  dismissals?: Dismissal[];
}
export interface Change {
  op?: string;
  path?: string;
  more?: number;
}
export interface CloudEvent {
  id: string;
  type: string;
  source: string;
  time: string;
  recordedtime: string;
  sequence: string;
  dataschema: string;
  payloadestado: string;
  data: string;
  subject?: string;
  aggregatetype?: string;
  tenantid?: string;
  correlationid?: string;
  causationid?: string;
  traceparent?: string;
}
export interface Outcome {
  stored: string;
  reason: string;
  types?: string[];
  places?: number;
  sealed_for?: string;
}
export interface Field {
  pointer: string;
  kind: string;
  same_as?: string;
  outcomes: Outcome[];
}
export interface EventType {
  tipo: string;
  versao: string;
  descricao: string | null;
  status: string;
  criado_em: string;
  schema?: string | boolean | null;
  explanation?: {
    fields?: Field[];
    warnings?: { pointer: string; reason: string }[];
    error?: { code: string; text: string };
  };
}
export interface Me {
  subject: string;
  role: 'operator' | 'viewer';
  all_tenants: boolean;
  tenants: string[];
  lists_sources: boolean;
  capabilities: string[];
  sources: string[];
  version: string;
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
  payload_estado: 'completo' | 'redigido';
}
export interface Cause {
  cause?: string;
  error_class?: string;
  error_location?: string;
}

export interface DeadLetter extends Cause {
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
  dismissal?: Dismissal;
  criado_em: string;
  resolvido_em: string | null;
}
export interface DeadLetterGroup extends Cause {
  colonia: string;
  error: string;
  count: number;
  failed_permanent: number;
  first_at: string;
  last_at: string;
  newest_id: string;
}
export interface DeadLettersRetried {
  next?: string;
  selected: number;
  more: boolean;
  succeeded: number;
  failed: number;
  reason: string | null;
  dry_run: boolean;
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
export interface GaugeSeries {
  name: string;
  of: string | null;
  values: (number | null)[];
}
export interface LogGauges {
  up: boolean;
  error: string | null;
  audit_error: string | null;
  started: string;
  requests: number;
  server_errors: number;
  times: string[];
  series: GaugeSeries[];
}
export interface OutboxGauges {
  up: boolean;
  error: string | null;
  times: string[];
  series: GaugeSeries[];
}
export interface BlockedGroup extends Cause {
  next_at: string | null;
  destination: string;
  state: 'dead' | 'failing' | 'held';
  code: string | null;
  lanes: number;
  since: string | null;
  error_text: string | null;
}
export interface OutboxLane extends Cause {
  destination: string;
  tenant_id: string;
  aggregate_type: string;
  aggregate_key: string;
  status: 'Pending' | 'Dispatching' | 'Failed' | 'DeadLettered';
  head_sequence: string;
  attempts: number;
  behind: number;
  message_id: string | null;
  message_type: string | null;
  due_at: string | null;
  owner: string | null;
  error_code: string | null;
  error_text: string | null;
  head_at: string | null;
  failed_at: string | null;
  held: string | null;
  place: string;
}
export interface Dismissal {
  id: string;
  at: string;
  user: string;
  reason: string;
}
export interface Dismissed {
  dismissed: number;
  newest_id: string;
}
export interface Retired {
  cursors: number;
  waiting: number;
  dead_letters: number;
  paused: boolean;
}
export interface OutboxResent {
  next?: string;
  since?: string;
  old?: number;
  erased?: number;
  selected: number;
  messages: number;
  lanes: number;
  corrected: number;
  dead: number;
  leased: number;
  purged: number;
  incomplete?: boolean;
}
export interface OutboxAnswer {
  destination: string;
  at: string;
  error_code: string | null;
  status: number | null;
  duration_ms: number | null;
  body: string | null;
}
export interface OutboxAttemptsRevealed {
  attempts: OutboxAttempt[];
  answers: OutboxAnswer[];
}
export interface OutboxMany {
  next?: string;
  old?: number;
  unreconciled?: number;
  linhas: OutboxLane[];
  count: number;
  passed: number;
  dry_run: boolean;
  selected: number;
  done: number;
  failed: number;
  untried: number;
  first_failed: string | null;
}
export interface OutboxMessage {
  tenant_id: string;
  company_id: string | null;
  aggregate_type: string;
  aggregate_key: string;
  message_type: string;
  version: string;
  origin: string;
  correlation_id: string;
  causation_id: string | null;
  traceparent: string | null;
  occurred_at: string;
  created_at: string;
  payload_sha256: string;
  aggregate_sequence: string;
  payload_bytes: number;
  revision: number;
  deliveries: OutboxDelivery[];
}
export interface OutboxDelayedMessage {
  message_id: string;
  tenant_id: string;
  key: string | null;
  aggregate_type: string;
  aggregate_key: string;
  message_type: string;
  due_at: string;
  state: 'waiting' | 'overdue' | 'id_taken';
}
export interface OutboxDelayed extends Page<OutboxDelayedMessage> {
  counts?: { waiting: number; overdue: number };
}
export interface OutboxMessageSummary {
  message_id: string;
  tenant_id: string;
  aggregate_type: string;
  aggregate_key: string;
  aggregate_sequence: string;
  message_type: string;
  correlation_id: string;
  created_at: string;
  deliveries: Pick<OutboxDelivery, 'destination' | 'status'>[];
}
export interface MessageFailure {
  message_id: string;
  destination: string;
  error_code: string | null;
  error_class?: string;
  error_location?: string;
}
export interface StoryDelivery extends Omit<MessageFailure, 'message_id'> {
  status: string;
  stuck: boolean;
  can_retry: boolean;
  dead_letter: string | null;
  head_id: string | null;
  head_type: string | null;
  head_status: string | null;
  attempts: number;
  due_at: string | null;
  held: string | null;
}
export interface StoryStep {
  kind: 'message' | 'delayed' | 'event';
  source: string | null;
  id: string;
  depth: number;
  start: boolean;
  type: string;
  origin: string;
  tenant_id: string | null;
  aggregate_type: string | null;
  aggregate_key: string | null;
  at: string;
  deliveries: StoryDelivery[];
}
export interface StoryGap {
  kind: 'unsearched' | 'scan_limit' | 'too_many' | 'start_limit' | 'start_purged' | 'purged' | 'cause_missing';
  source: string | null;
  code: string | null;
}
export interface Story {
  steps: StoryStep[];
  stuck: number;
  waiting: number;
  gaps: StoryGap[];
  scan: number;
}
export interface Found {
  linhas: {
    source: string;
    tenant_id: string;
    aggregate_type: string;
    aggregate_key: string;
    message_id: string | null;
    message_type: string | null;
    delayed: boolean;
    correlation_id: string | null;
    by_correlation: boolean;
  }[];
  more: boolean;
  unsearched: { source: string; code: string }[];
}
export interface OutboxDelivery {
  destination: string;
  status: 'Pending' | 'Dispatching' | 'Failed' | 'DeadLettered' | 'Dispatched' | 'Discarded';
  held: string | null;
  next_attempt_at: string | null;
  lease_until: string | null;
  dispatched_at: string | null;
  received_at: string | null;
  applied_at: string | null;
  said: string | null;
  said_at: string | null;
  attempts: number;
  dispatched_revision: number;
}
export interface OutboxAttempt extends Cause {
  destination: string;
  attempt: number;
  at: string;
  worker: string | null;
  error_code: string | null;
  error_text: string | null;
}
export interface OutboxKnown {
  destination: string;
  revision: number;
  fact: 'Received' | 'Applied' | 'Refused' | 'Unknown' | 'Conflict';
  operation_id: string | null;
  stated_at: string;
  recorded_at: string;
  source: 'operator' | 'query' | 'callback' | 'correction';
  user: string;
  note: string | null;
}
export interface OutboxOperation {
  at: string;
  action: string;
  user: string;
  reason: string;
  message_id: string | null;
  destination: string | null;
  reconciliation: string | null;
  subject: string | null;
  rows: number | null;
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
  place: string | null;
  retired: boolean;
  destination: string;
  workers: string;
}
export interface OutboxDestination {
  destination: string;
  paused: boolean;
  paused_at: string | null;
  paused_by: string | null;
  pause_reason: string | null;
}
export interface OutboxRoute {
  type_pattern: string;
  destination: string;
}
export interface OutboxBreaker {
  destination: string;
  state: 'open' | 'closed';
  only_tenant: string | null;
  failures: number;
  failing_since: string | null;
  opened_at: string | null;
  probe_at: string | null;
  retry_at: string | null;
  error_code: string | null;
  error_text: string | null;
}
export interface OutboxTenant {
  tenant_id: string;
  destination: string;
  lanes: number;
  dead: number;
  leased: number;
  backlog: number;
  quota: number | null;
  failing: number;
  paused: boolean;
}
export interface OutboxTenantState {
  tenant_id: string;
  destination: string;
  breaker: 'passing' | 'failing' | 'open' | 'held';
  paused_at: string | null;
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
export interface CursorMoved {
  grupo?: string;
  colonia: string;
  tipo: string;
  previous_sequence: string;
  last_sequence: string;
  skipped: number;
  repeated: number;
  dry_run: boolean;
}
export interface OutboxRevision {
  revision: number;
  payload_bytes: number;
  at: string;
  user: string | null;
  reason: string | null;
  payload_sha256: string | null;
  accepted: string | null;
  diff: Change[];
}
export interface OutboxCorrected {
  revision: number;
  revived: number;
  dry_run: boolean;
  accepted: string | null;
  diff: Change[];
}
export interface Consumer {
  colonia: string;
  grupo: string | null;
  tipo: string;
  state:
    | 'catching-up'
    | 'live'
    | 'behind'
    | 'retrying'
    | 'stopped'
    | 'cursor-lost'
    | 'cursor-ahead'
    | 'cursor-diverged'
    | 'records-lost'
    | 'unread'
    | 'blocked'
    | 'unknown'
    | 'subscription'
    | 'pausing'
    | 'paused'
    | 'held';
  holder: string | null;
  last_sequence: string;
  lag_events: number | null;
  lag_seconds: number | null;
  feed?: 'log' | 'kafka';
  topic?: string | null;
  partition?: number | null;
  problem?: string | null;
  lost_records?: number;
  expiring_records?: number;
  waiting_records?: number;
  waiting_for?: string | null;
  checked_seconds?: number | null;
  check_code?: string | null;
  resume_after?: string;
  running_sequence?: string;
  running_seconds?: number;
  retry_sequence?: string;
  retry_failures?: number;
  retry_seconds?: number;
  concurrency?: number;
  window?: number;
  in_flight?: number;
  window_used?: number;
  oldest_unfinished?: string;
  oldest_unfinished_seconds?: number;
  finished_ahead?: number;
  paused_at?: string;
  paused_by?: string;
  pause_reason?: string;
  updated_at: string;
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
export interface Finding {
  level: 'ok' | 'skipped' | 'warning' | 'problem';
  subject: string;
  check: string;
  kind: string | null;
  headline: string;
  text: string;
  next_at: string | null;
  code: string | null;
  cause: string | null;
  fix: string | null;
  message_id?: string;
  cause_id?: string;
  error_class?: string;
  error_location?: string;
  count: number | null;
  since: string | null;
  source: string | null;
  destination: string | null;
  tenant: string | null;
  colonia: string | null;
  instance: string | null;
  part: string | null;
  actions: { name: string }[];
}
export type Health = 'fine' | 'broken' | 'unknown';
export interface Instance {
  instance: string;
  host: string;
  pid: number;
  version: string;
  status: 'running' | 'silent';
  started_at: string;
  seen_at: string;
  file_changed: boolean;
  reload: { at: string; refused: boolean; code: string | null; cause: string | null } | null;
  parts: {
    name: string;
    state: string;
    since: string;
    failures: number;
    last_error: string | null;
    retried?: { code: string; cause: string | null; at: string };
    cause: string | null;
  }[];
}
export interface SourceHealth {
  source: string;
  state: Health;
  problems: number;
  warnings: number;
  destinations?: {
    destination: string;
    backlog: number;
    head_age_us: number | null;
    waiting: number;
    leased: number;
    held: number;
    dead: number;
  }[];
}
export interface Overview {
  state: Health;
  problems: number;
  warnings: number;
  unknown: number;
  passed: number;
  findings: Finding[];
  instances: Instance[];
  sources: SourceHealth[];
  log: LogGauges | null;
}
