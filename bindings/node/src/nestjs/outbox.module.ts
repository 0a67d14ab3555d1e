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
import { guardPoolOf } from '../client/database.js';
import { invalidArgument } from '../foundation/errors.js';
import { type OptionNames, refuseUnknownOptions } from '../foundation/options.js';
import { sqliteFileOf } from '../foundation/sqlite-lock.js';
import { within } from '../foundation/timers.js';
import { Outbox, type OutboxOptions } from '../outbox/outbox.js';
import { Schedules } from '../outbox/schedules.js';
import { noteOutbox } from '../relay/outboxes.js';
import { type HandlerLimits, LIMITS, limitsIn } from '../relay/relay-limits.js';
import {
  BUILD,
  type InstallOutboxOptions,
  type OutboxHandler,
  type OutboxLocation,
  type Relay,
  type RelayOptions,
  RunningRelay,
  outboxUrl,
} from '../relay/relay.js';
import { installedRoutes, warnOfUndeclaredRoutes } from '../relay/routes.js';
import { checkSchemaTools, clientsOf, warnIfUnreachable, warnOfOtherDatabase } from './database-clients.js';
import { whenDatabaseAnswers } from './database-wait.js';
import { declaring } from './decorators.js';
import { itemsOfRoutes, methodsOfOutbox, withoutDataInErrors } from './destination-handlers.js';
import { EventBusService } from './event-bus.service.js';
import { type HandlerHistoryOptions, historyOf } from './handler-history.js';
import { MessageHandlers } from './message-handlers.js';
import { OUTBOX_WAIT_MS, OutboxDeclaration } from './outbox-declaration.js';
import { type OutboxRootAsyncOptions, type OutboxRootOptions, rootModule } from './outbox-root.js';
import type { RelayItem } from './placement.js';

export * from '../outbox/index.js';
export { Handle, type HandleOptions } from './handle.js';
export type { Schedule } from '../outbox/schedules.js';
export type { HandlerHistoryOptions, OutboxRootAsyncOptions, OutboxRootOptions };

export interface OutboxModuleOptions extends OutboxOptions {
  /** The database that has the outbox, which is the one that your ORM writes to. Default: the bus's store. */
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
  busDestination: true,
  url: true,
  install: true,
  relay: true,
};

/** `formerly` and `from` apply to the types that the module's `install.routes` sends to the destination. */
export interface OnOutboxMessageOptions extends HandlerHistoryOptions, HandlerLimits {
  /** With several outboxes, the schema of the one whose destination this is. */
  schema?: string;
}

