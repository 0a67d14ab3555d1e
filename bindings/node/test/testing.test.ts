// What trilha/testing tells an application's tests about messages and failures.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { Inject, Injectable, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Handle, Message, Outbox, afterCommit, transaction } from 'trilha/outbox/nestjs';
import {
  advanceOutboxTime,
  enqueued,
  expectDelivered,
  resetOutbox,
  testBusOptions,
  testOutbox,
  waitForOutbox,
} from 'trilha/testing';
import { PATIENCE_MS, freshBus, publish, until } from './fixture.js';
import { openDatabase } from './root-application.js';

const ofOrder = { aggregate: 'order', key: 'id' } as const;
class Placed extends Message<{ id: string }>('placed', ofOrder) {}
class PlacedV2 extends Message<{ id: string }>('placed', { ...ofOrder, version: '2.0.0' }) {}
class Paid extends Message<{ id: string }>('paid', ofOrder) {}

const HOUR = { delayMs: 3_600_000 };
const undo = (): never => assert.fail('undone');
const idsOf = async (source: Parameters<typeof enqueued>[0]) =>
  (await enqueued(source, Placed)).map(({ payload }) => payload.id);

async function startShop(t: TestContext, handle: (message: Placed) => unknown = () => undefined) {
  const { start, store, db } = await openDatabase(t);
  class Billing {
    @Handle(Placed, 'billing')
    issue(message: Placed): unknown {
      return handle(message);
    }
  }
  return { db, ...(await start([Billing], testBusOptions({ store }))) };
}

/** Both kinds of outbox must list the same. */
async function enqueuesAndLists(db: object, outbox: Outbox): Promise<void> {
  const { message_id } = await transaction(db, async () => {
    const first = await outbox.enqueue(new Placed({ id: 'first' }, { tenant_id: 'acme' }));
    await outbox.enqueue(new Paid({ id: 'another type' }));
    await outbox.enqueue(new PlacedV2({ id: 'another version' }));
    await assert.rejects(transaction(db, () => outbox.enqueue(new Placed({ id: 'savepoint' })).then(undo)));
    for (const id of ['replaced', 'delayed']) {
      const { replaced } = await outbox.enqueueDelayed(new Placed({ id }), { ...HOUR, key: 'a' });
      assert.equal(replaced, id === 'delayed');
    }
    await outbox.enqueueDelayed(new Placed({ id: 'cancelled' }), { ...HOUR, key: 'b' });
    assert.deepEqual([await outbox.cancelDelayed('b'), await outbox.cancelDelayed('b')], [true, false]);
    return first;
  });
  const undone = async (tx: object) => {
    await outbox.enqueue(tx, new Placed({ id: 'rolled back' }));
    await outbox.cancelDelayed('a');
    undo();
  };
  await assert.rejects(transaction(db, undone), /undone/);
  const refused = () => outbox.enqueue(new Placed({ id: 'refused' }, { message_id: '7' }));
  await assert.rejects(transaction(db, refused), /must be a UUID/);

  assert.deepEqual(await idsOf(outbox), ['first', 'delayed']);
  const [first, delayed] = await enqueued(outbox, Placed);
  assert.ok(first instanceof Placed);
  assert.deepEqual([first.message_id, first.tenant_id, first.due_at], [message_id, 'acme', undefined]);
  assert.ok(Math.abs(Number(delayed.due_at) - Date.now() - HOUR.delayMs) < PATIENCE_MS);
  assert.deepEqual(
    (await enqueued(outbox, 'placed')).map(({ version }) => version),
    ['1.0.0', '2.0.0', '1.0.0'],
  );
}

test('enqueued() lists the committed messages of a type, also delayed and delivered ones', async (t) => {
  const { db, bus, outbox } = await startShop(t);
  await enqueuesAndLists(db, outbox);
  assert.deepEqual(await idsOf(bus), ['first', 'delayed']);
  await resetOutbox(bus, 'delete all messages');
  assert.deepEqual(await idsOf(bus), []);
  await transaction(db, () => outbox.enqueueDelayed(new Placed({ id: 'delivered' }), HOUR));
  await advanceOutboxTime(bus, HOUR.delayMs, PATIENCE_MS);
  assert.deepEqual(await idsOf(bus), ['delivered']);
});

test('outside a test nothing is recorded, and enqueued() says so', async (t) => {
  const { bus, outbox } = await (await openDatabase(t)).start([]);
  for (const source of [bus, outbox, {} as Outbox]) await assert.rejects(enqueued(source, Placed), /testing module/);
  await assert.rejects(enqueued(bus, undefined as never), /a class that extends Message/);
});

