// A relay with no service beside it: restarts, late calls, missing handlers, retention, metrics and repairs.
import 'reflect-metadata';
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type TestContext, test } from 'node:test';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { type Delivery, DeliveryError, type Diagnostic, type EventBus, type OutboxEnvelope, openBus } from 'trilha';
import { EventBusModule, EventBusService } from 'trilha/nestjs';
import { OutboxModule } from 'trilha/outbox/nestjs';
import { waitForOutbox } from 'trilha/testing';
import { enqueue } from './enqueue.js';
import { PATIENCE_MS, freshBus, freshStore, gate, onPostgres, publish, range, sql, until } from './fixture.js';

const schema = 'shop';
const routes = { a: 'mail' };
const by = { user: 'ana', reason: 'ticket 7' };
const ignore = (): void => undefined;

async function openShop(t: TestContext): ReturnType<typeof freshBus> {
  const shop = await freshBus(t);
  await shop.bus.installOutbox({ schema, routes });
  return shop;
}

async function replicaOf(t: TestContext, store: string, logged: Diagnostic[] = []): Promise<EventBus> {
  const bus = await openBus({ store, eventLog: false, logger: (line) => logged.push(line) });
  t.after(() => bus.close(0));
  return bus;
}

const healthOf = async (bus: EventBus): Promise<string> => JSON.stringify(await bus.health(PATIENCE_MS));

test('a Nest application that starts before the migration is down until then, and delivers after it', async (t) => {
  const store = await freshStore();
  const seen: unknown[] = [];
  const handlers = { mail: ({ payload }: OutboxEnvelope) => seen.push(payload.n) };
  @Module({
    imports: [
      EventBusModule.forRoot({ store, migrate: true, logger: ignore }),
      OutboxModule.register({ schema, origin: 'shop', relay: { handlers } }),
    ],
  })
  class Shop {}
  const app = await NestFactory.createApplicationContext(Shop, { logger: false, abortOnError: false });
  t.after(() => app.close());
  const bus = app.get(EventBusService);
  await until(async () => /"down".*restarting: OUTBOX_NOT_INSTALLED/.test(await healthOf(bus)));
  await bus.installOutbox({ schema, routes });
  await enqueue(store, 'k', 'a', 1);
  await waitForOutbox(bus, PATIENCE_MS);
  assert.deepEqual([seen, (await bus.health(PATIENCE_MS)).status], [[1], 'up']);
});

test('startRelay() reports its end unless it is asked to restart', async (t) => {
  const { bus, logged } = await freshBus(t);
  await assert.rejects(bus.startRelay({ schema, handlers: { mail: ignore } }).done, { code: 'OUTBOX_NOT_INSTALLED' });
  const relay = bus.startRelay({ schema, handlers: { mail: ignore }, restart: true });
  await until(() => logged.filter(({ name }) => name === 'relay.failed').length > 1);
  await Promise.all([relay.stop(), relay.done]);
});

test('two replicas turn four late calls into four effects in order, and a resend repeats each', async (t) => {
  const { bus, store, logged } = await openShop(t);
  const effects: unknown[] = [];
  const mail = async ({ payload }: OutboxEnvelope, delivery: Delivery): Promise<void> => {
    if (effects.length < 4) await until(() => Reflect.get(delivery, 'aborted'));
    effects.push(payload.n);
  };
  for (const n of range(4)) await enqueue(store, 'k', 'a', n);
  for (const each of [bus, await replicaOf(t, store, logged)])
    each.startRelay({ schema, handlers: { mail }, timeoutMs: 1000, maxAttempts: 1 });
  await waitForOutbox(bus, PATIENCE_MS);
  assert.deepEqual(effects, range(4));
  assert.equal(logged.filter(({ name }) => name === 'handler.late_success').length, 4);
  await bus.outboxOperator().resend({ destination: 'mail', since: new Date(0), ...by });
  await waitForOutbox(bus, PATIENCE_MS);
  assert.deepEqual(effects, [...range(4), ...range(4)]);
});

