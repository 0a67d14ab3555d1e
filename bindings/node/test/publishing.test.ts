// A publish on the bus inside a transaction, which it cannot join.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { type TestContext, test } from 'node:test';
import Database from 'libsql';
import { Pool } from 'pg';
import type { StoredEvent } from 'trilha';
import { type Delivery, Consume } from 'trilha/nestjs';
import { Inbox, Outbox, afterCommit, allowSeparateCommit, atomicHandler, transaction } from 'trilha/outbox';
import { waitForOutbox } from 'trilha/testing';
import { startApplication } from './application.js';
import { PATIENCE_MS, freshBus, gate, onPostgres, publish, settled, sql } from './fixture.js';

const REFUSAL = { code: 'PUBLISH_IN_TRANSACTION', message: /outbox\.publish.*allowSeparateCommit\(\)/ };
const undo = (): never => assert.fail('undone');

/** The log has its own database, because on SQLite a publish would wait for the transaction's write lock. */
async function open(t: TestContext) {
  const [{ bus }, shop] = [await freshBus(t), await freshBus(t)];
  await shop.bus.installOutbox({ schema: 'shop', routes: { a: 'mail' } });
  const db = onPostgres
    ? new Pool({ connectionString: shop.store }).on('error', () => undefined)
    : new Database(shop.store.slice('sqlite:'.length), { timeout: PATIENCE_MS });
  t.after(() => (db instanceof Pool ? db.end() : db.close()));
  const stored = async () => (await bus.replay(0)).map(({ payload }) => payload.n);
  return { bus, shop: shop.bus, db, stored };
}

test('a publish inside a transaction is refused, unless it is marked or follows the commit', async (t) => {
  const { bus, db, stored } = await open(t);
  const event = { tipo: 'a', origem: 'shop', payload: { n: 0 } };
  const work = async (): Promise<void> => {
    await assert.rejects(bus.publish(event), REFUSAL);
    await assert.rejects(bus.publicar({ ...event, event_id: randomUUID() }), REFUSAL);
    await allowSeparateCommit(() => publish(bus, 'a', 1));
  };
  await assert.rejects(
    transaction(db, () => work().then(undo)),
    /undone/,
  );
  await new Inbox(db, { schema: 'shop', consumer: 'c' }).process({ message_id: 'm', body: '' }, work);
  await transaction(db, (tx) => afterCommit(tx, () => publish(bus, 'a', 2)));
  assert.deepEqual(await stored(), [1, 1, 2]);
});

test('a publish that a transaction did not await follows its outcome', async (t) => {
  const { bus, db, stored } = await open(t);
  for (const [n, commits] of [true, false].entries()) {
    const [ending, ended] = [gate(), gate()];
    let publishes: Promise<unknown>[] = [];
    await transaction(db, () => {
      const soon = ending.opened.then(() => new Promise(process.nextTick));
      publishes = [soon, ended.opened].map((moment) => moment.then(() => publish(bus, 'a', n)));
      void Promise.allSettled(publishes);
      ending.open();
      if (!commits) undo();
    }).catch(() => undefined);
    ended.open();
    for (const each of publishes) await (commits ? each : assert.rejects(each, REFUSAL));
  }
  assert.deepEqual(await stored(), [0, 0]);
});

test("a handler's transaction may publish only with an event_id, and its retries store that once", async (t) => {
  const { bus, shop, db, stored } = await open(t);
  const outbox = new Outbox({ schema: 'shop', origin: 'shop' });
  bus.subscribe('a', 'follower', () => publish(bus, 'b', 2));
  const mail = new Inbox(db, { schema: 'shop', consumer: 'mail' }).handler(async (_tx, { message_id }, { attempt }) => {
    await assert.rejects(publish(bus, 'a', 0), { ...REFUSAL, message: /event_id/ });
    await bus.publish({ tipo: 'a', origem: 'shop', event_id: message_id, payload: { n: 1 } });
    await settled(bus);
    if (attempt < 3) undo();
  });
  outbox.startRelay(shop, { handlers: { mail }, initialBackoffMs: 1, maxBackoffMs: 1, maxAttempts: 3 });
  const message = { message_type: 'a', aggregate_type: 'order', aggregate_key: '1', payload: {} };
  await transaction(db, (tx) => outbox.enqueue(tx, message));
  await waitForOutbox(shop, PATIENCE_MS);
  assert.deepEqual([await stored(), await shop.listDeadMessages()], [[1, 2], []]);
});

if (onPostgres)
  test('a @Consume() method with atomicHandler writes once although it fails twice', async (t) => {
    const { store } = await freshBus(t);
    const db = new Pool({ connectionString: store }).on('error', () => undefined);
    t.after(() => db.end());
    await db.query('CREATE TABLE invoice (n int)');
    class Billing {
      readonly #issue = atomicHandler(db, async (tx, event: StoredEvent, { attempt }) => {
        await tx.query('INSERT INTO invoice VALUES ($1)', [event.payload.n]);
        if (attempt < 3) undo();
      });

      @Consume('a', 'billing', { guarantee: 'atomic', concurrency: 4 })
      bill(event: StoredEvent, delivery: Delivery) {
        return this.#issue(event, delivery);
      }
    }
    const { bus } = await startApplication(t, [Billing], { store });
    await publish(bus, 'a', 7);
    await settled(bus);
    assert.deepEqual(await sql(store, 'SELECT n FROM invoice'), [{ n: 7 }]);
  });
