import {
  ConfigurableModuleBuilder,
  type ConfigurableModuleCls,
  type DynamicModule,
  Inject,
  Injectable,
  Module,
  type OnApplicationBootstrap,
  Optional,
} from '@nestjs/common';
import { ModulesContainer } from '@nestjs/core';
import { completionOf } from '../handlers/completion.js';
import { noteOutbox } from '../console/outboxes.js';
import { invalidArgument } from '../foundation/errors.js';
import { type OptionNames, refuseUnknownOptions } from '../session/native.js';
import { whenDatabaseAnswers } from '../nestjs/database-wait.js';
import { declaring } from '../nestjs/decorators.js';
import { handlersOfClasses, handlersOfValues, ofKind, providersOf } from '../nestjs/discovery.js';
import { EventBusService } from '../nestjs/event-bus.service.js';
import { MessageHandlers } from '../nestjs/message-handlers.js';
import { type OutboxRootAsyncOptions, type OutboxRootOptions, rootModule } from '../nestjs/outbox-root.js';
import {
  type InstallOutboxOptions,
  type OutboxHandler,
  type OutboxLocation,
  type Relay,
  type RelayOptions,
  RunningRelay,
  outboxUrl,
} from '../relay/relay.js';
import type { RunningDelivery } from '../handlers/running-delivery.js';
import { sqliteFileOf } from '../foundation/sqlite-lock.js';
import { within } from '../foundation/timers.js';
import { Outbox, type OutboxOptions } from './outbox.js';
import { guardPool } from './pg-guard.js';
import { isClient, warnIfUnreachable, warnOfOtherDatabase } from './reachability.js';
import { withoutData } from './handler-transaction.js';

export * from './index.js';
export { Handle, type HandleOptions } from '../nestjs/handle.js';
export type { OutboxRootAsyncOptions, OutboxRootOptions };

export interface OutboxModuleOptions extends OutboxOptions {
  /** The database that has the outbox, which is the one that your ORM writes to. Default: the bus's store. */
  url?: string;
  /** Create or upgrade the outbox at startup, and add these routes. Default: it must exist. */
  install?: Pick<InstallOutboxOptions, 'routes'>;
  /** The relay's settings, or false for an instance that only enqueues. */
  relay?: false | Omit<RelayOptions, 'schema' | 'url'>;
}

const ROUTE_CHECK_WAIT_MS = 2000;
const OPTIONS: OptionNames<OutboxModuleOptions> = {
  schema: true,
  origin: true,
  tenant_id: true,
  busDestination: true,
  url: true,
  install: true,
  relay: true,
};

export interface OnOutboxMessageOptions {
  /** With several outboxes, the schema of the one whose destination this is. */
  schema?: string;
  /** The time limit of each call. Default: the relay's. */
  timeoutMs?: number;
}

/** Makes a provider's method the handler of a destination; repeat it for more. With several outboxes, `schema` says whose. */
export const OnOutboxMessage = (
  destination: string,
  schemaOrOptions?: string | OnOutboxMessageOptions,
): MethodDecorator => {
  if (typeof destination !== 'string') throw invalidArgument("@OnOutboxMessage() takes a destination's name");
  const options = typeof schemaOrOptions === 'string' ? { schema: schemaOrOptions } : (schemaOrOptions ?? {});
  refuseUnknownOptions('@OnOutboxMessage()', options, { schema: true, timeoutMs: true });
  return declaring('OnOutboxMessage', {
    kind: 'outbox',
    destination,
    schema: options.schema,
    timeoutMs: options.timeoutMs,
  });
};

const { ConfigurableModuleClass, MODULE_OPTIONS_TOKEN } = new ConfigurableModuleBuilder<OutboxModuleOptions>({
  moduleName: 'Outbox',
})
  .setFactoryMethodName('createOutboxOptions')
  .setExtras({ isGlobal: false }, (definition, { isGlobal }) => ({ ...definition, global: isGlobal }))
  .build();
