// The decorators that declare handlers. discovery.ts finds what they record.
import type { EventTypes, EventoConsultado, PayloadOf, StoredEvent, StoredEventTypes } from '../foundation/dto.js';
import { invalidArgument } from '../foundation/errors.js';
import { checkMilliseconds } from '../foundation/options.js';
import type { Delivery } from '../handlers/delivery.js';
import type { ConsumerOptions } from '../log/consumer.js';
import type { SubscribeOptions } from '../log/subscriptions.js';
import type { HandlerLimits } from '../relay/relay-limits.js';
import type { MessageDeclaration } from './handle.js';
import type { HandlerHistory } from './handler-history.js';

const NOT_FOR_METHODS = ['colonia', 'tipos', 'grupo', 'handler', 'batchHandler', 'once'] as const;

/** Options of the consumer that a colony's methods share. Two methods must not give one option different values, except `timeoutMs`. */
export interface ConsumeOptions extends Omit<ConsumerOptions, (typeof NOT_FOR_METHODS)[number]> {
  /** Gives these methods a consumer of their own within the colony, with its own lease and options. */
  group?: string;
}

/** It compiles only on a method that accepts the event. */
export type HandlerDecorator<Event> = <Method extends (event: Event, delivery: Delivery) => unknown>(
  target: object,
  name: string | symbol,
  descriptor: TypedPropertyDescriptor<Method>,
) => void;

// For a type that is not declared, the method may name any payload.
type ConsumedEvent<T extends string> = T extends keyof StoredEventTypes ? StoredEvent<T> : EventoConsultado<never, T>;
type LiveEvent<T extends string> = T extends keyof EventTypes
  ? EventoConsultado<PayloadOf<T>, T>
  : EventoConsultado<never, T>;

/** @internal */
export type Declaration =
  | { kind: 'consumer'; types: string[]; colony: string; options: ConsumeOptions }
  | { kind: 'subscriber'; types: string[]; colony: string; options: SubscribeOptions }
  | { kind: 'outbox'; destination: string; schema: string | undefined; limits: HandlerLimits; history: HandlerHistory }
  | MessageDeclaration;

// By name, because another decorator may replace the function; and by function, because a mixin may copy it.
const byName = new WeakMap<object, Map<string | symbol, Declaration[]>>();
const byFunction = new WeakMap<object, Declaration[]>();

/** @internal The prototypes that have a decorated method, by their class's name. */
export const decoratedClasses = new Map<string, object>();

/** @internal */
export function declarationsOf(prototype: object, name: string | symbol): Declaration[] {
  const method: unknown = Object.getOwnPropertyDescriptor(prototype, name)?.value;
  if (typeof method !== 'function') return [];
  return byName.get(prototype)?.get(name) ?? byFunction.get(method) ?? [];
}

/** @internal */
export function declaring(decorator: string, declaration: Declaration): MethodDecorator {
  return (target, name, descriptor) => {
    const method: unknown = descriptor?.value;
    if (typeof target === 'function' || typeof method !== 'function')
      throw invalidArgument(`@${decorator}() belongs on an instance method, and needs experimentalDecorators`);
    const methods = byName.get(target) ?? new Map<string | symbol, Declaration[]>();
    const all = [...(methods.get(name) ?? []), declaration];
    byName.set(target, methods.set(name, all));
    byFunction.set(method, all);
    decoratedClasses.set(target.constructor.name, target);
  };
}

function checked(decorator: string, type: unknown, colony: unknown, options: unknown): string[] {
  const types: unknown[] = [type].flat();
  if (types.length === 0 || ![...types, colony].every((name) => typeof name === 'string' && name !== '')) {
    throw invalidArgument(
      `@${decorator}() takes an event type or a list of them, then the colony's name; a constant from a circular import is undefined here`,
    );
  }
  if (typeof options !== 'object' || options === null)
    throw invalidArgument(`@${decorator}() takes an object of options`);
  checkMilliseconds('timeoutMs', (options as SubscribeOptions).timeoutMs ?? 0);
  return types as string[];
}

/**
 * Makes a provider's method a durable consumer of one or more event types, as `consume()` does.
 *
 * It starts after the application's bootstrap, and retries a failure in place unless `retry` is false.
 */
export function Consume<T extends string>(
  type: T | readonly T[],
  colony: string,
  options: ConsumeOptions = {},
): HandlerDecorator<ConsumedEvent<T>> {
  const types = checked('Consume', type, colony, options);
  const refused = NOT_FOR_METHODS.find((name) => name in options);
  if (refused !== undefined)
    throw invalidArgument(`@Consume() has no option '${refused}'${refused === 'grupo' ? "; write 'group'" : ''}`);
  return declaring('Consume', { kind: 'consumer', types, colony, options });
}

/**
 * Makes a provider's method a subscriber of what this process publishes, as `subscribe()` does.
 *
 * It runs outside the publisher's asynchronous context, and retries a failure in place unless `retry` is false.
 */
export function Subscribe<T extends string>(
  type: T | readonly T[],
  colony: string,
  options: SubscribeOptions = {},
): HandlerDecorator<LiveEvent<T>> {
  const types = checked('Subscribe', type, colony, options);
  return declaring('Subscribe', { kind: 'subscriber', types, colony, options });
}
