// Standbys, retries in place, and a process whose handlers cannot start.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Delivery, EventBus, Query } from 'trilha';
import {
  PACKAGE,
  freshBus,
  gate,
  onPostgres,
  publish,
  range,
  scratch,
  settled,
  sql,
  until,
  withClient,
} from './fixture.js';

const AN_HOUR = { delayMs: 3_600_000 };
const numberOf = (event: { payload: unknown }): number => (event.payload as { n: number }).n;
const letters = async (bus: EventBus): Promise<string[]> =>
  (await bus.listDeadLetters()).map((row) => row.mensagem_erro);
const isRetrying = async (bus: EventBus): Promise<boolean> =>
  (await bus.listConsumers()).some((row) => row.retry_failures);

test('a standby with a new type starts at once, and gets its event after the handover', async (t) => {
  const { bus: old, store } = await freshBus(t);
  const { bus } = await freshBus(t, { store });
  const seen: string[] = [];
  await old.consume({ colonia: 'billing', tipos: ['a'], leaseMs: 60_000, handler() {} });
  await until(async () => (await old.listConsumers())[0].holder);
  await bus.consume({
    colonia: 'billing',
    tipos: ['a', 'b'],
    leaseMs: 3000,
    handler: (event) => seen.push(event.tipo),
  });
  await publish(bus, 'b', 1);
  await old.close();
  await settled(bus);
  assert.deepEqual(seen, ['b']);
});

if (onPostgres) {
  test('a consumer that cannot start logs what it waits for', async (t) => {
    const { bus, store, logged } = await freshBus(t);
    await withClient(store, async (client) => {
      await client.query('BEGIN; LOCK core.colony_schema IN EXCLUSIVE MODE');
      const starting = bus.consume({ colonia: 'billing', tipos: ['a'], handler() {} });
      await until(() =>
        logged.some(({ message }) => /billing .* waits for the store to create its cursors/.test(message)),
      );
      await client.query('COMMIT');
      await starting;
    });
  });

  for (const receive of ['consume', 'subscribe'] as const) {
    test(`waitForDeliveries waits until a failed call's dead letter is stored: ${receive}`, async (t) => {
      const { bus, store } = await freshBus(t);
      let calls = 0;
      const handler = (): never => assert.fail(`call ${++calls}`);
      if (receive === 'consume') await bus.consume({ colonia: 'billing', tipos: ['a'], handler });
      else bus.subscribe('a', 'billing', handler);
      await withClient(store, async (client) => {
        await client.query('BEGIN; LOCK core.dead_letter_queue IN EXCLUSIVE MODE');
        await publish(bus, 'a', 1);
        await until(() => calls);
        await assert.rejects(bus.waitForDeliveries(200), { code: 'DELIVERIES_UNFINISHED' });
        await client.query('COMMIT');
      });
      await settled(bus);
      assert.equal((await letters(bus)).length, 1);
    });
  }
}

test('an outage makes no dead letter, keeps the order and shows in health', async (t) => {
  const { bus } = await freshBus(t);
  const retry = { attempts: Infinity, delayMs: 5, maxDelayMs: 5 };
  const seen = { single: [] as number[], batch: [] as number[], subscriber: [] as string[] };
  let down = true;
  const call = (): void => assert.ok(!down);
  await bus.consume({
    colonia: 'single',
    tipos: ['a'],
    retry,
    handler: (event) => (call(), seen.single.push(numberOf(event))),
  });
  await bus.consume({
    colonia: 'batch',
    tipos: ['a'],
    retry,
    batchHandler: (events) => (call(), seen.batch.push(...events.map(numberOf))),
  });
  bus.inscrever('a', 'live', (event) => void seen.subscriber.push(`before ${numberOf(event)}`));
  bus.inscrever('a', 'live', (event) => void (call(), seen.subscriber.push(`flaky ${numberOf(event)}`)), { retry });
  bus.inscrever('a', 'live', (event) => void seen.subscriber.push(`after ${numberOf(event)}`));
  await Promise.all(range(20).map((n) => publish(bus, 'a', n)));
  await until(async () => (await bus.listConsumers()).filter((row) => row.retry_sequence === 1n).length === 3);
  await until(async () => (await bus.listConsumers()).filter((row) => row.retry_error).length === 3);
  for (const row of await bus.listConsumers()) {
    assert.match(row.error_class ?? '', /AssertionError/, row.colonia);
    assert.match(row.error_location ?? '', /retry\.test/, row.colonia);
  }
  const { status, retrying } = await bus.health(60_000);
  assert.deepEqual([status, retrying], ['up', 3]);
  down = false;
  await settled(bus);
  const subscriber = range(20).flatMap((n) => [`before ${n}`, `flaky ${n}`, `after ${n}`]);
  assert.deepEqual(seen, { single: range(20), batch: range(20), subscriber });
  assert.deepEqual([await letters(bus), (await bus.health(60_000)).retrying], [[], undefined]);
});

