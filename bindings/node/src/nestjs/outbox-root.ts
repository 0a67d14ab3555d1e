// The options and providers of OutboxModule.forRoot(), which opens a bus of its own unless the application imports one.
import {
  type ConfigurableModuleAsyncOptions,
  ConfigurableModuleBuilder,
  type DynamicModule,
  type InjectionToken,
  type Provider,
} from '@nestjs/common';
import { ModuleRef, ModulesContainer } from '@nestjs/core';
import { invalidArgument } from '../foundation/errors.js';
import { type OptionNames, refuseUnknownOptions } from '../foundation/options.js';
import { Outbox, type OutboxOptions } from '../outbox/outbox.js';
import { type Schedule, Schedules } from '../outbox/schedules.js';
import { type InstallOutboxOptions, type RelayOptions, outboxUrl } from '../relay/relay.js';
import { BUS_OPTIONS, type BusOptions } from '../session/options.js';
import { type PgConfig, connectionStringOf, isPgConfig } from '../session/pg-config.js';
import { providersOf } from './discovery.js';
import { EventBusHealthIndicator } from './event-bus.health.js';
import { EVENT_BUS_OPTIONS, IMPORTED_BUS } from './event-bus.module.js';
import { EventBusService } from './event-bus.service.js';
import { EventBusFirstModule, EventBusLastModule } from './lifecycle.js';
import { MessageHandlers } from './message-handlers.js';

interface OwnOptions extends Pick<OutboxOptions, 'tenant_id' | 'busDestination'> {
  /** The database that your ORM writes to: 'postgresql://…', 'sqlite:PATH', or the configuration object of `pg`. With an imported EventBusModule, the default is its store. */
  store?: string | PgConfig;
  /** The provider that begins the handlers' transactions, such as DataSource, PrismaService or TransactionHost. Required if a method has a transaction. */
  client?: InjectionToken;
  /** False: only a handler's `tx` belongs to its transaction, so every write and enqueue must use it. transaction() has the same option. Default: true. */
  join?: boolean;
  /** The PostgreSQL schema for Trilha's tables; on SQLite their prefix. Default: 'outbox'. */
  schema?: string;
  /** The sender's name, which each message carries. Default: 'app'. */
  origin?: string;
  /**
   * False: the start changes nothing in the database, and health() is 'down' while a handler's route is missing.
   * `routes` adds those of destinations without a @Handle() method. Default: true.
   */
  install?: boolean | Pick<InstallOutboxOptions, 'routes'>;
  /** The settings of the relay, which delivers the messages, or false for an instance that only enqueues. */
  relay?: false | Omit<RelayOptions, 'schema' | 'url'>;
  /** Recurring messages, which the replicas with a relay enqueue. They need the package croner. */
  schedules?: readonly Schedule[];
}

/** It takes the bus's options too, unless the application imports EventBusModule. */
export interface OutboxRootOptions extends Omit<BusOptions, 'store' | 'eventLog'>, OwnOptions {
  /** True: also opens the event log in `store`. Default: false. */
  eventLog?: boolean;
}

/** Nest's usual `imports`, `inject` and `useFactory`, or `useClass` or `useExisting` with a method createOutboxOptions(). */
export type OutboxRootAsyncOptions = ConfigurableModuleAsyncOptions<OutboxRootOptions, 'createOutboxOptions'>;

const OWN_OPTIONS: OptionNames<OwnOptions> = {
  store: true,
  client: true,
  join: true,
  schema: true,
  origin: true,
  tenant_id: true,
  busDestination: true,
  install: true,
  relay: true,
  schedules: true,
};

const { ConfigurableModuleClass, MODULE_OPTIONS_TOKEN: ROOT_OPTIONS } =
  new ConfigurableModuleBuilder<OutboxRootOptions>({ moduleName: 'OutboxRoot' })
    .setFactoryMethodName('createOutboxOptions')
    .build();

const OPTIONAL_BUS = { token: IMPORTED_BUS, optional: true };

function check(options: OutboxRootOptions, modules: ModulesContainer): void {
  refuseUnknownOptions('OutboxModule.forRoot()', options, { ...OWN_OPTIONS, ...BUS_OPTIONS });
  const { install = true, relay = false } = options;
  if (typeof install !== 'boolean') refuseUnknownOptions('install', install, { routes: true });
  if (relay !== false && (typeof relay !== 'object' || 'url' in Object(relay) || 'schema' in Object(relay)))
    throw invalidArgument("relay takes false, or the relay's settings without url and schema");
  if (providersOf(modules).filter(({ token }) => token === ROOT_OPTIONS).length > 1)
    throw invalidArgument('import OutboxModule.forRoot() only once; further outboxes use register()');
}

