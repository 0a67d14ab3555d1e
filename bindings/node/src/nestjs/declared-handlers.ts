// Connects an application's decorated methods to its bus.
import { isDeepStrictEqual } from 'node:util';
import type { ModulesContainer } from '@nestjs/core';
import { EventBus } from '../bus/bus.js';
import { findAdapter } from '../client/adapters.js';
import { noteAmbientSource, unlessItThrows } from '../client/ambient.js';
import { invalidArgument } from '../foundation/errors.js';
import { clearInterval, setInterval } from '../foundation/timers.js';
import { fanOut } from '../handlers/fan-out.js';
import type { Handler, LimitedHandler } from '../handlers/running-delivery.js';
import { DEFAULT_WINDOW } from '../log/concurrency.js';
import type { ConsumerOptions } from '../log/consumer.js';
import type { HostFault } from '../session/session.js';
import {
  type DeclaredHandler,
  areCopies,
  classOf,
  handlersOfClasses,
  handlersOfEnhancers,
  handlersOfScopedFactories,
  handlersOfValues,
  ofKind,
  providersOf,
} from './discovery.js';
import { refuseLazyHandlers } from './lazy-modules.js';
import type { UnroutedTypes } from './unrouted-types.js';
import type { UnrunSchedules } from './unrun-schedules.js';

/** How long after the bus has opened the application may still be starting, before that is logged. */
const START_WAIT_MS = 10_000;
/** The root of every Test.createTestingModule(). */
const TESTING_ROOT = 'RootTestModule';

const receivesEvents = ({ declaration: { kind } }: DeclaredHandler): boolean =>
  kind === 'consumer' || kind === 'subscriber';

/** A colony's types have one lease and one order, so all methods of a colony and group share a consumer. */
function sharedConsumer(members: DeclaredHandler<'consumer'>[]): ConsumerOptions {
  const { colony } = members[0].declaration;
  const options: Record<string, unknown> = {};
  const handlers = new Map<string, LimitedHandler[]>();
  for (const { declaration, handler } of members) {
    const { timeoutMs, ...shared } = declaration.options;
    for (const [name, value] of Object.entries(shared).filter(([, given]) => given !== undefined)) {
      if (name in options && !isDeepStrictEqual(options[name], value)) {
        throw invalidArgument(
          `${handler.name} and another method of the colony '${colony}' give '${name}' different values: they share one consumer, so agree on one, or give one method a group`,
        );
      }
      options[name] = value;
    }
    for (const type of declaration.types) {
      const others = handlers.get(type) ?? [];
      if (!others.some((other) => other.handler === handler)) handlers.set(type, [...others, { handler, timeoutMs }]);
    }
  }
  const crowded = [...handlers.keys()].find((type) => handlers.get(type)?.length !== 1);
  if (options.guarantee === 'atomic' && crowded !== undefined) {
    throw invalidArgument(
      `the atomic colony '${colony}' has several methods for '${crowded}', and only one can commit with its cursor: give each a colony`,
    );
  }
  const { group, ...rest } = options;
  const grupo = group as string | undefined;
  const window = options.concurrency === undefined ? 1 : Number(options.window ?? DEFAULT_WINDOW);
  return {
    retry: true,
    ...rest,
    colonia: colony,
    grupo,
    tipos: [...handlers.keys()],
    handler: fanOut(handlers, window) as ConsumerOptions['handler'],
  };
}

function consumersOf(all: DeclaredHandler<'consumer'>[]): ConsumerOptions[] {
  const groups = new Map<string, DeclaredHandler<'consumer'>[]>();
  const groupOfType = new Map<string, string>();
  for (const member of all) {
    const { colony, types, options } = member.declaration;
    const key = JSON.stringify([colony, options.group ?? '']);
    groups.set(key, [...(groups.get(key) ?? []), member]);
    for (const type of types) {
      const cursor = JSON.stringify([colony, type]);
      if ((groupOfType.get(cursor) ?? key) !== key)
        throw invalidArgument(
          `two groups of the colony '${colony}' consume '${type}', which has one cursor: give each a colony`,
        );
      groupOfType.set(cursor, key);
    }
  }
  return [...groups.values()].map(sharedConsumer);
}

