// Turns an application's @Handle() methods into routes and into its relay's handlers.
import type { InjectionToken } from '@nestjs/common';
import type { ModuleRef, ModulesContainer } from '@nestjs/core';
import { checkBegin } from '../client/begin.js';
import { majorOf } from '../foundation/dto.js';
import { type TrilhaError, invalidArgument } from '../foundation/errors.js';
import { within } from '../foundation/timers.js';
import { Inbox } from '../outbox/inbox.js';
import { refuseSharedType } from '../outbox/message.js';
import type { Schedules } from '../outbox/schedules.js';
import { limitsIn } from '../relay/relay-limits.js';
import { type OutboxHandler, type RelayOptions, outboxUrl } from '../relay/relay.js';
import { type Route, routeCommand, routesOf, storedRoutes } from '../relay/routes.js';
import { sharedConsumerError } from '../relay/shared-consumers.js';
import type { KnownOutbox, Session } from '../session/session.js';
import { hasMockMethod } from '../testing/mock-transaction.js';
import { checkSchemaTools } from './database-clients.js';
import { whenDatabaseAnswers } from './database-wait.js';
import { itemsOfRoutes, withoutDataInErrors } from './destination-handlers.js';
import { type DeclaredHandler, ofKind } from './discovery.js';
import { EventBusService } from './event-bus.service.js';
import { OUTBOX_WAIT_MS, OutboxDeclaration } from './outbox-declaration.js';
import type { RelayItem } from './placement.js';
import { UNHANDLED_IN_TEST, dropOnly, droppingHandler, stopDropping, typesBeyond } from './test-routes.js';
import { UnroutedTypes, routeRemedy } from './unrouted-types.js';
import { UnrunSchedules } from './unrun-schedules.js';

const TEST_CLEANUP_WAIT_MS = 10_000;

type Method = DeclaredHandler<'message'>;

const majorOfMethod = ({ declaration }: Method): string => majorOf(declaration.message.version);
const routeOptionsOf = ({ declaration: { retired, history } }: Method): string => JSON.stringify([!!retired, history]);

/** @internal */
export interface HandlerSettings {
  schema: string;
  url?: string;
  client: InjectionToken | undefined;
  join: boolean | undefined;
  installs: boolean;
  relay: false | RelayOptions | undefined;
  /** Those of `install.routes`. */
  routes: Record<string, string | readonly string[]> | undefined;
  schedules: Schedules | null;
}

/** @internal */
export class MessageHandlers {
  /** By destination, and then by type: one for each major version, the lowest first. */
  private readonly methods = new Map<string, Map<string, Method[]>>();
  /** Undefined when a test has replaced the bus with a mock. */
  private readonly bus: EventBusService | undefined;
  private client: object | undefined;
  private dropped: string[] = [];
  private unrouted: UnroutedTypes | undefined;
  declaration: OutboxDeclaration | undefined;
  items: RelayItem[] = [];

  constructor(
    private readonly settings: HandlerSettings,
    bus: EventBusService,
    private readonly providers: ModuleRef,
    private readonly modules: ModulesContainer,
  ) {
    if (!EventBusService.isOpened(bus)) return;
    this.bus = bus;
    let prepared: Promise<void> | undefined; // a hybrid application can run the hooks twice
    bus.declared.prepareOutbox = () => (prepared ??= this.prepare(bus));
  }