test('the limit, which counts time-outs too, or a permanent error makes the dead letter', async (t) => {
  const { bus } = await freshBus(t, { handlerTimeoutMs: 1000 });
  const retry = { attempts: 3, delayMs: 30 };
  const calls: Record<string, string[]> = { durable: [], live: [] };
  const handler = async (event: { payload: unknown }, { colonia, attempt }: Delivery): Promise<void> => {
    calls[colonia].push(`${numberOf(event)}.${attempt}`);
    if (numberOf(event) === 1 && attempt === 1) await gate().opened;
    throw Object.assign(new Error(`attempt ${attempt}`), { permanent: numberOf(event) === 0 });
  };
  await bus.consume({ colonia: 'durable', tipos: ['a'], retry, handler });
  bus.inscrever('a', 'live', handler, { retry });
  for (const n of range(2)) await publish(bus, 'a', n);
  await settled(bus);
  assert.deepEqual(calls, { durable: ['0.1', '1.1', '1.2', '1.3'], live: ['0.1', '1.1', '1.2', '1.3'] });
  assert.deepEqual((await letters(bus)).sort(), ['attempt 1', 'attempt 1', 'attempt 3', 'attempt 3']);
});

test("closing leaves a consumer's event to the next process, and gives a subscriber's its last attempt", async (t) => {
  const { bus, store } = await freshBus(t);
  const closing = gate();
  let running = false;
  const handler = (_: unknown, { attempt }: Delivery): never => assert.fail(`attempt ${attempt}`);
  await bus.consume({ colonia: 'waits', tipos: ['a'], retry: AN_HOUR, handler });
  await bus.consume({
    colonia: 'runs',
    tipos: ['a'],
    retry: { attempts: 1 },
    handler: () => ((running = true), closing.opened.then(() => assert.fail('the pool is closed'))),
  });
  bus.inscrever('a', 'live', handler, { retry: AN_HOUR });
  await publish(bus, 'a', 1);
  await until(async () => running && (await bus.health(60_000)).retrying === 2);
  const closed = bus.close(60_000);
  closing.open();
  await closed;
  const { bus: next } = await freshBus(t, { store });
  const attempts: number[] = [];
  for (const colonia of ['waits', 'runs']) {
    await next.consume({ colonia, tipos: ['a'], handler: (_, { attempt }) => attempts.push(attempt) });
  }
  await settled(next);
  assert.deepEqual([attempts, await letters(next)], [[1, 1], ['attempt 2']]);
});

test('a mistake in the option is refused', async (t) => {
  const { bus } = await freshBus(t);
  for (const retry of [3, null, { attempts: 0 }, { delayMs: 1.5 }, { maxDelayMs: Infinity }, { delay: 1 }] as never[]) {
    await assert.rejects(bus.consume({ colonia: 'c', tipos: ['a'], retry, handler() {} }), /retry/);
    assert.throws(() => bus.inscrever('a', 'c', () => undefined, { retry }), /retry/);
  }
});

if (onPostgres) {
  test('an attempt that commits late, while its event waits for a retry, has its effect once', async (t) => {
    const { bus, store } = await freshBus(t);
    await sql(store, 'CREATE TABLE effects (n int)');
    let late: Parameters<Query> | undefined;
    const commit = (confirm: (query: Query) => Promise<unknown>): Promise<void> =>
      withClient(store, async (client) => {
        await client.query('BEGIN; INSERT INTO effects VALUES (1)');
        await confirm((text, values) => client.query(text, values));
        await client.query('COMMIT');
      });
    const committed = gate();
    await bus.consume({
      colonia: 'stock',
      tipos: ['a'],
      guarantee: 'atomic',
      retry: { attempts: 3, delayMs: 1 },
      async handler(_, { attempt, confirm }) {
        await (attempt === 1 ? confirm(async (...statement) => (late = statement)) : committed.opened);
        throw new Error('no answer');
      },
    });
    await publish(bus, 'a', 1);
    await until(() => isRetrying(bus));
    await commit(async (query) => query(...(late as Parameters<Query>)));
    committed.open();
    await until(async () => !(await isRetrying(bus)));
    assert.deepEqual([(await sql(store, 'SELECT FROM effects')).length, await bus.obterPendentesDLQ('stock')], [1, []]);
  });
}

test('a process whose event loop is blocked gives up its lease, and takes it again afterwards', async (t) => {
  const { bus, store } = await freshBus(t);
  const [blocked, released] = ['blocked', 'released'].map((name) => join(scratch, name));
  const program = `
    const { existsSync, writeFileSync } = require('node:fs');
    require('trilha').openBus({ store: ${JSON.stringify(store)}, logger: ({ name }) => console.log(name) }).then(async (bus) => {
      await bus.consume({ colonia: 'stock', tipos: ['a'], leaseMs: 2000, handler: (event, { attempt }) => console.log('got', event.payload.n, attempt) });
      while ((await bus.listConsumers())[0].holder === null);
      writeFileSync(${JSON.stringify(blocked)}, '');
      while (!existsSync(${JSON.stringify(released)})) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
    });`;
  const holder = spawn(process.execPath, ['-e', program], { cwd: PACKAGE, stdio: ['ignore', 'pipe', 'inherit'] });
  t.after(() => (holder.kill('SIGKILL'), once(holder, 'close')));
  let output = '';
  holder.stdout.on('data', (chunk: Buffer) => (output += chunk.toString()));
  await until(() => existsSync(blocked));
  const seen: number[] = [];
  const standby = await bus.consume({
    colonia: 'stock',
    tipos: ['a'],
    leaseMs: 2000,
    handler: (event) => seen.push(numberOf(event)),
  });
  await publish(bus, 'a', 1);
  await until(() => seen.length > 0);
  writeFileSync(released, '');
  await standby.stop();
  await publish(bus, 'a', 2);
  await until(() => output.includes('got 2'));
  assert.deepEqual(
    [seen, output.match(/consumer.stalled|got \d/g), await letters(bus)],
    [[1], ['consumer.stalled', 'got 2'], []],
  );
});
