// Notices two destinations of an outbox, or two colonies of a log, that record their messages under one consumer name.
// Whichever gets a message second takes it for a duplicate.
import { currentDelivery } from '../handlers/delivery.js';
import type { RunningDelivery } from '../handlers/running-delivery.js';
import { reportToAll } from '../health/host-faults.js';
import { rootOf } from './ambient.js';
import { isRunner } from './database.js';

/** By client, and then by source, schema and consumer: the first destination or colony. */
const firstUsers = new WeakMap<object, Map<string, string>>();
const UNKNOWN_CLIENT = {};

/** An inbox that is used only through accept() needs no client. */
function clientOf(db: object): object {
  try {
    return rootOf(isRunner(db) ? db.tx : db) as object;
  } catch {
    return UNKNOWN_CLIENT;
  }
}

/** @internal Call it for each message. It ignores one that is not the running delivery's own. */
export function warnOfSharedConsumer(db: object, schema: string, consumer: string, messageId: string): void {
  const delivery = currentDelivery() as RunningDelivery | undefined;
  if (delivery?.event_id !== messageId) return;
  const client = clientOf(db);
  const users = firstUsers.get(client) ?? new Map<string, string>();
  const key = `${delivery.outboxKey}\0${schema}\0${consumer}`;
  const first = users.get(key) ?? delivery.colonia;
  firstUsers.set(client, users.set(key, first));
  if (first === delivery.colonia) return;
  const [a, b] = [first, delivery.colonia].sort();
  const message = `the handlers of '${a}' and '${b}' share the inbox's consumer '${consumer}', so a message for both reaches only one: give each its own consumer, or set sharedConsumer: true if that is intended`;
  reportToAll({ level: 'warn', name: 'inbox.consumer_shared', message });
}