test('calls that always block for over five times their limit deliver their messages', async (t) => {
  const { bus, store, logged } = await openShop(t);
  for (const n of range(2)) await enqueue(store, 'k', 'a', n);
  const calls: unknown[] = [];
  const mail = ({ payload }: OutboxEnvelope): void => {
    calls.push(payload.n);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000);
  };
  bus.startRelay({ schema, handlers: { mail }, timeoutMs: 5 });
  await waitForOutbox(bus, PATIENCE_MS);
  assert.deepEqual([calls, await bus.listDeadMessages()], [range(2), []]);
  assert.ok(logged.some(({ message }) => message.includes('will not call it again')));
});

test('the successes of abandoned calls count after an outage, whose retries are first attempts', async (t) => {
  const { bus, store, logged } = await openShop(t);
  for (const n of range(8)) await enqueue(store, `k${n}`, 'a', n);
  const called = new Set<unknown>();
  const answered = gate();
  const mail = ({ payload }: OutboxEnvelope): Promise<void> => (called.add(payload.n), answered.opened);
  bus.startRelay({ schema, handlers: { mail }, timeoutMs: 200 });
  await until(() => called.size === 8 && logged.some(({ name }) => /breaker_open|tenant_failing/.test(name)));
  called.clear();
  answered.open();
  await waitForOutbox(bus, PATIENCE_MS);
  assert.deepEqual([...called], []);
});

test('a resend calls the handler whose abandoned call succeeded after another replica had delivered', async (t) => {
  const { bus, store, logged } = await openShop(t);
  const answered = gate();
  let calls = 0;
  const mail = (): Promise<void> => (calls++, answered.opened);
  await enqueue(store, 'k', 'a', 0);
  const untilTheReplicaWins = { pollIntervalMs: 2000, maxBackoffMs: 1000, maxAttempts: 100 };
  bus.startRelay({ schema, handlers: { mail }, timeoutMs: 100, ...untilTheReplicaWins });
  await until(() => calls > 0);
  const other = (await replicaOf(t, store)).startRelay({ schema, handlers: { mail: ignore } });
  await waitForOutbox(bus, PATIENCE_MS);
  await other.stop();
  answered.open();
  await until(() => logged.some(({ name }) => name === 'handler.late_success'));
  calls = 0;
  await bus.outboxOperator().resend({ destination: 'mail', since: new Date(0), ...by });
  await waitForOutbox(bus, PATIENCE_MS);
  assert.equal(calls, 1);
});

for (const trouble of onPostgres ? ['a lost connection', 'a revoked privilege'] : []) {
  test(`a call that outlasts ${trouble} holds up no other message, and runs once`, async (t) => {
    const { bus, store, logged } = await openShop(t);
    const answered = gate();
    const calls: string[] = [];
    const mail = ({ aggregate_key: key }: OutboxEnvelope) => (calls.push(key), key === 'slow' && answered.opened);
    await enqueue(store, 'slow', 'a', 0);
    const role = new URL(store).pathname.slice(1);
    await sql(store, `CREATE ROLE ${role} LOGIN PASSWORD 'x'; SELECT shop.outbox_grant('${role}', 'relay')`);
    const url = Object.assign(new URL(store), { username: role, password: 'x' }).href;
    const relay = bus.startRelay({ url, schema, handlers: { mail }, restart: true });
    await until(() => calls.length > 0);
    if (trouble === 'a lost connection') {
      await sql(store, `ALTER ROLE ${role} NOLOGIN`);
      await sql(store, `SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '${role}'`);
    } else {
      await sql(store, `REVOKE USAGE ON SCHEMA shop FROM ${role}`);
    }
    await until(() => (relay.wake(), logged.some(({ name }) => name === 'relay.store_away')));
    await sql(store, `ALTER ROLE ${role} LOGIN; GRANT USAGE ON SCHEMA shop TO ${role}`);
    await sql(store, `SELECT shop.outbox_grant('${role}', 'reader')`); // for waitForOutbox()
    await enqueue(store, 'fast', 'a', 1);
    await until(() => calls.includes('fast'));
    answered.open();
    await waitForOutbox(bus, PATIENCE_MS);
    assert.deepEqual(calls, ['slow', 'fast']);
  });
}