// Annotated, because TypeScript before 5.3 cannot parse the type that would be inferred.
/** Provides register() and registerAsync(). */
const Base: ConfigurableModuleCls<
  OutboxModuleOptions,
  'register',
  'createOutboxOptions',
  {
    /** Lets every module inject this Outbox without importing its module. Default: false. */
    isGlobal: boolean;
  }
> = ConfigurableModuleClass;

/** Keeps the difference between a `url` that is absent and one that is undefined. */
function locationOf(options: OutboxModuleOptions): Pick<OutboxLocation, 'url'> {
  return Object.hasOwn(options, 'url') ? { url: options.url } : {};
}

/** A relay's own url applies when the module has none. */
function urlOf(options: OutboxModuleOptions, { session }: EventBusService): string {
  const { url } = (options.relay || {}) as RelayOptions;
  return outboxUrl(session, { ...(url ? { url } : {}), ...locationOf(options) });
}

function attach(outbox: Outbox, options: OutboxModuleOptions, bus: EventBusService): void {
  const { session, declared } = bus;
  const url = urlOf(options, bus);
  declared.outboxSchemas.add(options.schema);
  noteOutbox(session, url, options.schema);
  outbox.attach(bus, { url, busDestination: (options.relay || undefined)?.busDestination });
  outbox.testNow = () => session.test.now?.();
  for (const part of ['install', 'relay'] as const) {
    for (const name of ['url', 'schema'] as const) {
      const inner = (options[part] as OutboxLocation | undefined)?.[name];
      if (inner !== undefined && name in options && inner !== options[name])
        throw invalidArgument(`OutboxModule's ${name} and ${part}.${name} differ: remove the second`);
    }
  }
  if (options.relay === false) return;
  declared.expectRelay(options.schema);
  const file = sqliteFileOf(url);
  outbox.checkDialect = (dialect) => {
    if ((dialect === 'sqlite') !== (file !== undefined))
      warnOfOtherDatabase(session, options.schema, file, dialect === 'sqlite' ? 'SQLite' : 'PostgreSQL');
  };
}

async function createOutbox(options: OutboxModuleOptions, bus: EventBusService): Promise<Outbox> {
  refuseUnknownOptions('OutboxModule', options, OPTIONS);
  const { schema, origin, tenant_id, busDestination, install } = options;
  const outbox = new Outbox({ schema, origin, tenant_id, busDestination });
  if (EventBusService.isOpened(bus)) attach(outbox, options, bus);
  if (install) {
    await whenDatabaseAnswers(
      () => bus.installOutbox({ ...install, ...locationOf(options), schema }),
      (line) => bus.session.log(line),
    );
  }
  return outbox;
}

/** The stored error quotes no data. The log and onHandlerError get the original's class and place. */
function withoutDataInErrors(handler: OutboxHandler): OutboxHandler {
  const call: (...values: Parameters<OutboxHandler>) => Promise<void> = async (envelope, delivery) => {
    try {
      await completionOf(handler(envelope, delivery), delivery);
    } catch (error) {
      (delivery as RunningDelivery).reportFailure(error);
      throw error;
    }
  };
  const safe: OutboxHandler = (envelope, delivery) => withoutData(call(envelope, delivery));
  return Object.defineProperty(safe, 'name', { value: handler.name });
}

/** Starts the relay when all providers are initialised. EventBusService drains it at shutdown. */
@Injectable()
class RelayStarter implements OnApplicationBootstrap {
  private starting: Promise<void> | undefined;

  constructor(
    @Inject(MODULE_OPTIONS_TOKEN) private readonly options: OutboxModuleOptions,
    private readonly outbox: Outbox,
    private readonly bus: EventBusService,
    private readonly modules: ModulesContainer,
    /** Only under forRoot(). */
    @Optional() private readonly methods?: MessageHandlers,
  ) {}

  /** A hybrid application can run the hook twice. */
  onApplicationBootstrap(): Promise<void> {
    return (this.starting ??= this.bootstrap());
  }

