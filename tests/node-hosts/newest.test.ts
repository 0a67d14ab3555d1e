// The clients that are tested in one version only.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readReplicas } from '@prisma/extension-read-replicas';
import { drizzle } from 'drizzle-orm/postgres-js';
import postgres from 'postgres';
import { createPool, sql } from 'slonik';
import { Inbox, type QueryFunction, allowSeparateCommit, atomicHandler, transaction } from 'trilha/outbox';
import { describeJoining } from './joining.test.ts';
import { connect, insert } from './prisma8.ts';
import { INBOX, Shop, ignore, keepsWorkTogether, message, received, undo } from './shop.ts';

/** `run` gives its work an open transaction of the library itself. */
async function worksInOwnTransaction(shop: Shop, run: (work: (tx: object) => Promise<unknown>) => Promise<unknown>) {
  const inbox = new Inbox({}, INBOX);
  const work = (tx: object) =>
    inbox.accept(tx, received('own'), async () => (await shop.outbox.enqueue(tx, message('own'))).message_id);
  await assert.rejects(
    run((tx) => work(tx).then(undo)),
    /undone/,
  );
  for (const outcome of ['new', 'duplicate']) assert.equal((await run(work)).outcome, outcome);
  await assert.rejects(
    run((tx) => shop.outbox.enqueue(tx, message('own', 'unrouted'))),
    { code: 'NO_ROUTE' },
  );
  await shop.has('own', 0, 1);
}

test("Prisma's client with read replicas is refused, unless joining is off, and its primary joins", async (t) => {
  const shop = await Shop.open(t, 'postgresql');
  const primary = shop.prisma();
  const db = primary.$extends(readReplicas({ replicas: [shop.prisma()] }));
  await assert.rejects(
    transaction(db, () => assert.fail('it ran')),
    /pass its primary.*join: false/,
  );
  const place = async (on, tx): Promise<number> => {
    await on.effect.create({ data: { note: 'k' } });
    await shop.outbox.enqueue(tx, message('k'));
    return await on.effect.count();
  };
  assert.equal(await transaction(db, (tx) => place(tx, tx), { join: false }), 1);
  assert.equal(await transaction(primary, (tx) => place(primary, tx)), 2);
  await shop.has('k', 2, 2);
});

test('Prisma 8 enqueues, receives and moves a cursor', async (t) => {
  const shop = await Shop.open(t, 'postgresql');
  const db = connect(shop.url);
  shop.atEnd(() => db.close());
  await keepsWorkTogether(shop, db, insert);
  await worksInOwnTransaction(shop, (work) => db.transaction(work));
  await assert.rejects(
    db.transaction((tx) => transaction({ tx, withTransaction: ignore }, () => assert.fail('it ran'))),
    /begin the outermost transaction with transaction\(\)/,
  );
  for (const outside of [db, await transaction(db, (tx) => tx)])
    await assert.rejects(shop.outbox.enqueue(outside, message('k')), { code: 'NOT_IN_TRANSACTION' });
  await transaction(db, async (tx) => {
    await assert.rejects(
      tx.transaction((nested) => shop.outbox.enqueue(nested, message('k')).then(undo)),
      /undone/,
    );
    await shop.outbox.enqueue(tx, message('k'));
  });
  await shop.has('k', 0, 1);

  const handler = atomicHandler(db, (tx) => insert(tx, 'consumed'), {
    isolationLevel: 'repeatable read',
    timeoutMs: 60_000,
  });
  await shop.bus.consume({ colonia: 'c', tipos: ['placed'], guarantee: 'atomic', handler });
  await shop.bus.publish({ tipo: 'placed', origem: 'shop', payload: {} });
  await shop.bus.waitForDeliveries(60_000);
  await shop.has('consumed', 1, 0);

  const leaking = new Inbox(db, INBOX).handler((tx) =>
    tx.execute(tx.raw.sql`SELECT ${'secret'}::int`.affectedCount().build()),
  );
  await assert.rejects(
    leaking(received('x')),
    (error) => error.sqlstate === '22P02' && !error.message.includes('secret'),
  );
});

for (const cursor of [undefined, { batchSize: 1 }])
  describeJoining(`Prisma 8${cursor ? ' with cursors' : ''}`, 'postgresql', (shop) => {
    const db = connect(shop.url, cursor);
    shop.atEnd(() => db.close());
    const raw = (on, text: string) => on.raw.sql(Object.assign([text], { raw: [text] }));
    const run = (on, text: string) =>
      text.startsWith('SELECT')
        ? on.query(raw(on, text).returnsRow({ note: 'pg/text@1' }).build())
        : on.execute(raw(on, text).affectedCount().build());
    return { db, write: insert, run, own: (work) => db.transaction(work) };
  });