/** A test replaces this provider, so its application needs no `store`. */
function busOptionsOf(options: OutboxRootOptions, imported: unknown): BusOptions {
  const bus: BusOptions = { ...options };
  for (const name of Object.keys(OWN_OPTIONS)) Reflect.deleteProperty(bus, name);
  const [ignored] = Object.keys(bus);
  if (imported && ignored !== undefined)
    throw invalidArgument(
      `OutboxModule.forRoot() uses the imported EventBusModule: give that module the option ${ignored}`,
    );
  if (!options?.store && (!imported || Object.hasOwn(options, 'store')))
    throw invalidArgument(
      "OutboxModule.forRoot() needs store, the URL of your ORM's database: set the variable that it comes from",
    );
  return { ...bus, eventLog: bus.eventLog ?? false, store: options.store };
}

/** The imported bus supplies the passwords that change. */
function urlOf(store: string | PgConfig): string {
  if (!isPgConfig(store)) return store;
  const { url, password } = connectionStringOf(store);
  if (password === undefined) return url;
  throw invalidArgument(
    'store.password cannot be a function beside an imported EventBusModule: give that module the store',
  );
}

/** The options that register() would take. The installation is MessageHandlers' part. */
function moduleOptionsOf(options: OutboxRootOptions, imported: unknown, modules: ModulesContainer): object {
  check(options, modules);
  const { schema = 'outbox', origin = 'app', tenant_id, busDestination, relay, store } = options;
  return { schema, origin, tenant_id, busDestination, relay, ...(imported && store ? { url: urlOf(store) } : {}) };
}

/** Null if there are none, or if a test has replaced the bus with a mock. */
async function schedulesOf(
  { schedules }: OutboxRootOptions,
  { schema, url }: { schema: string; url?: string },
  bus: EventBusService,
  outbox: Outbox,
): Promise<Schedules | null> {
  if (schedules === undefined || schedules?.length === 0 || !EventBusService.isOpened(bus)) return null;
  const location = { url: outboxUrl(bus.session, url === undefined ? {} : { url }), schema };
  return await Schedules.create(schedules, bus.session, location, outbox);
}

function providers(moduleOptions: InjectionToken): Provider[] {
  return [
    { provide: moduleOptions, inject: [ROOT_OPTIONS, OPTIONAL_BUS, ModulesContainer], useFactory: moduleOptionsOf },
    { provide: EVENT_BUS_OPTIONS, inject: [ROOT_OPTIONS, OPTIONAL_BUS, moduleOptions], useFactory: busOptionsOf },
    {
      provide: EventBusService,
      inject: [EVENT_BUS_OPTIONS, OPTIONAL_BUS, ModulesContainer, moduleOptions],
      useFactory: (options: BusOptions, imported: EventBusService | undefined, modules: ModulesContainer) =>
        imported ?? EventBusService.open(options, modules),
    },
    EventBusHealthIndicator,
    {
      provide: MessageHandlers,
      inject: [ROOT_OPTIONS, moduleOptions, Schedules, EventBusService, ModuleRef, ModulesContainer],
      useFactory: (
        { client, join, install = true, relay }: OutboxRootOptions,
        { schema, url }: { schema: string; url?: string },
        schedules: Schedules | null,
        ...rest: [EventBusService, ModuleRef, ModulesContainer]
      ) => {
        const routes = typeof install === 'object' ? install.routes : undefined;
        const settings = { schema, url, client, join, routes, installs: install !== false, relay, schedules };
        return new MessageHandlers(settings, ...rest);
      },
    },
    { provide: Schedules, inject: [ROOT_OPTIONS, moduleOptions, EventBusService, Outbox], useFactory: schedulesOf },
  ];
}

/** @internal `moduleOptions` is the token of the options that `module`'s own providers read. */
export function rootModule(
  module: DynamicModule['module'],
  moduleOptions: InjectionToken,
  options: OutboxRootAsyncOptions,
): DynamicModule {
  const configured = ConfigurableModuleClass.registerAsync(options);
  return {
    module,
    global: true,
    imports: [...(configured.imports ?? []), EventBusFirstModule, EventBusLastModule],
    providers: [...(configured.providers ?? []), ...providers(moduleOptions)],
    exports: [EventBusService, EventBusHealthIndicator],
  };
}
