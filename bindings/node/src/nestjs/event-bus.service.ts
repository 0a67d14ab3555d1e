import {
  type BeforeApplicationShutdown,
  Logger,
  type OnApplicationBootstrap,
  type OnApplicationShutdown,
  type OnModuleDestroy,
} from '@nestjs/common';
import { EventBus } from '../bus.js';
import { type BusOptions, type Diagnostic, formatDiagnostic } from '../options.js';
import { Session } from '../session.js';

const METHODS = { debug: 'debug', info: 'log', warn: 'warn', error: 'error' } as const;

/** The application's bus. EventBusModule opens it, and closes it with the application. */
export class EventBusService
  extends EventBus
  implements OnApplicationBootstrap, OnModuleDestroy, BeforeApplicationShutdown, OnApplicationShutdown
{
  #budgetMs = 0;

  /** @internal */
  static async open(options: BusOptions): Promise<EventBusService> {
    const nest = new Logger('EventBus');
    const logger =
      options.logger ?? ((diagnostic: Diagnostic) => nest[METHODS[diagnostic.level]](formatDiagnostic(diagnostic)));
    const session = await Session.open({ ...options, logger });
    const service = new EventBusService(session);
    service.#budgetMs = session.shutdownTimeoutMs;
    service.bootstrapping = true;
    return service;
  }

  /** Every onModuleInit() has run, so each colony's types are known. */
  onApplicationBootstrap(): Promise<void> {
    return this.startKafka();
  }

  /** All waiting for handlers during a shutdown shares one `shutdownTimeoutMs`, and each step leaves half of it to the next. */
  async #drain(): Promise<void> {
    const began = performance.now();
    await this.quiesce(this.#budgetMs / 2);
    this.#budgetMs = Math.max(0, Math.floor(this.#budgetMs - (performance.now() - began)));
  }

  /** The HTTP server still answers at this point, so publishing must keep working. */
  onModuleDestroy(): Promise<void> {
    return this.#drain();
  }

  /** Delivers what other providers published in their onModuleDestroy(). */
  beforeApplicationShutdown(): Promise<void> {
    return this.#drain();
  }

  onApplicationShutdown(): Promise<void> {
    return this.close(this.#budgetMs);
  }
}
