// The public class of a bus. Its methods check their arguments, and leave the work to the folders below.
import {
  type Audited,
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
import { ignore, invalidArgument } from '../foundation/errors.js';
import { type OptionNames, refuseUnknownOptions, requireText } from '../foundation/options.js';
import { snapshotPayload } from '../foundation/payload.js';
import { acceptProxies, markTarget } from '../foundation/proxies.js';
import { now, sleep, within } from '../foundation/timers.js';
import type { ManipuladorEvento } from '../handlers/delivery.js';
import type { Handler } from '../handlers/running-delivery.js';
import { Checks } from '../health/checks.js';
import { type Health, healthOf } from '../health/health.js';
import { Metrics, type MetricsOptions } from '../health/metrics.js';
import { type ConsumerOptions, RunningConsumer } from '../log/consumer.js';
import { KafkaSubscriptions } from '../log/kafka.js';
import { type ReplayOptions, replayEvents } from '../log/replay.js';
import { EVENT_FILTERS, type SearchOptions, type SearchPage, searchEvents } from '../log/search.js';
import {
  type EraseSubjectOptions,
  type ExportSubjectOptions,
  type SubjectErasure,
  type SubjectOptions,
  type SubjectReport,
  eraseSubject,
  searchSubject,
} from '../log/subjects.js';
import { type SubscribeOptions, subscribe, warnOfUnknownType } from '../log/subscriptions.js';
import {
  type DeadMessage,
  type DeadMessageFilter,
  type DeadMessageId,
  type RetryDeadMessageOptions,
  type WhichOutbox,
  listDeadMessages,
  retryDeadMessage,
} from '../relay/dead-messages.js';
import { type OutboxOperator, outboxOperator } from '../relay/outbox-operator.js';
import {
  type InstallOutboxOptions,
  type Relay,
  type RelayOptions,
  RunningRelay,
  installOutbox,
} from '../relay/relay.js';
import { warnOfMissingRoute } from '../relay/routes.js';
import { refuseIgnoredValues } from '../session/option-values.js';
import { ARCHIVE_OPTIONS, type ArchiveOptions, type BusOptions, type TypeSource } from '../session/options.js';
import { Session } from '../session/session.js';
import { typeArguments } from '../session/type-files.js';
import { RunningWorker, type Worker } from '../session/worker.js';
import { restartAfterFailures } from './consumer-restarts.js';
import { Workers } from './workers.js';

const DEAD_LETTERS_PAGE_MAX = 500;
const IDLE_POLL_MAX_MS = 20;
const KAFKA_JOIN_WAIT_MS = 10_000;
const CONSUMER_START_WAIT_MS = 10_000;

const AUDITED: OptionNames<Audited> = { user: true, reason: true };
const QUERY_FILTERS: OptionNames<ConsultarEventosDto> = { ...EVENT_FILTERS, deslocamento: true };
const DEAD_LETTER_FILTERS: OptionNames<DeadLetterFilter> = {
  colonia: true,
  tipo: true,
  status: true,
  event_id: true,
  afterId: true,
  limite: true,
};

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
  readonly #workers: Workers;
  readonly #kafka = new KafkaSubscriptions();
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
    this.#workers = new Workers(session);
    session.onRouteMissing = (schema, destination) => warnOfMissingRoute(session, schema, destination);
    if (session.forwardsToKafka)
      this.#workers.startInBackground(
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
    return [...this.#workers.all].filter((worker) => worker instanceof RunningRelay);
  }

  /** @internal Starts the subscriptions that Kafka feeds, and gives their groups a moment to form. */
  async startKafka(): Promise<void> {
    this.bootstrapping = false;
    if (this.#session.closing || !this.#session.runsConsumers) return;
    const consumers = this.#kafka
      .take()
      .map((options) => this.#workers.startInBackground(() => new RunningConsumer(this.#session, options)));
    if (this.#workers.kafkaFailure !== undefined) throw this.#workers.kafkaFailure;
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
    const isNew = !this.#session.subscribedTypes.has(tipo);
    const fromKafka = subscribe(this.#session, this.#kafka, { tipo, colonia, manipulador, starting }, options);
    if (this.bootstrapping) return;
    if (fromKafka) void Promise.resolve().then(() => this.startKafka().catch(ignore));
    else if (isNew) void warnOfUnknownType(this.#session, tipo);
  }

  /** @internal Ends an application's start. A consumer that is slow to start does not hold the application back. */
  async startConsumers(all: ConsumerOptions[]): Promise<void> {
    const consumers = (this.#session.runsConsumers ? all : []).map((options) =>
      this.#workers.track(new RunningConsumer(this.#session, options, this.#workers.active())),
    );
    // started() logs what it waits for.
    const started = (consumer: RunningConsumer): Promise<void> => within(CONSUMER_START_WAIT_MS, consumer.started());
    const types = [...this.#session.subscribedTypes];
    await Promise.all([...consumers.map(started), ...types.map((tipo) => warnOfUnknownType(this.#session, tipo))]);
    for (const [i, consumer] of consumers.entries()) {
      // If no successor can be created, health() goes on reporting the failure.
      restartAfterFailures(this, this.#session, this.#workers.all, consumer, all[i]).catch(() => undefined);
    }
  }

  /** Returns one page of the log, in sequence order. */
  async consultarEventos(filtros: ConsultarEventosDto = {}): Promise<ResultadoPaginado<EventoConsultado>> {
    if (Object.hasOwn(filtros ?? {}, 'tenant_id'))
      throw invalidArgument('consultarEventos has no filter tenant_id: use searchEvents({ tenant_id, where: {} })');
    refuseUnknownOptions('consultarEventos', filtros, QUERY_FILTERS);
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
    if (this.#workers.draining) return { reprocessados: 0, motivo: 'not finished in time' };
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
    const consumer = this.#workers.track(
      new RunningConsumer(this.#session, options as unknown as ConsumerOptions, this.#workers.active()),
    );
    try {
      await consumer.started();
    } catch (error) {
      await consumer.stop();
      this.#workers.all.delete(consumer);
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
    return this.#workers.track(new RunningRelay(this.#session, options, this.#workers.active()));
  }

  /** Reports 'down' when the store does not answer in time, a consumer or relay has failed, or the bus is closing. */
  async health(timeoutMs = 2000): Promise<Health> {
    if (typeof timeoutMs !== 'number' || Number.isNaN(timeoutMs))
      throw invalidArgument('health takes a number of milliseconds');
    return await healthOf(this.#session, (this.#checks ??= new Checks(this.#session)), this.#workers, timeoutMs);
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
    const consumers = [...this.#workers.all].filter(
      (worker) => worker instanceof RunningConsumer && !worker.ended,
    ) as RunningConsumer[];
    if (!this.#session.quiet) return false;
    if (consumers.length === 0) return true;
    // One consumer can publish to another that was already checked.
    const last = await this.obterMaiorSequence();
    for (const consumer of consumers) if (!(await consumer.caughtUp())) return false;
    return this.#session.quiet && last === (await this.obterMaiorSequence()) && this.#session.quiet;
  }

  /** @internal See Workers.drain(). */
  async quiesce(timeoutMs: number, last = false): Promise<void> {
    await this.#workers.drain(timeoutMs, last);
  }

  /**
   * Stops consumers and relays, finishes queued publishes and deliveries, and closes the store.
   *
   * After `timeoutMs` (default: `shutdownTimeoutMs`) queued publishes reject, unfinished deliveries to subscribers
   * become dead letters, and those to consumers and relays are left to the next process. A handler that still runs
   * then is logged as `async.call_abandoned`. End the process afterwards, or that handler can finish out of order.
   *
   * Each worker thread opens its own bus. process.exit() there cancels its deliveries and releases its leases.
   * If the thread is terminated or runs out of memory, its running handlers use an attempt, as after a kill.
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
