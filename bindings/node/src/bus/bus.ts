import { type ConsumerOptions, RunningConsumer, handlerName } from '../log/consumer.js';
import { restartAfterFailures } from './consumer-restarts.js';
import {
  type DeadMessage,
  type DeadMessageFilter,
  type DeadMessageId,
  type RetryDeadMessageOptions,
  type WhichOutbox,
  listDeadMessages,
  retryDeadMessage,
} from '../relay/dead-messages.js';
import type { ManipuladorEvento } from '../handlers/delivery.js';
import type { Handler } from '../handlers/running-delivery.js';
import {
  type ConsultarEventosDto,
  type ConsumerState,
  type DLQEntrada,
  type DLQEstatisticas,
  type DeadLetterFilter,
  type EventoConsultado,
  type EventoReentrega,
  type PayloadOf,
  type PublicarEventoDto,
  type Reprocessed,
  type ResultadoPaginado,
  type StoredEvent,
  reviveEvent,
  reviveRows,
} from '../foundation/dto.js';
import { TrilhaError, invalidArgument } from '../foundation/errors.js';
import { withHostFaults } from '../session/host-faults.js';
import { Metrics, type MetricsOptions } from '../health/metrics.js';
import { KafkaSubscriptions } from '../log/kafka.js';
import { type OptionNames, refuseUnknownOptions } from '../session/native.js';
import { refuseIgnoredValues } from '../session/option-values.js';
import {
  ARCHIVE_OPTIONS,
  type ArchiveOptions,
  type BusOptions,
  type TypeSource,
  checkMilliseconds,
} from '../session/options.js';
import { type OutboxOperator, outboxOperator } from '../relay/outbox-operator.js';
import { snapshotPayload } from '../foundation/payload.js';
import { acceptProxies, markTarget } from '../foundation/proxies.js';
import {
  type InstallOutboxOptions,
  type Relay,
  type RelayOptions,
  RunningRelay,
  installOutbox,
} from '../relay/relay.js';
import { type ReplayOptions, replayEvents } from '../log/replay.js';
import { type SearchOptions, type SearchPage, searchEvents } from '../log/search.js';
import { type RetryOptions, retryArguments, retryOf } from '../log/retry.js';
import { Session } from '../session/session.js';
import {
  type EraseSubjectOptions,
  type ExportSubjectOptions,
  type SubjectErasure,
  type SubjectOptions,
  type SubjectReport,
  eraseSubject,
  searchSubject,
} from '../log/subjects.js';
import { Checks, type HealthFinding, type HealthWarning } from '../health/checks.js';
import { now, sleep, within } from '../foundation/timers.js';
import { typeArguments } from '../session/type-files.js';
import { RunningWorker, type Worker } from '../session/worker.js';

/** Who acts and why, for the audit trail. */
export interface Audited {
  /** Who acts. Default: the bus's `user`. */
  user?: string;
  /** Why. The audit trail keeps this text, so leave personal data out of it. */
  reason: string;
}

export interface SubscribeOptions {
  /**
   * Runs the handler in the asynchronous context of the publish, and so in its ambient transaction if it has one.
   * Default: the bus's `inheritContext`, or else true unless the publisher has a transaction; false for the decorator.
   */
  inheritContext?: boolean;
  /**
   * Retries a failed event with backoff before it becomes a dead letter; the colony's later events wait. Such a handler
   * never inherits the publisher's context. Default: false, and true for the decorator.
   */
  retry?: boolean | RetryOptions;
  /** The time limit of each call, as for a consumer; 0: none. Default: the colony's, or the bus's `handlerTimeoutMs`. */
  timeoutMs?: number;
}

