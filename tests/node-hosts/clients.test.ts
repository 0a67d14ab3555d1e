// The database clients, as applications configure and extend them.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import Database from 'better-sqlite3';
import { eq } from 'drizzle-orm';
import { drizzle as drizzleSqlite } from 'drizzle-orm/better-sqlite3';
import { drizzle } from 'drizzle-orm/node-postgres';
import { pgTable, text as pgText } from 'drizzle-orm/pg-core';
import { sqliteTable, text } from 'drizzle-orm/sqlite-core';
import { Inbox, transaction } from 'trilha/outbox';
import { DataSource } from 'typeorm';
import type { PrismaClient } from './generated-postgresql/client.ts';
import { INBOX, STORES, Shop, faultsOf, ignore, keepsWorkTogether, message, received, undo } from './shop.ts';

const create = (tx: PrismaClient, note: string): Promise<unknown> => tx.effect.create({ data: { note } });

/** Starts `other` as another request would, while a transaction is open that then rolls back. */
async function besideRollback(db: object, other: () => unknown): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const result = promise.then(other);
  // The pause is long enough for a write that does not wait.
  await Promise.all([
    result,
    assert.rejects(
      transaction(db, () => sleep(200, resolve()).then(undo)),
      /undone/,
    ),
  ]);
}

for (const store of STORES) {
  test(`${store}: Prisma keeps work together, and a caught failure fails only its own transaction`, async (t) => {
    const shop = await Shop.open(t, store);
    const db = shop.prisma();
    await keepsWorkTogether(shop, db, create);
    const caught = db.$transaction(async (tx) => {
      await create(tx, 'caught');
      await shop.outbox.enqueue(tx, message('caught', 'unrouted')).catch(ignore);
    });
    await assert.rejects(caught, { code: 'TRANSACTION_ABORTED' });
    for (let i = 0; i < 9; i++) await create(db, 'later');
    await besideRollback(db, () => create(db, 'later'));
    await db.$transaction(async (tx) => void shop.outbox.enqueue(tx, message('later')));
    await shop.has('caught', 0, 0);
    await shop.has('later', 10, 1);
    assert.deepEqual(await faultsOf(shop.bus), [[], shop.file ? ['transaction.shared'] : []]);
  });

  test(`${store}: TypeORM keeps work together, and a caught failure fails only its own transaction`, async (t) => {
    const shop = await Shop.open(t, store);
    const db = await shop.typeorm();
    await keepsWorkTogether(shop, db, (tx, note) => tx.save('effect', { note }));
    await besideRollback(db, () => db.manager.save('effect', { note: 'other' }));
    await shop.has('other', 1, 0);
    const failing = (tx: object) => shop.outbox.enqueue(tx, message('own', 'unrouted'));
    await assert.rejects(
      db.transaction((tx) => tx.save('effect', { note: 'own' }).then(() => failing(tx).catch(ignore))),
      { code: 'TRANSACTION_ABORTED' },
    );
    await db.transaction(async (tx) => {
      await assert.rejects(tx.transaction(failing), { code: 'NO_ROUTE' });
      const accept = (inner: object) => new Inbox(db, INBOX).accept(inner, received('savepoint'), undo);
      await assert.rejects(tx.transaction(accept), /undone/);
      for (let i = 0; i < 3; i++) void shop.outbox.enqueue(tx, message('own'));
    });
    await shop.has('own', 0, 3);
  });

  test(`${store}: Drizzle keeps work together, and other requests' writes survive a rollback`, async (t) => {
    const shop = await Shop.open(t, store);
    const db = shop.file ? drizzleSqlite({ client: new Database(shop.file) }) : drizzle({ client: shop.pool });
    const table = shop.file ? sqliteTable('effect', { note: text() }) : pgTable('effect', { note: pgText() });
    await keepsWorkTogether(shop, db, (tx, note) => tx.insert(table).values({ note }));
    await besideRollback(db, () => db.insert(table).values({ note: 'new' }));
    await besideRollback(db, () => db.update(table).set({ note: 'changed' }).where(eq(table.note, 'new')));
    await shop.has('changed', 1, 0);
    await besideRollback(db, () => db.delete(table));
    await shop.has('changed', 0, 0);
  });
}

test("pg keeps work together, and an application's wrapper of its client still enqueues", async (t) => {
  const shop = await Shop.open(t, 'postgresql');
  await keepsWorkTogether(shop, shop.pool, (tx, note) => tx.query('INSERT INTO effect (note) VALUES ($1)', [note]));
  await transaction(shop.pool, (tx) => shop.outbox.enqueue({ query: tx.query.bind(tx) }, message('wrapped')));
  await shop.has('wrapped', 0, 1);
  const query = shop.pool.query.bind(shop.pool);
  await assert.rejects(transaction({ query }, ignore), /a function \(sql, values\)/);
  await transaction({ query, on: ignore, off: ignore }, ignore);
  assert.deepEqual(await faultsOf(shop.bus), [[], ['client.unknown']]);
});

test('a client of another database is refused by name', async () => {
  const db = new DataSource({ type: 'mysql', database: 'never connected', driver: { createPool: undo } });
  await assert.rejects(transaction(db, ignore), /driver is mysql/);
});

test("the repair is named after TypeORM dropped the outbox's tables", async (t) => {
  const shop = await Shop.open(t, 'postgresql');
  await (
    await new DataSource({
      type: 'postgres',
      url: shop.url,
      schema: 'shop',
      dropSchema: true,
      entities: (await shop.typeorm()).options.entities,
    }).initialize()
  ).destroy();
  await assert.rejects(shop.bus.installOutbox({ schema: 'shop' }), /drop that schema/);
  await shop.pool.query('DROP SCHEMA shop CASCADE');
  await shop.bus.installOutbox({ schema: 'shop' });
});

