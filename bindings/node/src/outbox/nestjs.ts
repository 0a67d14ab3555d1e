import {
  ConfigurableModuleBuilder, Inject, Injectable, Module, type OnApplicationBootstrap, SetMetadata,
} from '@nestjs/common';
import { DiscoveryModule, DiscoveryService, MetadataScanner, Reflector } from '@nestjs/core';
import { invalidArgument } from '../errors.js';
import { type OptionNames, refuseUnknownOptions } from '../native.js';
import { EventBusService } from '../nestjs/event-bus.service.js';
import type { InstallOutboxOptions, OutboxHandler, RelayOptions } from '../relay.js';
import { Outbox, type OutboxOptions } from './outbox.js';
import { withoutData } from './transaction.js';

export * from './index.js';

export interface OutboxModuleOptions extends OutboxOptions {
  /** The database that has the outbox. Default: the bus's store. */
  url?: string;
  /** Create or upgrade the outbox at startup, and add these routes. Default: it must exist. */
  install?: Pick<InstallOutboxOptions, 'routes'>;
  /** The relay's settings, or false for an instance that only enqueues. */
  relay?: false | Omit<RelayOptions, 'schema' | 'url'>;
}

const OPTIONS: OptionNames<OutboxModuleOptions> = { schema: true, origin: true, tenant_id: true, url: true, install: true, relay: true };
const DESTINATION = 'trilha:outbox-destination';

/** Makes a provider's method the handler of a destination. With several outboxes, `schema` says whose. */
export const OnOutboxMessage = (destination: string, schema?: string): MethodDecorator => SetMetadata(DESTINATION, { destination, schema });

const { ConfigurableModuleClass, MODULE_OPTIONS_TOKEN } = new ConfigurableModuleBuilder<OutboxModuleOptions>({ moduleName: 'Outbox' })
  .setFactoryMethodName('createOutboxOptions')
  .setExtras({ isGlobal: false }, (definition, { isGlobal }) => ({ ...definition, global: isGlobal }))
  .build();

async function createOutbox(options: OutboxModuleOptions, bus: EventBusService): Promise<Outbox> {
  refuseUnknownOptions('OutboxModule', options, OPTIONS);
  const { schema, origin, tenant_id, url, install } = options;
  const outbox = new Outbox({ schema, origin, tenant_id });
  if (install) await bus.installOutbox({ ...install, url, schema });
  return outbox;
}

/** Starts the relay when all providers are initialised. EventBusService drains it at shutdown. */
@Injectable()
class RelayStarter implements OnApplicationBootstrap {
  constructor(
    @Inject(MODULE_OPTIONS_TOKEN) private readonly options: OutboxModuleOptions,
    private readonly outbox: Outbox,
    private readonly bus: EventBusService,
    private readonly discovery: DiscoveryService,
  ) {}

  onApplicationBootstrap(): void {
    const { relay, url } = this.options;
    if (relay === false) return;
    const handlers = new Map(Object.entries(relay?.handlers ?? {}));
    for (const [destination, handler] of this.#decoratedHandlers()) {
      if (handlers.has(destination)) throw invalidArgument(`the destination '${destination}' has two handlers: route the type to two destinations`);
      handlers.set(destination, (envelope, delivery) => withoutData((async () => handler(envelope, delivery))()));
    }
    if (handlers.size === 0 && relay?.busDestination === undefined) {
      throw invalidArgument('the relay has no destination: add an @OnOutboxMessage() method or relay.busDestination, or set relay: false');
    }
    this.outbox.startRelay(this.bus, { ...relay, url, handlers: Object.fromEntries(handlers) });
  }

  * #decoratedHandlers(): Generator<[string, OutboxHandler]> {
    const scanner = new MetadataScanner();
    const reflector = new Reflector();
    const seen = new Set<unknown>();
    for (const wrapper of [...this.discovery.getProviders(), ...this.discovery.getControllers()]) {
      const instance = wrapper.instance as Record<string, OutboxHandler> | null | undefined;
      if (typeof instance !== 'object' || instance === null || seen.has(instance)) continue;
      seen.add(instance);
      const prototype = Object.getPrototypeOf(instance) as Record<string, OutboxHandler> | null;
      for (const name of scanner.getAllMethodNames(prototype)) {
        const target = prototype && reflector.get<{ destination: string; schema?: string } | undefined>(DESTINATION, prototype[name]);
        if (!target || (target.schema ?? this.options.schema) !== this.options.schema) continue;
        if (!wrapper.isDependencyTreeStatic() || wrapper.isTransient) {
          throw invalidArgument(`the handler of '${target.destination}' must belong to a singleton provider`);
        }
        yield [target.destination, instance[name].bind(instance)];
      }
    }
  }
}

/** Provides Outbox and runs its relay. Import it with register() or registerAsync(), once for each outbox. It needs EventBusModule. */
@Module({
  imports: [DiscoveryModule],
  providers: [{ provide: Outbox, inject: [MODULE_OPTIONS_TOKEN, EventBusService], useFactory: createOutbox }, RelayStarter],
  exports: [Outbox],
})
export class OutboxModule extends ConfigurableModuleClass {}