  /**
   * Runs when all providers exist, and before their onModuleInit(). Any earlier, an installation on SQLite would make
   * the ORM's own migrations fail with a locked file.
   */
  private async prepare({ session, declared }: EventBusService): Promise<void> {
    this.add(ofKind('message', declared.all));
    this.checkConsumers();
    this.checkTransactions();
    const { schema, installs, relay, routes } = this.settings;
    const { inTest } = declared;
    const outbox = this.outbox(session);
    checkSchemaTools(this.modules, session, outbox.url, schema);
    const others = ofKind('outbox', declared.all).filter(
      ({ declaration }) => (declaration.schema ?? schema) === schema,
    );
    this.items = [
      ...this.byType().map((methods) => this.itemOf(methods)),
      ...itemsOfRoutes(routesOf(routes), others, relay),
    ];
    const schedules = inTest ? null : this.settings.schedules;
    const declaration = new OutboxDeclaration(session, outbox, {
      installs,
      relays: relay !== false,
      inTest,
      schedules: relay === false ? undefined : schedules?.declared(),
    });
    if (relay === false && schedules) declared.unrunSchedules = new UnrunSchedules(session, outbox, schedules.names);
    this.declaration = declaration;
    declared.unroutedTypes = this.unrouted = new UnroutedTypes(session, outbox, routeRemedy(installs, schema));
    if (!inTest && (relay === false || this.methods.size === 0)) this.unrouted.watchLoadedTypes();
    declared.whyNotReady = () => declaration.whyNotReady();
    if (installs) return await this.install(session, outbox, declaration);
    const known = await declaration.prepare(this.items);
    if (known === undefined || this.methods.size === 0) return;
    const stored = await within(
      OUTBOX_WAIT_MS,
      storedRoutes(session, outbox).catch(() => []),
    );
    this.warnOfUnhandledRoutes(session, stored ?? [], known);
  }

  private async install(session: Session, outbox: KnownOutbox, declaration: OutboxDeclaration): Promise<void> {
    const { declared } = this.bus as EventBusService;
    await whenDatabaseAnswers(
      () => session.job('installOutbox', outbox),
      (line) => session.log(line),
    );
    session.addOutbox(outbox.url, outbox.schema);
    const known = await declaration.prepare(this.items);
    // A login that may only enqueue cannot read the routes.
    const stored = await storedRoutes(session, outbox).catch((error: TrilhaError) => {
      if (error.kind !== 'denied') throw error;
      return [];
    });
    this.warnOfUnhandledRoutes(session, stored, known ?? []);
    if (declared.inTest) this.dropped = typesBeyond(this.items.map(({ type }) => type));
    await dropOnly(session, outbox, this.dropped, stored);
    let removed: Promise<unknown> | undefined;
    declared.leaveOutbox = () =>
      (removed ??= within(TEST_CLEANUP_WAIT_MS, stopDropping(session, outbox, this.dropped)));
  }

  private warnOfUnhandledRoutes(session: Session, stored: Route[], known: Route[]): void {
    for (const [pattern, destination] of stored) {
      if (!this.methods.has(destination) || known.some(([type, name]) => type === pattern && name === destination))
        continue;
      const problem = pattern.endsWith('*')
        ? `where a type without a method would block its aggregate. Its methods have their own routes, so run ${routeCommand('--remove ', [pattern, destination], this.settings.schema)}`
        : 'which has no method for it here, so such messages block their aggregates. Unless a newer release has the method, restore it with { retired: true }';
      const message = `${pattern} is routed to '${destination}', ${problem}`;
      session.warnOnce('outbox.route_unhandled', message, { pattern, destination });
    }
  }

  /** Call it when an enqueue has failed with NO_ROUTE. Returns the remedy. */
  noteUnrouted(type: string): string {
    this.unrouted?.noteRefused(type);
    return routeRemedy(this.settings.installs, this.settings.schema);
  }

  private outbox(session: Session): KnownOutbox {
    const { url, schema } = this.settings;
    return { url: outboxUrl(session, url === undefined ? {} : { url }), schema };
  }

  private byType(): Method[][] {
    return [...this.methods.values()].flatMap((types) => [...types.values()]);
  }

  private all(): Method[] {
    return this.byType().flat();
  }

