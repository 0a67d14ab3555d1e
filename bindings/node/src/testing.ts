import { randomBytes } from 'node:crypto';
import { type EventBus, openBus } from './bus.js';
import { TrilhaError, invalidArgument } from './foundation/errors.js';
import { checkDelayMs } from './outbox/delay.js';
import { type BusOptions, TEST_SETTINGS, type TestSettings, checkMilliseconds } from './options.js';
import { createTemporaryStore } from './session/temporary-stores.js';
import { now, sleep } from './foundation/timers.js';

export { type SelfTestFinding, selfTest } from './health/self-test.js';

export interface TestBusOptions extends BusOptions {
  /** The database of outboxes that name none: the one that your ORM uses in the test. Default: the bus's store. */
  outboxUrl?: string;
  /** Replaces every backoff of consumers, subscribers and relays; at least 1. Fake timers do not reach those. */
  retryDelayMs?: number;
  /** The clock for the `timestamp` of events and the `occurred_at` of OutboxModule's messages that have none. A `dueAt` of OutboxModule is read on it too. */
  now?: () => Date;
}

const OUTBOX_POLL_MS = 10;

/**
 * Returns options for a fresh SQLite store with a random key, for `EventBusModule.forRoot()` or `openBus()`.
 *
 * Your own options take precedence. Closing the bus removes the store's files; opening it again brings them back.
 */
export function testBusOptions(given: TestBusOptions = {}): BusOptions {
  const { outboxUrl, retryDelayMs, now: clock, ...options } = given;
  if (Object.hasOwn(given, 'outboxUrl') && !outboxUrl)
    throw invalidArgument('outboxUrl is undefined or empty: set the variable that it comes from');
  if (checkMilliseconds('retryDelayMs', retryDelayMs ?? 1) === 0)
    throw invalidArgument('retryDelayMs must be at least 1');
  if (typeof (clock ?? Function) !== 'function') throw invalidArgument('now must be a function that returns a Date');
  const settings: TestSettings = { isTest: true, outboxUrl, retryDelayMs, now: clock };
  const keys = options.keyring === undefined ? `test:${randomBytes(32).toString('base64')}` : undefined;
  const store = options.store ?? createTemporaryStore();
  return Object.assign({ [TEST_SETTINGS]: settings, keys, migrate: true, unsafeNoFsync: true }, options, { store });
}

/** Opens a bus with testBusOptions(). */
export async function openTestBus(overrides: TestBusOptions = {}): Promise<EventBus> {
  return await openBus(testBusOptions(overrides));
}

function needRelay(bus: EventBus): void {
  if (bus.relays.length === 0)
    throw invalidArgument("this bus runs no relay: call the testing module's init(), or startRelay(), first");
}

function oneRelayPerOutbox(bus: EventBus): EventBus['relays'] {
  needRelay(bus);
  return [...new Map(bus.relays.map((each) => [each.outboxKey, each])).values()];
}

async function busyDestinations(bus: EventBus): Promise<string[]> {
  const failure = bus.relays.find((relay) => relay.failure !== undefined)?.failure;
  if (failure !== undefined) throw failure;
  for (const relay of bus.relays) relay.wake();
  return (await Promise.all(bus.relays.map((relay) => relay.busyDestinations()))).flat();
}

/**
 * Resolves when the bus's relays have delivered every committed message or made it a dead letter, and the bus has no
 * unfinished delivery. That includes the messages and events that handlers cause, and no delayed message that is not due.
 */
export async function waitForOutbox(bus: EventBus, timeoutMs = 10_000): Promise<void> {
  needRelay(bus);
  for (const deadline = now() + timeoutMs; ; await sleep(OUTBOX_POLL_MS)) {
    const last = await bus.logPosition();
    let busy = await busyDestinations(bus);
    if (busy.length === 0) {
      await bus.waitForDeliveries(Math.max(0, Math.ceil(deadline - now())));
      busy = await busyDestinations(bus);
      // A message that a handler enqueued may have been delivered since, and have published an event.
      if (busy.length === 0 && bus.session.quiet && last === (await bus.logPosition())) return;
    }
    if (now() >= deadline) {
      const what = busy.length > 0 ? `messages for ${busy.join(', ')} are unfinished` : 'handlers still publish';
      const message = `after ${timeoutMs} ms ${what}; if a handler fails, retryDelayMs shortens its backoff`;
      throw new TrilhaError({ code: 'DELIVERIES_UNFINISHED', kind: 'timeout', message });
    }
  }
}

/**
 * Lets `ms` pass for the delayed messages that wait in the outboxes of the bus's relays, then calls waitForOutbox().
 *
 * Messages that handlers enqueue meanwhile keep their whole delay. The outbox's URL must be that of its owner.
 */
export async function advanceOutboxTime(bus: EventBus, ms: number, timeoutMs?: number): Promise<void> {
  checkDelayMs('ms', ms);
  for (const relay of oneRelayPerOutbox(bus)) await relay.advanceDelayed(ms);
  await waitForOutbox(bus, timeoutMs);
}

/**
 * Empties the outboxes of the bus's relays and their inboxes, ends pauses and closes circuit breakers.
 *
 * The routes and the event log stay, and the relays keep running. A handler that is running is not interrupted: call
 * waitForOutbox() first if its effect must not reach the next test. The outbox's URL must be that of its owner.
 */
export async function resetOutbox(bus: EventBus, confirmation: 'delete all messages'): Promise<void> {
  for (const relay of oneRelayPerOutbox(bus)) await relay.resetOutbox(confirmation);
}