test('a late call that gives up or hangs has timed out, and one that throws keeps its own error', async (t) => {
  const { bus, store } = await openShop(t);
  const mail = async ({ aggregate_key }: OutboxEnvelope, delivery: Delivery): Promise<unknown> => {
    if (aggregate_key === 'gives up') return await once(delivery.signal, 'abort');
    if (aggregate_key === 'hangs') return await gate().opened;
    await until(() => Reflect.get(delivery, 'aborted'));
    throw Object.assign(new Error('no'), { code: 'NO_BUDGET' });
  };
  for (const key of ['gives up', 'hangs', 'throws']) await enqueue(store, key, 'a', 0);
  bus.startRelay({ schema, handlers: { mail }, timeoutMs: 700, maxAttempts: 1 });
  await waitForOutbox(bus, PATIENCE_MS);
  assert.deepEqual(
    (await bus.listDeadMessages()).map(({ error_code }) => error_code),
    ['HANDLER_TIMED_OUT', 'HANDLER_TIMED_OUT', 'NO_BUDGET'],
  );
});

test('health names a type without a handler, until a replica has one', async (t) => {
  const { bus, store } = await openShop(t);
  const mail = (): Promise<void> => Promise.reject(new DeliveryError('unknown type', { outcome: 'no handler' }));
  await enqueue(store, 'k', 'a', 0);
  bus.startRelay({ schema, handlers: { mail }, maxAttempts: 1 });
  await until(async () => (await healthOf(bus)).includes('no handler takes `a` at mail'));
  const attempts: number[] = [];
  (await replicaOf(t, store)).startRelay({ schema, handlers: { mail: ({ attempt }) => attempts.push(attempt) } });
  await waitForOutbox(bus, PATIENCE_MS);
  assert.deepEqual(attempts, [1]);
  assert.doesNotMatch(await healthOf(bus), /no_handler/);
});

test('retention deletes settled messages, and a wrong period is refused by name', async (t) => {
  const { bus, store } = await openShop(t);
  const operator = bus.outboxOperator();
  const atOnce = { messagesDays: 0, restoreDays: 0 };
  const settled = async (): Promise<number> => (await operator.purge(atOnce, { ...by, dryRun: true })).messages;
  await enqueue(store, 'k', 'a', 0);
  await bus.startRelay({ schema, handlers: { mail: ignore }, retention: true, once: true }).done;
  assert.equal(await settled(), 1);
  bus.startRelay({ schema, retention: { ...atOnce, intervalMs: 50 } });
  await until(async () => (await settled()) === 0);
  for (const [retention, message] of [
    [30, /retention takes an object/],
    [{ days: 30 }, /'days'/],
    [{ messagesDays: NaN }, /retention.messagesDays/],
    [{ messagesDays: 7 }, /restore window/],
    [{ ...atOnce, intervalMs: NaN }, /retention.intervalMs/],
  ] as const)
    assert.throws(() => bus.startRelay({ schema, retention: retention as never }), { message });
});

test('an operator measures, pauses, corrects and discards', async (t) => {
  const { bus, store } = await openShop(t);
  const operator = bus.outboxOperator();
  const seen: unknown[] = [];
  const mail = ({ payload }: OutboxEnvelope): void => {
    seen.push(payload.n);
    throw Object.assign(new Error('no'), { permanent: true });
  };
  assert.equal((await operator.pause({ destination: 'mail', ...by })).changed, true);
  await enqueue(store, 'k', 'a', 1);
  bus.startRelay({ schema, handlers: { mail } });
  const held = (await operator.metrics()).find(({ name }) => name === 'trilha_outbox_lanes_held');
  assert.deepEqual(held?.samples, [{ labels: { destination: 'mail' }, value: 1 }]);
  assert.equal((await operator.probe('mail')).asked, false);
  const [lane] = await operator.lanes({ status: 'held' });
  for (const repair of [
    () => operator.resume({ destination: 'mail', ...by }),
    () => operator.correct(lane.message_id, { n: 2 }, by),
    () => operator.retry(lane, by),
  ]) {
    await repair();
    await waitForOutbox(bus, PATIENCE_MS);
  }
  assert.deepEqual(seen, [1, 2, 2]);
  assert.deepEqual(await operator.reveal(lane.message_id, by), { revision: 2, payload: { n: 2 } });
  await assert.rejects(operator.discard(lane, by), { code: 'RECONCILIATION_MISSING' });
  await operator.recordReceipt(lane, { fact: 'Unknown' });
  await operator.discard(lane, by);
  const { deliveries, revisions, receipts } = await operator.inspect(lane.message_id);
  assert.deepEqual([deliveries[0].status, revisions[1].user, receipts[0].fact], ['Discarded', 'ana', 'Unknown']);
  for (const [options, message] of [
    [{ destination: 'mail', tenant: 'acme', ...by }, /no argument 'tenant'/],
    [{ destination: 'mail', tenant_id: [], ...by }, /tenant_id takes one value/],
  ] as const)
    await assert.rejects(operator.pause(options as never), { code: 'ARGUMENT_INVALID', message });
  await assert.rejects(operator.pause({ destination: 'mail' } as never), { code: 'REASON_MISSING' });
});

