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
    assert.deepEqual(await faultsOf(shop.bus), [[], []]);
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

  test(`${store}: TypeORM's afterTransactionCommit of a joined save waits for the real commit`, async (t) => {
    const shop = await Shop.open(t, store);
    const db = await shop.typeorm();
    const notes = new Map<object, string>();
    const seen: unknown[] = [];
    db.subscribers.push({
      afterInsert: ({ queryRunner, entity }) => void notes.set(queryRunner, entity.note),
      async afterTransactionCommit({ queryRunner, manager }) {
        const note = notes.get(queryRunner);
        if (!notes.delete(queryRunner)) return;
        seen.push([
          note,
          queryRunner.data.by,
          await manager.countBy('effect', { note }),
          (await shop.count(note)).rows,
        ]);
      },
    });
    const save = (note: string) => db.getRepository('effect').save({ note }, { data: { by: 'ana' } });
    await assert.rejects(
      transaction(db, () => save('undone').then(undo)),
      /undone/,
    );
    await transaction(db, async () => {
      await assert.rejects(
        transaction(db, () => save('nested').then(undo)),
        /undone/,
      );
      await save('kept');
      assert.deepEqual(seen, []);
    });
    await save('alone');
    assert.deepEqual(seen, [
      ['kept', 'ana', 1, 1],
      ['alone', 'ana', 1, 1],
    ]);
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
  await assert.rejects(transaction({ query, on: ignore, off: ignore }, ignore), /pass the Pool of pg itself/);
});

test('unawaited nested transactions that await each other commit with their parent, and do not hang', async (t) => {
  const shop = await Shop.open(t, 'postgresql');
  const parent = transaction(shop.pool, () => {
    const first = transaction(shop.pool, (tx) => shop.outbox.enqueue(tx, message('k')));
    transaction(shop.pool, () => first).catch(ignore);
  });
  await parent;
  await shop.has('k', 0, 1);
});

test("an effect in TypeORM's own transaction may nest a transaction() after the effect beside it has ended", async (t) => {
  const shop = await Shop.open(t, 'postgresql');
  const db = await shop.typeorm();
  const inbox = new Inbox(db, INBOX);
  const begun = Promise.withResolvers<void>();
  const second = async (): Promise<void> => {
    await sleep(1, begun.resolve());
    await transaction(db, (tx) => tx.save('effect', { note: 'k' }));
  };
  await db.transaction((tx) =>
    Promise.all([inbox.accept(tx, received('a'), () => begun.promise), inbox.accept(tx, received('b'), second)]),
  );
  await shop.has('k', 1, 0);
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

test('a Prisma client whose engine is out of reach is refused, and stores nothing', async (t) => {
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
    await assert.rejects(
      transaction(hidden(db), () => assert.fail('it ran')),
      /lacks request\(\).* without a wrapper/,
    );
    await assert.rejects(
      db.$transaction(async (tx) => {
        await tx.$executeRaw`INSERT INTO effect (note) VALUES ('k')`;
        await shop.outbox.enqueue(hidden(tx), message('k'));
      }),
      /cannot check the commit .* without a wrapper/,
    );
  }
  await shop.has('k', 0, 0);
  await transaction(db, (tx) => shop.outbox.enqueue(tx, message('k')));
  await shop.has('k', 0, 1);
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

test('an extension that begins transactions joins transaction() and an effect', async (t) => {
  const shop = await Shop.open(t, 'postgresql');
  const plain = shop.prisma();
  for (const query of [
    rowSecurity(plain),
    { $allModels: rowSecurity(plain) },
    { effect: behindFunction(rowSecurity(plain)) },
  ]) {
    const [db, key] = [plain.$extends({ query }), randomUUID()];
    const place = (tx: PrismaClient) =>
      Promise.all([create(tx, key), create(db, key), shop.outbox.enqueue(tx, message(key))]);
    const inbox = new Inbox(db, INBOX);
    await assert.rejects(
      inbox.process(received(key), (tx) => place(tx).then(undo)),
      /undone/,
    );
    const accept = (tx: PrismaClient) => inbox.accept(tx, received(key), () => create(db, key));
    await assert.rejects(
      plain.$transaction((tx) => accept(tx).then(undo)),
      /undone/,
    );
    await transaction(db, place);
    await shop.has(key, 2, 1);
  }
  assert.deepEqual(shop.logged, []);
});

test("Prisma's own transaction is refused while an extension splits it, and a harmless one is tested once", async (t) => {
  const shop = await Shop.open(t, 'postgresql');
  const plain = shop.prisma();
  const enqueue = (db: PrismaClient) => db.$transaction((tx) => shop.outbox.enqueue(tx, message('k')));
  let hasTenant = false;
  const later = plain.$extends({ query: rowSecurity(plain, () => hasTenant) });
  await enqueue(later);
  hasTenant = true;
  for (const db of [later, plain.$extends({ query: { $allModels: rowSecurity(plain) } })])
    await assert.rejects(enqueue(db), /use transaction\(\)/);
  let statements = 0;
  const counted = plain.$extends({ query: { $allOperations: ({ args, query }) => (statements++, query(args)) } });
  await keepsWorkTogether(shop, counted, create);
  await enqueue(counted);
  statements = 0;
  await enqueue(counted);
  assert.equal(statements, 0);
  await shop.has('k', 0, 3);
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