export interface Health {
  /** 'down' if this process cannot do its work. A stuck message or event leaves it 'up', and appears in `findings`. */
  status: 'up' | 'down';
  /** Why it is down, or what was lost. */
  message?: string;
  /** The publishes of this bus that have not finished. */
  pendingPublishes?: number;
  /** The deliveries of this bus that have not finished. */
  pendingDeliveries?: number;
  /** The event log's pending dead letters. Those of outboxes are in `deadMessages`. */
  pendingDeadLetters?: number;
  /** This bus's consumers and subscribing colonies that are retrying an event; absent when none is. The status stays 'up'. */
  retrying?: number;
  /** Events that this bus acknowledged and that a failover or restore has lost. The bus works, so the status stays 'up'. */
  lostEvents?: {
    /** The first lost sequence number. */
    firstSequence: string;
    /** The last lost sequence number. */
    lastSequence: string;
  };
  /**
   * The problems that `trilha status` finds in the log and in the outboxes that this bus installs or relays, and the checks
   * that could not run; absent when there are none. The log's pending dead letters are only counted.
   * The check 'application' reports handlers that do not run, and work that does not share its transaction.
   * Restarting this process would not repair them, so only a relay of its own that keeps restarting changes the status.
   */
  findings?: HealthFinding[];
  /** The warnings of the same checks; absent when there are none. */
  warnings?: HealthWarning[];
  /** The dead messages of those outboxes; absent when there are none. */
  deadMessages?: number;
}

const DEAD_LETTERS_PAGE_MAX = 500;
/** The part of a drain that is left when signals abort, so that handlers can clean up. */
const ABORT_SHARE = 0.1;
const IDLE_POLL_MAX_MS = 20;
const KAFKA_JOIN_WAIT_MS = 10_000;
const CONSUMER_START_WAIT_MS = 10_000;

const SUBSCRIBE_OPTIONS: OptionNames<SubscribeOptions> = { inheritContext: true, retry: true, timeoutMs: true };
const AUDITED: OptionNames<Audited> = { user: true, reason: true };
const EVENT_FILTERS: OptionNames<ConsultarEventosDto> = {
  tipo: true,
  origem: true,
  correlacao_id: true,
  timestamp_inicio: true,
  timestamp_fim: true,
  sequence_inicio: true,
  sequence_fim: true,
  limite: true,
  deslocamento: true,
};
const DEAD_LETTER_FILTERS: OptionNames<DeadLetterFilter> = {
  colonia: true,
  tipo: true,
  status: true,
  event_id: true,
  afterId: true,
  limite: true,
};

function requireText(name: string, value: unknown): void {
  if (typeof value !== 'string') throw invalidArgument(`${name} must be a string`);
}

/** An open event bus. It keeps the process alive while it has work, or a consumer or relay runs. Every failure is a TrilhaError. */
export class EventBus {
  /** The same as publicar(). */
  declare publish: EventBus['publicar'];
  /** The same as inscrever(). */
  declare subscribe: EventBus['inscrever'];
  /** The same as consultarEventos(). */
  declare queryEvents: EventBus['consultarEventos'];
  /** The same as obterEventoPorId(). */
  declare getEvent: EventBus['obterEventoPorId'];
  /** The same as obterMaiorSequence(). */
  declare getLastSequence: EventBus['obterMaiorSequence'];
  /** The same as obterUltimoEventId(). */
  declare getLastEventId: EventBus['obterUltimoEventId'];
  /** The same as obterEstatisticasDLQ(). */
  declare getDeadLetterStats: EventBus['obterEstatisticasDLQ'];
  /** The same as obterPendentesDLQ(). */
  declare getPendingDeadLetters: EventBus['obterPendentesDLQ'];
  /** The same as reentregarParaColonia(). */
  declare redeliver: EventBus['reentregarParaColonia'];
  /** The same as reprocessarPendentesDLQ(). */
  declare reprocessDeadLetters: EventBus['reprocessarPendentesDLQ'];

  readonly #session: Session;
  #metrics: Metrics | undefined;
  #checks?: Checks;
  readonly #workers = new Set<RunningWorker>();
  readonly #kafka = new KafkaSubscriptions();
  #draining = false;
  #kafkaFailure: TrilhaError | undefined;
  /** @internal While true, subscriptions that Kafka feeds wait for startKafka(). */
  bootstrapping = false;

  static {
    acceptProxies(this);
  }