/** Makes a provider's method the handler of a destination; repeat it for more. With several outboxes, `schema` says whose. */
export const OnOutboxMessage = (
  destination: string,
  schemaOrOptions?: string | OnOutboxMessageOptions,
): MethodDecorator => {
  if (typeof destination !== 'string') throw invalidArgument("@OnOutboxMessage() takes a destination's name");
  const options: OnOutboxMessageOptions =
    typeof schemaOrOptions === 'string' ? { schema: schemaOrOptions } : (schemaOrOptions ?? {});
  refuseUnknownOptions('@OnOutboxMessage()', options, { schema: true, ...LIMITS, formerly: true, from: true });
  return declaring('OnOutboxMessage', {
    kind: 'outbox',
    destination,
    schema: options.schema,
    limits: limitsIn(options),
    history: historyOf(destination, options),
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

/** Of the modules that register() has given `install.routes`. */
const declarations = new WeakMap<OutboxModuleOptions, OutboxDeclaration>();

function itemsOf({ schema, install, relay }: OutboxModuleOptions, modules: ModulesContainer): RelayItem[] {
  return itemsOfRoutes(installedRoutes(install?.routes), methodsOfOutbox(modules, schema), relay);
}

async function install(options: OutboxModuleOptions, bus: EventBusService, modules: ModulesContainer): Promise<void> {
  const given: InstallOutboxOptions = { ...options.install, ...locationOf(options), schema: options.schema };
  if (!EventBusService.isOpened(bus)) return await (bus as EventBusService).installOutbox(given); // a test's mock
  const { session, declared } = bus;
  const { routes, ...location } = given;
  const items = itemsOf(options, modules);
  await whenDatabaseAnswers(
    () => bus.installOutbox(location),
    (line) => session.log(line),
  );
  if (!routes) return;
  const outbox = { url: outboxUrl(session, location), schema: options.schema };
  const settings = { installs: true, relays: options.relay !== false, inTest: declared.inTest };
  const declaration = new OutboxDeclaration(session, { ...location, ...outbox }, settings);
  declarations.set(options, declaration);
  await warnOfUndeclaredRoutes(session, outbox, (await declaration.prepare(items)) ?? []);
}

async function createOutbox(
  options: OutboxModuleOptions,
  bus: EventBusService,
  modules: ModulesContainer,
): Promise<Outbox> {
  refuseUnknownOptions('OutboxModule', options, OPTIONS);
  const { schema, origin, tenant_id, busDestination } = options;
  const outbox = new Outbox({ schema, origin, tenant_id, busDestination });
  outbox.onNoRoute = (type) => `add { '${type}': 'DESTINATION' } to the install.routes of its OutboxModule`;
  if (EventBusService.isOpened(bus)) attach(outbox, options, bus);
  if (options.install) await install(options, bus, modules);
  return outbox;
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
    @Optional() private readonly schedules?: Schedules,
  ) {
    if (methods && outbox instanceof Outbox) outbox.onNoRoute = (type) => methods.noteUnrouted(type);
  }

  /** A hybrid application can run the hook twice. */
  onApplicationBootstrap(): Promise<void> {
    return (this.starting ??= this.bootstrap());
  }

  private async bootstrap(): Promise<void> {
    const { relay } = this.options;
    clientsOf(this.modules).forEach(guardPoolOf);
    await within(OUTBOX_WAIT_MS, this.checkClients());
    if (relay === false) return;
    await within(OUTBOX_WAIT_MS, this.checkLedger());
    const items = this.methods?.items ?? itemsOf(this.options, this.modules);
    const options = { ...relay, ...locationOf(this.options), ...this.destinationHandlers(items) };
    const hasDestination =
      Object.keys(options.handlers).length > 0 ||
      items.some(({ role }) => role !== 'route') ||
      (relay?.busDestination ?? this.options.busDestination) !== undefined;
    const schedules = this.schedules && !this.bus.declared.inTest ? this.schedules : undefined;
    if (schedules && !hasDestination)
      throw invalidArgument(
        'schedules run beside a relay, and this process has no handler: give them to forRoot() in the process that has the @Handle() methods, and remove them here or set relay: false',
      );
    if (!hasDestination && !relay?.retention) {
      if (this.methods !== undefined) return this.noteStart(); // this process imports no handlers
      throw invalidArgument(
        'the relay has no destination: add an @OnOutboxMessage() method or relay.busDestination, or set relay: false',
      );
    }
    const start = (complete: RelayOptions): RunningRelay => {
      const started = this.start(complete) as RunningRelay;
      if (BUILD in complete) schedules?.runBeside(started);
      return started;
    };
    const declaration = this.methods?.declaration ?? declarations.get(this.options);
    const running = declaration ? await declaration.startRelay(options, items, start) : start(options);
    this.noteStart();
    // An outbox that is unreachable must not delay the start.
    if (running instanceof RunningRelay) await within(OUTBOX_WAIT_MS, running.warnOfUnmatchedRoutes());
  }

  private destinationHandlers(items: RelayItem[]): Required<Pick<RelayOptions, 'handlers' | 'limits'>> {
    const relay = this.options.relay || undefined;
    const handlers = new Map(Object.entries(relay?.handlers ?? {}));
    const limits = { ...relay?.limits };
    for (const { declaration, handler } of methodsOfOutbox(this.modules, this.options.schema)) {
      const { destination, history } = declaration;
      if (handlers.has(destination))
        throw invalidArgument(`the destination '${destination}' has two handlers: route the type to two destinations`);
      const isKnown = !EventBusService.isOpened(this.bus) || items.some(({ name }) => name === destination);
      if ((history.formerly ?? history.from) !== undefined && !isKnown)
        throw invalidArgument(
          `${handler.name} has formerly or from, which need its types: route them to '${destination}' in the module's install.routes`,
        );
      handlers.set(destination, withoutDataInErrors(handler as OutboxHandler));
      limits[destination] = { ...limits[destination], ...declaration.limits };
    }
    this.methods?.complete(handlers);
    return { handlers: Object.fromEntries(handlers), limits };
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

  /** A bus with a log has checked its erasure ledger when it opened. */
  private async checkLedger(): Promise<void> {
    const { options, bus } = this;
    if (!EventBusService.isOpened(bus)) return;
    const erasures = bus.session.erasures();
    if (erasures) await bus.session.job('checkLedger', { url: urlOf(options, bus), erasures });
  }

  /** An instance that neither installs nor relays needs no url. */
  private async checkClients(): Promise<void> {
    const { options, bus } = this;
    if (!EventBusService.isOpened(bus) || (options.relay === false && !options.install && !this.methods)) return;
    if (!this.methods) checkSchemaTools(this.modules, bus.session, urlOf(options, bus), options.schema);
    await warnIfUnreachable(bus.session, urlOf(options, bus), options.schema, clientsOf(this.modules));
  }
}

/**
 * Provides Outbox and runs its relay. Import it once, with forRoot() or forRootAsync().
 *
 * register() and registerAsync() serve several outboxes, and need EventBusModule.
 */
@Module({
  providers: [
    { provide: Outbox, inject: [MODULE_OPTIONS_TOKEN, EventBusService, ModulesContainer], useFactory: createOutbox },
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
