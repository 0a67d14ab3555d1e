// One open store in the addon: routes what C reports to promises, handlers and the logger.
import { AsyncResource } from 'node:async_hooks';
import { randomUUID } from 'node:crypto';
import { inAmbientTransaction } from '../client/ambient.js';
import { refusePublishInTransaction } from '../client/separate-publish.js';
import { type Diagnostic, LOG_LEVELS, formatDiagnostic } from '../foundation/diagnostics.js';
import {
  type EventoConsultado,
  type Payload,
  type PublicarEventoDto,
  reviveEvent,
  withToJson,
} from '../foundation/dto.js';
import { TrilhaError, closedError, invalidArgument } from '../foundation/errors.js';
import { type OptionNames, checkMilliseconds, refuseUnknownOptions } from '../foundation/options.js';
import { copyJson, snapshotPayload } from '../foundation/payload.js';
import { PendingTable } from '../foundation/pending.js';
import { WriteLockGuard, sqliteFileOf } from '../foundation/sqlite-lock.js';
import { clearInterval, setImmediate, setInterval } from '../foundation/timers.js';
import { type SpanDescription, activeTrace, sendInSpan, startSpan } from '../foundation/tracing.js';
import { type AroundDelivery, deliveries } from '../handlers/delivery.js';
import { type Acknowledger, Dispatcher } from '../handlers/dispatcher.js';
import { FailureReporter } from '../handlers/failure-reporter.js';
import { RecentFailures } from '../handlers/recent-failures.js';
import { type HandlerFailure, RunningDelivery, type Subject } from '../handlers/running-delivery.js';
import { inTransaction } from '../transaction/scope.js';
import { EventCounts } from './event-counts.js';
import { type CrashWatch, watchForCrash } from './exit-watch.js';
import { Jobs } from './jobs.js';
import { type KafkaSettings, kafkaSettings } from './kafka-settings.js';
import {
  type Addon,
  type Arguments,
  type Counts,
  type Handle,
  ItemKind,
  type ItemSink,
  type ReservationEnd,
  MessageKind,
  check,
  completeAdvice,
  loadAddon,
  parseError,
  toArguments,
} from './native.js';
import {
  type BusOptions,
  DEFAULT_STORE,
  type OpenOptions,
  TEST_SETTINGS,
  type TestSettings,
  erasureArguments,
  openArguments,
  withConnectionString,
} from './options.js';
import { passwordOf } from './password.js';
import { closeOnStopSignal } from './stop-signals.js';
import { holdTemporaryStore } from './temporary-stores.js';
import { typeArguments } from './type-files.js';

const HANDLER_TIMEOUT_MS = 30_000;
const SHUTDOWN_TIMEOUT_MS = 10_000;
const KEEP_ALIVE_POLL_MS = 200;

const WARNINGS_MAX = 1000;

/** @internal Those that an outbox's event has too. */
export const COMMON_EVENT_MEMBERS: OptionNames<Omit<PublicarEventoDto, 'aggregate_sequence' | 'tracestate'>> = {
  tipo: true,
  origem: true,
  payload: true,
  event_id: true,
  versao_schema: true,
  timestamp: true,
  correlacao_id: true,
  tenant_id: true,
  company_id: true,
  aggregate_type: true,
  aggregate_key: true,
  causation_id: true,
  traceparent: true,
};
/** Those of a stored event are included, so that one can be published again. */
const EVENT_MEMBERS: OptionNames<PublicarEventoDto & EventoConsultado> = {
  ...COMMON_EVENT_MEMBERS,
  aggregate_sequence: true,
  tracestate: true,
  sequence_number: true,
  criado_em: true,
  payload_estado: true,
};

/** The addon takes them by name, beside `timestamp` and `tenant_id`, and the common ones by position. */
const RARE_MEMBERS = [
  'company_id',
  'aggregate_type',
  'aggregate_key',
  'aggregate_sequence',
  'causation_id',
  'traceparent',
  'tracestate',
] as const;

/** A subscription, consumer or relay. */
export interface Receiver {
  read(parsed: unknown): Subject;
  /** Whether a subscriber runs in the asynchronous context of its publisher. Default: unless that has a transaction. */
  inheritsContext?: boolean;
  /** A consumer or relay has ended. */
  ended?(error: TrilhaError | undefined): void;
  /** A relay with a build claims nothing more. */
  stale?(): void;
}

