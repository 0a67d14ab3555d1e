// Finds the decorated methods of an application's providers and controllers.
import { type ContextId, ContextIdFactory, ModuleRef, type ModulesContainer } from '@nestjs/core';
import type { InstanceWrapper } from '@nestjs/core/injector/instance-wrapper.js';
import type { Delivery } from '../handlers/delivery.js';
import type { Handler } from '../handlers/running-delivery.js';
import { type Declaration, declarationsOf, decoratedClasses } from './decorators.js';

/** @internal */
export interface DeclaredHandler<Kind = Declaration['kind']> {
  declaration: Extract<Declaration, { kind: Kind }>;
  /** Named 'Class.method'. A method's declarations share it. */
  handler: Handler;
  /** Calls the method with other arguments than a Handler's. */
  call: (delivery: Delivery, ...values: unknown[]) => unknown;
  /** Of its class, which a minified name does not identify. */
  prototype: object;
  /** Only of a value or a factory's result, which the application may have set up in a way of its own. */
  token: unknown;
}

type Instance = Record<string | symbol, (...values: unknown[]) => unknown>;

/** All handlers of a delivery share its request-scoped providers. */
const contexts = new WeakMap<Delivery, ContextId>();

/** @internal */
export function providersOf(modules: ModulesContainer): InstanceWrapper[] {
  return [...modules.values()].flatMap((module) => [...module.providers.values(), ...module.controllers.values()]);
}

/** @internal Of a provider that Nest constructs from a class. It is known before any instance exists. */
export function classOf({ metatype, inject }: InstanceWrapper): (abstract new () => object) | undefined {
  return typeof metatype === 'function' && !inject ? (metatype as abstract new () => object) : undefined;
}

function resolveFor(delivery: Delivery, provider: InstanceWrapper): Promise<Instance> {
  const module = provider.host?.getProviderByKey<ModuleRef>(ModuleRef).instance as ModuleRef;
  let context = contexts.get(delivery);
  if (context === undefined) {
    contexts.set(delivery, (context = ContextIdFactory.create()));
    module.registerRequestByContextId(delivery, context);
  }
  return module.resolve(provider.token, context, { strict: true });
}

function handlerOf(
  provider: InstanceWrapper,
  className: string,
  name: string | symbol,
): Pick<DeclaredHandler, 'handler' | 'call'> {
  const call: DeclaredHandler['call'] = (delivery, ...values) =>
    provider.isDependencyTreeStatic() && !provider.isTransient
      ? (provider.instance as Instance)[name](...values)
      : resolveFor(delivery, provider).then((instance) => instance[name](...values));
  const handler: Handler = (subject, delivery) => call(delivery, subject, delivery);
  return { call, handler: Object.defineProperty(handler, 'name', { value: `${className}.${String(name)}` }) };
}

/** As with Nest's own decorators, a method that overrides a decorated one needs the decorator again. */
function handlersOf(provider: InstanceWrapper, prototype: object | null | undefined): DeclaredHandler[] {
  if (!prototype) return [];
  const token = classOf(provider) ? undefined : provider.token;
  const found: DeclaredHandler[] = [];
  const seen = new Set<string | symbol>();
  for (
    let own: object | null = prototype;
    own && own !== Object.prototype;
    own = Object.getPrototypeOf(own) as object | null
  ) {
    for (const name of Reflect.ownKeys(own).filter((key) => !seen.has(key))) {
      seen.add(name);
      const declarations = declarationsOf(own, name);
      if (declarations.length === 0) continue;
      const method = handlerOf(provider, prototype.constructor.name, name);
      found.push(...declarations.map((declaration) => ({ declaration, prototype, token, ...method })));
    }
  }
  return found;
}

/** @internal Those of providers that Nest constructs from a class. */
export function handlersOfClasses(modules: ModulesContainer): DeclaredHandler[] {
  return providersOf(modules).flatMap((provider) =>
    handlersOf(provider, classOf(provider)?.prototype as object | undefined),
  );
}

/** @internal Those of guards, interceptors, pipes, filters and middleware, which Nest keeps apart from providers. */
export function handlersOfEnhancers(modules: ModulesContainer): DeclaredHandler[] {
  return [...modules.values()]
    .flatMap((module) => [...module.injectables.values(), ...module.middlewares.values()])
    .flatMap((enhancer) => handlersOf(enhancer, classOf(enhancer)?.prototype as object | undefined));
}

/** @internal Such a factory has no result at the start, so its class is taken from its token, or from a `new` in its source. */
export function handlersOfScopedFactories(modules: ModulesContainer): DeclaredHandler[] {
  return providersOf(modules)
    .filter((each) => each.inject && !each.isAlias && (each.isTransient || !each.isDependencyTreeStatic()))
    .flatMap((provider) => {
      const constructed = [...String(provider.metatype).matchAll(/\bnew (?:[\w$]+\.)*([\w$]+)/g)];
      const ofToken = (provider.token as { prototype?: object }).prototype;
      const prototypes = [ofToken, ...constructed.map(([, name]) => decoratedClasses.get(name))];
      return prototypes.flatMap((prototype) => handlersOf(provider, prototype));
    });
}

const IDENTITY = Symbol('trilha.identity');

/** The same for an instance and its proxies: instrumentation gives each of its tokens another proxy. */
function identityOf(instance: object): unknown {
  if (!Object.hasOwn(instance, IDENTITY)) Reflect.defineProperty(instance, IDENTITY, { value: Symbol() });
  return Object.getOwnPropertyDescriptor(instance, IDENTITY)?.value ?? instance; // a frozen one takes no property
}

/** @internal Those of values and of factories' results, once they exist. An instance with several tokens counts once. */
export function handlersOfValues(modules: ModulesContainer): DeclaredHandler[] {
  const providers = providersOf(modules);
  const seen = new Set<unknown>();
  return [...providers.filter(classOf), ...providers.filter((each) => !classOf(each))].flatMap((provider) => {
    const instance: unknown = provider.instance;
    if (provider.isAlias || typeof instance !== 'object' || instance === null) return [];
    const handlers = handlersOf(provider, Object.getPrototypeOf(instance) as object | null);
    if (handlers.length === 0 || seen.has(identityOf(instance))) return [];
    seen.add(identityOf(instance));
    return classOf(provider) ? [] : handlers;
  });
}

/** @internal Whether two handlers of one declaration come from a class that is provided twice. Instances that the application made under two tokens differ. */
export function areCopies(one: DeclaredHandler, other: DeclaredHandler): boolean {
  const areOwnInstances = one.token !== undefined && other.token !== undefined && one.token !== other.token;
  return one.prototype === other.prototype && !areOwnInstances;
}

/** @internal */
export function ofKind<Kind extends Declaration['kind']>(kind: Kind, all: DeclaredHandler[]): DeclaredHandler<Kind>[] {
  return all.filter(({ declaration }) => declaration.kind === kind) as unknown as DeclaredHandler<Kind>[];
}
