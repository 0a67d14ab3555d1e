// Nest calls each lifecycle hook module by module, ordered by a module's distance from the root. The two modules here
// set their own distance, so that their hooks run before and after all others, whatever the order of imports.
import {
  Module,
  type OnApplicationBootstrap,
  type OnApplicationShutdown,
  type OnModuleDestroy,
  type OnModuleInit,
} from '@nestjs/common';
import { ModulesContainer } from '@nestjs/core';
import { invalidArgument } from '../foundation/errors.js';
import { providersOf } from './discovery.js';
import { EventBusService } from './event-bus.service.js';

/** Nest 11 reversed the order of the shutdown hooks, so both modules have them, and the first call does the work. */
abstract class OutermostModule implements OnModuleDestroy, OnApplicationShutdown {
  protected constructor(
    private readonly modules: ModulesContainer,
    distance: number,
  ) {
    for (const module of modules.values()) if (module.metatype === this.constructor) module.distance = distance;
  }

  /** None when a test has replaced the service with a mock. */
  protected get buses(): EventBusService[] {
    const instances = providersOf(this.modules)
      .filter(({ token }) => token === EventBusService)
      .map(({ instance }): unknown => instance);
    // Two modules can provide one bus, and instrumentation gives each another proxy.
    const opened = instances.filter((instance) => EventBusService.isOpened(instance));
    return [...new Map(opened.map((bus) => [bus.declared, bus])).values()];
  }

  async onModuleDestroy(): Promise<void> {
    await Promise.all(this.buses.map((bus) => bus.drain('destroy')));
  }

  /** The HTTP server has answered its last request by now. */
  async onApplicationShutdown(): Promise<void> {
    await Promise.all(this.buses.map((bus) => bus.drain('shutdown')));
    for (const bus of this.buses) await bus.declared.leaveOutbox?.();
  }
}

/** @internal */
@Module({})
export class EventBusFirstModule extends OutermostModule implements OnModuleInit {
  constructor(modules: ModulesContainer) {
    super(modules, Infinity);
  }

  async onModuleInit(): Promise<void> {
    const { buses } = this;
    for (const bus of buses) bus.declared.addValues();
    if (buses.length > 1 && buses[0].declared.receiveEvents)
      throw invalidArgument('@Consume() and @Subscribe() need one bus: import EventBusModule.forRoot() only once');
    for (const bus of buses) await bus.declared.prepareOutbox?.();
  }
}

/** @internal */
@Module({})
export class EventBusLastModule extends OutermostModule implements OnApplicationBootstrap {
  constructor(modules: ModulesContainer) {
    super(modules, -Infinity);
  }

  async onApplicationBootstrap(): Promise<void> {
    await Promise.all(this.buses.map((bus) => bus.start()));
  }
}
