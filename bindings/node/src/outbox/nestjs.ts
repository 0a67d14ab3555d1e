import {
  ConfigurableModuleBuilder,
  Inject,
  Injectable,
  Module,
  type OnApplicationBootstrap,
  SetMetadata,
} from '@nestjs/common';
import { DiscoveryModule, DiscoveryService, MetadataScanner, Reflector } from '@nestjs/core';
import { invalidArgument } from '../errors.js';
import { type OptionNames, refuseUnknownOptions } from '../native.js';
import { EventBusService } from '../nestjs/event-bus.service.js';
import { completionOf } from '../completion.js';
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

const OPTIONS: OptionNames<OutboxModuleOptions> = {
  schema: true,
  origin: true,
  tenant_id: true,
  url: true,
  install: true,
  relay: true,
};
const DESTINATION = 'trilha:outbox-destination';

interface Target {
  destination: string;
  schema?: string;
}

function targetsOf(method: unknown): Target[] {
  return new Reflector().get<Target[] | undefined>(DESTINATION, method as () => void) ?? [];
}

/** Makes a provider's method the handler of a destination; repeat it for more. With several outboxes, `schema` says whose. */
export const OnOutboxMessage =
  (destination: string, schema?: string): MethodDecorator =>
  (target, name, descriptor) =>
    SetMetadata(DESTINATION, [...targetsOf(descriptor.value), { destination, schema }])(target, name, descriptor);

const { ConfigurableModuleClass, MODULE_OPTIONS_TOKEN } = new ConfigurableModuleBuilder<OutboxModuleOptions>({
  moduleName: 'Outbox',
})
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
      if (handlers.has(destination))
        throw invalidArgument(`the destination '${destination}' has two handlers: route the type to two destinations`);
      handlers.set(destination, (envelope, delivery) =>
        withoutData((async () => completionOf(handler(envelope, delivery), delivery))()),
      );
    }
    if (handlers.size === 0 && relay?.busDestination === undefined) {
      throw invalidArgument(
        'the relay has no destination: add an @OnOutboxMessage() method or relay.busDestination, or set relay: false',
      );
    }
    this.outbox.startRelay(this.bus, { ...relay, url, handlers: Object.fromEntries(handlers) });
  }

  *#decoratedHandlers(): Generator<[string, OutboxHandler]> {
    const scanner = new MetadataScanner();
    const seen = new Set<unknown>();
    for (const wrapper of [...this.discovery.getProviders(), ...this.discovery.getControllers()]) {
      const instance = wrapper.instance as Record<string, OutboxHandler> | null | undefined;
      if (typeof instance !== 'object' || instance === null || seen.has(instance)) continue;
      seen.add(instance);
      const prototype = Object.getPrototypeOf(instance) as Record<string, OutboxHandler> | null;
      for (const name of scanner.getAllMethodNames(prototype)) {
        for (const { destination, schema } of prototype === null ? [] : targetsOf(prototype[name])) {
          if ((schema ?? this.options.schema) !== this.options.schema) continue;
          if (!wrapper.isDependencyTreeStatic() || wrapper.isTransient) {
            throw invalidArgument(`the handler of '${destination}' must belong to a singleton provider`);
          }
          yield [destination, instance[name].bind(instance)];
        }
      }
    }
  }
}

/** Provides Outbox and runs its relay. Import it with register() or registerAsync(), once for each outbox. It needs EventBusModule. */
@Module({
  imports: [DiscoveryModule],
  providers: [
    { provide: Outbox, inject: [MODULE_OPTIONS_TOKEN, EventBusService], useFactory: createOutbox },
    RelayStarter,
  ],
  exports: [Outbox],
})
export class OutboxModule extends ConfigurableModuleClass {}
