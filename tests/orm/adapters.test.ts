// What is particular to MikroORM, Kysely, Knex, Sequelize and an application's adapter. orm.test.ts imports it.
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { randomBytes, randomUUID } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { type TestContext, after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import {
  EnsureRequestContext,
  EntityManager,
  EntitySchema,
  IsolationLevel,
  LockMode,
  MikroORM,
  RequestContext,
  TransactionPropagation,
} from '@mikro-orm/postgresql';
import { Injectable, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { type Knex, knex } from 'knex';
import { CompiledQuery, Kysely, PostgresDialect, sql } from 'kysely';
import { Pool } from 'pg';
import pgPromise from 'pg-promise';
import { DataTypes, Sequelize } from 'sequelize';
import { openBus } from 'trilha';
import { EventBusService } from 'trilha/nestjs';
import { Inbox, Message, Outbox, adaptClient, afterCommit, allowSeparateCommit, transaction } from 'trilha/outbox';
import { Handle, OutboxModule } from 'trilha/outbox/nestjs';
import { waitForOutbox } from 'trilha/testing';
import { ignore, message, undo } from './joining.js';
import { quietPool } from './libraries.js';

const server = process.env.TRILHA_TEST_POSTGRES_URL as string;
const database = `adapters_${randomBytes(8).toString('hex')}`;
const url = Object.assign(new URL(server), { pathname: database }).href;
const outbox = new Outbox({ schema: 'shop', origin: 'shop' });

interface Account {
  id: string;
  points: number;
}

const ACCOUNT = new EntitySchema<Account>({
  name: 'account',
  properties: { id: { type: 'text', primary: true }, points: { type: 'integer' } },
});

interface Entry {
  id?: number;
  note?: string;
  account: Account;
}

const ENTRY = new EntitySchema<Entry>({
  name: 'entry',
  properties: {
    id: { type: 'integer', primary: true },
    note: { type: 'text', nullable: true },
    account: { kind: 'm:1', entity: 'account' },
  },
});

describe('adapters', { timeout: 300_000 }, () => {
  let pool: Pool;
  before(async () => {
    const admin = quietPool(server);
    await admin.query(`CREATE DATABASE ${database} TEMPLATE template0`).finally(() => admin.end());
    pool = quietPool(url);
    const bus = await openBus({ store: url, migrate: true, logger: ignore });
    await bus.installOutbox({ schema: 'shop', routes: { kept: 'nobody' } }).finally(() => bus.close());
    await pool.query('CREATE TABLE account (id text PRIMARY KEY, points integer NOT NULL)');
    await pool.query(
      'CREATE TABLE entry (id serial PRIMARY KEY, note text, account_id text REFERENCES account INITIALLY DEFERRED)',
    );
  });
  after(async () => {
    await pool.end();
    const admin = quietPool(server);
    await admin.query(`DROP DATABASE ${database} WITH (FORCE)`).finally(() => admin.end());
  });

  const pointsOf = async (id: string): Promise<number | undefined> =>
    (await pool.query('SELECT points FROM account WHERE id = $1', [id])).rows[0]?.points;
  const messagesOf = async (key: string): Promise<number> =>
    (await pool.query('SELECT FROM shop.outbox_message WHERE aggregate_key = $1', [key])).rows.length;
  const entriesOf = async (id: string): Promise<number> =>
    (await pool.query('SELECT FROM entry WHERE account_id = $1', [id])).rows.length;
  const ids = (count: number): string[] => Array.from({ length: count }, () => randomUUID());

  async function account(): Promise<string> {
    const id = randomUUID();
    await pool.query('INSERT INTO account VALUES ($1, 0)', [id]);
    return id;
  }

  function handlerOf(db: object, effect: () => Promise<unknown>): (id?: string) => Promise<unknown> {
    const handler = new Inbox(db, { schema: 'shop', consumer: randomUUID() }).handler(effect);
    return async (message_id = randomUUID()) => await handler({ message_id, body: '' } as never, {} as never);
  }

  async function mikroOrm(t: TestContext, options: object = {}): Promise<MikroORM> {
    const orm = await MikroORM.init({ clientUrl: url, entities: [ACCOUNT, ENTRY], ...options });
    t.after(() => orm.close());
    return orm;
  }

  const CLIENTS: Record<string, (orm: MikroORM) => [object, EntityManager]> = {
    'MikroORM itself': (orm) => [orm, orm.em],
    'the global EntityManager': (orm) => [orm.em, orm.em],
    'a fork': (orm) => [orm.em.fork()].map((em): [object, EntityManager] => [em, em])[0],
  };
  for (const [name, clientOf] of Object.entries(CLIENTS))
    test(`MikroORM, ${name}: handlers flush, lose no update, and share no entity`, async (t) => {
      const [client, em] = clientOf(await mikroOrm(t, { allowGlobalContext: true }));
      const [accounts, id] = [em.getRepository(ACCOUNT), await account()];
      const seen = new Set<Account>();
      let calls = 0;
      const deliver = handlerOf(client, async () => {
        const found = await accounts.findOneOrFail(id);
        seen.add(found);
        found.points++;
        if (++calls === 1) undo();
      });
      await assert.rejects(deliver(), /undone/);
      await Promise.all(ids(12).map(deliver));
      assert.deepEqual([await pointsOf(id), seen.size], [12, calls]);
    });

  test('MikroORM: a handler with a pessimistic lock is refused', async (t) => {
    const { em } = await mikroOrm(t);
    const id = await account();
    const deliver = handlerOf(em, () => em.findOneOrFail(ACCOUNT, id, { lockMode: LockMode.PESSIMISTIC_WRITE }));
    await assert.rejects(deliver(), { code: 'ISOLATION_LEVEL_REQUIRED', message: /\(for update\)/ });
  });

  test("MikroORM: a request's entities and a subscriber's message commit with transaction()", async (t) => {
    const afterUpdate = async ({ entity }: { entity: Account }) => void (await outbox.enqueue(message(entity.id)));
    const { em } = await mikroOrm(t, { subscribers: [{ afterUpdate }] });
    const id = await account();
    await RequestContext.create(em, async () => {
      const loaded = await em.findOneOrFail(ACCOUNT, id);
      await transaction(em, () => void (loaded.points = 5));
    });
    const duplicate = transaction(em, async () => {
      await outbox.enqueue(message(id));
      em.create(ACCOUNT, { id, points: 0 });
    });
    await assert.rejects(duplicate, { code: '23505' });
    assert.deepEqual([await pointsOf(id), await messagesOf(id)], [5, 1]);
  });

  test('MikroORM: a failed nested transaction leaves nothing in the unit of work, or nothing commits', async (t) => {
    const { em } = await mikroOrm(t);
    const kinds = [
      (work: () => Promise<void>) => transaction(em, work),
      (work: () => Promise<void>) => em.transactional(work),
    ];
    for (const nested of kinds) {
      const [kept, dropped] = ids(2);
      await transaction(em, async () => {
        const outer = em.create(ACCOUNT, { id: kept, points: 1 });
        await assert.rejects(
          nested(async () => (em.create(ACCOUNT, { id: dropped, points: 1 }), undo())),
          /undone/,
        );
        await nested(async () => void outer.points++);
      });
      for (const flushes of [false, true]) {
        const half = transaction(em, async () => {
          const outer = await em.findOneOrFail(ACCOUNT, kept);
          await nested(async () => {
            outer.points = 100;
            if (flushes) await em.flush();
            undo();
          }).catch(ignore);
        });
        await assert.rejects(half, { code: 'TRANSACTION_DOOMED', message: /load the entity inside/ });
      }
      assert.deepEqual([await pointsOf(kept), await pointsOf(dropped)], [2, undefined]);
    }
  });

  test('MikroORM: a failed nested transaction may load a reference of the outer one, but not change it', async (t) => {
    const { em } = await mikroOrm(t);
    const id = await account();
    const run = (change: (entry: Entry, loaded: Account) => unknown) =>
      transaction(em, async () => {
        const entry = em.create(ENTRY, { account: id });
        await transaction(em, async () => {
          await change(entry, await em.findOneOrFail(ACCOUNT, id));
          undo();
        }).catch(ignore);
      });
    await run(ignore);
    const changes: Parameters<typeof run>[0][] = [
      (entry) => (entry.note = 'half'),
      (_entry, loaded) => loaded.points++,
      (_entry, loaded) => (loaded.points++, em.flush()),
    ];
    for (const change of changes) await assert.rejects(run(change), { code: 'TRANSACTION_DOOMED' });
    assert.deepEqual([await pointsOf(id), await entriesOf(id)], [0, 1]);
  });

  test("MikroORM: a request's new and removed entities commit with the message", async (t) => {
    const { em } = await mikroOrm(t);
    const [id, removed] = [await account(), await account()];
    await RequestContext.create(em, async () => {
      em.remove(await em.findOneOrFail(ACCOUNT, removed));
      em.create(ENTRY, { account: id });
      await transaction(em, () => outbox.enqueue(message(id)));
      assert.deepEqual([await entriesOf(id), await pointsOf(removed), await messagesOf(id)], [1, undefined, 1]);
      await em.flush();
    });
    assert.equal(await entriesOf(id), 1);
  });

  test("MikroORM: a failed transaction's changes reach neither a later flush nor a second try", async (t) => {
    const { em } = await mikroOrm(t);
    const id = await account();
    const pay = (end: () => unknown) =>
      transaction(em, async () => {
        (await em.findOneOrFail(ACCOUNT, id)).points++;
        await outbox.enqueue(message(id));
        await end();
      });
    for (const end of [undo, () => em.flush().then(undo)])
      await RequestContext.create(em, async () => {
        await em.findOneOrFail(ACCOUNT, id);
        await assert.rejects(transaction(em, undo), /undone/);
        await em.flush();
        await assert.rejects(pay(end), /undone/);
        for (const next of [() => em.flush(), () => pay(ignore)])
          await assert.rejects(next(), { code: 'TRANSACTION_DOOMED', message: /em\.clear\(\)/ });
        em.clear();
        await pay(ignore);
      });
    await RequestContext.create(em, async () => {
      await assert.rejects(pay(() => em.create(ENTRY, { account: 'refused at the commit' })));
      await pay(ignore);
    });
    assert.deepEqual([await pointsOf(id), await messagesOf(id)], [3, 3]);
  });

  test("MikroORM: separate work commits no change of the transaction's entities", async (t) => {
    const { em } = await mikroOrm(t);
    const id = await account();
    const beside = (separate: (changed: Account) => Promise<unknown>) =>
      handlerOf(em, async () => {
        const changed = await em.findOneOrFail(ACCOUNT, id);
        changed.points++;
        await separate(changed).then(undo);
      })();
    for (const propagation of [TransactionPropagation.REQUIRES_NEW, TransactionPropagation.NOT_SUPPORTED]) {
      const apart = (work: () => unknown) => em.transactional(() => void work(), { propagation });
      await assert.rejects(
        beside(() => apart(() => em.create(ENTRY, { account: id }))),
        /undone/,
      );
      await assert.rejects(
        beside((changed) => apart(() => changed.points++)),
        /belongs to the open transaction/,
      );
    }
    await assert.rejects(
      beside((account) => allowSeparateCommit(() => void em.create(ENTRY, { account }))),
      /belongs to the open transaction/,
    );
    assert.deepEqual([await pointsOf(id), await entriesOf(id)], [0, 2]);
  });

  test('MikroORM: begin(), commit() and rollback() in a handler are a savepoint', async (t) => {
    const { em } = await mikroOrm(t);
    const [outer, kept, dropped] = ids(3);
    const run = (end: (first: Account) => unknown) =>
      handlerOf(em, async () => {
        const first = em.create(ACCOUNT, { id: outer, points: 1 });
        await em.begin();
        em.create(ACCOUNT, { id: kept, points: 1 });
        await em.commit();
        await em.begin();
        em.create(ACCOUNT, { id: dropped, points: 1 });
        await outbox.enqueue(message(dropped));
        end(first);
        await em.rollback();
        await outbox.enqueue(message(kept));
      })();
    await assert.rejects(
      run((first) => first.points++),
      { code: 'TRANSACTION_DOOMED' },
    );
    await run(ignore);
    assert.deepEqual(await Promise.all([outer, kept, dropped].map(pointsOf)), [1, 1, undefined]);
    assert.deepEqual([await messagesOf(kept), await messagesOf(dropped)], [1, 0]);
  });

  test('MikroORM: a method with a request context, and a nested transaction on a fork, are flushed', async (t) => {
    const { em } = await mikroOrm(t);
    class Points {
      readonly em = em;
      @EnsureRequestContext()
      async add(id: string): Promise<void> {
        (await em.findOneOrFail(ACCOUNT, id)).points++;
      }
    }
    const [id, fork] = [await account(), em.fork()];
    await handlerOf(em, () => new Points().add(id))();
    await handlerOf(em, () => transaction(fork, () => void fork.create(ENTRY, { account: id })))();
    assert.deepEqual([await pointsOf(id), await entriesOf(id)], [1, 1]);
  });

  test('MikroORM: a stricter level of a nested transactional() is refused', async (t) => {
    const { em } = await mikroOrm(t);
    const nested = () =>
      em.transactional(
        async () =>
          assert.deepEqual(await em.execute('SHOW transaction_isolation'), [{ transaction_isolation: 'serializable' }]),
        { isolationLevel: IsolationLevel.SERIALIZABLE },
      );
    await assert.rejects(handlerOf(em, nested)(), { code: 'ISOLATION_LEVEL_REQUIRED' });
    await assert.rejects(transaction(em, nested), /cannot join one that is read committed/);
  });

  test('MikroORM: a fork and a replica join, and only marked work commits separately', async (t) => {
    const { em } = await mikroOrm(t, { replicas: [{ name: 'replica' }] });
    const [joined, separate, fresh] = ids(3);
    const run = transaction(em, async () => {
      const fork = em.fork();
      await fork.persist(fork.create(ACCOUNT, { id: joined, points: 1 })).flush();
      assert.equal(await em.fork().count(ACCOUNT, joined), 1);
      await allowSeparateCommit(() => void em.create(ACCOUNT, { id: separate, points: 1 }));
      const propagation = TransactionPropagation.REQUIRES_NEW;
      await em.transactional(() => void em.create(ACCOUNT, { id: fresh, points: 1 }), { propagation });
      undo();
    });
    await assert.rejects(run, /undone/);
    assert.deepEqual(await Promise.all([joined, separate, fresh].map(pointsOf)), [undefined, 1, 1]);
  });

  test('MikroORM: a handler in NestJS gets the EntityManager, and transactional() is ambient', async (t) => {
    const { em } = await mikroOrm(t, { schemaGenerator: { ignoreSchema: ['outbox'] } });
    class Earned extends Message<{ id: string }>('earned', { aggregate: 'account', key: 'id' }) {}
    @Injectable()
    class Points {
      @Handle(Earned, 'points')
      async add({ payload: { id } }: Earned, tx: EntityManager): Promise<void> {
        (await tx.findOneOrFail(ACCOUNT, id)).points++;
      }
    }
    @Module({
      imports: [OutboxModule.forRoot({ store: url, client: EntityManager, logger: ignore })],
      providers: [{ provide: EntityManager, useValue: em }, Points],
    })
    class AppModule {}
    const app = await NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false });
    t.after(() => app.close());
    const id = randomUUID();
    const open = (end: () => void) =>
      em.transactional(async () => {
        em.create(ACCOUNT, { id, points: 10 });
        await app.get(Outbox).enqueue(new Earned({ id }));
        await transaction(em, () => app.get(Outbox).enqueue(new Earned({ id })).then(end)).catch(ignore);
      });
    await assert.rejects(open(undo), { code: '25P02' });
    await open(ignore);
    await waitForOutbox(app.get(EventBusService), 60_000);
    assert.equal(await pointsOf(id), 12);
  });

  test("with join: false in forRoot(), only a handler's tx belongs to its transaction", async (t) => {
    const db = quietPool(url);
    const [kept, undone] = ids(2);
    class Opened extends Message<{ id: string }>('opened', { aggregate: 'account', key: 'id' }) {}
    @Injectable()
    class Accounts {
      @Handle(Opened, 'accounts', { isolationLevel: 'read committed' })
      async open(_: Opened, tx: Pool): Promise<void> {
        await tx.query('INSERT INTO account VALUES ($1, 1)', [undone]);
        await db.query('INSERT INTO account VALUES ($1, 1)', [kept]);
        throw Object.assign(new Error('undone'), { permanent: true });
      }
    }
    @Module({
      imports: [OutboxModule.forRoot({ store: url, schema: 'apart', client: Pool, join: false, logger: ignore })],
      providers: [{ provide: Pool, useValue: db }, Accounts],
    })
    class AppModule {}
    const app = await NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false });
    t.after(() => app.close().then(() => db.end()));
    await transaction(db, () => app.get(Outbox).enqueue(new Opened({ id: kept })));
    await waitForOutbox(app.get(EventBusService), 60_000);
    assert.deepEqual([await pointsOf(kept), await pointsOf(undone)], [1, undefined]);
  });

  test("MikroORM: a handler's error has none of the values that its statement has in its text", async (t) => {
    const { em } = await mikroOrm(t);
    const failures = [
      () => em.findOneOrFail(ACCOUNT, 'secret'),
      () => em.execute('SELECT pg_terminate_backend(pg_backend_pid()), ?', ['secret']),
    ];
    for (const fail of failures)
      await assert.rejects(handlerOf(em, fail)(), (error) => !inspect(error).includes('secret'));
  });

  test("Kysely: a pool from a function joins, and a connection's hook runs once", async (t) => {
    let hooked = 0;
    const logged: string[] = [];
    const db = new Kysely<{ account: Account }>({
      dialect: new PostgresDialect({
        pool: async () => quietPool(url),
        onCreateConnection: async (connection) =>
          void (hooked++, await connection.executeQuery(CompiledQuery.raw('SET TIME ZONE 3'))),
      }),
      log: ({ query }) => void logged.push(query.sql),
    });
    t.after(() => db.destroy());
    const id = randomUUID();
    const insert = db.withSchema('public').insertInto('account').values({ id, points: 1 });
    await assert.rejects(
      transaction(db, () => insert.execute().then(undo)),
      /undone/,
    );
    await assert.rejects(
      transaction(db, () => insert),
      /builder of Kysely/,
    );
    await transaction(db, () => insert.execute());
    assert.deepEqual([await pointsOf(id), hooked, logged.filter((sql) => sql.startsWith('insert')).length], [1, 1, 2]);
  });

  function kyselyOn(t: TestContext, own: Pool, options: object = {}): Kysely<{ account: Account }> {
    t.after(() => own.end());
    return new Kysely({ dialect: new PostgresDialect({ pool: own, ...options }) });
  }

  test("Kysely: a nested transaction has its own client's schema, and a copy of tx is that transaction", async (t) => {
    const [db, id] = [kyselyOn(t, quietPool(url)), randomUUID()];
    let committed = false;
    await transaction(db, async (tx) => {
      const nested = await transaction(db.withSchema('tenant'), (own) => own.selectFrom('account').compile().sql);
      assert.match(nested, /"tenant"\."account"/);
      await afterCommit(tx.withSchema('tenant').withoutPlugins(), () => (committed = true));
    });
    await assert.rejects(
      transaction(db, () => sql`INSERT INTO account VALUES (${id}, 1)`),
      /builder of Kysely/,
    );
    assert.ok(committed);
  });

  test("Kysely: an effect joins a transaction that has the pool's last connection", { timeout: 60_000 }, async (t) => {
    const one = new Pool({ connectionString: url, max: 1 }).on('error', ignore);
    const [db, id] = [kyselyOn(t, one, { onCreateConnection: ignore }), randomUUID()];
    const effect = async () => void (await db.insertInto('account').values({ id, points: 1 }).execute());
    const inbox = new Inbox(db, { schema: 'shop', consumer: id });
    await db.transaction().execute((tx) => inbox.accept(tx, { message_id: id, body: '' }, effect));
    assert.equal(await pointsOf(id), 1);
  });

  test('Kysely: a version that hides its driver, pool or connection is refused', async (t) => {
    const id = randomUUID();
    const hidden = kyselyOn(t, quietPool(url));
    hidden.withoutPlugins = () => hidden;
    await assert.rejects(transaction(hidden, undo), /cannot reach the driver of this Kysely: use version/);
    const own = quietPool(url);
    t.after(() => own.end());
    const dialect = new PostgresDialect({ pool: own });
    const driver = dialect.createDriver();
    dialect.createDriver = () => driver;
    await assert.rejects(transaction(new Kysely({ dialect }), undo), /cannot reach the pool/);
    const db = kyselyOn(t, quietPool(url));
    const accepting = db.transaction().execute(async (tx) => {
      await tx.getExecutor().provideConnection((connection) => {
        const known = Object.getPrototypeOf(connection) as typeof connection;
        const late: typeof known.executeQuery = (query) =>
          Promise.resolve().then(() => known.executeQuery.call(connection, query) as never);
        return Promise.resolve(
          Object.setPrototypeOf(connection, Object.create(known, { executeQuery: { value: late } })),
        );
      });
      await new Inbox(db, { schema: 'shop', consumer: id }).accept(tx, { message_id: id, body: '' }, undo);
    });
    await assert.rejects(accepting, /cannot reach the connection/);
  });

  test('Knex: work that ends its tx is no success, and stores nothing', async (t) => {
    const db = knex({ client: 'pg', connection: url });
    t.after(() => db.destroy());
    const id = randomUUID();
    const ends: [(tx: Knex.Transaction) => PromiseLike<unknown>, RegExp][] = [
      [(tx) => tx.rollback().then(undo), /undone/],
      [(tx) => tx.rollback(), /rolled back its transaction/],
      [
        (tx) => tx.rollback(new Error()).then(() => sleep(10).then(() => db('account').insert({ id, points: 1 }))),
        /has ended/,
      ],
      [(tx) => tx.commit().then(() => outbox.enqueue(message(id))), /must not commit its tx/],
    ];
    for (const [end, error] of ends)
      await assert.rejects(
        transaction(db, (tx) =>
          tx('account')
            .insert({ id, points: 1 })
            .then(() => end(tx)),
        ),
        error,
      );
    assert.deepEqual([await pointsOf(id), await messagesOf(id)], [undefined, 0]);
  });

  test('Kysely and Knex: a transaction that was begun by hand cannot commit after a caught failure', async (t) => {
    const kysely = new Kysely({ dialect: new PostgresDialect({ pool: quietPool(url) }) });
    const db = knex({ client: 'pg', connection: url });
    t.after(() => Promise.all([kysely.destroy(), db.destroy()]));
    const key = randomUUID();
    const fail = (tx: object) =>
      outbox.enqueue(tx, message(key)).then(() => outbox.enqueue(tx, message(key, 'unrouted')).catch(ignore));
    const controlled = await kysely.startTransaction().execute();
    await fail(controlled);
    await assert.rejects(controlled.commit().execute(), { code: 'TRANSACTION_ABORTED' });
    await controlled.rollback().execute();
    const trx = await db.transaction();
    await fail(trx);
    await assert.rejects(async () => await trx.commit(), { code: 'TRANSACTION_ABORTED' });
    for (const ended of [controlled, trx])
      await assert.rejects(outbox.enqueue(ended, message(key)), { code: 'NOT_IN_TRANSACTION' });
    assert.equal(await messagesOf(key), 0);
  });

  test('Knex: a copy with parameters, a Pool of pg and a stream join', async (t) => {
    const native = quietPool(url);
    const clients = [knex({ client: 'pg', connection: url }), knex({ client: 'pg', connectionPool: native })];
    t.after(() => Promise.all([...clients.map((db) => db.destroy()), native.end()]));
    for (const db of clients) {
      const id = randomUUID();
      const run = transaction(db, async () => {
        await db.withUserParams({})('account').insert({ id, points: 1 });
        for await (const row of db('account').where({ id }).stream())
          await db('account').where(row).increment('points');
        assert.deepEqual(await db('account').where({ id }).pluck('points'), [2]);
        undo();
      });
      await assert.rejects(run, /undone/);
      assert.equal(await pointsOf(id), undefined);
    }
  });

  function sequelize(t: TestContext, options: object = {}) {
    const db = new Sequelize(url, { logging: false, ...options });
    t.after(() => db.close());
    const columns = { id: { type: DataTypes.TEXT, primaryKey: true }, points: DataTypes.INTEGER };
    return { db, accounts: db.define('account', columns, { tableName: 'account', timestamps: false }) };
  }

  for (const prependSearchPath of [false, true])
    test(`Sequelize: models join and lose no update, with prependSearchPath ${prependSearchPath}`, async (t) => {
      const { db, accounts } = sequelize(t, { dialectOptions: { prependSearchPath } });
      const id = randomUUID();
      const deliver = handlerOf(db, async () => {
        const [found] = await accounts.findOrCreate({ where: { id }, defaults: { points: 0 } });
        await found.update({ points: Number(found.get('points')) + 1 });
      });
      await Promise.all(ids(8).map(deliver));
      assert.equal(await pointsOf(id), 8);
    });

  test("Sequelize: a model's hooks enqueue, and afterCommit() waits for the real commit", async (t) => {
    const { db, accounts } = sequelize(t);
    const seen: unknown[] = [];
    accounts.afterCreate(async (row, options) => {
      const id = row.get('id') as string;
      await outbox.enqueue(options.transaction as object, message(id));
      options.transaction?.afterCommit(async () => void seen.push(await pointsOf(id)));
    });
    const [plain, found] = ids(2);
    const run = (end: () => void) =>
      transaction(db, async () => {
        await accounts.create({ id: plain, points: 1 });
        await accounts.findOrCreate({ where: { id: found }, defaults: { points: 2 } }).then(end);
      });
    await assert.rejects(run(undo), /undone/);
    await run(ignore);
    assert.deepEqual([seen, await messagesOf(plain), await messagesOf(found)], [[2], 1, 1]);
  });

  test('Sequelize: a hook after the commit can wait for a message that has leased its lane', async (t) => {
    const { db } = sequelize(t);
    const bus = await openBus({ store: url, logger: ignore });
    t.after(() => bus.close());
    await bus.installOutbox({ schema: 'hooked', routes: { kept: 'local' } });
    const own = new Outbox({ schema: 'hooked', origin: 'shop' });
    const handled = new EventEmitter();
    own.startRelay(bus, { handlers: { local: (one) => void handled.emit(one.aggregate_key) }, leaseMs: 600_000 });
    const seen: string[] = [];
    while (seen.length === 0)
      await transaction(db, async (tx) => {
        const key = randomUUID();
        await own.enqueue(tx, message(key));
        const [leased] = await db.query(
          `SELECT 1 FROM hooked.outbox_lane WHERE aggregate_key = '${key}' AND state = 'L'`,
        );
        if (leased.length === 0) return;
        const delivery = once(handled, key, { signal: AbortSignal.timeout(60_000) });
        tx.afterCommit(() => delivery.then(() => void seen.push('handled')));
      });
    assert.deepEqual(seen, ['handled']);
  });

  test('Sequelize: the transaction of useCLS() is ambient, and allowSeparateCommit() leaves it', async (t) => {
    const storage = new AsyncLocalStorage<Map<string, unknown>>();
    Sequelize.useCLS({
      bind: ignore,
      run: (work: () => void) => storage.run(new Map(storage.getStore()), work),
      get: (name: string) => storage.getStore()?.get(name),
      set: (name: string, value: unknown) => storage.getStore()?.set(name, value),
    });
    t.after(() => Reflect.deleteProperty(Sequelize, '_cls'));
    const { db, accounts } = sequelize(t);
    const id = randomUUID();
    const run = db.transaction(async () => {
      await transaction(db, () => outbox.enqueue(message(id)));
      await allowSeparateCommit(() => accounts.create({ id, points: 1 }));
      await outbox.enqueue(message(id)).then(undo);
    });
    await assert.rejects(run, /undone/);
    assert.deepEqual([await pointsOf(id), await messagesOf(id)], [1, 0]);
  });

  test('an adapter that lacks a method, or names another pool, is refused', async (t) => {
    const db = pgPromise({ noWarnings: true })(url);
    t.after(() => db.$pool.end());
    const adapter = {
      pool: (): object | undefined => pool,
      begin: (_: object, work: (tx: pgPromise.ITask<object>) => Promise<unknown>) => db.tx(work),
      query: (tx: pgPromise.ITask<object>, text: string, values: unknown[]) => tx.any({ text, values }),
    };
    assert.throws(() => adaptClient(db, { ...adapter, query: undefined as never }), /needs the method query/);
    assert.throws(() => adaptClient(db, { ...adapter, pool: () => undefined }), /must return the Pool of pg/);
    await assert.rejects(transaction(adaptClient(db, adapter), undo), /not from the client's pool/);
  });
});
