import { randomBytes } from 'node:crypto';
import { type EventBus, openBus } from './bus/bus.js';
import { majorOf } from './foundation/dto.js';
import { invalidArgument } from './foundation/errors.js';
import { checkMilliseconds } from './foundation/options.js';
import { copyJson } from './foundation/payload.js';
import { now, sleep } from './foundation/timers.js';
import { checkDelayMs } from './outbox/delay.js';
import type { MessageClass } from './outbox/message.js';
import { Outbox, type OutboxMessage, type OutboxOptions } from './outbox/outbox.js';
import { type EnqueuedMembers, type Recorded, Recorder } from './outbox/recorded.js';
import { schedulesOfBus } from './outbox/schedules.js';
import type { OutboxEnvelope } from './relay/relay.js';
import { type BusOptions, TEST_SETTINGS, type TestSettings, withConnectionString } from './session/options.js';
import { createTemporaryStore } from './session/temporary-stores.js';
import { MemoryOutbox } from './testing/memory-outbox.js';
import { acceptMocks } from './testing/mock-transaction.js';

export { type SelfTestFinding, selfTest } from './testing/self-test.js';
export type { EnqueuedMembers };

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
export function testBusOptions(given: TestBusOptions = {}): BusOptions & {
  /** The connection string of the test's store. */
  store: string;
} {
  const { outboxUrl, retryDelayMs, now: clock, ...rest } = given;
  const options = withConnectionString(rest);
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
 *
 * After `timeoutMs` it rejects with DELIVERIES_UNFINISHED. If a handler has failed, its error is the `cause`.
 * A handler that must name its isolation level makes it reject at once, with ISOLATION_LEVEL_REQUIRED.
 * To fail on a dead letter too, call expectDelivered() instead.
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
    const refusal = bus.session.recentFailures.refusalAt(busy);
    if (refusal !== undefined) throw refusal;
    if (now() >= deadline) {
      const what = busy.length > 0 ? `messages for ${busy.join(', ')} are unfinished` : 'handlers still publish';
      throw bus.session.recentFailures.unfinished(`after ${timeoutMs} ms ${what}`, busy);
    }
  }
}

/**
 * Calls waitForOutbox(), and then rejects with DELIVERIES_UNFINISHED if a destination of the bus's relays has a dead letter.
 *
 * If its handler has run on this bus, that handler's error is the `cause`. resetOutbox() removes earlier dead letters.
 */
export async function expectDelivered(bus: EventBus, timeoutMs?: number): Promise<void> {
  await waitForOutbox(bus, timeoutMs);
  for (const relay of bus.relays) {
    const dead = await relay.firstDeadLetter();
    if (dead !== undefined) throw bus.session.recentFailures.deadLetter(dead);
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
 * Enqueues an occurrence of one of OutboxModule's schedules, then calls expectDelivered() if the bus runs a relay.
 *
 * `at` is its scheduled time; by default the schedule's next one. In a test, schedules have no other occurrences.
 */
export async function triggerSchedule(bus: EventBus, name: string, at?: Date, timeoutMs?: number): Promise<void> {
  const schedules = schedulesOfBus.get(bus.session);
  if (schedules === undefined) throw invalidArgument('this bus has no schedules: give them to OutboxModule.forRoot()');
  if (at !== undefined && !(at?.getTime?.() >= 0)) throw invalidArgument('at must be a valid Date, from 1970 on');
  await schedules.trigger(name, at);
  if (bus.relays.length > 0) await expectDelivered(bus, timeoutMs);
}

/**
 * Empties the outboxes of the bus's relays and their inboxes, ends pauses and closes circuit breakers.
 *
 * The routes and the event log stay, and the relays keep running. A handler that is running is not interrupted: call
 * waitForOutbox() first if its effect must not reach the next test. The outbox's URL must be that of its owner.
 */
export async function resetOutbox(bus: EventBus, confirmation: 'delete all messages'): Promise<void> {
  for (const relay of oneRelayPerOutbox(bus)) await relay.resetOutbox(confirmation);
  bus.session.recentFailures.clear();
}

/**
 * Returns the provider of an Outbox without a database, for a unit test. It checks and keeps messages for enqueued(), and
 * delivers none. It needs no routes and no transaction.
 *
 * From this call on, transaction() also accepts a mock in place of a client. A failed transaction's messages are dropped.
 */
export function testOutbox(options: Partial<OutboxOptions> = {}): {
  /** The token. */
  provide: typeof Outbox;
  /** The outbox, also for a service that the test constructs itself. */
  useValue: Outbox;
} {
  const outbox = new Outbox({ schema: 'outbox', origin: 'app', ...options });
  outbox.memory = new MemoryOutbox();
  acceptMocks();
  return { provide: Outbox, useValue: outbox };
}

async function committed(source: EventBus | Outbox, type: string): Promise<Recorded[]> {
  const { memory, recorder, session } = (source ?? {}) as Partial<Outbox & EventBus>;
  const records = memory ?? recorder ?? (session && Recorder.of(session));
  if (records === undefined)
    throw invalidArgument(
      'enqueued() takes the bus or the Outbox of a testing module, that of testOutbox(), or a bus of testBusOptions() after outbox.attach(bus): other outboxes record no messages',
    );
  return (await records.committed(type)).map((message) => ({
    ...message,
    payload: copyJson(message.payload) as object,
  }));
}

/**
 * Returns the messages of a class that this application has committed, in the order of their enqueues, as a handler
 * would read them. Delayed and delivered ones count too, but not cancelled or replaced ones.
 *
 * `source` is the bus or the Outbox of a testing module or of testBusOptions(), or the Outbox of testOutbox().
 */
export function enqueued<M extends object>(
  source: EventBus | Outbox,
  message: (new (...values: never[]) => M) & {
    /** The `message_type` of its instances. */
    readonly type: string;
  },
): Promise<(M & EnqueuedMembers)[]>;
/** The same for all versions of a type, as they were enqueued. */
export function enqueued(source: EventBus | Outbox, type: string): Promise<(OutboxMessage & EnqueuedMembers)[]>;
export async function enqueued(source: EventBus | Outbox, wanted: unknown): Promise<unknown[]> {
  if (typeof wanted === 'string') return await committed(source, wanted);
  const Class = wanted as MessageClass<string, object>;
  if (typeof Class?.from !== 'function')
    throw invalidArgument("enqueued() takes a class that extends Message(), or a type's name");
  return (await committed(source, Class.type))
    .filter(({ version }) => majorOf(version as string) === majorOf(Class.version))
    .map((message) => Class.from(message as unknown as OutboxEnvelope));
}
