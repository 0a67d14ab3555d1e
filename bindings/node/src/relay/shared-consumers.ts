// Refuses two destinations of an outbox, or two colonies of a log, that record their messages under one consumer name.
// Whichever gets a message second would take it for a duplicate.
import { unlessItThrows } from '../client/ambient.js';
import { behindRunner, rootOf } from '../client/database.js';
import { type TrilhaError, invalidArgument } from '../foundation/errors.js';
import { currentDelivery } from '../handlers/delivery.js';
import type { RunningDelivery } from '../handlers/running-delivery.js';

/** By client, and then by source, schema and consumer: the first destination or colony. */
const firstUsers = new WeakMap<object, Map<string, string>>();
const inboxes = new WeakMap<object, { client: object; schema: string; consumer: string }>();
const UNKNOWN_CLIENT = {};

/** An inbox that is used only through accept() needs no client. */
const clientOf = (db: object): object => unlessItThrows(() => rootOf(behindRunner(db))) ?? UNKNOWN_CLIENT;

/** @internal */
export function sharedConsumerError(names: string[], consumer: string): TrilhaError {
  const [a, b] = [...names].sort();
  return invalidArgument(
    `the handlers of '${a}' and '${b}' share the inbox's consumer '${consumer}', so a message for both would reach only one: give each its own consumer, or set sharedConsumer: true if that is intended`,
  );
}

/** @internal Remembers the inbox of a relay's handler. */
export function noteInboxHandler(handler: object, db: object, schema: string, consumer: string): void {
  inboxes.set(handler, { client: clientOf(db), schema, consumer });
}

/** @internal Call it before a relay starts, with the handlers of its outbox by destination. */
export function refuseSharedConsumers(handlers: [string, object][]): void {
  const users = handlers.flatMap(([name, handler]) => {
    const inbox = inboxes.get(handler);
    return inbox === undefined ? [] : [{ name, ...inbox }];
  });
  for (const { name, client, schema, consumer } of users) {
    const other = users.find(
      (each) => each.name !== name && each.client === client && each.schema === schema && each.consumer === consumer,
    );
    if (other !== undefined) throw sharedConsumerError([name, other.name], consumer);
  }
}

/** @internal For a handler that calls an inbox itself. It ignores a message that is not the running delivery's own. */
export function refuseSharedConsumer(db: object, schema: string, consumer: string, messageId: string): void {
  const delivery = currentDelivery() as RunningDelivery | undefined;
  if (delivery?.event_id !== messageId) return;
  const users = firstUsers.getOrInsertComputed(clientOf(db), () => new Map());
  const name = delivery.declaredName;
  const first = users.getOrInsert(`${delivery.outboxKey}\0${schema}\0${consumer}`, name);
  if (first !== name) throw sharedConsumerError([first, name], consumer);
}