test('a Prisma client whose engine is out of reach has each missing protection named once', async (t) => {
  const shop = await Shop.open(t, 'sqlite');
  const hidden = (client: object): object =>
    new Proxy(
      {},
      {
        get: (_, name) =>
          name === '_engine'
            ? undefined
            : typeof client[name] === 'function'
              ? client[name].bind(client)
              : client[name],
      },
    );
  const db = shop.prisma();
  for (let i = 0; i < 2; i++) {
    await transaction(hidden(db), ignore);
    await db.$transaction((tx) => shop.outbox.enqueue(hidden(tx), message('k')));
  }
  assert.deepEqual(shop.logged, ['client.unprotected', 'transaction.shared', 'client.unprotected']);
});

const rowSecurity = (db: PrismaClient, applies = (): boolean => true) => ({
  async $allOperations({ args, query }): Promise<unknown> {
    if (!applies()) return query(args);
    return (await db.$transaction([db.$executeRaw`SELECT set_config('app.tenant', 'a', true)`, query(args)]))[1];
  },
});

const behindFunction = (extension: ReturnType<typeof rowSecurity>) => ({
  $allOperations: (call: never): Promise<unknown> => extension.$allOperations(call),
});

test('the inbox refuses an extension that splits transactions before it writes, and an enqueue reports it', async (t) => {
  const shop = await Shop.open(t, 'postgresql');
  const plain = shop.prisma();
  const db = plain.$extends({ query: rowSecurity(plain) });
  await transaction(db, (tx) => shop.outbox.enqueue(tx, message('k')));
  await db.$transaction((tx) => shop.outbox.enqueue(tx, message('k')));
  await shop.has('k', 0, 2);
  assert.deepEqual([shop.logged, await faultsOf(shop.bus)], [['transaction.split'], [['transaction.split'], []]]);
  const inbox = new Inbox(db, INBOX);
  await assert.rejects(inbox.process(received('m'), undo), /set_config/);
  await assert.rejects(
    db.$transaction((tx) => inbox.accept(tx, received('m'), undo)),
    /set_config/,
  );
  assert.equal((await new Inbox(plain, INBOX).process(received('m'), ignore)).outcome, 'new');
});

test('an extension that begins to split transactions later does not turn a failed effect into a duplicate', async (t) => {
  const plain = (await Shop.open(t, 'postgresql')).prisma();
  let hasTenant = false;
  const inbox = new Inbox(plain.$extends({ query: behindFunction(rowSecurity(plain, () => hasTenant)) }), INBOX);
  await inbox.process(received('first'), ignore);
  hasTenant = true;
  await assert.rejects(inbox.process(received('m'), undo), /set_config/);
  assert.equal((await new Inbox(plain, INBOX).process(received('m'), ignore)).outcome, 'new');
});

test('a harmless extension is tested once, and one of all models that begins transactions gets a warning', async (t) => {
  const shop = await Shop.open(t, 'postgresql');
  const plain = shop.prisma();
  let statements = 0;
  const counted = plain.$extends({ query: { $allOperations: ({ args, query }) => (statements++, query(args)) } });
  await keepsWorkTogether(shop, counted, create);
  if (process.env.TRILHA_TEST_HOSTS === 'newest')
    await transaction(counted, (tx) => tx.$transaction((nested) => create(nested, 'savepoint')));
  assert.deepEqual(shop.logged, []);
  statements = 0;
  await counted.$transaction((tx) => shop.outbox.enqueue(tx, message('k')));
  assert.equal(statements, 1);
  await transaction(plain.$extends({ query: { $allModels: rowSecurity(plain) } }), (tx) =>
    shop.outbox.enqueue(tx, message('k')),
  );
  assert.deepEqual(await faultsOf(shop.bus), [[], ['transaction.split']]);
});

test('an extension of one model gets a warning when it first moves a row out of the transaction', async (t) => {
  for (const run of [
    (db: PrismaClient) => transaction(db, (tx) => create(tx, 'row')),
    (db: PrismaClient) =>
      db.$transaction((tx) => new Inbox(db, INBOX).accept(tx, received(randomUUID()), () => create(tx, 'row'))),
  ]) {
    const shop = await Shop.open(t, 'postgresql');
    const plain = shop.prisma();
    let hasTenant = false;
    const db = plain.$extends({ query: { effect: behindFunction(rowSecurity(plain, () => hasTenant)) } });
    await Promise.all(Array.from({ length: 30 }, (_, i) => (i % 2 ? run(db) : db.$transaction([create(db, 'other')]))));
    assert.deepEqual(shop.logged, []);
    hasTenant = true;
    await run(db);
    assert.deepEqual(await faultsOf(shop.bus), [[], ['transaction.split']]);
  }
});

for (const store of STORES)
  test(`${store}: a cancel without a tenant is refused only if another tenant has its key`, async (t) => {
    const shop = await Shop.open(t, store);
    const db = shop.prisma();
    const cancel = (key: string, tenant_id?: string) =>
      transaction(db, (tx) => shop.outbox.cancelDelayed(tx, key, { tenant_id }));
    await transaction(db, (tx) =>
      shop.outbox.enqueueDelayed(tx, { ...message('k'), tenant_id: 'acme' }, { delayMs: 1e6, key: 'k' }),
    );
    assert.deepEqual([await cancel('absent'), shop.logged], [false, []]);
    await assert.rejects(cancel('k'), /pass \{ tenant_id \}/);
    assert.deepEqual([await cancel('k', 'default'), await cancel('k', 'acme')], [false, true]);
  });