/** An outbox that this bus has installed or relayed. */
export interface KnownOutbox {
  url: string;
  schema: string | undefined;
}

/**
 * A fault in how the application uses Trilha that cannot be refused. It goes to the log once, and stays in health().
 * The message has no host name, path or data, because health endpoints are often public.
 */
export interface HostFault {
  /** 'error': a guarantee is broken. 'warn': a protection is missing. */
  level: 'warn' | 'error';
  name: string;
  message: string;
}

interface LaterPublishes {
  firstToken: number;
  maxDepth: number;
  /** Without duplicates, whose ids are those of earlier events. */
  storedIds: Set<string>;
}

interface Publishing {
  /** Its token. */
  id: number;
  resolve(outcome: EventoConsultado | Promise<EventoConsultado>): void;
  tipo: string;
  eventId: string;
  /** The publisher's asynchronous context, if the type has subscribers. */
  context: AsyncResource | undefined;
  /** Whether that context has an open transaction, whose rollback would undo a subscriber's writes. */
  hasTransaction: boolean;
  /** As it was at the call. The publisher gets this object back, and each handler a copy. */
  payload: unknown;
  event: EventoConsultado | undefined;
}

/** `json` is the stored event without its payload. It comes with the event's first item. */
function eventOf(publishing: Publishing, json: string | undefined): EventoConsultado {
  if (publishing.event === undefined) {
    publishing.event = reviveEvent(JSON.parse(json as string));
    publishing.event.payload = publishing.payload as Payload;
  }
  return publishing.event;
}

function optionalText(name: string, value: unknown): string | undefined {
  if (typeof value === 'string') return value;
  if (value === undefined || value === null) return undefined;
  throw invalidArgument(`${name} must be a string`);
}

/** Creates the error once the publisher's promise follows this one, so that its stack shows who awaits the publish. */
async function refusal(json: string, eventId: string): Promise<never> {
  await null;
  await null;
  throw Object.assign(parseError(json), { eventId });
}

function describePublish(dto: PublicarEventoDto): SpanDescription {
  return { name: 'event.publish', operation: 'publish', attributes: { 'messaging.destination.name': dto.tipo } };
}

function logToConsole(diagnostic: Diagnostic): void {
  console.error('%s', `trilha: ${diagnostic.level}: ${formatDiagnostic(diagnostic)}`);
}

export class Session implements Acknowledger {
  readonly subscribedTypes = new Set<string>();
  readonly inheritContext: boolean | undefined;
  /** By message. */
  readonly hostFaults = new Map<string, HostFault>();
  readonly shutdownTimeoutMs: number;
  readonly handlerTimeoutMs: number;
  readonly runsConsumers: boolean;
  readonly hasLog: boolean;
  readonly user: string;
  readonly failures: FailureReporter;
  /** @internal */
  readonly eventCounts = new EventCounts();
  /** @internal */
  readonly recentFailures = new RecentFailures();
  readonly aroundDelivery: AroundDelivery | undefined;
  /** @internal */
  readonly test: TestSettings;
  /** @internal Gets the library's warning of a handler without a route. */
  onRouteMissing: ((schema: string | undefined, destination: string) => void) | undefined;
  readonly #outboxes = new Map<string, KnownOutbox>();
  readonly #warned = new Set<string>();
  readonly #releaseStore: (() => void) | undefined;
  readonly #store: string;
  /** Undefined once the bus is released. */
  #password: BusOptions['password'];
  readonly #erasures: object | undefined;
  readonly #kafka: string | undefined;
  readonly #addon: Addon = loadAddon();
  readonly #handle: Handle;
  readonly #jobs: Jobs;
  readonly #dispatcher = new Dispatcher(this);
  readonly #publishing = new PendingTable<Publishing>();
  readonly #receivers = new Map<number, Receiver>();
  readonly #logger: (diagnostic: Diagnostic) => void;
  readonly #logLevel: number;
  /** During a round of finishCurrentWork(): what was published since it began. */
  #publishedLater: LaterPublishes | undefined;
  #writeLock: WriteLockGuard | undefined;
  #lastToken = 0;
  #workers = 0;
  #keepAliveTimer: NodeJS.Timeout | undefined;
  #open = false;
  #closing: Promise<void> | undefined;
  #crashWatch: CrashWatch | undefined;
  #leaveSignals: (() => void) | undefined;
  #onClosed: (() => void) | undefined;