  private async bootstrap(): Promise<void> {
    const { relay } = this.options;
    for (const { instance } of providersOf(this.modules)) if (isClient(instance)) guardPool(instance);
    await within(ROUTE_CHECK_WAIT_MS, this.checkClients());
    if (relay === false) return;
    const handlers = new Map(Object.entries(relay?.handlers ?? {}));
    const timeoutsMs = { ...relay?.timeoutsMs };
    const typed = this.methods?.relayHandlers(withoutDataInErrors) ?? new Map<string, OutboxHandler>();
    for (const [destination, handler, timeoutMs] of this.decoratedHandlers()) {
      if (handlers.has(destination))
        throw invalidArgument(`the destination '${destination}' has two handlers: route the type to two destinations`);
      handlers.set(destination, withoutDataInErrors(handler));
      if (timeoutMs !== undefined) timeoutsMs[destination] = timeoutMs;
    }
    for (const [destination, handler] of typed) {
      if (handlers.has(destination))
        throw invalidArgument(
          `'${destination}' has @Handle() methods and another handler: convert all of that destination's types at once`,
        );
      handlers.set(destination, handler);
    }
    if (
      handlers.size === 0 &&
      !relay?.retention &&
      (relay?.busDestination ?? this.options.busDestination) === undefined
    ) {
      if (this.methods !== undefined) return this.noteStart(); // this process imports no handlers
      throw invalidArgument(
        'the relay has no destination: add an @OnOutboxMessage() method or relay.busDestination, or set relay: false',
      );
    }
    const running = this.start({
      ...relay,
      ...locationOf(this.options),
      handlers: Object.fromEntries(handlers),
      timeoutsMs,
    });
    this.noteStart();
    // An outbox that is unreachable must not delay the start.
    if (running instanceof RunningRelay) await within(ROUTE_CHECK_WAIT_MS, running.warnOfUnmatchedRoutes());
  }

  private noteStart(): void {
    if (EventBusService.isOpened(this.bus)) this.bus.declared.unstartedRelays.delete(this.options.schema);
  }

  /** A relay that restarts refuses a malformed url at once. By default, that fails only the relay and its health. */
  private start(options: RelayOptions): Relay {
    try {
      return this.outbox.startRelay(this.bus, { ...options, restart: options.restart ?? true });
    } catch {
      return this.outbox.startRelay(this.bus, options); // throws any other error again
    }
  }

  /** An instance that neither installs nor relays needs no url. */
  private async checkClients(): Promise<void> {
    const { options, bus } = this;
    if (!EventBusService.isOpened(bus) || (options.relay === false && !options.install && !this.methods)) return;
    const providers = providersOf(this.modules).map(({ instance }): unknown => instance);
    await warnIfUnreachable(bus.session, urlOf(options, bus), options.schema, providers);
  }

  private decoratedHandlers(): [string, OutboxHandler, number | undefined][] {
    const { schema } = this.options;
    return ofKind('outbox', [...handlersOfClasses(this.modules), ...handlersOfValues(this.modules)])
      .filter(({ declaration }) => (declaration.schema ?? schema) === schema)
      .map(({ declaration, handler }) => [declaration.destination, handler as OutboxHandler, declaration.timeoutMs]);
  }
}

/**
 * Provides Outbox and runs its relay. Import it once, with forRoot() or forRootAsync().
 *
 * register() and registerAsync() serve several outboxes, and need EventBusModule.
 */
@Module({
  providers: [
    { provide: Outbox, inject: [MODULE_OPTIONS_TOKEN, EventBusService], useFactory: createOutbox },
    RelayStarter,
  ],
  exports: [Outbox],
})
export class OutboxModule extends Base {
  /**
   * Installs the outbox, and adds the routes of the @Handle() methods. Every module can then inject Outbox,
   * EventBusService and EventBusHealthIndicator. It never changes the routes of other names.
   *
   * In a module of `@nestjs/testing`, a message class without a method or a route goes to 'unhandled-in-test', which
   * drops its messages. Closing the module removes those routes, and after a killed test the next start does.
   */
  static forRoot(options: OutboxRootOptions): DynamicModule {
    return this.forRootAsync({ useFactory: () => options });
  }

  /** The same with options from other providers, such as ConfigService. */
  static forRootAsync(options: OutboxRootAsyncOptions): DynamicModule {
    return rootModule(this, MODULE_OPTIONS_TOKEN, options);
  }
}
