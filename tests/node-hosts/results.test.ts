// Handlers that would count as done although their work was skipped or repeated.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { pgTable, text } from 'drizzle-orm/pg-core';
import { Inbox, transaction } from 'trilha/outbox';
import { waitForOutbox } from 'trilha/testing';
import { INBOX, STORES, Shop, ignore, message, received } from './shop.ts';

/** Sends one message to the handlers, and returns the errors of those that failed. */
async function deliver(shop: Shop, db: object, handlers: object): Promise<string[]> {
  const type = randomUUID();
  await shop.bus.installOutbox({ schema: 'shop', routes: { [type]: Object.keys(handlers) } });
  const relay = shop.outbox.startRelay(shop.bus, { handlers, maxAttempts: 1 });
  await transaction(db, (tx) => shop.outbox.enqueue(tx, message(type, type)));
  await waitForOutbox(shop.bus, 60_000);
  await relay.stop();
  const dead = await shop.bus.listDeadMessages({ schema: 'shop' });
  const operator = shop.bus.outboxOperator({ schema: 'shop' });
  const own = dead.filter((each) => each.message_type === type);
  const errors = own.map(({ message_id }) => operator.revealErrors(message_id, { reason: 'a test' }));
  return (await Promise.all(errors)).map((each) => JSON.stringify(each));
}

for (const store of STORES) {
  test(`results: ${store}: two destinations or colonies with one consumer are refused, unless it is marked`, async (t) => {
    const shop = await Shop.open(t, store);
    const db = await shop.typeorm();
    const once = (consumer: string, options = {}) => new Inbox(db, { ...INBOX, consumer, ...options }).handler(ignore);
    const apart = { a: once('a'), b: once('b'), moved: once('a', { sharedConsumer: true }) };
    assert.deepEqual(await deliver(shop, db, apart), []);
    await assert.rejects(deliver(shop, db, { c: once('c'), d: once('c') }), /'c' and 'd' share .* 'c'/);
    const inbox = new Inbox(db.manager, { ...INBOX, consumer: 'billing' });
    const stock = (envelope) => inbox.process(envelope, ignore);
    assert.match((await deliver(shop, db, { billing: once('billing'), stock })).join(), /'billing' and 'stock' share/);
    for (const colony of ['x', 'y'])
      shop.bus.subscribe('placed', colony, ({ event_id }) => inbox.process(received(event_id), ignore));
    await shop.bus.publish({ tipo: 'placed', origem: 'shop', payload: {} });
    await shop.bus.waitForDeliveries(60_000);
    assert.match((await shop.bus.listDeadLetters())[0].mensagem_erro, /'x' and 'y' share/);
  });

  test(`results: ${store}: a query builder of TypeORM that is returned without execute() is a failure`, async (t) => {
    const shop = await Shop.open(t, store);
    const db = await shop.typeorm();
    const inbox = new Inbox(db, INBOX);
    const forgetful = (tx) => tx.createQueryBuilder().insert().into('effect').values({ note: 'built' });
    assert.deepEqual(await deliver(shop, db, { billing: inbox.handler((tx) => forgetful(tx).execute()) }), []);
    await transaction(db, (tx) => tx.createQueryBuilder().select('1'));
    for (const billing of [inbox.handler(forgetful), async () => forgetful(db)])
      assert.match((await deliver(shop, db, { billing })).join(), /call its execute\(\)/);
    await assert.rejects(
      transaction(db, async (tx) => [await forgetful(tx).execute(), forgetful(tx)]),
      /call its execute\(\)/,
    );
    await shop.has('built', 1, 0);
  });
}

test('results: each query of Drizzle in a returned array runs once, whether or not it was awaited', async (t) => {
  const shop = await Shop.open(t, 'postgresql');
  const db = drizzle({ client: shop.pool });
  const effect = pgTable('effect', { note: text('note') });
  const work = (note: string) => async (tx) => {
    const insert = () => tx.insert(effect).values({ note });
    const changed = tx
      .update(effect)
      .set({ note: sql`note || '!'` })
      .where(sql`note like ${`${note}?%`}`);
    const queries = [insert().returning(), tx.execute(sql`INSERT INTO effect (note) VALUES (${`${note}?`})`), changed];
    for (const query of queries) await query;
    const executed = insert();
    await executed.execute();
    return [...queries, [executed, insert()]];
  };
  assert.deepEqual(await (await transaction(db, work('request')))[0], [{ note: 'request' }]);
  const billing = new Inbox(db, INBOX).handler(work('inbox'));
  assert.deepEqual(await deliver(shop, db, { billing, mail: () => work('plain')(db) }), []);
  for (const note of ['request', 'inbox', 'plain']) {
    await shop.has(note, 3, 0);
    await shop.has(`${note}?`, 0, 0);
    await shop.has(`${note}?!`, 1, 0);
  }
});

test('results: a query of Drizzle that the application keeps runs for each handler or transaction that returns it', async (t) => {
  const shop = await Shop.open(t, 'postgresql');
  const db = drizzle({ client: shop.pool });
  const kept = db.insert(pgTable('effect', { note: text('note') })).values({ note: 'kept' });
  await transaction(db, () => [kept]);
  await kept;
  await transaction(db, () => [kept]);
  assert.deepEqual(await deliver(shop, db, { billing: () => kept, mail: () => [kept] }), []);
  await shop.has('kept', 5, 0);
});