test('close() names the message and the event whose running calls it gives up, and no other', async (t) => {
  const { bus, store, logged } = await openShop(t);
  const running: string[] = [];
  const hang = (id: string): Promise<never> => new Promise(() => running.push(id));
  bus.startRelay({ schema, handlers: { mail: ({ message_id, payload }) => payload.n === 0 || hang(message_id) } });
  await bus.consume({ colonia: 'mail', tipos: ['a'], handler: ({ event_id }) => hang(event_id) });
  for (const n of range(3)) await enqueue(store, 'k', 'a', n);
  await publish(bus, 'a', 1);
  await until(() => running.length === 2);
  await bus.close(10);
  const warnings = logged.filter(({ name, level }) => name === 'async.call_abandoned' && level === 'warn');
  assert.deepEqual(warnings.map(({ fields }) => fields.message_id ?? fields.event_id).sort(), running.sort());
});

test('one call of health() sees the last of many outboxes, or says that it has not checked them all', async (t) => {
  const { bus, store } = await freshBus(t);
  for (const n of range(7)) await bus.installOutbox({ schema: `module${n}`, routes });
  await bus.installOutbox({ schema, routes });
  const handlers = { mail: () => Promise.reject(Object.assign(new Error('no'), { permanent: true })) };
  bus.startRelay({ schema, handlers });
  await enqueue(store, 'k', 'a', 1);
  await until(async () => (await bus.listDeadMessages({ schema })).length === 1);
  const probeOnce = async (timeoutMs: number): Promise<[number | undefined, boolean]> => {
    const replica = await replicaOf(t, store);
    for (const n of range(7)) await replica.installOutbox({ schema: `module${n}`, routes });
    await replica.installOutbox({ schema, routes });
    // On a busy machine, a short call can end before the store has answered.
    for (;;) {
      const { status, deadMessages, warnings } = await replica.health(timeoutMs);
      if (status === 'up') return [deadMessages, warnings?.some(({ kind }) => kind === 'unchecked') === true];
    }
  };
  assert.deepEqual(await probeOnce(PATIENCE_MS), [1, false]);
  const [dead, warned] = await probeOnce(onPostgres ? 100 : PATIENCE_MS);
  assert.ok(dead === 1 || warned);
});

if (onPostgres) {
  test('the next call of health() reports an outbox database beside the log that refuses connections', async (t) => {
    const { bus, store } = await freshBus(t);
    const url = await freshStore();
    for (const n of range(6)) await bus.installOutbox({ schema: `module${n}`, routes });
    await bus.installOutbox({ url, schema, routes });
    const isReported = async (): Promise<boolean> =>
      (await bus.health(PATIENCE_MS)).findings?.some(({ subject }) => subject === `outbox ${schema}`) === true;
    assert.equal(await isReported(), false);
    const name = new URL(url).pathname.slice(1);
    await sql(store, `ALTER DATABASE ${name} ALLOW_CONNECTIONS false`);
    await sql(
      store,
      `SELECT pg_terminate_backend(pid, ${PATIENCE_MS}) FROM pg_stat_activity WHERE datname = '${name}'`,
    );
    assert.equal(await isReported(), true);
    await sql(store, `ALTER DATABASE ${name} ALLOW_CONNECTIONS true`);
    await until(async () => !(await isReported()));
  });
}