/** @internal */
export class DeclaredHandlers {
  /** Of the application's OutboxModules. */
  readonly outboxSchemas = new Set<string>();
  /** The schemas whose OutboxModule has yet to start its relay. */
  readonly unstartedRelays = new Set<string>();
  /** OutboxModule.forRoot()'s: installs its outbox and routes. */
  prepareOutbox: (() => Promise<void>) | undefined;
  /** OutboxModule.forRoot()'s: removes the routes that only a test needs. */
  leaveOutbox: (() => Promise<unknown>) | undefined;
  /** With `install: false`: names the routes that the outbox lacks. */
  whyNotReady: (() => Promise<string | undefined>) | undefined;
  /** OutboxModule.forRoot()'s. */
  unroutedTypes: UnroutedTypes | undefined;
  /** OutboxModule.forRoot()'s, with `relay: false`. */
  unrunSchedules: UnrunSchedules | undefined;
  readonly #startTimer: NodeJS.Timeout;
  readonly all: DeclaredHandler[] = [];
  readonly #bus: EventBus;
  readonly #modules: ModulesContainer;
  /** Until the application has started. Subscribers' deliveries wait for it. */
  #starting: Promise<void> | undefined;
  #hasValues = false;
  #started!: () => void;
  #failed!: (error: Error) => void;

  /** Subscribes before any provider has the bus, so that no publish is missed. */
  constructor(bus: EventBus, modules: ModulesContainer) {
    this.#bus = bus;
    this.#modules = modules;
    this.#starting = new Promise((resolve, reject) => ([this.#started, this.#failed] = [resolve, reject]));
    this.#starting.catch(() => undefined);
    this.#add(handlersOfClasses(modules));
    this.#startTimer = setInterval(() => this.#logOverdueStart(), START_WAIT_MS).unref();
  }

