export { EventBus, openBus } from './bus/bus.js';
export type { Health } from './health/health.js';
export type { SubscribeOptions } from './log/subscriptions.js';
export type { ConcurrencyOptions } from './log/concurrency.js';
export type { ConsumerOptions } from './log/consumer.js';
export type { RetryOptions } from './log/retry.js';
export {
  type AroundDelivery,
  type Delivery,
  type HandlerErrorHook,
  type ManipuladorEvento,
  type Query,
  currentDelivery,
  outsideDelivery,
} from './handlers/delivery.js';
export type {
  Audited,
  ConsultarEventosDto,
  ConsumerState,
  DLQEntrada,
  DLQEstatisticas,
  DLQStatus,
  DeadLetterFilter,
  EventMetadata,
  EventTypes,
  EventoConsultado,
  EventoReentrega,
  Payload,
  PayloadOf,
  PublicarEventoDto,
  PublishedPayloadOf,
  ReprocessarDlqDto,
  Reprocessed,
  ResultadoPaginado,
  StoredEvent,
  StoredEventTypes,
  StoredPayloadOf,
  TypeVersion,
} from './foundation/dto.js';
export { type ErrorDetails, type ErrorKind, type PayloadError, TrilhaError } from './foundation/errors.js';
export type { KafkaSettings } from './session/kafka-settings.js';
export type { Diagnostic, LogLevel } from './foundation/diagnostics.js';
export type { ArchiveOptions, BusOptions, TypeSource } from './session/options.js';
export type {
  InstallOutboxOptions,
  OutboxEnvelope,
  OutboxHandler,
  OutboxLocation,
  Relay,
  RelayOptions,
} from './relay/relay.js';
export type { HandlerLimits, RateLimit } from './relay/relay-limits.js';
export type { ReplayOptions } from './log/replay.js';
export type { SearchOptions, SearchPage, SearchValue } from './log/search.js';
export { SubjectIncompleteError } from './log/subjects.js';
export type {
  EraseSubjectOptions,
  ExportSubjectOptions,
  SubjectErasure,
  SubjectOptions,
  SubjectRecord,
  SubjectRecordKind,
  SubjectRecordState,
  SubjectReport,
  SubjectSource,
} from './log/subjects.js';
export type { Worker } from './session/worker.js';
export type { HealthFinding, HealthWarning } from './health/checks.js';
export type { DeadMessage, DeadMessageFilter, DeadMessageId, RetryDeadMessageOptions } from './relay/dead-messages.js';
export { DeliveryError, type DeliveryErrorOptions } from './handlers/delivery-error.js';
export type { PasswordProvider } from './session/password.js';
export type { PgConfig } from './session/pg-config.js';
export type {
  CorrectOptions,
  DiscardOptions,
  InspectedMessage,
  LaneFilter,
  MessageAtDestination,
  OutboxOperator,
  PauseOptions,
  ReceiptOptions,
  ResendOptions,
} from './relay/outbox-operator.js';
export type {
  CorrectedMessage,
  MessageAttempt,
  MessageDelivery,
  MessageReceipt,
  MessageRevision,
  MessageStatus,
  OutboxLane,
  OutboxMetric,
  PayloadDiff,
  PurgedRows,
  ReceiptFact,
  ResentMessages,
  RevealedErrors,
} from './relay/outbox-records.js';
export type { RetentionOptions, RetentionPeriods } from './relay/retention.js';
export type { MetricsOptions } from './health/metrics.js';