test('a write around a transaction of Drizzle without pg is refused, unless it is marked', async (t) => {
  const shop = await Shop.open(t, 'postgresql');
  const db = drizzle({ client: postgres(shop.url) });
  shop.atEnd(() => db.$client.end());
  const write = (on, note) => on.execute(`INSERT INTO effect (note) VALUES ('${note}')`);
  await transaction(db, async (tx) => {
    await db.execute("SELECT 'update effect'");
    await allowSeparateCommit(() => write(db, 'kept'));
    await transaction(db, (nested) => write(nested, 'kept'));
    for (const around of [() => write(db, 'around'), () => db.transaction((second) => write(second, 'around'))])
      await assert.rejects(async () => await around(), /write through tx/);
    await write(tx, 'kept');
  });
  const caught = () => transaction(db, (tx) => write(tx, 'around').then(undo)).catch(ignore);
  await assert.rejects(transaction(db, caught), { code: 'TRANSACTION_DOOMED' });
  let late;
  await transaction(db, (tx) => void (late = () => write(tx, 'around')));
  await assert.rejects(async () => await late(), /has ended/);
  await shop.has('kept', 3, 0);
  await shop.has('around', 0, 0);
});

test('a handler of Drizzle without pg is refused before its call, until it names its level', async (t) => {
  const shop = await Shop.open(t, 'postgresql');
  const db = drizzle({ client: postgres(shop.url) });
  shop.atEnd(() => db.$client.end());
  await assert.rejects(
    new Inbox(db, INBOX).process(received('x'), () => assert.fail('it was called')),
    { code: 'ISOLATION_LEVEL_REQUIRED', message: /cannot see.*isolationLevel: 'repeatable read'/ },
  );
  const named = new Inbox(db, { ...INBOX, isolationLevel: 'repeatable read' });
  const level = async (tx) => (await tx.execute('SHOW transaction_isolation'))[0].transaction_isolation;
  assert.deepEqual(await named.process(received('x'), level), { outcome: 'new', result: 'repeatable read' });
});

test("Drizzle's own transaction on Postgres.js does not commit after a caught failure", async (t) => {
  const shop = await Shop.open(t, 'postgresql');
  const db = drizzle({ client: postgres(shop.url) });
  shop.atEnd(() => db.$client.end());
  const write = (on) => on.execute("INSERT INTO effect (note) VALUES ('half')");
  const ambient = (tx: object) => ({ tx, withTransaction: () => assert.fail('it began another') });
  const inbox = new Inbox({}, INBOX);
  for (const failing of [
    (tx: object) => shop.outbox.enqueue(tx, message('half', 'unrouted')),
    (tx: object) => transaction(ambient(tx), (joined) => write(joined).then(undo)),
    (tx: object) => inbox.accept(tx, received('half'), () => write(tx).then(undo)),
  ])
    await assert.rejects(db.transaction((tx) => write(tx).then(() => failing(tx).catch(ignore))));
  await shop.has('half', 0, 0);
  await db.transaction(async (tx) => {
    await tx.transaction((nested) => shop.outbox.enqueue(nested, message('half', 'unrouted'))).catch(ignore);
    await transaction(ambient(tx), write);
  });
  await shop.has('half', 1, 0);
  assert.deepEqual(shop.logged, []);
});

test('Slonik is not taken for pg, and works through a query function', async (t) => {
  const shop = await Shop.open(t, 'postgresql');
  const pool = await createPool(shop.url);
  shop.atEnd(() => pool.end());
  await assert.rejects(transaction(pool, ignore), /a function \(sql, values\)/);
  await assert.rejects(
    pool.transaction((tx) => shop.outbox.enqueue(tx, message('k'))),
    /a function \(sql, values\)/,
  );
  const queryOf =
    (tx: typeof pool): QueryFunction =>
    (text, values) => {
      const parts = text.split(/\$\d+/);
      return tx.query(sql.unsafe(Object.freeze(Object.assign([...parts], { raw: Object.freeze(parts) })), ...values));
    };
  await worksInOwnTransaction(shop, (work) => pool.transaction((tx) => work(queryOf(tx))));
});

test('Postgres.js works through a query function', async (t) => {
  const shop = await Shop.open(t, 'postgresql');
  const db = postgres(shop.url);
  shop.atEnd(() => db.end());
  await worksInOwnTransaction(shop, (work) => db.begin((tx) => work((text, values) => tx.unsafe(text, values))));
});