  private constructor(options: OpenOptions) {
    this.shutdownTimeoutMs = options.shutdownTimeoutMs ?? SHUTDOWN_TIMEOUT_MS;
    this.handlerTimeoutMs = options.handlerTimeoutMs ?? HANDLER_TIMEOUT_MS;
    this.runsConsumers = options.consumers ?? true;
    this.inheritContext = options.inheritContext ?? undefined;
    this.user = options.user ?? 'unknown';
    this.failures = new FailureReporter((diagnostic) => this.#logInOrder(diagnostic), options.onHandlerError);
    this.#store = options.store ?? DEFAULT_STORE;
    this.aroundDelivery = options.aroundDelivery ?? undefined;
    this.test = (options as { [TEST_SETTINGS]?: TestSettings })[TEST_SETTINGS] ?? {};
    this.hasLog = options.eventLog ?? true;
    this.#password = options.password ?? undefined;
    this.#kafka = this.hasLog ? kafkaSettings(options.kafka) : undefined;
    this.#erasures = erasureArguments(options);
    this.#logger = options.logger ?? logToConsole;
    this.#logLevel = LOG_LEVELS.indexOf(options.logLevel ?? 'warn');
    this.#handle = check(
      this.#addon.create((items) => {
        if (!items) return this.#addon.takeMessages(this.#handle, this.#receiveMessage);
        this.#addon.takeItems(this.#handle, this.#receive);
      }),
    );
    this.#jobs = new Jobs(this.#addon, this.#handle);
    this.#releaseStore = holdTemporaryStore(this.#store);
  }

  /** @internal It may hold keys, so it is no property that an inspection would print. */
  erasures(): object | undefined {
    return this.#erasures;
  }

  static async open(given: BusOptions): Promise<Session> {
    const options = withConnectionString(given);
    const opening = openArguments(options);
    const types = options.types === undefined ? undefined : await typeArguments(options.types);
    const session = new Session(options);
    session.#keepAlive();
    try {
      if (session.#password !== undefined) session.#setPassword(0, await passwordOf(session.#password, false));
      await session.#jobs.run('open', opening, (diagnostic) => session.log(diagnostic as Diagnostic));
      check(session.#addon.watch(session.#handle));
    } catch (error) {
      session.#release();
      if (error instanceof TrilhaError && ['STORE_NOT_INITIALIZED', 'STORE_OUTDATED'].includes(error.code)) {
        const fix =
          error.code === 'STORE_OUTDATED'
            ? 'pass { migrate: true }'
            : 'for an outbox alone, pass { eventLog: false }; for the event log, pass { migrate: true }';
        throw new TrilhaError({ ...error, message: error.message.replace('run `', `${fix} or run \``) });
      }
      throw error;
    }
    session.#open = true;
    session.#crashWatch = watchForCrash({
      running: () => session.#dispatcher.runningOfWorkers(),
      onCrash: () => session.#addon.noteCrash(session.#handle),
      onEnd: () => session.#addon.expectEnd(session.#handle),
    });
    session.#leaveSignals = closeOnStopSignal(() => session.close());
    const file = sqliteFileOf(session.#store);
    const isPending = (token: number): boolean => session.#publishing.get(token) !== undefined;
    if (file !== undefined && session.hasLog)
      session.#writeLock = new WriteLockGuard(file, isPending, session.warnOnce.bind(session));
    try {
      session.setHandlerTimeout(undefined, session.handlerTimeoutMs);
      if (options.archive) await session.job('configureArchive', options.archive);
      if (types !== undefined) await session.job('registerTypes', { ...types, user: options.user });
      if (session.hasLog && (options.keyring ?? options.keys) !== undefined) await session.job('checkLedger', {});
    } catch (error) {
      await session.close();
      throw error;
    }
    return session;
  }

  readonly #receiveMessage = (kind: MessageKind, token: number, json: string): void => {
    if (kind !== MessageKind.PasswordWanted) return this.#jobs.receive(kind, token, json);
    if (this.#password === undefined) return;
    passwordOf(this.#password, json === 'true')
      .then((password) => this.#setPassword(token, password))
      .catch(({ code, message }: TrilhaError) => {
        this.log({
          level: 'warn',
          name: 'bus.password_failed',
          message: `${message}; the last password is used`,
          fields: { code },
        });
        this.#setPassword(token, undefined);
      });
  };

  #setPassword(request: number, password: string | undefined): void {
    if (this.#password !== undefined)
      check(this.#addon.setPassword(this.#handle, request, toArguments({ url: this.#store, password })));
  }

  /** A getter, so that printing the session shows no password. */
  get store(): string {
    return this.#store;
  }

  get outboxes(): KnownOutbox[] {
    return [...this.#outboxes.values()];
  }

  addOutbox(url: string, schema: string | undefined): void {
    this.#outboxes.set(JSON.stringify([url, schema]), { url, schema });
  }

  get forwardsToKafka(): boolean {
    return this.#kafka !== undefined && (JSON.parse(this.#kafka) as KafkaSettings).forward !== undefined;
  }

  isFedFromKafka(colonia: string, tipo: string): boolean {
    return (
      this.#kafka !== undefined &&
      check(this.#addon.kafkaFeeds(this.#opened(), 0, toArguments({ colonia, tipo }))) === 1
    );
  }

  get closing(): boolean {
    return this.#closing !== undefined;
  }

  /** Keeps the process alive until nothing is in progress. A bus that is merely open does not. */
  #keepAlive(): void {
    this.#keepAliveTimer ??= setInterval(() => {
      if (!this.#open || this.closing || this.#workers > 0 || this.#jobs.busy || !this.quiet) return;
      clearInterval(this.#keepAliveTimer);
      this.#keepAliveTimer = undefined;
    }, KEEP_ALIVE_POLL_MS);
  }

  #release(): void {
    this.#leaveSignals?.();
    clearInterval(this.#keepAliveTimer);
    this.#password = undefined;
    this.#addon.release(this.#handle);
    this.#releaseStore?.();
  }

  /** No publish, delivery or dead letter is in progress. */
  get quiet(): boolean {
    const { publishes, deliveries, items } = this.counts();
    return publishes + deliveries + items === 0;
  }

  /**
   * Waits for the publishes and deliveries that exist now and for those that they cause, with one round for each depth.
   * A round ignores what is published during it, because a busy application never stops. `waitFor` polls a condition.
   */
  async finishCurrentWork(waitFor: (condition: () => boolean) => Promise<boolean>): Promise<void> {
    if (!(await waitFor(this.#jobs.redeliveriesEnded()))) return;
    try {
      for (let depth = 0; ; depth++) {
        const later = { firstToken: this.#lastToken + 1, maxDepth: 0, storedIds: new Set<string>() };
        this.#publishedLater = later;
        const tokens = this.#publishing.values().map(({ id }) => id);
        if (!(await waitFor(() => !tokens.some((token) => this.#publishing.get(token))))) return;
        if (!(await waitFor(() => this.#deliveredAllBut(later.storedIds)))) return;
        if (later.maxDepth <= depth) return;
      }
    } finally {
      this.#publishedLater = undefined;
    }
  }

  /** C withholds what follows a delivery that may be retried, so an empty dispatcher alone proves nothing. */
  #deliveredAllBut(events: ReadonlySet<string>): boolean {
    if (!this.#open) return true;
    const { items, retrying } = this.counts();
    return items + retrying === 0 && this.#dispatcher.unfinished().every(({ event_id }) => events.has(event_id ?? ''));
  }

  #opened(): Handle {
    if (!this.#open) throw closedError();
    this.#keepAlive();
    return this.#handle;
  }

  async job(name: string, options?: object, onPart?: (part: unknown) => void): Promise<unknown> {
    this.#opened();
    this.#writeLock?.beforeJob(name);
    return await this.#jobs.run(name, options, onPart);
  }

  get logsInfo(): boolean {
    return this.#logLevel <= LOG_LEVELS.indexOf('info');
  }

  log(written: Diagnostic): void {
    if (LOG_LEVELS.indexOf(written.level) < this.#logLevel) return;
    const { error, schema } = written.fields;
    const fields = error ? { ...written.fields, error: completeAdvice(error, schema) } : written.fields;
    const diagnostic = { ...written, message: completeAdvice(written.message, schema), fields };
    try {
      this.#logger(diagnostic);
    } catch {
      logToConsole(diagnostic); // a logger that throws must not lose the items behind this one
    }
  }

  /** OutboxModule checks the routes too, and each missing one is logged once. */
  #logFromLibrary(diagnostic: Diagnostic): void {
    if (diagnostic.name !== 'relay.route_missing' || !this.onRouteMissing) return this.log(diagnostic);
    this.onRouteMissing(diagnostic.fields.schema ?? undefined, String(diagnostic.fields.destination));
  }

  /** Logs after the diagnostics that C queues in this turn of the event loop, which come in the next. */
  #logInOrder(diagnostic: Diagnostic): void {
    setImmediate(() => setImmediate(() => this.log(diagnostic)));
  }

  /** Nobody awaits a worker's end, so its failure is logged. */
  logWorkerFailure(what: string, { message, code }: TrilhaError): void {
    this.log({ level: 'error', name: 'worker.failed', message: `${what}: ${message}`, fields: { code } });
  }

  /** Logs each message once. */
  warnOnce(name: string, message: string, fields: Diagnostic['fields'] = {}, level: 'warn' | 'error' = 'warn'): void {
    if (this.#warned.has(message) || this.#warned.size >= WARNINGS_MAX) return;
    this.#warned.add(message);
    this.log({ level, name, message, fields });
  }

  report(fault: HostFault): void {
    if (this.hostFaults.has(fault.message) || this.hostFaults.size >= WARNINGS_MAX) return;
    this.hostFaults.set(fault.message, fault);
    this.log({ ...fault, fields: {} });
  }

  publish(dto: PublicarEventoDto): Promise<EventoConsultado> {
    const span = startSpan(describePublish, dto);
    return span === undefined
      ? this.#publish(dto)
      : sendInSpan(
          span,
          () => this.#publish(dto),
          ({ event_id }) => event_id,
        );
  }

  #publish(dto: PublicarEventoDto): Promise<EventoConsultado> {
    return new Promise((resolve) => {
      try {
        this.#beginPublish(dto, resolve);
      } catch (error) {
        this.eventCounts.countRefusal(dto?.tipo);
        throw error;
      }
    });
  }

  #beginPublish(dto: PublicarEventoDto, resolve: Publishing['resolve']): void {
    if (typeof dto !== 'object' || dto === null)
      throw invalidArgument('publicar takes an object with tipo, origem and payload');
    refuseUnknownOptions('publicar', dto, EVENT_MEMBERS);
    const tipo = optionalText('tipo', dto.tipo);
    const version = optionalText('versao_schema', dto.versao_schema);
    const { json, value: payload } = snapshotPayload(
      dto.payload,
      () => `Payload inválido para ${tipo}@${version ?? '1.0.0'}`,
    );
    // Made here and not in C, so that a refusal can name it.
    const eventId = optionalText('event_id', dto.event_id) ?? randomUUID();
    const id = ++this.#lastToken;
    this.#writeLock?.beforePublish(id);
    const parent = deliveries.getStore() as RunningDelivery | undefined;
    const ending = refusePublishInTransaction(eventId === dto.event_id);
    if (ending !== undefined) {
      const later = { ...dto, payload } as PublicarEventoDto;
      return resolve(ending.then(() => this.#publish(later)));
    }
    const refused = this.#addon.publish(
      this.#opened(),
      id,
      this.#rareMembers(dto),
      tipo,
      optionalText('origem', dto.origem),
      json,
      eventId,
      version,
      optionalText('correlacao_id', dto.correlacao_id),
    );
    if (refused !== undefined) parent?.distrustLateResult(); // the handler may not await this publish
    check(refused);
    const depth = (parent?.depth ?? -1) + 1;
    const context = this.subscribedTypes.has(dto.tipo) ? new AsyncResource('TrilhaPublish') : undefined;
    const hasTransaction = context !== undefined && (inTransaction() || inAmbientTransaction());
    if (this.#publishedLater) this.#publishedLater.maxDepth = Math.max(this.#publishedLater.maxDepth, depth);
    this.#publishing.add({ id, resolve, tipo: dto.tipo, eventId, context, hasTransaction, payload, event: undefined });
  }

  #rareMembers(dto: PublicarEventoDto): Arguments | undefined {
    const parent = deliveries.getStore() as RunningDelivery | undefined;
    const trace = dto.traceparent === undefined ? activeTrace() : undefined;
    const { timestamp = this.test.now?.(), tenant_id = parent?.inheritedTenant() } = dto;
    if (
      (parent ?? trace ?? timestamp ?? tenant_id) === undefined &&
      RARE_MEMBERS.every((name) => dto[name] === undefined)
    )
      return undefined;
    const members: Record<string, unknown> = { timestamp, tenant_id };
    for (const name of RARE_MEMBERS) members[name] = dto[name];
    return toArguments(Object.assign(members, trace, parent?.asParent(this)));
  }

  /** Returns the receiver's token, its id in C, and the function that stops it. */
  register(
    call: 'subscribe' | 'consume' | 'forward' | 'startRelay',
    options: object,
    receiver: Receiver,
  ): { token: number; id: number; stop(): void } {
    const token = ++this.#lastToken;
    const id = check(this.#addon[call](this.#opened(), token, toArguments(options)));
    this.#receivers.set(token, receiver);
    if (call !== 'subscribe') this.#workers++;
    return { token, id, stop: () => void (this.#open && check(this.#addon.stop(this.#handle, id))) };
  }

  wakeRelay(id: number): void {
    if (this.#open) this.#addon.wakeRelay(this.#handle, id);
  }

  /** Returns the lease's owner and its milliseconds as two lines, unless the relay is busy. */
  reserveLane(id: number, destination: string, messageId: string): string | undefined {
    return this.#open ? this.#addon.reserveLane(this.#handle, id, destination, messageId) : undefined;
  }

  endReservation(id: number, end: ReservationEnd): void {
    if (this.#open) this.#addon.endReservation(this.#handle, id, ...end);
  }

  setHandlerTimeout(colonia: string | undefined, handlerTimeoutMs: number): void {
    if (this.hasLog) check(this.#addon.setTimeout(this.#opened(), 0, toArguments({ colonia, handlerTimeoutMs })));
  }

  /** Gives each subscriber that waits to retry its last attempt now. An exit from now on is orderly. */
  beginDrain(): void {
    this.#crashWatch?.beginShutdown();
    if (this.#open) this.#addon.endRetries(this.#handle);
  }

  counts(): Counts {
    return check(this.#addon.counts(this.#opened()));
  }

  interrupt(subscribers: boolean): void {
    this.#dispatcher.interrupt(subscribers);
  }

  begin(delivery: number, timeoutMs: number | undefined): number | undefined {
    return this.#open ? this.#addon.begin(this.#handle, delivery, timeoutMs ?? -1) : undefined;
  }

  ack(delivery: number, failure?: Arguments): boolean {
    return this.#open && this.#addon.ack(this.#handle, delivery, failure);
  }

  withdraw(delivery: number): void {
    if (this.#open) this.#addon.withdraw(this.#handle, delivery);
  }

  noteOutcome(subject: Subject, failure: HandlerFailure | undefined): void {
    const { colonia, tipos } = subject;
    this.recentFailures.note(subject, failure);
    if (subject.outboxKey !== undefined && failure === undefined && this.logsInfo) {
      const { message_type, attempt } = subject.value as { message_type: string; attempt: number };
      const fields = {
        destination: colonia,
        message_id: subject.eventId,
        type: message_type,
        attempt: String(attempt),
      };
      this.log({ level: 'info', name: 'outbox.delivered', message: 'a message was delivered', fields });
    }
    for (const tipo of tipos ?? []) this.eventCounts.countAttempt(colonia, tipo, failure ? 'failure' : 'success');
  }

  receipt(delivery: number): [sql: string, parameter: string] {
    return check(this.#addon.receipt(this.#opened(), delivery));
  }

  readonly #receive: ItemSink = (
    kind,
    token,
    json,
    error,
    delivery,
    queue,
    attempt,
    depth,
    traceparent,
    publishToken,
    failedBefore,
    elsewhere,
    enqueuedAtMs,
    source,
    isSaved,
  ) => {
    switch (kind) {
      case ItemKind.Published:
        return this.#published(token, json, error, publishToken !== undefined);
      case ItemKind.Delivery: {
        this.#keepAlive();
        const publishing = publishToken === undefined ? undefined : this.#publishing.get(publishToken);
        const subject = this.#subjectOf(token, json, error, queue !== 0, publishing);
        if (failedBefore) subject.failedBefore = true;
        if (elsewhere !== undefined) subject.elsewhere = elsewhere.split('\n');
        if (enqueuedAtMs !== undefined) subject.enqueuedAtMs = enqueuedAtMs;
        if (source !== undefined) subject.source = source;
        if (isSaved) subject.isSaved = true;
        const running = new RunningDelivery(this, delivery, subject, attempt, depth, traceparent);
        const receiver = this.#receivers.get(token);
        const inherits = receiver?.inheritsContext ?? !publishing?.hasTransaction;
        const publisher = inherits ? publishing?.context : undefined;
        return this.#dispatcher.add(delivery, token, queue, subject, running, publisher);
      }
      case ItemKind.Overdue:
        return this.#dispatcher.askToStop(delivery);
      case ItemKind.Abandoned:
        return this.#dispatcher.abandon(delivery, error === undefined ? closedError() : parseError(error));
      case ItemKind.Diagnostic:
        return error === undefined ? this.#logFromLibrary(JSON.parse(json as string) as Diagnostic) : undefined;
      case ItemKind.Stale:
        return this.#receivers.get(token)?.stale?.();
      case ItemKind.Ended:
        this.#workers--;
        this.#receivers.get(token)?.ended?.(error === undefined ? undefined : parseError(error));
        return void this.#receivers.delete(token);
      case ItemKind.Closed:
        return this.#onClosed?.();
    }
  };

  #published(token: number, json: string | undefined, error: string | undefined, stored: boolean): void {
    const publishing = this.#publishing.get(token) as Publishing;
    this.#publishing.delete(token);
    const later = this.#publishedLater;
    if (stored && later && token >= later.firstToken) later.storedIds.add(publishing.eventId.toLowerCase());
    if (error === undefined) this.eventCounts.countPublish(publishing.tipo, stored ? 'success' : 'duplicate');
    else if (parseError(error).code === 'PAYLOAD_INVALID') this.eventCounts.countPublish(publishing.tipo, 'failure');
    else this.eventCounts.countRefusal(publishing.tipo);
    if (error !== undefined) publishing.resolve(refusal(error, publishing.eventId));
    else publishing.resolve(stored ? eventOf(publishing, json) : reviveEvent(JSON.parse(json as string)));
  }

  /** A delivery that cannot be read fails in its turn: an acknowledgement also covers the earlier ones of its queue. */
  #subjectOf(
    token: number,
    json: string | undefined,
    error: string | undefined,
    live: boolean,
    publishing?: Publishing,
  ): Subject {
    try {
      if (error !== undefined) throw parseError(error);
      let value: unknown;
      if (publishing !== undefined)
        value = withToJson({ ...eventOf(publishing, json), payload: copyJson(publishing.payload) });
      else value = live ? reviveEvent(JSON.parse(json as string)) : JSON.parse(json as string);
      return (this.#receivers.get(token) as Receiver).read(value);
    } catch (thrown) {
      return {
        handler: () => Promise.reject(thrown),
        value: undefined,
        colonia: '',
        eventId: null,
        correlationId: null,
      };
    }
  }

  close(timeoutMs = this.shutdownTimeoutMs): Promise<void> {
    checkMilliseconds('timeoutMs', timeoutMs);
    this.#crashWatch?.beginShutdown();
    if (this.#open) this.#addon.shutdown(this.#opened(), timeoutMs);
    return (this.#closing ??= this.#finishClosing());
  }

  async #finishClosing(): Promise<void> {
    await new Promise<void>((resolve) => (this.#onClosed = resolve));
    this.#open = false;
    await this.#jobs.drain();
    try {
      await this.#jobs.run('close');
    } finally {
      this.#release();
    }
  }
}
