import {
  type BeforeApplicationShutdown,
  type OnApplicationBootstrap,
  type OnApplicationShutdown,
  type OnModuleDestroy,
} from '@nestjs/common';
import { ModulesContainer } from '@nestjs/core';
import { EventBus } from '../bus/bus.js';
import { type TrilhaError, invalidArgument } from '../foundation/errors.js';
import { acceptProxies } from '../foundation/proxies.js';
import { now, within } from '../foundation/timers.js';
import { type Health, withHostFaults } from '../health/health.js';
import { type ConsumerOptions, STARTUP_SEQUENCE } from '../log/consumer.js';
import type { BusOptions } from '../session/options.js';
import { Session } from '../session/session.js';
import type { Worker } from '../session/worker.js';
import { whenDatabaseAnswers } from './database-wait.js';
import { DeclaredHandlers } from './declared-handlers.js';
import { nestLogger } from './nest-logger.js';

/** The steps of a shutdown share one `shutdownTimeoutMs`. Each may use this part of what is left. */
const SHARES = { destroy: 0.5, beforeShutdown: 0.25, shutdown: 0.9 };

/** The application's bus. EventBusModule opens it, and closes it with the application. */
export class EventBusService
  extends EventBus
  implements OnApplicationBootstrap, OnModuleDestroy, BeforeApplicationShutdown, OnApplicationShutdown
{
  /** @internal */
  declared!: DeclaredHandlers;
  #budgetMs = 0;
  readonly #drains = new Map<keyof typeof SHARES, Promise<void>>();
  /** While the application starts: the first sequence number that it can have published. */
  #firstSequence: bigint | undefined;

  static {
    acceptProxies(this);
  }

  /** @internal */
  static async open(options: BusOptions, modules = new ModulesContainer()): Promise<EventBusService> {
    if (typeof options !== 'object' || options === null)
      throw invalidArgument('EventBusModule needs an object of options, from forRoot() or from its factory');
    const logger = options.logger ?? nestLogger();
    return await whenDatabaseAnswers(
      () => EventBusService.#openOnce({ ...options, logger }, modules),
      (warning) => options.logLevel === 'error' || logger(warning),
    );
  }

  static async #openOnce(options: BusOptions, modules: ModulesContainer): Promise<EventBusService> {
    const session = await Session.open(options);
    const service = new EventBusService(session);
    service.#budgetMs = session.shutdownTimeoutMs;
    service.bootstrapping = true;
    try {
      service.#firstSequence = await service.logPosition().then(
        (last) => last + 1n,
        (error: TrilhaError) => {
          if (error.kind !== 'denied') throw error;
          return undefined; // a role that may only publish has no consumers
        },
      );
      service.declared = new DeclaredHandlers(service, modules);
    } catch (error) {
      await service.close();
      throw error;
    }
    return service;
  }

  /** @internal False for a mock. True for a proxy of the service, as instrumentation makes, which has no private fields. */
  static isOpened(value: unknown): value is EventBusService {
    return (value as Partial<EventBusService> | undefined)?.declared instanceof DeclaredHandlers;
  }

  /** @internal */
  override get inTest(): boolean {
    return this.declared.inTest;
  }

  /** A new cursor that is created while the application starts begins before everything that it has published. */
  override consume<T extends string>(options: ConsumerOptions<T>): Promise<Worker> {
    return super.consume(this.#withDefaults(options));
  }

  #withDefaults<T extends string>(options: ConsumerOptions<T>): ConsumerOptions<T> {
    const { colonia, tipos, retry } = options ?? {};
    // consume() refuses what is wrong here.
    if (typeof colonia !== 'string' || typeof tipos?.[0] !== 'string' || this.session.closing) return options;
    const startup = this.session.isFedFromKafka(colonia, tipos[0]) ? {} : { [STARTUP_SEQUENCE]: this.#firstSequence };
    return {
      ...options,
      ...startup,
      // One attempt differs from no retries only in a shutdown, which then leaves a failing event to the next process.
      retry: retry === undefined || retry === false ? { attempts: 1 } : retry,
    };
  }

  /** It also names declared handlers and relays that have not started, types without a route, and schedules that no process runs. They leave the status 'up'; a route that is missing under `install: false` does not. */
  override async health(timeoutMs = 2000): Promise<Health> {
    const routes = this.declared.whyNotReady?.();
    const unrouted = this.declared.unroutedTypes?.faults();
    const unrun = this.declared.unrunSchedules?.faults();
    const [health, notReady, unroutedFaults, unrunFaults] = await Promise.all([
      super.health(timeoutMs),
      routes &&
        within(
          timeoutMs,
          routes.then((why) => ({ why })),
        ),
      unrouted && within(timeoutMs, unrouted),
      unrun && within(timeoutMs, unrun),
    ]);
    if (routes !== undefined && health.status === 'up' && (notReady === undefined || notReady.why !== undefined))
      return {
        ...health,
        status: 'down',
        message: notReady?.why ?? `the outbox did not answer within ${timeoutMs} ms`,
      };
    if (health.status === 'down') return health;
    const faults = [this.declared.notStarted() ?? [], unroutedFaults ?? [], unrunFaults ?? []].flat();
    const message = faults.find(({ level }) => level === 'error')?.message;
    return { ...withHostFaults(health, faults), ...(message && { message }) };
  }

  override async waitForDeliveries(timeoutMs?: number): Promise<void> {
    if (this.declared.waiting) {
      const message =
        "waitForDeliveries() was called before the application had started, and decorated handlers run only after that: call the testing module's init() first";
      this.session.warnOnce('handler.not_started', message);
    }
    await super.waitForDeliveries(timeoutMs);
  }

  /** Every onModuleInit() has run, so each colony's types are known. */
  onApplicationBootstrap(): Promise<void> {
    return this.startKafka();
  }

  /** @internal Every onApplicationBootstrap() has run. */
  async start(): Promise<void> {
    try {
      const consumers = this.declared.start().map((options) => this.#withDefaults(options));
      this.#firstSequence = undefined;
      await this.startConsumers(consumers);
    } catch (error) {
      await this.drain('destroy'); // an application that did not start must hold no lease
      throw error;
    }
  }

  /** @internal Publishing keeps working. Some versions of Nest run the hooks again for an overlapping close(). */
  async drain(step: keyof typeof SHARES): Promise<void> {
    if (!this.#drains.has(step) && !this.session.closing) this.#drains.set(step, this.#drain(step));
    await this.#drains.get(step);
  }

  async #drain(step: keyof typeof SHARES): Promise<void> {
    this.declared.stop();
    const began = now();
    await this.quiesce(this.#budgetMs * SHARES[step], step === 'shutdown');
    this.#budgetMs = Math.max(0, Math.floor(this.#budgetMs - (now() - began)));
  }

  /** Stops consumers and relays, and waits for the deliveries in progress. Publishing keeps working. */
  onModuleDestroy(): Promise<void> {
    return this.drain('destroy');
  }

  /** Delivers what other providers published in their onModuleDestroy(). */
  beforeApplicationShutdown(): Promise<void> {
    return this.drain('beforeShutdown');
  }

  /** Closes the bus, within what is left of `shutdownTimeoutMs`. */
  onApplicationShutdown(): Promise<void> {
    return this.close(this.#budgetMs);
  }
}
