// Durable consumers that handle several events at once.
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Injectable, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { type EventBus, currentDelivery } from 'trilha';
import { Consume, EventBusModule, EventBusService, type EventoConsultado } from 'trilha/nestjs';
import { testBusOptions } from 'trilha/testing';
import {
  PATIENCE_MS,
  freshBus,
  freshOptions,
  gate,
  onPostgres,
  range,
  settled,
  sql,
  until,
  withClient,
} from './fixture.js';

const STOCK = { colonia: 'stock', tipos: ['a'], from: 'start' } as const;
const numberOf = (event: { payload: unknown }): number => (event.payload as { n: number }).n;

/** Event n has the key and the tenant n % keys. */
async function publishAll(bus: EventBus, count: number, keys: number): Promise<void> {
  const keyed = (n: number) => ({ tenant_id: `t${n % keys}`, aggregate_type: 'order', aggregate_key: `k${n % keys}` });
  await Promise.all(range(count).map((n) => bus.publicar({ tipo: 'a', origem: 'D-1', payload: { n }, ...keyed(n) })));
}

function assertOnceInOrder(seen: number[], count: number, keys: number): void {
  const byKey = (numbers: number[]) => range(keys).map((key) => numbers.filter((n) => n % keys === key));
  assert.deepEqual(byKey(seen), byKey(range(count)));
}

test('calls overlap up to the limit, in order per key, each in its own context', async (t) => {
  const { bus } = await freshBus(t);
  await publishAll(bus, 120, 12);
  const own = new AsyncLocalStorage<number>();
  const [seen, full] = [[] as number[], gate()];
  let [running, most] = [0, 0];
  await bus.consume({
    ...STOCK,
    concurrency: 8,
    async handler(event) {
      const n = numberOf(event);
      assert.equal(own.getStore(), undefined);
      own.enterWith(n);
      if ((most = Math.max(most, ++running)) === 8) full.open();
      await full.opened;
      const caused = await bus.publicar({ tipo: 'b', origem: 'stock', payload: { n } });
      assert.deepEqual(
        [own.getStore(), currentDelivery()?.event_id, caused.tenant_id, caused.causation_id],
        [n, event.event_id, event.tenant_id, event.event_id],
      );
      running--;
      seen.push(n);
    },
  });
  await settled(bus);
  assert.deepEqual([most, await bus.listDeadLetters()], [8, []]);
  assertOnceInOrder(seen, 120, 12);
});

test('waitForDeliveries waits for an early retry, and not for dead letters after the cursor', async (t) => {
  const { bus } = await freshBus(t);
  await publishAll(bus, 30, 3);
  const seen: number[] = [];
  let down = true;
  await bus.consume({
    ...STOCK,
    concurrency: 4,
    retry: { attempts: Infinity, delayMs: 50, maxDelayMs: 50 },
    handler(event) {
      assert.ok(!down || numberOf(event) !== 0);
      seen.push(numberOf(event));
      if (numberOf(event) > 27) throw Object.assign(new Error('refused'), { permanent: true });
    },
  });
  await until(async () => seen.length === 20 && (await bus.listConsumers())[0].oldest_unfinished === 1n);
  await assert.rejects(bus.waitForDeliveries(100), { code: 'DELIVERIES_UNFINISHED' });
  down = false;
  await settled(bus);
  assertOnceInOrder(seen, 30, 3);
  assert.equal((await bus.listDeadLetters()).length, 2);
});

test('a member of the payload can be the key', async (t) => {
  const { bus } = await freshBus(t);
  for (const n of [1, 1, 2]) await bus.publicar({ tipo: 'a', origem: 'D-1', payload: { n } });
  const [begun, slow] = [[] as bigint[], gate()];
  const handler = (event: { sequence_number: bigint }) => (begun.push(event.sequence_number), slow.opened);
  await bus.consume({ ...STOCK, concurrency: 4, orderBy: '/n', handler });
  await until(() => begun.length >= 2);
  slow.open();
  await settled(bus);
  assert.deepEqual(begun, [1n, 3n, 2n]);
});

test('options that contradict each other are refused', async (t) => {
  const { bus } = await freshBus(t);
  const handler = (): void => undefined;
  for (const [options, message] of [
    [{ concurrency: 0 }, /from 1 to 1024/],
    [{ concurrency: '8' }, /whole number/],
    [{ orderBy: 'none' }, /set concurrency/],
    [{ concurrency: 8, window: 4 }, /window .* from 8/],
    [{ concurrency: 8, orderBy: () => 'k' }, /JSON Pointer/],
    [{ concurrency: 8, orderBy: 'order_id' }, /JSON Pointer/],
    [{ concurrency: 8, batchSize: 10 }, /batches/],
  ] as [object, RegExp][])
    await assert.rejects(async () => bus.consume({ ...STOCK, handler, ...options }), { message });
});

if (onPostgres) {
  test('each atomic call commits once, and an open transaction delays only its key', async (t) => {
    const { bus, store } = await freshBus(t);
    await sql(store, 'CREATE TABLE effect (id serial, n int)');
    await publishAll(bus, 20, 4);
    const slow = gate();
    await bus.consume({
      ...STOCK,
      concurrency: 4,
      guarantee: 'atomic',
      retry: { delayMs: 1 },
      handler: (event, { attempt, confirm }) =>
        withClient(store, async (client) => {
          await client.query(`BEGIN; INSERT INTO effect (n) VALUES (${numberOf(event)})`);
          await confirm((text, values) => client.query(text, values));
          if (numberOf(event) === 0) await slow.opened;
          await client.query(numberOf(event) === 5 && attempt === 1 ? 'ROLLBACK' : 'COMMIT');
          if (numberOf(event) === 6) throw new Error('after the commit');
        }),
    });
    const effects = async () => (await sql(store, 'SELECT n FROM effect ORDER BY id')).map(({ n }) => n as number);
    await until(async () => (await effects()).length === 15);
    slow.open();
    await settled(bus);
    assertOnceInOrder(await effects(), 20, 4);
    assert.deepEqual(await bus.listDeadLetters(), []);
  });
}

test('an application drains its running calls when it closes, and the next one repeats none', async () => {
  const { options } = await freshOptions({ shutdownTimeoutMs: PATIENCE_MS });
  const [seen, slow] = [[] as number[], gate()];
  let running = 0;
  @Injectable()
  class Stock {
    @Consume('a', 'stock', { concurrency: 4, orderBy: 'tenant_id' })
    async reserve({ payload }: EventoConsultado<{ n: number }>) {
      running++;
      await slow.opened;
      seen.push(await nextTurn(payload.n));
    }

    @Consume('b', 'stock', { group: 'ordered' })
    release() {}
  }
  @Module({ imports: [EventBusModule.forRoot(testBusOptions(options))], providers: [Stock] })
  class AppModule {}
  const start = () => NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false });
  const old = await start();
  await publishAll(old.get(EventBusService), 40, 8);
  await until(() => running === 4);
  const closed = old.close();
  await nextTurn();
  slow.open();
  await closed;
  assert.equal(seen.length, running);
  const next = await start();
  await settled(next.get(EventBusService)).finally(() => next.close());
  assertOnceInOrder(seen, 40, 8);
});
