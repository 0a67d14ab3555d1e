export { type Audited, EventBus, type Health, type SubscribeOptions, openBus } from './bus.js';
export type { ConcurrencyOptions } from './concurrency.js';
export type { ConsumerOptions } from './consumer.js';
export type { RetryOptions } from './retry.js';
export {
  type AroundDelivery,
  type Delivery,
  type HandlerErrorHook,
  type ManipuladorEvento,
  type Query,
  currentDelivery,
  outsideDelivery,
} from './delivery.js';
export type {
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
} from './dto.js';
export { type ErrorDetails, type ErrorKind, type PayloadError, TrilhaError } from './errors.js';
export type { KafkaSettings } from './kafka.js';
export type { ArchiveOptions, BusOptions, Diagnostic, LogLevel, TypeSource } from './options.js';
export type {
  InstallOutboxOptions,
  OutboxEnvelope,
  OutboxHandler,
  OutboxLocation,
  Relay,
  RelayOptions,
} from './relay.js';
export type { SearchOptions, SearchPage, SearchValue } from './search.js';
export { SubjectIncompleteError } from './subjects.js';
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
} from './subjects.js';
export type { Worker } from './worker.js';
export type { HealthFinding, HealthWarning } from './checks.js';
export type { DeadMessage, DeadMessageFilter, DeadMessageId, RetryDeadMessageOptions } from './dead-messages.js';
export { DeliveryError, type DeliveryErrorOptions } from './delivery-error.js';
export type { PasswordProvider } from './password.js';
export type {
  CorrectOptions,
  DiscardOptions,
  LaneFilter,
  MessageAtDestination,
  OutboxOperator,
  PauseOptions,
  ReceiptOptions,
  ResendOptions,
} from './outbox-operator.js';
export type {
  CorrectedMessage,
  InspectedMessage,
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
} from './outbox-records.js';
export type { RetentionOptions, RetentionPeriods } from './retention.js';
