// Time limits and shutdowns repeat no work that succeeded, and lose none that did not.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import Database from 'libsql';
import { Consume, type Delivery, type Payload, Subscribe } from 'trilha/nestjs';
import { OnOutboxMessage } from 'trilha/outbox/nestjs';
import { waitForOutbox } from 'trilha/testing';
import { startApplication } from './application.js';
import { enqueue } from './enqueue.js';
import { PATIENCE_MS, freshBus, gate, onPostgres, publish, range, settled, sql, until } from './fixture.js';

type Counted = { payload: Payload };
const block = (ms: number): unknown => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
const RETRY = { attempts: 3, delayMs: 1 };

for (const awaits of [false, true]) {
  test(`concurrent calls that work synchronously${awaits ? ' after an await' : ''} run once each`, async (t) => {
    const { bus } = await freshBus(t, { handlerTimeoutMs: 3000 });
    await Promise.all(range(40).map((n) => publish(bus, 'a', n)));
    let calls = 0;
    const handler = async (): Promise<void> => {
      calls++;
      if (awaits) await sleep(1);
      block(120);
    };
    await bus.consume({
      colonia: 'pdf',
      tipos: ['a'],
      from: 'start',
      concurrency: 32,
      retry: awaits && RETRY,
      handler,
    });
    await settled(bus);
    assert.deepEqual([calls, await bus.listDeadLetters()], [40, []]);
  });
}

test('calls that wait behind one that blocks for longer than the lease use no attempt', async (t) => {
  const { bus } = await freshBus(t);
  await Promise.all(range(8).map((n) => publish(bus, 'a', n)));
  const attempts: number[] = [];
  const handler = (_: unknown, { attempt }: Delivery) => attempts.push(attempt) === 1 && block(4000);
  await bus.consume({ colonia: 'pdf', tipos: ['a'], from: 'start', concurrency: 8, leaseMs: 3000, handler });
  await settled(bus);
  assert.deepEqual([attempts, await bus.listDeadLetters()], [range(8).fill(1), []]);
});

test("a handler's own limit is recorded for the health checks, so that its slow call is not called stuck", async (t) => {
  const { bus, store } = await freshBus(t);
  const recorded = async () => {
    const query = `SELECT 1 FROM core${onPostgres ? '.' : '_'}consumer_lease WHERE limit_ms = 600000`;
    if (onPostgres) return (await sql(store, query)).length;
    const database = new Database(store.slice('sqlite:'.length));
    database.exec('PRAGMA busy_timeout = 60000');
    const rows = database.prepare(query).all();
    database.close();
    return rows.length;
  };
  await bus.consume({ colonia: 'pdf', tipos: ['a'], leaseMs: 3000, timeoutMs: 600_000, handler: () => undefined });
  await publish(bus, 'a', 0);
  await until(recorded);
});

for (const leaseMs of [undefined, 7600]) {
  test(`outbox handlers that work synchronously run once each, with leaseMs ${leaseMs}`, async (t) => {
    const { bus, store } = await freshBus(t);
    await bus.installOutbox({ schema: 'shop', routes: { a: 'mail' } });
    for (const n of range(8)) await enqueue(store, `k${n}`, 'a', n);
    let calls = 0;
    const mail = async () => (calls++, block(350));
    bus.startRelay({ schema: 'shop', handlers: { mail }, timeoutMs: 2000, leaseMs, maxAttempts: 1 });
    await waitForOutbox(bus, PATIENCE_MS);
    assert.deepEqual([calls, await bus.listDeadMessages()], [8, []]);
  });
}

for (const ending of ['succeeds', 'fails', 'gives up', 'loses a publish']) {
  test(`a retry waits for the call that passed its decorator's limit and then ${ending}`, async (t) => {
    const steps: Record<string, string[]> = { billing: [], cache: [], mail: [] };
    async function work({ payload }: Counted, delivery: Delivery): Promise<void> {
      const { colonia, attempt } = delivery;
      if (payload.n !== 0 || attempt > 1) return void steps[colonia].push(`${payload.n}.${attempt}`);
      await until(() =>
        named('handler.timed_out').some(({ fields }) => (fields.colonia ?? fields.destination) === colonia),
      );
      await sleep(300); // long enough for a retry that does not wait
      steps[colonia].push('late');
      if (ending === 'fails') throw new Error('down');
      if (ending === 'gives up') assert.ok(delivery.signal.aborted);
      if (ending === 'loses a publish') await publish(bus, 'b', 0).catch(() => undefined);
    }
    let others = 0;
    class Shop {
      @Consume('a', 'billing', { timeoutMs: 0 })
      count() {
        others++;
      }
      @Consume('a', 'billing', { timeoutMs: 1500 })
      bill(event: Counted, delivery: Delivery) {
        return work(event, delivery);
      }
      @Subscribe('a', 'cache', { timeoutMs: 1501 })
      clear(event: Counted, delivery: Delivery) {
        return work(event, delivery);
      }
      @OnOutboxMessage('mail', { timeoutMs: 1502 })
      send(envelope: Counted, delivery: Delivery) {
        return work(envelope, delivery);
      }
    }
    const { bus, store, named } = await startApplication(t, [Shop], {}, {});
    for (const n of range(2)) await enqueue(store, 'k', 'a', n).then(() => publish(bus, 'a', n));
    await waitForOutbox(bus, PATIENCE_MS);
    const expected = ending === 'succeeds' ? ['late', '1.1'] : ['late', '0.2', '1.1'];
    const mail = ending === 'loses a publish' ? ['late', '1.1'] : expected; // it keeps its lease, so it may publish
    assert.deepEqual(steps, { billing: expected, cache: expected, mail });
    assert.deepEqual([others, await bus.listDeadLetters(), await bus.listDeadMessages()], [2, [], []]);
    const limits = named('handler.timed_out').map(({ message }) =>
      /^(\S+) .* (\d+) ms.*timeoutMs/.exec(message)?.slice(1).join(),
    );
    assert.deepEqual(limits.sort(), ['Shop.bill,1500', 'Shop.clear,1501', 'Shop.send,1502']);
  });
}