  private add(found: Method[]): void {
    for (const method of found) {
      const { destination, message } = method.declaration;
      refuseSharedType(message);
      const types = this.methods.get(destination) ?? new Map<string, Method[]>();
      const versions = types.get(message.type) ?? [];
      const { name } = method.handler;
      const other = versions.find((each) => majorOfMethod(each) === majorOfMethod(method))?.handler.name;
      if (other === name)
        throw invalidArgument(`${name} handles ${message.type} twice: provide its class in one module, and export it`);
      if (other !== undefined)
        throw invalidArgument(
          `${other} and ${name} both handle ${message.type} as '${destination}': give one another name, or let one method do both`,
        );
      if (versions.length > 0 && routeOptionsOf(versions[0]) !== routeOptionsOf(method))
        throw invalidArgument(
          `${versions[0].handler.name} and ${name} handle versions of ${message.type}, which have one route to '${destination}': give both the same retired, formerly and from`,
        );
      const sorted = [...versions, method].sort((a, b) => Number(majorOfMethod(a)) - Number(majorOfMethod(b)));
      this.methods.set(destination, types.set(message.type, sorted));
    }
  }

  private checkConsumers(): void {
    const users = new Map<string, string>();
    for (const { declaration } of this.all()) {
      const { destination, consumer = destination } = declaration;
      if (declaration.transaction === false || declaration.sharedConsumer) continue;
      const first = users.get(consumer) ?? destination;
      if (first !== destination) throw sharedConsumerError([first, destination], consumer);
      users.set(consumer, first);
    }
  }

  private findClient({ handler }: Method): object {
    const { client } = this.settings;
    if (client === undefined)
      throw invalidArgument(
        `${handler.name} runs in a transaction: give OutboxModule.forRoot() the option client, such as DataSource`,
      );
    try {
      return this.providers.get<unknown, object>(client, { strict: false });
    } catch {
      const token = typeof client === 'function' ? client.name : String(client);
      throw invalidArgument(
        `OutboxModule's client ${token} is no singleton provider: import the module that provides it`,
      );
    }
  }

  /** An instance that only enqueues needs no client. */
  private checkTransactions(): void {
    const methods = this.all().filter(({ declaration }) => declaration.transaction !== false);
    if (methods.length === 0 || this.settings.relay === false) return;
    this.client = this.findClient(methods[0]);
    if (hasMockMethod(this.client)) return;
    const { join } = this.settings;
    for (const { declaration } of methods)
      checkBegin(this.client, { isolationLevel: declaration.isolationLevel, join });
  }

  /** The outbox knows no versions. The lowest one's method is the place, so adding a version changes no declaration. */
  private itemOf(methods: Method[]): RelayItem {
    const { message, destination, retired, history } = methods[0].declaration;
    return {
      role: retired ? 'retired' : 'handler',
      type: message.type,
      name: destination,
      place: methods[0].handler.name,
      ...history,
      methods: methods.map((method) => ({
        major: majorOfMethod(method),
        limits: limitsIn(method.declaration),
        createHandler: (firstName) => withoutDataInErrors(this.handlerOf(method, firstName)),
      })),
    };
  }

  /** A handler that has moved keeps its inbox, which the methods that stayed may use for their types. */
  private handlerOf({ declaration, handler, call }: Method, firstName: string): OutboxHandler {
    const { message, destination, consumer = firstName, isolationLevel } = declaration;
    const sharedConsumer = declaration.sharedConsumer || firstName !== destination;
    const { schema, join } = this.settings;
    const direct: OutboxHandler = (envelope, delivery) => call(delivery, message.from(envelope), delivery);
    const inTransaction = (client: object): OutboxHandler =>
      new Inbox(client, { schema, consumer, sharedConsumer, isolationLevel, join }).handler((tx, envelope, delivery) =>
        call(delivery, message.from(envelope), tx, delivery),
      );
    const result = declaration.transaction === false ? direct : inTransaction(this.client ?? {});
    return Object.defineProperty(result, 'name', { value: handler.name });
  }

  /** Adds a test's own to the handlers of whole destinations. */
  complete(handlers: Map<string, OutboxHandler>): void {
    const shared = [...this.methods.keys()].find((destination) => handlers.has(destination));
    if (shared !== undefined)
      throw invalidArgument(
        `'${shared}' has @Handle() methods and another handler: convert all of that destination's types at once`,
      );
    if (this.bus && this.dropped.length > 0) handlers.set(UNHANDLED_IN_TEST, droppingHandler(this.bus.session));
  }
}