  #logOverdueStart(): void {
    const { session } = this.#bus;
    let fault: HostFault | undefined;
    try {
      fault = session.closing ? undefined : this.notStarted();
    } catch {
      // The start has failed: NestJS 10 overflows its stack when asked for a provider whose factory threw.
      return clearInterval(this.#startTimer);
    }
    if (fault !== undefined) session.warnOnce(fault.name, fault.message);
    if (fault !== undefined || session.closing || this.#starting === undefined) clearInterval(this.#startTimer);
  }

  expectRelay(schema: string): void {
    if (this.#starting !== undefined) this.unstartedRelays.add(schema);
    else
      this.#reportUnreachable(
        `the relay of ${schema} never starts: its module was loaded lazily, so import that module at the start, or set relay: false`,
      );
  }

  /** Names the handlers and relays that wait for a lifecycle hook. */
  notStarted(): HostFault | undefined {
    const declared = this.#hasValues ? this.all : [...this.all, ...handlersOfValues(this.#modules)];
    const waits = ({ declaration: { kind } }: DeclaredHandler): boolean =>
      this.#starting !== undefined &&
      (kind === 'subscriber' || (kind === 'consumer' && this.#bus.session.runsConsumers));
    const names = new Set(declared.filter(waits).map(({ handler }) => handler.name));
    for (const schema of this.unstartedRelays) names.add(`the relay of ${schema}`);
    if (names.size === 0) return undefined;
    const message = `not started yet: ${[...names].join(', ')}. Handlers and relays start at the end of app.init() or app.listen(); startAllMicroservices() alone is not enough`;
    return { level: 'error', name: 'handler.not_started', message };
  }

  #reportUnreachable(message: string): void {
    this.#bus.session.report({ level: 'warn', name: 'handler.unreachable', message });
  }

  /** Call it when all providers exist. */
  addValues(): void {
    if (!this.#hasValues) {
      this.#add(handlersOfValues(this.#modules));
      refuseLazyHandlers(this.#modules, this.all);
    }
    this.#hasValues = true;
    for (const { instance } of providersOf(this.#modules)) {
      noteAmbientSource(instance);
      unlessItThrows(() => findAdapter(instance)?.observe?.(instance as object));
    }
  }

  /** Whether a consumer or subscriber is declared. */
  get receiveEvents(): boolean {
    return this.all.some(receivesEvents);
  }

  /** A test may import only some of the application's modules. */
  get inTest(): boolean {
    const modules = [...this.#modules.values()];
    return this.#bus.session.test.isTest === true || modules.some(({ metatype }) => metatype?.name === TESTING_ROOT);
  }

  get waiting(): boolean {
    return this.#starting !== undefined && this.receiveEvents;
  }

  #add(found: DeclaredHandler[]): void {
    this.all.push(...found);
    const subscribed = new Map<Handler, Set<string>>();
    for (const { declaration, handler } of ofKind('subscriber', found)) {
      const { types, colony, options } = declaration;
      const own = subscribed.get(handler) ?? new Set();
      subscribed.set(handler, own);
      const settings = { ...options, retry: options.retry ?? true, inheritContext: options.inheritContext ?? false };
      for (const type of types) {
        const key = JSON.stringify([colony, type]);
        if (!own.has(key)) this.#bus.addSubscriber(type, colony, handler, settings, () => this.#starting);
        own.add(key);
      }
    }
  }

  /** Lets the subscribers run, and returns the consumers to start. */
  start(): ConsumerOptions[] {
    if (this.#starting === undefined) return []; // a hybrid application can run the hooks twice
    const consumers = consumersOf(ofKind('consumer', this.all));
    this.#refuseMistakes();
    this.#refuseInheritedConcurrency(consumers);
    this.#warnOfIdleHandlers();
    this.#started();
    this.#starting = undefined;
    return consumers;
  }

  /** After a failed start, the waiting deliveries become dead letters at once. */
  stop(): void {
    clearInterval(this.#startTimer);
    this.#failed(Object.assign(new Error('the application closed before it had started'), { permanent: true }));
  }

  /** A method that did not ask for concurrency may rely on the order of the log. */
  #refuseInheritedConcurrency(consumers: ConsumerOptions[]): void {
    for (const { declaration, handler } of ofKind('consumer', this.all)) {
      const { colony, options } = declaration;
      const shared = consumers.find(
        ({ colonia, grupo }) => colonia === colony && (grupo ?? '') === (options.group ?? ''),
      );
      if (options.concurrency !== undefined || (shared?.concurrency ?? 1) === 1) continue;
      throw invalidArgument(
        `${handler.name} would run concurrently, in order only per key, because another method of the colony '${colony}' sets concurrency: set it here too, or give this method a group`,
      );
    }
  }

  /** Refuses handlers that would miss their events or messages, or get them twice. */
  #refuseMistakes(): void {
    const handlersOf = new Map<object, DeclaredHandler[]>();
    for (const each of this.all) {
      const { declaration, handler } = each;
      const others = handlersOf.get(declaration) ?? [];
      if (receivesEvents(each) && others.some((other) => areCopies(each, other)))
        throw invalidArgument(
          `${handler.name} would get each event twice, because its class is provided twice: provide it in one module, and export it`,
        );
      handlersOf.set(declaration, [...others, each]);
    }
    const refuse = (found: { handler: Handler }[], fix: string): void => {
      if (found.length > 0) throw invalidArgument(`${found[0].handler.name} would never be called: ${fix}`);
    };
    const unknown = ({ declaration }: DeclaredHandler): boolean => !handlersOf.has(declaration);
    if (!this.prepareOutbox && !this.inTest)
      refuse(ofKind('message', this.all), '@Handle() needs OutboxModule.forRoot()');
    refuse(handlersOfEnhancers(this.#modules).filter(unknown), "list its class in a module's providers");
    refuse(
      handlersOfScopedFactories(this.#modules).filter(unknown),
      'its factory is request-scoped or transient, so provide it with useClass',
    );
  }

  /** Another process may relay these outboxes, and these hooks may register no handler. */
  #warnOfIdleHandlers(): void {
    for (const { declaration, handler } of ofKind('outbox', this.all)) {
      const { schema } = declaration;
      if (schema === undefined ? this.outboxSchemas.size > 0 : this.outboxSchemas.has(schema)) continue;
      const missing = schema === undefined ? 'OutboxModule' : `OutboxModule with the schema '${schema}'`;
      this.#reportUnreachable(`${handler.name} is never called: the application has no ${missing}`);
    }
    for (const { handler } of this.prepareOutbox ? [] : ofKind('message', this.all))
      this.#reportUnreachable(`${handler.name} is never called: @Handle() needs OutboxModule.forRoot()`);
    for (const provider of providersOf(this.#modules)) {
      const type = classOf(provider);
      if (type === undefined || provider.isDependencyTreeStatic()) continue;
      const hook = ['onModuleInit', 'onApplicationBootstrap'].find((name) => name in type.prototype);
      const injected = (Reflect.getMetadata('design:paramtypes', type) ?? []) as { prototype?: unknown }[];
      if (hook === undefined || !injected.some((parameter) => parameter?.prototype instanceof EventBus)) continue;
      const message = `${type.name} is request-scoped, so Nest never calls its ${hook}(): declare its handlers with @Consume() or @Subscribe()`;
      this.#reportUnreachable(message);
    }
  }
}
