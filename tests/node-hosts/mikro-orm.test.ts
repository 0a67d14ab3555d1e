// MikroORM 7, and the Kysely that it runs on. tests/orm has their older versions.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EntitySchema, MikroORM, RequestContext, TransactionContext } from '@mikro-orm/core';
import { PostgreSqlDriver } from '@mikro-orm/postgresql';
import { SqliteDriver } from '@mikro-orm/sqlite';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import Database from 'better-sqlite3';
import { CompiledQuery, Kysely, PostgresDialect, SqliteDialect } from 'kysely';
import pg from 'pg';
import { Inbox, afterCommit, allowSeparateCommit, transaction } from 'trilha/outbox';
import { OutboxModule } from 'trilha/outbox/nestjs';
import { describeJoining } from './joining.test.ts';
import { INBOX, STORES, Shop, ignore, message, received, undo } from './shop.ts';

const effect = new EntitySchema({
  name: 'effect',
  properties: { id: { type: 'integer', primary: true }, note: { type: 'text' } },
});

async function connect(shop: Shop, options: object = {}) {
  const where = shop.file
    ? { driver: SqliteDriver, dbName: shop.file }
    : { driver: PostgreSqlDriver, clientUrl: shop.url };
  const orm = await MikroORM.init({ ...where, entities: [effect], ...options });
  shop.atEnd(() => orm.close());
  return orm.em;
}

for (const store of STORES) {
  test(`on ${store}, a start demands the setting with which MikroORM's schema update keeps the outbox`, async (t) => {
    const shop = await Shop.open(t, store);
    async function start(options: object) {
      const em = await connect(shop, options);
      class AppModule {}
      Module({
        imports: [OutboxModule.forRoot({ store: shop.url, schema: 'second', logger: ignore })],
        providers: [{ provide: 'em', useValue: em }],
      })(AppModule);
      await (await NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false })).close();
      return em;
    }
    const updateOf = async (em): Promise<string> =>
      await em.getPlatform().getSchemaGenerator(em.getDriver(), em).getUpdateSchemaSQL();
    const { message: refusal } = await start({}).then(assert.fail, (error) => error);
    assert.doesNotMatch(await updateOf(await connect(shop)), /second/, 'the refused start has installed nothing');
    const printed = new Function(`return { ${/add (.*) to its configuration/.exec(refusal)?.[1]} }`)();
    assert.doesNotMatch(await updateOf(await start(printed)), /second/);
    assert.match(await updateOf(await connect(shop)), /drop table[^;]*second/);
  });

  describeJoining('Kysely', store, (shop) => {
    const dialect = shop.file
      ? new SqliteDialect({ database: new Database(shop.file) })
      : new PostgresDialect({
          pool: async () => new pg.Pool({ connectionString: shop.url }).on('error', ignore),
          onCreateConnection: async () => undefined,
        });
    const db = new Kysely({ dialect });
    shop.atEnd(() => db.destroy());
    const write = (on, note) => on.insertInto('effect').values({ note }).execute();
    const run = async (on, sql) => (await on.executeQuery(CompiledQuery.raw(sql))).rows;
    return { db, write, run, own: (work) => db.transaction().execute(work) };
  });

  describeJoining('MikroORM', store, async (shop) => {
    const db = await connect(shop);
    // The global EntityManager is the transaction's own, so only a fork's failure leaves that open.
    const run = (on, sql) => (on === db && sql.includes('taken') ? db.fork() : on).execute(sql);
    const write = (on, note) => on.execute('INSERT INTO effect (note) VALUES (?)', [note]);
    return { db, write, run, own: (work) => db.transactional(work) };
  });

  test(`${store}: MikroORM's handlers flush, lose no update, and forget a failed attempt`, async (t) => {
    const shop = await Shop.open(t, store);
    const em = await connect(shop);
    await transaction(em, () => void em.create(effect, { note: '' }));
    let calls = 0;
    const handler = new Inbox(em, INBOX).handler(async () => {
      (await em.findOneOrFail(effect, 1)).note += 'x';
      if (++calls === 1) undo();
    });
    await assert.rejects(handler(received('a')), /undone/);
    await Promise.all([...'abcdef'].map((id) => handler(received(id))));
    await shop.has('xxxxxx', 1, 0);
  });

  test(`${store}: MikroORM's entities commit only with the transaction that has changed them`, async (t) => {
    const shop = await Shop.open(t, store);
    const em = await connect(shop);
    await RequestContext.create(em, async () => {
      const kept = em.create(effect, { note: 'kept' });
      await transaction(em, ignore);
      await assert.rejects(
        transaction(em, () => ((kept.note = 'half'), em.flush().then(undo))),
        /undone/,
      );
      await assert.rejects(em.flush(), { code: 'TRANSACTION_DOOMED' });
    });
    await transaction(em, async () => {
      for (const [note, end] of [
        ['kept', 'commit'],
        ['half', 'rollback'],
      ]) {
        await em.begin();
        em.create(effect, { note });
        await shop.outbox.enqueue(message(note));
        await em[end]();
      }
      // As @CreateRequestContext() does.
      await TransactionContext.create(
        em.fork({ useContext: true }),
        async () => void em.create(effect, { note: 'kept' }),
      );
    });
    const beside = transaction(em, async () => {
      em.create(effect, { note: 'half' });
      if (store === 'postgresql') await em.transactional(ignore, { propagation: 'requires_new' });
      undo();
    });
    await assert.rejects(beside, /undone/);
    await shop.has('kept', 3, 1);
    await shop.has('half', 0, 0);
  });

  test(`${store}: MikroORM's nested and own transactions commit all or nothing`, async (t) => {
    const shop = await Shop.open(t, store);
    const em = await connect(shop);
    let committed = false;
    await transaction(em, async () => {
      em.create(effect, { note: 'kept' });
      await transaction(em, () => (em.create(effect, { note: 'half' }), undo())).catch(ignore);
      await em.transactional((nested) => afterCommit(nested, () => (committed = true)));
    });
    const changing = transaction(em, async () => {
      const kept = await em.findOneOrFail(effect, { note: 'kept' });
      await transaction(em, () => ((kept.note = 'half'), undo())).catch(ignore);
    });
    await assert.rejects(changing, { code: 'TRANSACTION_DOOMED' });
    const unexecuted = transaction(em, () => em.qb(effect).update({ note: 'half' }));
    await assert.rejects(unexecuted, /builder of MikroORM/);
    const failures = [() => shop.outbox.enqueue(message('half', 'unrouted')), () => transaction(em, undo)];
    for (const fail of failures) {
      const own = em.transactional(async () => {
        await transaction(em, () => em.fork().insert(effect, { note: 'half' }));
        await fail().catch(ignore);
      });
      await assert.rejects(own, { code: 'TRANSACTION_ABORTED' });
    }
    if (store === 'postgresql')
      await assert.rejects(
        transaction(em, () => allowSeparateCommit(() => void em.create(effect, { note: 'kept' })).then(undo)),
        /undone/,
      );
    await shop.has('kept', store === 'postgresql' ? 2 : 1, 0);
    await shop.has('half', 0, 0);
    assert.ok(committed);
  });
}