test('a batch that succeeds late is not repeated, until its cursor is moved back', async (t) => {
  const { bus } = await freshBus(t);
  await Promise.all(range(3).map((n) => publish(bus, 'a', n)));
  let handled = 0;
  const batchHandler = (events: unknown[]) => (handled += events.length) === 3 && block(800);
  await bus.consume({ colonia: 'pdf', tipos: ['a'], from: 'start', timeoutMs: 500, batchHandler });
  await settled(bus);
  assert.deepEqual([handled, await bus.listDeadLetters()], [3, []]);
  await bus.setCursor('pdf', 'a', 0, { user: 'ana', reason: 'rebuild' });
  await until(() => handled === 6);
});

test('signals abort before pools close, and the next process gets the unfinished work as a first attempt', async (t) => {
  const steps: string[] = [];
  let running = 0;
  const destroyed = gate();
  class Shop {
    @Consume('a', 'billing')
    @Consume('a', 'stock', { concurrency: 4 })
    @Subscribe('b', 'cache')
    @OnOutboxMessage('mail')
    async work({ payload }: Counted, delivery: Delivery) {
      running++;
      if (payload.n === 1) return await destroyed.opened;
      await once(delivery.signal, 'abort');
      steps.push(delivery.colonia);
    }
    onModuleDestroy = () => (steps.push('destroy'), destroyed.open());
    onApplicationShutdown = () => steps.push('shutdown');
  }
  const { app, bus, store } = await startApplication(t, [Shop], { shutdownTimeoutMs: 3000 }, { maxAttempts: 1 });
  await enqueue(store, 'k', 'a', 0);
  await Promise.all([publish(bus, 'a', 0), publish(bus, 'a', 1), publish(bus, 'b', 0)]);
  await until(() => running === 5);
  await app.close();
  assert.deepEqual(
    [steps.slice(0, 3).sort(), steps.slice(3)],
    [
      ['billing', 'mail', 'stock'],
      ['destroy', 'cache', 'shutdown'],
    ],
  );

  const { bus: next } = await freshBus(t, { store });
  const calls: string[] = [];
  const handler = ({ payload }: Counted, { colonia, attempt }: Delivery) =>
    calls.push(`${colonia} ${payload.n}.${attempt}`);
  for (const colonia of ['billing', 'stock']) await next.consume({ colonia, tipos: ['a'], handler });
  next.startRelay({ schema: 'shop', handlers: { mail: handler } });
  await waitForOutbox(next, PATIENCE_MS);
  assert.deepEqual(calls.sort(), ['billing 0.1', 'billing 1.1', 'mail 0.1', 'stock 0.1']);
  assert.deepEqual((await next.getDeadLetterStats()).pendentes_por_colonia, { cache: 1 });
});

test('all events that wait behind a failing subscriber become dead letters at shutdown', async (t) => {
  class Cache {
    @Subscribe('a', 'cache')
    async clear() {
      await sleep(200);
      throw new Error('down');
    }
  }
  const { app, bus, store, named } = await startApplication(t, [Cache], {
    shutdownTimeoutMs: 1000,
    unsafeNoFsync: false,
  });
  await Promise.all(range(3000).map((n) => publish(bus, 'a', n)));
  await app.close();
  const { bus: next } = await freshBus(t, { store });
  assert.deepEqual([(await next.getDeadLetterStats()).total_pendentes, named('async.deliveries_dropped')], [3000, []]);
});

test("the bus's limit is that of outbox handlers, and is refused if their lease does not allow it", async (t) => {
  for (const [handlerTimeoutMs, leaseMs, expected] of [
    [90_000, undefined, 90_000],
    [90_000, 40_000, undefined],
    [0, undefined, undefined],
    [20_000, undefined, 20_000],
  ]) {
    const { bus, store } = await freshBus(t, { handlerTimeoutMs });
    await bus.installOutbox({ schema: 'shop', routes: { a: 'mail' } });
    await enqueue(store, 'k', 'a', 0);
    let limitMs: unknown;
    const mail = (_: unknown, delivery: Delivery) => (limitMs = Reflect.get(delivery, 'limitMs'));
    const relay = () => bus.startRelay({ schema: 'shop', handlers: { mail }, leaseMs, once: true }).done;
    if (expected === undefined) assert.throws(relay, /give their relay the option timeoutMs/);
    else await relay();
    assert.equal(limitMs, expected);
  }
});
