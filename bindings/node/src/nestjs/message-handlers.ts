// Turns an application's @Handle() methods into routes and into its relay's handlers.
import type { InjectionToken } from '@nestjs/common';
import type { ModuleRef } from '@nestjs/core';
import { type TrilhaError, invalidArgument } from '../foundation/errors.js';
import { within } from '../foundation/timers.js';
import { DeliveryError } from '../handlers/delivery-error.js';
import type { RunningDelivery } from '../handlers/running-delivery.js';
import { checkBegin } from '../outbox/database.js';
import { Inbox } from '../outbox/inbox.js';
import { definedTypes, refuseSharedType } from '../outbox/message.js';
import { sharedConsumerError } from '../outbox/shared-consumers.js';
import {
  type DeclaredRoutes,
  UNHANDLED_IN_TEST,
  checkRoutes,
  removeTestRoutes,
  storeRoutes,
} from '../relay/declared-routes.js';
import { type OutboxHandler, outboxUrl } from '../relay/relay.js';
import { type TypeHandler, withTypeHandlers } from '../relay/relay-limits.js';
import { type Route, expectNoRoute, routesOf, takes } from '../relay/routes.js';
import type { KnownOutbox, Session } from '../session/session.js';
import { whenDatabaseAnswers } from './database-wait.js';
import { type DeclaredHandler, ofKind } from './discovery.js';
import { EventBusService } from './event-bus.service.js';

const ROUTE_CHECK_WAIT_MS = 2000;
const TEST_CLEANUP_WAIT_MS = 10_000;

type Method = DeclaredHandler<'message'>;

/** @internal */
export interface HandlerSettings {
  schema: string;
  url?: string;
  client: InjectionToken | undefined;
  installs: boolean;
  relays: boolean;
  /** Those of `install.routes`. */
  routes: Record<string, string | readonly string[]> | undefined;
}

/** @internal */
export class MessageHandlers {
  /** By destination, and then by type. */
  private readonly methods = new Map<string, Map<string, Method>>();
  /** Undefined when a test has replaced the bus with a mock. */
  private readonly bus: EventBusService | undefined;
  private client: object | undefined;

  constructor(
    private readonly settings: HandlerSettings,
    bus: EventBusService,
    private readonly providers: ModuleRef,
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
    const [outbox, routes] = [this.outbox(session), this.routes()];
    for (const [, destination] of routes.retired)
      if (!routes.wanted.some((route) => route[1] === destination)) expectNoRoute(session, destination);
    if (this.settings.installs) {
      await whenDatabaseAnswers(
        () => storeRoutes(session, outbox, routes),
        (line) => session.log(line),
      );
      let removed: Promise<unknown> | undefined;
      declared.leaveOutbox = () =>
        (removed ??= within(TEST_CLEANUP_WAIT_MS, removeTestRoutes(session, outbox, routes)));
      return;
    }
    declared.whyNotReady = () =>
      checkRoutes(session, outbox, routes).catch(
        ({ code }: TrilhaError) => `the outbox's routes cannot be read: ${code}`,
      );
    const log = (message: string | undefined): void => {
      if (message !== undefined) session.log({ level: 'error', name: 'outbox.route_missing', message, fields: {} });
    };
    await within(ROUTE_CHECK_WAIT_MS, declared.whyNotReady().then(log));
  }

  private outbox(session: Session): KnownOutbox {
    const { url, schema } = this.settings;
    return { url: outboxUrl(session, url === undefined ? {} : { url }), schema };
  }

  private all(): Method[] {
    return [...this.methods.values()].flatMap((types) => [...types.values()]);
  }

  private add(found: Method[]): void {
    for (const method of found) {
      const { destination, message } = method.declaration;
      refuseSharedType(message.type, message);
      const types = this.methods.get(destination) ?? new Map<string, Method>();
      const [name, other] = [method.handler.name, types.get(message.type)?.handler.name];
      if (other === name)
        throw invalidArgument(`${name} handles ${message.type} twice: provide its class in one module, and export it`);
      if (other !== undefined)
        throw invalidArgument(
          `${other} and ${name} both handle ${message.type} as '${destination}': give one another name, or let one method do both`,
        );
      this.methods.set(destination, types.set(message.type, method));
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
    if (methods.length === 0 || !this.settings.relays) return;
    this.client = this.findClient(methods[0]);
    for (const { declaration } of methods) checkBegin(this.client, { isolationLevel: declaration.isolationLevel });
  }

  /** A test may import only some feature modules. Their messages to the others would otherwise fail with NO_ROUTE. */
  private typesToDrop(): string[] {
    if (!this.bus?.declared.inTest || !this.settings.installs) return [];
    const patterns = [
      ...this.all().map(({ declaration }) => declaration.message.type),
      ...routesOf(this.settings.routes).map(([pattern]) => pattern),
    ];
    return [...definedTypes].filter((type) => !patterns.some((pattern) => takes(pattern, type)));
  }

  private routes(): DeclaredRoutes {
    const of = (retired: boolean): Route[] =>
      this.all()
        .filter(({ declaration }) => (declaration.retired ?? false) === retired)
        .map(({ declaration }) => [declaration.message.type, declaration.destination]);
    const dropped = this.typesToDrop().map((type): Route => [type, UNHANDLED_IN_TEST]);
    const wanted = [...of(false), ...routesOf(this.settings.routes), ...dropped];
    return { wanted, retired: of(true), own: new Set(this.methods.keys()) };
  }

  private handlerOf({ declaration, handler, call }: Method): OutboxHandler {
    const { message, destination, consumer = destination, sharedConsumer, isolationLevel } = declaration;
    const direct: OutboxHandler = (envelope, delivery) => call(delivery, message.from(envelope), delivery);
    const inTransaction = (client: object): OutboxHandler =>
      new Inbox(client, { schema: this.settings.schema, consumer, sharedConsumer, isolationLevel }).handler(
        (tx, envelope, delivery) => call(delivery, message.from(envelope), tx, delivery),
      );
    const result = declaration.transaction === false ? direct : inTransaction(this.client ?? {});
    return Object.defineProperty(result, 'name', { value: handler.name });
  }

  /** The handler of each destination. `wrap` is applied to each method. */
  relayHandlers(wrap: (handler: OutboxHandler) => OutboxHandler): Map<string, OutboxHandler> {
    const handlers = new Map<string, OutboxHandler>();
    for (const [destination, methods] of this.methods) {
      const types = new Map<string, TypeHandler>();
      for (const [type, method] of methods)
        types.set(type, { handler: wrap(this.handlerOf(method)), timeoutMs: method.declaration.timeoutMs });
      // A newer release may have added the route, and has the method.
      const otherTypes: OutboxHandler = ({ message_type }, delivery) => {
        const problem = `'${destination}' has no method for ${message_type}`;
        this.bus?.session.warnOnce(
          'handler.type_unknown',
          `${problem}, so such messages wait for a replica that has one`,
        );
        (delivery as RunningDelivery).skipReport();
        throw new DeliveryError(problem, { outcome: 'no handler' });
      };
      handlers.set(destination, withTypeHandlers(otherTypes, types));
    }
    if (this.typesToDrop().length > 0) {
      handlers.set(UNHANDLED_IN_TEST, ({ message_type }) => {
        const message = `no module of this test handles ${message_type}. Outside a test, it needs a handler or its enqueue fails`;
        this.bus?.session.warnOnce('outbox.unhandled_in_test', message);
      });
    }
    return handlers;
  }
}