test("a failed wait names the handler, and has that handler's error as its cause", async (t) => {
  const errors = { bad: new TypeError('secret'), flaky: new RangeError('once') };
  const calls: string[] = [];
  const { bus, enqueue } = await startShop(t, ({ payload: { id } }) => {
    if (calls.push(id) && (id === 'bad' || calls.indexOf(id) === calls.length - 1)) throw errors[id as 'bad'];
  });
  for (const id of ['bad', 'flaky']) await enqueue(new Placed({ id }));
  await until(async () => calls.includes('bad') && (await bus.outboxOperator().lanes()).length === 1);
  await assert.rejects(waitForOutbox(bus, 0), (error: Error) => {
    assert.match(error.message, /messages for billing are unfinished; .*Billing.issue threw TypeError$/);
    return error.cause === errors.bad;
  });
});

test("expectDelivered() fails on a dead letter, with the handler's error as its cause", async (t) => {
  const cause = Object.assign(new TypeError('secret'), { permanent: true });
  const { bus, enqueue } = await startShop(t, ({ payload: { id } }) => (id === 'bad' ? Promise.reject(cause) : id));
  await enqueue(new Placed({ id: 'good' }));
  await expectDelivered(bus, PATIENCE_MS);
  await enqueue(new Placed({ id: 'bad' }));
  const message = /type placed is a dead letter at billing; Billing.issue threw TypeError$/;
  await assert.rejects(expectDelivered(bus, PATIENCE_MS), { code: 'DELIVERIES_UNFINISHED', message, cause });
  await waitForOutbox(bus, PATIENCE_MS);
  await resetOutbox(bus, 'delete all messages');
  await expectDelivered(bus, PATIENCE_MS);
});

test("in a test, a failed wait for the event bus has the handler's error as its cause too", async (t) => {
  const { bus, logged } = await freshBus(t, testBusOptions({ retryDelayMs: PATIENCE_MS }));
  const cause = new TypeError('secret');
  await bus.consume({ colonia: 'D-2', tipos: ['a'], retry: true, handler: () => Promise.reject(cause) });
  await publish(bus, 'a', 1);
  await until(() => logged.some(({ name }) => name === 'handler.error'));
  await assert.rejects(bus.waitForDeliveries(0), { code: 'DELIVERIES_UNFINISHED', cause });
});

test('testOutbox() lists the same without a database', async () => {
  await enqueuesAndLists({}, testOutbox().useValue);
});

test("testOutbox() is the one provider of a service's unit test, with the usual mocks of a client", async () => {
  @Injectable()
  class Orders {
    constructor(
      @Inject('db') private readonly db: object,
      private readonly outbox: Outbox,
    ) {}
    place(steps: unknown[]): Promise<string> {
      return transaction(this.db, async (tx) => {
        await afterCommit(tx, () => steps.push('committed'));
        steps.push(tx);
        await this.outbox.enqueue(tx, new Placed({ id: '7' }));
        return '7';
      });
    }
  }
  const manager = { save: () => undefined };
  const withManager = (work: (tx: object) => unknown) => work(manager);
  const likeJest = (body: (...values: never[]) => unknown) => Object.assign(body, { _isMockFunction: true });
  const prisma = { $queryRawUnsafe: likeJest(() => undefined), $transaction: likeJest(() => undefined) };
  for (const [db, tx] of [
    [{ transaction: withManager }, manager],
    [{ $transaction: withManager }, manager],
    [{ manager }, manager],
    [{ createQueryBuilder: () => undefined, transaction: likeJest(() => undefined), manager }, manager],
    [prisma, prisma],
  ]) {
    @Module({ providers: [Orders, testOutbox(), { provide: 'db', useValue: db }] })
    class UnitModule {}
    const app = await NestFactory.createApplicationContext(UnitModule, { logger: false });
    const steps: unknown[] = [];
    assert.equal(await app.get(Orders).place(steps), '7');
    assert.deepEqual(steps, [tx, 'committed']);
    assert.deepEqual(await idsOf(app.get(Outbox)), ['7']);
  }
});

test("testOutbox() takes a handler's calls outside a transaction, and follows a real client's rollback", async (t) => {
  const { db } = await openDatabase(t);
  const outbox = testOutbox({ tenant_id: 'acme' }).useValue;
  await outbox.enqueue(new Placed({ id: 'direct' }));
  await assert.rejects(transaction(db, () => outbox.enqueue(new Placed({ id: 'undone' })).then(undo)));
  await transaction(db, () => outbox.enqueue(new Placed({ id: 'kept' })));
  assert.deepEqual(await idsOf(outbox), ['direct', 'kept']);
  const { event_id } = await outbox.publish({ tipo: 'a', origem: 'D-1', payload: { n: 1 } });
  const [event] = await enqueued(outbox, 'a');
  assert.deepEqual([event.message_id, event.tenant_id, event.payload], [event_id, 'acme', { n: 1 }]);
});
