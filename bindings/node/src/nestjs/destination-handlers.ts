// The handlers that get all types of a destination: @OnOutboxMessage() methods, and those of `relay.handlers`.
import type { ModulesContainer } from '@nestjs/core';
import { completionOf } from '../handlers/completion.js';
import type { RunningDelivery } from '../handlers/running-delivery.js';
import { withoutData } from '../outbox/handler-transaction.js';
import type { OutboxHandler, RelayOptions } from '../relay/relay.js';
import type { Route } from '../relay/routes.js';
import { type DeclaredHandler, handlersOfClasses, handlersOfValues, ofKind } from './discovery.js';
import type { RelayItem } from './placement.js';

/** @internal The stored error quotes no data. The log and onHandlerError get the original's class and place. */
export function withoutDataInErrors(handler: OutboxHandler): OutboxHandler {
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

/** @internal */
export function methodsOfOutbox(modules: ModulesContainer, schema: string): DeclaredHandler<'outbox'>[] {
  return ofKind('outbox', [...handlersOfClasses(modules), ...handlersOfValues(modules)]).filter(
    ({ declaration }) => (declaration.schema ?? schema) === schema,
  );
}

/** @internal Such a handler's types are those that `routes` sends to it. */
export function itemsOfRoutes(
  routes: Route[],
  methods: DeclaredHandler<'outbox'>[],
  relay: false | RelayOptions | undefined,
): RelayItem[] {
  return routes.map(([type, name]) => {
    const method = methods.find(({ declaration }) => declaration.destination === name);
    if (method) return { role: 'handler', type, name, place: method.handler.name, ...method.declaration.history };
    return { role: Object.hasOwn((relay || {}).handlers ?? {}, name) ? 'handler' : 'route', type, name };
  });
}