  /** @internal */
  constructor(session: Session) {
    if (!(session instanceof Session)) throw invalidArgument('a bus comes from openBus() or EventBusModule.forRoot()');
    markTarget(this);
    this.#session = session;
    if (session.forwardsToKafka)
      this.#startInBackground(
        () =>
          new RunningWorker(session, 'forward', 'the Kafka forwarder', {}, () => {
            throw invalidArgument('the forwarder has no handler');
          }),
      );
  }

  /** @internal */
  get session(): Session {
    return this.#session;
  }

  /** @internal */
  get inTest(): boolean {
    return this.#session.test.isTest === true;
  }

  /** @internal */
  get relays(): RunningRelay[] {
    return [...this.#workers].filter((worker) => worker instanceof RunningRelay);
  }

  /** Nobody awaits these starts, so a failure is logged and reported by health(). */
  #startInBackground<T extends RunningWorker>(start: () => T): T | undefined {
    try {
      return this.#track(start());
    } catch (error) {
      const { code, message } = (this.#kafkaFailure = error as TrilhaError);
      this.#session.log({
        level: 'error',
        name: 'worker.failed',
        message: `Kafka cannot be used: ${message}`,
        fields: { code },
      });
      return undefined;
    }
  }

  /** @internal Starts the subscriptions that Kafka feeds, and gives their groups a moment to form. */
  async startKafka(): Promise<void> {
    this.bootstrapping = false;
    if (this.#session.closing || !this.#session.runsConsumers) return;
    const consumers = this.#kafka
      .take()
      .map((options) => this.#startInBackground(() => new RunningConsumer(this.#session, options)));
    if (this.#kafkaFailure !== undefined) throw this.#kafkaFailure;
    if (consumers.length === 0) return;
    await within(KAFKA_JOIN_WAIT_MS, Promise.all(consumers.map((consumer) => consumer?.started())));
  }

  /**
   * Validates, redacts and stores an event, and resolves when it is on disk. It does not wait for handlers.
   *
   * Concurrent calls share a commit and get their sequence numbers in call order. It joins no transaction, so inside one
   * it rejects with PUBLISH_IN_TRANSACTION, except in allowSeparateCommit(), or with an `event_id` in a handler.
   */
  publicar<T extends string, V extends string = '1.0.0'>(
    dto: PublicarEventoDto<T, V>,
  ): Promise<EventoConsultado<PayloadOf<T>>>;
  publicar(dto: PublicarEventoDto, extra?: unknown): Promise<unknown> {
    if (Object(extra) === extra) {
      const problem = 'publicar takes no second argument, and cannot join a transaction';
      return Promise.reject(invalidArgument(`${problem}: use outbox.publish(tx, event)`));
    }
    return this.#session.publish(dto);
  }

  /**
   * Calls the handler for each event of the type that this bus publishes from now on, with the complete payload.
   *
   * A colony's handlers run one at a time, in sequence order. A crash loses what was not delivered; consume() does not.
   * A colony that the Kafka settings list gets all services' events instead: durably, redacted, and in order per key.
   */
  inscrever<T extends string>(
    tipo: T,
    colonia: string,
    manipulador: ManipuladorEvento<PayloadOf<T>>,
    options?: SubscribeOptions,
  ): void {
    this.addSubscriber(tipo, colonia, manipulador, options ?? {});
  }

  /** @internal While `starting` returns a promise, deliveries wait for it. */
  addSubscriber(
    tipo: string,
    colonia: string,
    manipulador: Handler,
    options: SubscribeOptions,
    starting?: () => Promise<void> | undefined,
  ): void {
    refuseUnknownOptions('inscrever', options, SUBSCRIBE_OPTIONS);
    if (typeof (options.inheritContext ?? true) !== 'boolean')
      throw invalidArgument('inheritContext must be true or false');
    if (options.inheritContext && options.retry)
      throw invalidArgument('inheritContext needs retry: false, because a retry outlives its publisher');
    requireText('tipo', tipo);
    requireText('colonia', colonia);
    if (typeof manipulador !== 'function') throw invalidArgument('the handler must be a function');
    const { timeoutMs } = options;
    checkMilliseconds('timeoutMs', timeoutMs ?? 0);
    const attempts = retryOf(options.retry)?.attempts;
    if (this.#session.isFedFromKafka(colonia, tipo)) {
      if (options.inheritContext)
        throw invalidArgument(`${colonia} reads from Kafka, so it has no publisher's context: remove inheritContext`);
      const later: Handler = (event, delivery) =>
        starting?.()?.then(() => manipulador(event, delivery)) ?? manipulador(event, delivery);
      this.#kafka.add(
        colonia,
        tipo,
        { handler: Object.defineProperty(later, 'name', { value: manipulador.name }), timeoutMs },
        retryOf(options.retry),
      );
      if (!this.bootstrapping)
        void Promise.resolve()
          .then(() => this.startKafka())
          .catch(() => undefined);
      return;
    }
    this.#session.register(
      'subscribe',
      {
        tipo,
        colonia,
        name: handlerName(manipulador),
        ...retryArguments(options.retry, this.#session.test.retryDelayMs),
      },
      {
        inheritsContext: options.inheritContext ?? this.#session.inheritContext,
        read(parsed) {
          const event = parsed as EventoConsultado;
          return {
            handler: manipulador,
            timeoutMs,
            attempts,
            value: event,
            colonia,
            eventId: event.event_id,
            correlationId: event.correlacao_id,
            tracestate: event.tracestate,
            tipos: [tipo],
            notBefore: starting?.(),
          };
        },
      },
    );
    if (!this.#session.subscribedTypes.has(tipo) && !this.bootstrapping) void this.#warnOfUnknownType(tipo);
    this.#session.subscribedTypes.add(tipo);
  }

  /** Not an error, since the type may be registered later. */
  async #warnOfUnknownType(tipo: string): Promise<void> {
    if (await this.#session.job('isKnownType', { tipo }).catch(() => true)) return;
    const message = `the type ${JSON.stringify(tipo)} is not registered, so its subscribers get nothing: check its spelling, or register it`;
    this.#session.warnOnce('subscriber.type_unknown', message, { tipo });
  }

  /** @internal Ends an application's start. A consumer that is slow to start does not hold the application back. */
  async startConsumers(all: ConsumerOptions[]): Promise<void> {
    const consumers = (this.#session.runsConsumers ? all : []).map((options) =>
      this.#track(new RunningConsumer(this.#session, options, this.#active())),
    );
    // started() logs what it waits for.
    const started = (consumer: RunningConsumer): Promise<void> => within(CONSUMER_START_WAIT_MS, consumer.started());
    const types = [...this.#session.subscribedTypes];
    await Promise.all([...consumers.map(started), ...types.map((tipo) => this.#warnOfUnknownType(tipo))]);
    for (const [i, consumer] of consumers.entries()) {
      // If no successor can be created, health() goes on reporting the failure.
      restartAfterFailures(this, this.#session, this.#workers, consumer, all[i]).catch(() => undefined);
    }
  }

  /** Returns one page of the log, in sequence order. */
  async consultarEventos(filtros: ConsultarEventosDto = {}): Promise<ResultadoPaginado<EventoConsultado>> {
    if (Object.hasOwn(filtros ?? {}, 'tenant_id'))
      throw invalidArgument('consultarEventos has no filter tenant_id: use searchEvents({ tenant_id, where: {} })');
    refuseUnknownOptions('consultarEventos', filtros, EVENT_FILTERS);
    refuseIgnoredValues('consultarEventos', filtros);
    for (const name of ['limite', 'sequence_fim'] as const) {
      // To C, 0 means that the filter is absent.
      if (/^0+$/.test(String(filtros[name]))) throw invalidArgument(`${name} must be at least 1`);
    }
    const page = (await this.#session.job('queryEvents', filtros)) as ResultadoPaginado<EventoConsultado>;
    page.linhas.forEach(reviveEvent);
    return page;
  }

  /** Returns one page of the events whose payloads have the given values, archived ones included. */
  searchEvents(options: SearchOptions): Promise<SearchPage> {
    return searchEvents(this.#session, options);
  }

  /** Returns the stored event with this `event_id`, or null if there is none. */
  async obterEventoPorId(eventId: string): Promise<EventoConsultado | null> {
    const event = await this.#session.job('getEvent', { event_id: eventId });
    return event === null ? null : reviveEvent(event);
  }

  /** Returns all events after a sequence number, redacted and in order. If they may not fit in memory, use consume(). */
  replay<T extends string = string>(
    after: number | bigint,
    tipos?: readonly T[],
    options?: ReplayOptions,
  ): Promise<StoredEvent<T>[]> {
    return replayEvents(this.#session, 'replay', after, tipos, options);
  }

  /** Works like replay(), but stops at 100,000 events, with a warning. Then call it again after the last one. */
  replayDeSequence<T extends string = string>(
    deSequence: number | bigint,
    tipos?: readonly T[],
    options?: ReplayOptions,
  ): Promise<StoredEvent<T>[]> {
    return replayEvents(this.#session, 'replayDeSequence', deSequence, tipos, options);
  }

  /** Returns the `titular_id` by which a tombstone names this data subject. */
  async subjectId(subject: string, tenantId?: string): Promise<string> {
    return (await this.#session.job('subjectId', { subject, tenantId })) as string;
  }

  /**
   * Lists what Trilha holds about a person: events, dead letters, outbox messages and inbox results. It shows no sealed
   * value, reads the whole log, and is audited. Rejects with SUBJECT_NOT_FOUND, or with a SubjectIncompleteError.
   */
  reportSubject(options: SubjectOptions): Promise<SubjectReport> {
    return searchSubject(this.#session, options, false);
  }

  /** Works like reportSubject(), and includes the person's values. */
  exportSubject(options: ExportSubjectOptions): Promise<SubjectReport> {
    return searchSubject(this.#session, options, true);
  }

  /** Erases a person's data. It cannot be undone, and takes at least a second. After a failure, call it again. */
  eraseSubject(options: EraseSubjectOptions): Promise<SubjectErasure> {
    return eraseSubject(this.#session, options);
  }

  /** @internal The last sequence number, or 0n without an event log. */
  async logPosition(): Promise<bigint> {
    return this.#session.hasLog ? await this.obterMaiorSequence() : 0n;
  }

  /** Returns 0n for an empty log. */
  async obterMaiorSequence(): Promise<bigint> {
    return BigInt((await this.#session.job('lastSequence')) as string);
  }

  /** Returns the `event_id` of the log's last event, or null for an empty log. */
  async obterUltimoEventId(): Promise<string | null> {
    return (await this.#session.job('lastEventId')) as string | null;
  }

  /** Counts the dead letters that are 'pendente' or 'retrying'. */
  async obterEstatisticasDLQ(): Promise<DLQEstatisticas> {
    return (await this.#session.job('deadLetterStats')) as DLQEstatisticas;
  }

  /** Returns all of a colony's pending dead letters. listDeadLetters() reads them in pages. */
  async obterPendentesDLQ(colonia: string): Promise<DLQEntrada[]> {
    requireText('colonia', colonia);
    return reviveRows(await this.#session.job('pendingDeadLetters', { colonia }));
  }

  /** Delivers a stored event again to a colony's subscribers on this bus, and waits for them. A failure is a dead letter. */
  async reentregarParaColonia(tipo: string, colonia: string, evento: EventoReentrega): Promise<void> {
    if (typeof evento?.payload !== 'object' || evento.payload === null)
      throw invalidArgument('evento must be an event with its payload');
    const payload = snapshotPayload(evento.payload, () => `Payload inválido para ${tipo}@${evento.versao_schema}`, {
      bytesMax: Infinity,
    }).json;
    const members = Object.entries(evento).filter(
      ([, value]) => typeof value !== 'object' || 'toJSON' in Object(value),
    );
    await this.#session.job('redeliver', { ...Object.fromEntries(members), tipo, colonia, payload });
  }

  /**
   * Runs a colony's pending dead letters again, with redacted payloads, and waits for the result.
   *
   * If the colony has no handler on this bus, the process that has one runs them. `by` goes to the audit trail.
   */
  async reprocessarPendentesDLQ(
    colonia: string,
    by: {
      /** Who asks, for the audit trail. */
      user?: string;
      /** The caller's network address, for the audit trail. */
      address?: string;
    } = {},
  ): Promise<Reprocessed> {
    requireText('colonia', colonia);
    refuseUnknownOptions('reprocessarPendentesDLQ', by ?? {}, { user: true, address: true });
    if (this.#draining) return { reprocessados: 0, motivo: 'not finished in time' };
    const { reprocessados, falhas, motivo } = (await this.#session.job('reprocess', {
      colonia,
      user: by.user,
      address: by.address,
    })) as Reprocessed;
    return {
      reprocessados,
      ...(falhas ? { falhas } : {}),
      ...(motivo && motivo !== 'nothing pending' ? { motivo } : {}),
    };
  }

  /**
   * Starts a durable consumer: it catches up from its stored cursor, then follows what any process publishes.
   *
   * One process of a colony has the lease, and the others stand by. Resolves when the cursor exists.
   */
  async consume<T extends string>(options: ConsumerOptions<T>): Promise<Worker> {
    if (!this.#session.runsConsumers) {
      const message = `the consumer of ${options?.colonia} is not started, because the bus has consumers: false`;
      this.#session.warnOnce('consumer.disabled', message);
      return { done: Promise.resolve(), stop: () => Promise.resolve() };
    }
    const consumer = this.#track(
      new RunningConsumer(this.#session, options as unknown as ConsumerOptions, this.#active()),
    );
    try {
      await consumer.started();
    } catch (error) {
      await consumer.stop();
      this.#workers.delete(consumer);
      throw error;
    }
    return consumer;
  }

  /** Returns the cursors of all durable consumers, or of one colony's. */
  async listConsumers(colonia?: string): Promise<ConsumerState[]> {
    return reviveRows(await this.#session.job('listConsumers', { colonia }));
  }

  /** Moves a durable consumer's cursor, so that it continues after the given sequence number. */
  async setCursor(colonia: string, tipo: string, after: number | bigint, by: Audited): Promise<void> {
    if (after === undefined || after === null) throw invalidArgument('after is required; 0 goes back to the start');
    refuseUnknownOptions('setCursor', by ?? {}, AUDITED);
    await this.#session.job('setCursor', { colonia, tipo, after, user: by?.user, reason: by?.reason });
  }

  /** Returns one page of dead letters of any status, by id. */
  async listDeadLetters(filter: DeadLetterFilter = {}): Promise<DLQEntrada[]> {
    refuseUnknownOptions('listDeadLetters', filter, DEAD_LETTER_FILTERS);
    refuseIgnoredValues('listDeadLetters', filter);
    if (Number(filter.limite) > DEAD_LETTERS_PAGE_MAX)
      throw invalidArgument(`listDeadLetters returns at most ${DEAD_LETTERS_PAGE_MAX} at once: continue with afterId`);
    return reviveRows(await this.#session.job('queryDeadLetters', filter));
  }

  /** Makes a 'failed_permanent' dead letter pending again, for the next reprocessarPendentesDLQ(). */
  async retryDeadLetter(id: number | bigint, by: Audited): Promise<void> {
    refuseUnknownOptions('retryDeadLetter', by ?? {}, AUDITED);
    await this.#session.job('retryDeadLetter', { id, user: by?.user, reason: by?.reason });
  }

  /** Returns one page of an outbox's dead messages, without their payloads. */
  listDeadMessages(filter: DeadMessageFilter = {}): Promise<DeadMessage[]> {
    return listDeadMessages(this.#session, filter);
  }

  /** Makes a dead outbox message due again, with new attempts. On PostgreSQL the login needs the operator duty. */
  async retryDeadMessage(message: DeadMessageId, by: RetryDeadMessageOptions): Promise<void> {
    await retryDeadMessage(this.#session, message, by);
    for (const relay of this.relays) relay.wake();
  }

  /** Returns the metrics and repairs of an outbox. A `url` can name a login that has the operator duty. */
  outboxOperator(which: WhichOutbox = {}): OutboxOperator {
    return outboxOperator(this.#session, which, () => this.relays.forEach((relay) => relay.wake()));
  }

  /**
   * Returns the metrics of the log and of every outbox that this bus uses, in Prometheus's text format.
   *
   * A database that cannot be read is no error: its `trilha_store_up` or `trilha_outbox_up` is 0.
   */
  prometheusMetrics(options: MetricsOptions = {}): Promise<string> {
    return (this.#metrics ??= new Metrics(this.#session)).text(options);
  }

  /** Registers event types, all or none, as the option `types` does. */
  async registerTypes(types: TypeSource): Promise<void> {
    await this.#session.job('registerTypes', await typeArguments(types));
  }

  /** Replaces the option `archive`, for example with renewed credentials. */
  async configureArchive(options: ArchiveOptions): Promise<void> {
    refuseUnknownOptions('configureArchive', options, ARCHIVE_OPTIONS);
    await this.#session.job('configureArchive', options);
  }

  /** Gives one colony's handlers a time limit of their own; 0: none. A handler's `timeoutMs` takes precedence. */
  setHandlerTimeout(colonia: string, timeoutMs: number): void {
    requireText('colonia', colonia);
    if (timeoutMs === undefined || timeoutMs === null)
      throw invalidArgument('setHandlerTimeout needs a time in milliseconds, or 0 for no limit');
    if (this.relays.some((relay) => relay.serves(colonia)))
      throw invalidArgument(
        `setHandlerTimeout does not apply to the outbox destination '${colonia}': use its timeoutMs`,
      );
    this.#session.setHandlerTimeout(colonia, timeoutMs);
  }

  /** Creates or upgrades the outbox and inbox tables in a producer's database, and adds routes. */
  installOutbox(options: InstallOutboxOptions = {}): Promise<void> {
    return installOutbox(this.#session, options);
  }

  /** Starts a relay that delivers an outbox's messages to handlers in this process, or to this bus. */
  startRelay(options: RelayOptions): Relay {
    return this.#track(new RunningRelay(this.#session, options, this.#active()));
  }

  #active(): RunningWorker[] {
    return [...this.#workers].filter((worker) => !worker.ended && !worker.stopping);
  }

  /** A worker that failed stays, for health(), until one of the same name replaces it. */
  #track<T extends RunningWorker>(worker: T): T {
    for (const other of this.#workers)
      if (other.failure !== undefined && other.name === worker.name) this.#workers.delete(other);
    this.#workers.add(worker);
    worker.done.then(
      () => this.#workers.delete(worker),
      () => undefined,
    );
    return worker;
  }

  /** Without an event log, the outboxes are the store. */
  async #probeStore(checks: Checks): Promise<Pick<Health, 'pendingDeadLetters'>> {
    const session = this.#session;
    if (session.hasLog) return { pendingDeadLetters: (await this.obterEstatisticasDLQ()).total_pendentes };
    await Promise.all(checks.toProbe().map((outbox) => session.job('listOutbox', { ...outbox, which: 'known' })));
    return {};
  }

  /** Reports 'down' when the store does not answer in time, a consumer or relay has failed, or the bus is closing. */
  async health(timeoutMs = 2000): Promise<Health> {
    if (typeof timeoutMs !== 'number' || Number.isNaN(timeoutMs))
      throw invalidArgument('health takes a number of milliseconds');
    try {
      if (this.#session.closing) return { status: 'down', message: 'the bus is closed' };
      const checks = (this.#checks ??= new Checks(this.#session));
      const [statistics, results] = await Promise.all([
        within(timeoutMs, this.#probeStore(checks)),
        checks.results(timeoutMs / 2),
      ]);
      if (statistics === undefined)
        return { status: 'down', message: `the store did not answer within ${timeoutMs} ms` };
      const { publishes, deliveries, retrying, lostFirst, lostLast } = this.#session.counts();
      const starting = [...this.#workers].flatMap(
        (worker) => (worker instanceof RunningConsumer && worker.slowStart) || [],
      );
      const counts: Omit<Health, 'status'> = {
        pendingPublishes: publishes,
        pendingDeliveries: deliveries,
        ...statistics,
        ...withHostFaults(results, [...this.#session.hostFaults.values(), ...starting]),
      };
      if (retrying > 0) counts.retrying = retrying;
      if (lostFirst !== undefined && lostLast !== undefined)
        counts.lostEvents = { firstSequence: String(lostFirst), lastSequence: String(lostLast) };
      const failed = [...this.#workers].find((worker) => worker.failure !== undefined);
      if (this.#kafkaFailure !== undefined)
        return { status: 'down', message: `Kafka cannot be used: ${this.#kafkaFailure.code}`, ...counts };
      const restarting = results.findings?.find(({ kind }) => kind === 'relay_failing');
      if (failed === undefined && restarting !== undefined)
        return {
          status: 'down',
          message: `the relay of ${restarting.subject} is restarting: ${restarting.code}`,
          ...counts,
        };
      if (failed === undefined && counts.lostEvents !== undefined)
        counts.message = `acknowledged events ${lostFirst} to ${lostLast} were lost`;
      if (failed === undefined) return { status: 'up', ...counts };
      return { status: 'down', message: `${failed.name} has stopped: ${failed.failure?.code}`, ...counts };
    } catch (error) {
      // The code alone: health endpoints are often public, and the message can name hosts and paths.
      return { status: 'down', message: `the store cannot be read: ${(error as TrilhaError).code}` };
    }
  }

  /**
   * Resolves when every publish is done, every handler has finished, their dead letters are written, and this bus's
   * durable consumers have caught up. It does not wait for outbox messages that a relay has not claimed yet.
   */
  async waitForDeliveries(timeoutMs = 10_000): Promise<void> {
    if (typeof timeoutMs !== 'number' || Number.isNaN(timeoutMs))
      throw invalidArgument('waitForDeliveries takes a number of milliseconds');
    const deadline = now() + timeoutMs;
    for (let pause = 0; !(await this.#isIdle()); pause = Math.min(pause + 1, IDLE_POLL_MAX_MS)) {
      if (now() >= deadline) {
        const { publishes, deliveries } = this.#session.counts();
        const what =
          publishes + deliveries > 0
            ? `${publishes} publishes and ${deliveries} deliveries are unfinished`
            : 'a durable consumer is behind';
        // A handler's error can hold personal data, which a running application might log with this one.
        throw this.#session.recentFailures.unfinished(`after ${timeoutMs} ms ${what}`, this.inTest ? undefined : []);
      }
      await sleep(pause);
    }
  }

  async #isIdle(): Promise<boolean> {
    const consumers = [...this.#workers].filter(
      (worker) => worker instanceof RunningConsumer && !worker.ended,
    ) as RunningConsumer[];
    if (!this.#session.quiet) return false;
    if (consumers.length === 0) return true;
    // One consumer can publish to another that was already checked.
    const last = await this.obterMaiorSequence();
    for (const consumer of consumers) if (!(await consumer.caughtUp())) return false;
    return this.#session.quiet && last === (await this.obterMaiorSequence()) && this.#session.quiet;
  }

  /**
   * @internal Stops consumers and relays and waits for the work in progress, but still accepts publishes.
   *
   * Shortly before the time ends it aborts their signals, and in the `last` drain those of subscribers too.
   */
  async quiesce(timeoutMs: number, last = false): Promise<void> {
    const deadline = now() + timeoutMs;
    let abortAt = deadline - timeoutMs * ABORT_SHARE;
    const waitFor = async (condition: () => boolean): Promise<boolean> => {
      for (; !condition(); await sleep(1)) {
        const time = now();
        if (time >= abortAt) {
          abortAt = Infinity;
          this.#session.interrupt(last);
        } else if (time >= deadline) {
          return false;
        }
      }
      return true; // not tested again: other threads may have made it false since
    };
    const workers = [...this.#workers];
    this.#session.beginDrain();
    for (const worker of workers) void worker.stop();
    this.#draining = true;
    try {
      await waitFor(() => workers.every((worker) => worker.ended));
      await this.#session.finishCurrentWork(waitFor);
    } finally {
      this.#draining = false;
    }
  }

  /**
   * Stops consumers and relays, finishes queued publishes and deliveries, and closes the store.
   *
   * After `timeoutMs` (default: `shutdownTimeoutMs`) queued publishes reject, unfinished deliveries to subscribers
   * become dead letters, and those to consumers and relays are left to the next process. A handler that still runs
   * then is logged as `async.call_abandoned`. End the process afterwards, or that handler can finish out of order.
   *
   * Each worker thread opens its own bus. Terminating the thread, or process.exit(), cancels its deliveries and
   * releases its leases.
   */
  async close(timeoutMs?: number): Promise<void> {
    await this.#session.close(timeoutMs);
  }
}

const ALIASES = {
  publish: 'publicar',
  subscribe: 'inscrever',
  queryEvents: 'consultarEventos',
  getEvent: 'obterEventoPorId',
  getLastSequence: 'obterMaiorSequence',
  getLastEventId: 'obterUltimoEventId',
  getDeadLetterStats: 'obterEstatisticasDLQ',
  getPendingDeadLetters: 'obterPendentesDLQ',
  redeliver: 'reentregarParaColonia',
  reprocessDeadLetters: 'reprocessarPendentesDLQ',
} as const satisfies { [Alias in keyof EventBus]?: keyof EventBus };

// An alias looks its method up at each call, so that an override or a spy of that method sees both names.
for (const [alias, name] of Object.entries(ALIASES)) {
  function value(this: EventBus, ...values: unknown[]): unknown {
    return Reflect.apply(this[name], this, values);
  }
  Object.defineProperty(EventBus.prototype, alias, { value, writable: true, configurable: true });
}

/** Opens the store, migrates it if asked to, and registers the given types. */
export async function openBus(options: BusOptions = {}): Promise<EventBus> {
  return new EventBus(await Session.open(options));
}
