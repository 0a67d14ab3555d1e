// What the application's client runs inside a transaction() joins it, on PostgreSQL. orm.test.ts imports it.
import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Injectable, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { PrismaPg } from '@prisma/adapter-pg';
import { drizzle } from 'drizzle-orm/node-postgres';
import { withReplicas } from 'drizzle-orm/pg-core';
import { Client, Pool, type PoolClient } from 'pg';
import QueryStream from 'pg-query-stream';
import { openBus } from 'trilha';
import { Inbox, Message, Outbox, allowSeparateCommit, sqlStateOf, transaction } from 'trilha/outbox';
import { Handle, OutboxModule } from 'trilha/outbox/nestjs';
import { DataSource, EntitySchema, type QueryRunner } from 'typeorm';
import { PrismaClient } from '../generated/client.js';
import { type Site, failure, gate, ignore, message, testJoining, undo } from './joining.js';
import { LIBRARIES, type Library, knowsOwn, quietPool } from './libraries.js';

const server = process.env.TRILHA_TEST_POSTGRES_URL as string;
const database = `joining_${randomBytes(8).toString('hex')}`;
const url = Object.assign(new URL(server), { pathname: database }).href;
const outbox = new Outbox({ schema: 'shop', origin: 'shop' });
const TENANT = "SELECT coalesce(current_setting('app.tenant', true), '') AS value";
let pool: Pool;

async function stored(key: string): Promise<number[]> {
  const count = async (from: string): Promise<number> =>
    (await pool.query(`SELECT FROM ${from} = $1`, [key])).rows.length;
  return [await count('effect WHERE note'), await count('shop.outbox_message WHERE aggregate_key')];
}

/** A TCP proxy that counts the round trips of its connections. */
async function countingProxy(): Promise<{
  url: string;
  count(run: () => Promise<unknown>): Promise<number>;
  /** Resolves once every request has its answer. */
  answered(): Promise<void>;
  close(): void;
}> {
  const target = new URL(url);
  let trips = 0;
  const waiting = new Set<object>();
  const proxy = createServer((near) => {
    const far = connect(Number(target.port), target.hostname);
    near.on('data', () => ((trips += Number(!waiting.has(near))), waiting.add(near)));
    far.on('data', () => waiting.delete(near));
    near.on('close', () => waiting.delete(near));
    near.on('error', ignore).pipe(far).on('error', ignore).pipe(near);
  }).listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  return {
    url: Object.assign(new URL(url), { port: String((proxy.address() as AddressInfo).port) }).href,
    async answered() {
      while (waiting.size > 0) await sleep(1);
    },
    async count(run) {
      await run(); // opens the connection
      trips = 0;
      await run();
      return trips;
    },
    close: () => proxy.close(),
  };
}

async function single(name: 'pg' | 'drizzle'): Promise<Library> {
  const client = new Client(url);
  await client.connect();
  const pooled = await LIBRARIES[name](url);
  await pooled.close();
  const db = name === 'pg' ? client : drizzle(client);
  const own: Library['own'] = async (work) => {
    if (!(db instanceof Client)) return db.transaction(work);
    await db.query('BEGIN');
    await work(db).then(
      () => db.query('COMMIT'),
      (error: Error) => db.query('ROLLBACK').then(() => Promise.reject(error)),
    );
  };
  return { ...pooled, db, own, close: () => client.end() };
}

describe('joining on PostgreSQL', () => {
  before(async () => {
    const admin = quietPool(server);
    await admin.query(`CREATE DATABASE ${database} TEMPLATE template0`).finally(() => admin.end());
    pool = quietPool(url);
    const bus = await openBus({ store: url, migrate: true, logger: ignore });
    await bus.installOutbox({ schema: 'shop', routes: { kept: 'nobody' } }).finally(() => bus.close());
    await pool.query('CREATE TABLE effect (note text, n integer); CREATE UNIQUE INDEX ON effect (note) WHERE n = -1');
  });
  after(async () => {
    await pool.end();
    const admin = quietPool(server);
    await admin.query(`DROP DATABASE ${database} WITH (FORCE)`).finally(() => admin.end());
  });

  const siteOf = (lib: Library): Site => ({
    db: lib.db,
    outbox,
    stored,
    insert: (on, key, unique) => lib.insert(on, key, unique ? '-1' : '1'),
    count: async (on, key) => Number(await lib.value(on, `SELECT count(*) AS value FROM effect WHERE note = '${key}'`)),
    own: (work) => lib.own(work),
  });

  for (const name of ['pg', 'drizzle'] as const)
    describe(`${name} on a single Client`, () => {
      let lib: Library;
      before(async () => void (lib = await single(name)));
      after(() => lib.close());
      testJoining(() => siteOf(lib), { concurrent: false, oneConnection: true, own: true, callback: name !== 'pg' });
    });

  for (const [name, open] of Object.entries(LIBRARIES))
    describe(name, () => {
      let lib: Library;
      before(async () => void (lib = await open(url)));
      after(() => lib.close());
      testJoining(() => siteOf(lib), {
        concurrent: true,
        oneConnection: false,
        own: true,
        callback: name !== 'pg' && knowsOwn(name),
      });

      test('a second client stays separate, and allowSeparateCommit() leaves the transaction', async () => {
        const key = randomUUID();
        const second = await open(url);
        const run = transaction(lib.db, async () => {
          await transaction(second.db, () => second.insert(second.db, key));
          await second.insert(second.db, key);
          await allowSeparateCommit(() => lib.insert(lib.db, key));
          await allowSeparateCommit(() => transaction(lib.db, () => outbox.enqueue(message(key))));
          await assert.rejects(
            allowSeparateCommit(() => outbox.enqueue(message(key))),
            failure('NOT_IN_TRANSACTION'),
          );
          await lib.insert(lib.db, key).then(undo);
        });
        await assert.rejects(run, /undone/).finally(() => second.close());
        assert.deepEqual(await stored(key), [3, 1]);
      });

      test('the commit waits for a series of statements on tx that was not awaited', async () => {
        const key = randomUUID();
        let series!: Promise<void>;
        await transaction(lib.db, async (tx) => {
          await outbox.enqueue(message(key));
          series = (async () => {
            for (let i = 0; i < 4; i++) await lib.insert(tx, key);
          })();
        });
        await series;
        assert.deepEqual(await stored(key), [4, 1]);
      });

      test('work that commits its tx, or rejects without an error, stores nothing', async () => {
        const key = randomUUID();
        const committing = transaction(lib.db, async (tx) => {
          await lib.insert(tx, key);
          await lib.value(tx, 'COMMIT').catch(ignore);
          await outbox.enqueue(message(key));
        });
        await assert.rejects(committing, /must not commit its tx/);
        await assert.rejects(
          transaction(lib.db, (tx) => lib.insert(tx, key).then(() => Promise.reject(undefined as never))),
        );
        assert.deepEqual(await stored(key), [0, 0]);
      });

      test('a rollback that would undo a write beside it fails the whole transaction', async () => {
        const key = randomUUID();
        const [first, beside] = [gate(), gate()];
        const failing = (tx: object) => lib.insert(tx, key).then(first.open).then(beside.wait).then(undo);
        const run = transaction(lib.db, () =>
          Promise.all([
            lib.own(failing).catch(ignore),
            first
              .wait()
              .then(() => lib.insert(lib.db, key))
              .then(beside.open),
          ]),
        );
        await assert.rejects(run, failure('TRANSACTION_DOOMED'));
        assert.deepEqual(await stored(key), [0, 0]);
      });

      test('joined writes keep the savepoints of tx intact, and are undone with them', async () => {
        const key = randomUUID();
        await transaction(lib.db, async (tx) => {
          await lib.insert(lib.db, key);
          await lib.nested(tx, () => lib.insert(lib.db, key));
          await assert.rejects(
            lib.nested(tx, () => lib.insert(lib.db, key).then(undo)),
            /undone/,
          );
          await lib.insert(lib.db, key);
        });
        assert.deepEqual(await stored(key), [3, 0]);
      });

      test('a local setting applies only to the joined transaction that made it', async () => {
        const asTenant = (tenant: string) => async (tx: object) => {
          await lib.value(tx, `SELECT set_config('app.tenant', '${tenant}', true) AS value`);
          for (let i = 0; i < 2; i++) assert.equal(await lib.value(tx, TENANT), tenant);
        };
        await transaction(lib.db, async (tx) => {
          await asTenant('outer')(tx);
          await Promise.all([lib.own(asTenant('a')), lib.own(asTenant('b')), transaction(lib.db, asTenant('c'))]);
          assert.equal(await lib.value(tx, TENANT), 'outer');
          await assert.rejects(
            lib.own((inner) => asTenant('d')(inner).then(undo)),
            /undone/,
          );
          assert.equal(await lib.value(lib.db, TENANT), 'outer');
        });
      });

      test("a nested isolation level is accepted unless it is stricter than the open transaction's", async () => {
        const nested = (isolationLevel: 'read committed' | 'repeatable read' | 'serializable') =>
          transaction(lib.db, ignore, { isolationLevel });
        const work = async (): Promise<void> => {
          await nested('read committed');
          await nested('repeatable read');
          await assert.rejects(nested('serializable'), /cannot join one that is repeatable read/);
        };
        await transaction(lib.db, work, { isolationLevel: 'repeatable read' });
      });

      if (knowsOwn(name))
        test("an inbox's effect in the library's own transaction joins that", async () => {
          const key = randomUUID();
          const inbox = new Inbox(lib.db, { schema: 'shop', consumer: name });
          const accept = (tx: object) =>
            inbox.accept(tx, { message_id: key, body: '' }, async () => void (await lib.insert(lib.db, key)));
          await assert.rejects(
            lib.own((tx) => accept(tx).then(undo)),
            /undone/,
          );
          await lib.own(accept);
          assert.deepEqual(await stored(key), [1, 0]);
        });

      if (knowsOwn(name))
        test("the library's own transaction cannot report success after a caught failure", async () => {
          const key = randomUUID();
          const inbox = new Inbox(lib.db, { schema: 'shop', consumer: name });
          const failures: ((tx: object) => Promise<unknown>)[] = [
            (tx: object) => outbox.enqueue(tx, message(key, 'unrouted')),
            (tx: object) => inbox.accept(tx, { message_id: key, body: '' }, undo),
          ];
          for (const fail of failures) {
            const run = () => lib.own((tx) => lib.insert(tx, key).then(() => fail(tx).catch(ignore)));
            await assert.rejects(run(), failure('TRANSACTION_ABORTED'));
            // MikroORM's nested transaction is a savepoint, whose release the server refuses.
            await transaction(lib.db, () =>
              assert.rejects(run(), failure(name === 'mikroorm' ? '25P02' : 'TRANSACTION_ABORTED')),
            );
          }
          assert.deepEqual(await stored(key), [0, 0]);
        });

      test('tx costs no further round trip, a joined read none, and a joined write one', async (t) => {
        const proxy = await countingProxy();
        const counted = await open(proxy.url);
        t.after(() => counted.close().then(proxy.close));
        const trips = (work: (tx: object) => unknown) => proxy.count(() => transaction(counted.db, work));
        const thrice = (step: (tx: object) => Promise<unknown>) =>
          trips(async (tx) => {
            for (let i = 0; i < 3; i++) await step(tx);
          });
        assert.deepEqual(
          {
            empty: await trips(ignore),
            request: await trips((tx) => counted.insert(tx, 'counted').then(() => outbox.enqueue(message('counted')))),
            tx: await thrice((tx) => counted.insert(tx, 'counted')),
            enqueue: await thrice(() => outbox.enqueue(message('counted'))),
            read: await thrice(() => counted.value(counted.db, 'SELECT count(*) AS value FROM effect')),
            write: await thrice(() => counted.insert(counted.db, 'counted')),
            own: await thrice(() => counted.own((tx) => counted.insert(tx, 'counted'))),
            nested: await thrice(() => transaction(counted.db, (tx) => counted.insert(tx, 'counted'))),
          },
          // MikroORM's global EntityManager is tx, and it makes and releases savepoints of its own.
          {
            empty: 2,
            request: 3,
            tx: 5,
            enqueue: 4,
            read: 5,
            ...(name === 'mikroorm' ? { write: 5, own: 14, nested: 15 } : { write: 8, own: 8, nested: 8 }),
          },
        );
        const handler = new Inbox(counted.db, { schema: 'shop', consumer: 'counted' }).handler(async (tx) => {
          await counted.value(tx, 'SELECT count(*) AS value FROM effect');
          await counted.insert(tx, 'counted');
        });
        const deliver = async (): Promise<unknown> =>
          await handler({ message_id: randomUUID(), body: '' } as never, {} as never);
        assert.equal(await proxy.count(deliver), 4);
      });

      test('in a backlog, the inbox adds one round trip, and a call that was overtaken is a duplicate', async (t) => {
        const proxy = await countingProxy();
        const counted = await open(proxy.url);
        t.after(() => counted.close().then(proxy.close));
        const [key, names] = [randomUUID(), { schema: 'shop', consumer: 'backlog' }];
        let [overtakes, late, hooks] = [false, 0, 0];
        const handler = new Inbox(counted.db, names).handler(async (tx, envelope) => {
          const own = 'SELECT pg_current_xact_id_if_assigned()::text AS value';
          if (overtakes && (await counted.value(tx, own)) === null) {
            late++;
            await new Inbox(pool, names).process(envelope, async (other) => {
              await other.query('INSERT INTO effect VALUES ($1, 1)', [key]);
            });
            if (name === 'sequelize') (tx as { afterCommit(hook: () => void): void }).afterCommit(() => hooks++);
          }
          await counted.insert(tx, key);
          // Otherwise a connection could become free before the inbox has said which waiting messages it lacks.
          await proxy.answered();
        });
        const count = 60;
        const deliver = (id: string): unknown =>
          handler({ message_id: id, body: '' } as never, { event_id: id, mayOverlap: false } as never);
        const drain = () => Promise.all(Array.from({ length: count }, () => deliver(randomUUID())));
        // Only the calls that find a free connection, ten at most, accept their message first.
        const trips = await proxy.count(drain);
        assert.ok(trips > 2 * count && trips <= 2 * count + 10, `${trips} round trips`);
        overtakes = true;
        t.mock.method(console, 'warn', ignore); // Sequelize reports a failed COMMIT there
        await drain();
        assert.deepEqual([await stored(key), late >= count - 10, hooks], [[3 * count, 0], true, 0]);
      });
    });

  test("Prisma's extension for row security joins, and each query sees its own tenant", async (t) => {
    const lib = await LIBRARIES.prisma(url);
    t.after(() => lib.close());
    const plain = lib.db as PrismaClient;
    const asTenant = (tenant: string) =>
      plain.$extends({
        query: {
          $allOperations: async ({ args, query }) =>
            (
              await plain.$transaction([
                plain.$executeRaw`SELECT set_config('app.tenant', ${tenant}, TRUE)`,
                query(args) as never,
              ])
            )[1],
        },
      });
    const [a, b, key] = [asTenant('a'), asTenant('b'), randomUUID()];
    const work = async (tx: object): Promise<void> => {
      await Promise.all([lib.insert(tx, key), lib.insert(a, key), outbox.enqueue(tx, message(key))]);
      assert.deepEqual(await Promise.all([tx, b, a, plain].map((on) => lib.value(on, TENANT))), ['a', 'b', 'a', '']);
    };
    await assert.rejects(
      transaction(a, (tx) => work(tx).then(undo)),
      /undone/,
    );
    await assert.rejects(
      transaction(a, (tx) => work(tx).then(() => outbox.enqueue(tx, message(key, 'unrouted')).catch(ignore))),
      failure('TRANSACTION_ABORTED'),
    );
    await transaction(a, work);
    assert.equal(await transaction(a, () => transaction(b, (tx) => lib.value(tx, TENANT))), 'b');
    assert.deepEqual(await stored(key), [2, 1]);
  });

  test("a stream sees the transaction's rows, and a loop over it can write", async (t) => {
    const lib = await LIBRARIES.typeorm(url);
    t.after(() => lib.close());
    const [db, key] = [lib.db as DataSource, randomUUID()];
    const copy = async (runner: QueryRunner): Promise<void> => {
      for await (const { n } of await runner.stream('SELECT n FROM effect WHERE note = $1', [key]))
        await lib.insert(db, key, `${n}`);
    };
    let late!: () => Promise<void>;
    await transaction(db, async (tx) => {
      await tx.query('INSERT INTO effect SELECT $1, generate_series(1, 120)', [key]);
      await copy(db.createQueryRunner());
      await copy(tx.queryRunner as QueryRunner);
      for await (const row of await db.createQueryRunner().stream('SELECT * FROM effect')) if (row) break;
      const broken = async () => (await db.createQueryRunner().stream('SELECT 1 / 0')).toArray();
      await assert.rejects(transaction(db, broken), { code: '22012' });
      const connection = (await tx.queryRunner?.connect()) as Client;
      late = async () => void (await connection.query(new QueryStream('SELECT 1')).toArray());
    });
    await assert.rejects(late(), failure('NOT_IN_TRANSACTION'));
    assert.deepEqual(await stored(key), [480, 0]);
  });

  test("a stream's listeners join, and a handler may lock rows while it reads one", async (t) => {
    const own = quietPool(url);
    t.after(() => own.end());
    const key = randomUUID();
    async function write(): Promise<void> {
      await own.query('SELECT FROM effect WHERE note = $1 FOR UPDATE', [key]);
      await own.query('INSERT INTO effect VALUES ($1)', [key]);
    }
    const copy = (tx: object) =>
      pipeline(
        (tx as Client).query(new QueryStream('SELECT generate_series(1, 5)', [], { batchSize: 2 })),
        new Writable({ objectMode: true, write: (_row, _encoding, done) => void write().then(() => done(), done) }),
      );
    await assert.rejects(
      transaction(own, (tx) => copy(tx).then(undo)),
      /undone/,
    );
    const inbox = new Inbox(own, { schema: 'shop', consumer: key, isolationLevel: 'repeatable read' });
    await inbox.process({ message_id: key, body: '' }, copy);
    assert.deepEqual(await stored(key), [5, 0]);
  });

  const RENAMED: [library: string, member: string, ownerOf: (db: object) => object][] = [
    ['prisma', 'dataloader', (db) => Reflect.get(db, '_requestHandler')],
    ['knex', 'context', (db) => db],
  ];
  for (const [name, member, ownerOf] of RENAMED)
    test(`a client of ${name} without its ${member} is refused each time, unless joining is off`, async (t) => {
      const { db, close, insert } = await LIBRARIES[name](url);
      t.after(close);
      const [owner, key] = [ownerOf(db), randomUUID()];
      const real: unknown = Reflect.get(owner, member);
      // As after a rename, only the library finds it.
      const get = (): unknown => (new Error().stack?.split('\n')[2].includes('/trilha/') ? undefined : real);
      Object.defineProperty(owner, member, { get });
      for (let i = 0; i < 2; i++)
        await assert.rejects(
          transaction(db, () => assert.fail('it ran')),
          /this client lacks .*join: false/,
        );
      await transaction(db, (tx) => insert(tx, key).then(() => outbox.enqueue(tx, message(key))), { join: false });
      assert.deepEqual(await stored(key), [1, 1]);
    });

  test("a failure of one caller's first transaction does not fail those that wait beside it", async (t) => {
    const { db, close } = await LIBRARIES.typeorm(url);
    t.after(close);
    let begun = 0;
    (db as DataSource).subscribers.push({ beforeTransactionStart: () => void (begun++ === 0 && undo()) });
    const outcomes = await Promise.allSettled([transaction(db, ignore), transaction(db, ignore)]);
    assert.deepEqual(
      outcomes.map(({ status }) => status),
      ['rejected', 'fulfilled'],
    );
  });

  test("a rollback hook's separate transaction does not block a client's first one", { timeout: 60_000 }, async (t) => {
    const { db, close, insert } = await LIBRARIES.typeorm(url);
    t.after(close);
    const key = randomUUID();
    const afterTransactionRollback = () => allowSeparateCommit(() => transaction(db, (tx) => insert(tx, key)));
    (db as DataSource).subscribers.push({ afterTransactionRollback });
    assert.equal(await transaction(db, () => 'done'), 'done');
    assert.deepEqual(await stored(key), [2, 0], 'the trial rolls back a savepoint and its transaction');
  });

  test('a DataSource whose statements turn out not to join is refused, unless joining is off', async (t) => {
    const { db, close, insert } = await LIBRARIES.typeorm(url);
    t.after(close);
    const [{ driver }, key] = [db as DataSource, randomUUID()];
    const pool: unknown = Reflect.get(driver, 'master');
    // As after a rename.
    Object.assign(driver, {
      master: undefined,
      obtainMasterConnection: () => (pool as Pool).connect().then((client) => [client, client.release]),
      disconnect: () => (pool as Pool).end(),
    });
    await assert.rejects(
      transaction(db, () => assert.fail('it ran')),
      /do not join a transaction.*join: false/,
    );
    await transaction(db, (tx) => insert(tx, key), { join: false });
    assert.deepEqual(await stored(key), [1, 0]);
  });

  for (const member of ['_engine', '_originalClient'])
    test(`a client of prisma without its ${member} is refused`, async (t) => {
      const { db, close } = await LIBRARIES.prisma(url);
      t.after(close);
      const renamed = new Proxy({}, { get: (_, name) => (name === member ? undefined : Reflect.get(db, name)) });
      await assert.rejects(
        transaction(renamed, () => assert.fail('it ran')),
        /this client lacks .*join: false/,
      );
    });

  test('a Prisma adapter whose query_timeout cannot be guarded is refused', async (t) => {
    class Wrapped extends PrismaPg {
      override connect(): ReturnType<PrismaPg['connect']> {
        return this === adapter ? super.connect() : Promise.reject(new Error('it is bound to its instance'));
      }
    }
    const adapter: PrismaPg = new Wrapped({ connectionString: url, query_timeout: 60_000 });
    const db = new PrismaClient({ adapter });
    t.after(() => db.$disconnect());
    await assert.rejects(transaction(db, ignore), /set statement_timeout instead/);
    await assert.rejects(
      db.$transaction((tx) => outbox.enqueue(tx, message(randomUUID()))),
      /set statement_timeout instead/,
    );
  });

  test("Drizzle's client with read replicas is refused, unless joining is off", async (t) => {
    const [primary, replica] = [drizzle(quietPool(url)), drizzle(quietPool(url))];
    t.after(() => Promise.all([primary.$client.end(), replica.$client.end()]));
    const [db, key] = [withReplicas(primary, [replica]) as object, randomUUID()];
    await assert.rejects(
      transaction(db, () => assert.fail('it ran')),
      /pass its primary.*join: false/,
    );
    await transaction(db, (tx) => outbox.enqueue(tx, message(key)), { join: false });
    assert.deepEqual(await stored(key), [0, 1]);
  });

  test('NestJS starts with handlers and a deep mock of their client, which has every member', async () => {
    const deep = (target: object): object =>
      new Proxy(target, {
        get: (own: Record<string | symbol, unknown>, name) =>
          name in own || name === 'then' || typeof name === 'symbol'
            ? own[name]
            : (own[name] = deep(Object.assign(() => undefined, { _isMockFunction: true }))),
      });
    class Opened extends Message<{ id: string }>('opened', { aggregate: 'account', key: 'id' }) {}
    @Injectable()
    class Accounts {
      @Handle(Opened, 'accounts')
      open(opened: Opened): void {
        assert.fail(opened.payload.id);
      }
    }
    @Module({
      imports: [OutboxModule.forRoot({ store: url, schema: 'mocked', client: PrismaClient, logger: ignore })],
      providers: [{ provide: PrismaClient, useValue: deep({}) }, Accounts],
    })
    class AppModule {}
    const app = await NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false });
    await app.close();
  });

  test("a repository's pessimistic lock joins, and is refused outside a transaction", async (t) => {
    const columns = { note: { type: 'text', primary: true }, n: { type: 'integer' } } as const;
    const effect = new EntitySchema<{ note: string; n: number }>({ name: 'effect', columns });
    const db = await new DataSource({ type: 'postgres', url, entities: [effect] }).initialize();
    t.after(() => db.destroy());
    const [effects, note] = [db.getRepository(effect), randomUUID()];
    await effects.insert({ note, n: 0 });
    async function add(): Promise<void> {
      const row = await effects.findOneOrFail({ where: { note }, lock: { mode: 'pessimistic_write' } });
      await effects.save({ note, n: row.n + 1 });
    }
    await Promise.all(Array.from({ length: 8 }, () => transaction(db, add)));
    await assert.rejects(add(), /open transaction is required/);
    await assert.rejects(
      transaction(db, () => allowSeparateCommit(add)),
      /open transaction is required/,
    );
    assert.deepEqual(await effects.findBy({ note }), [{ note, n: 8 }]);
  });

  test('a session lock is held until the end, and no longer', { timeout: 60_000 }, async (t) => {
    const own = new Pool({ connectionString: url, idleTimeoutMillis: 0 }).on('error', ignore);
    t.after(() => own.end());
    async function withLock(work: () => Promise<unknown>): Promise<void> {
      const client = await own.connect();
      await client.query('SELECT pg_advisory_lock($1)', [7]);
      await work().finally(() => client.query('SELECT pg_advisory_unlock($1)', [7]).finally(() => client.release()));
    }
    await transaction(own, async () => {
      await withLock(() => own.query('SELECT'));
      assert.deepEqual((await pool.query('SELECT pg_try_advisory_xact_lock(7) AS free')).rows, [{ free: false }]);
    });
    assert.equal(own.idleCount, 1);
    await assert.rejects(transaction(own, (tx) => withLock(() => tx.query('SELECT 1 / 0'))));
    await pool.query('SELECT pg_advisory_xact_lock(7)');
  });

  test('a connection that listens stays with its caller after the end', { timeout: 60_000 }, async (t) => {
    const own = quietPool(url);
    t.after(() => own.end());
    for (const end of [ignore, undo]) {
      let listener!: PoolClient;
      await transaction(own, async () => {
        await (listener = await own.connect()).query('LISTEN news');
        end();
      }).catch(ignore);
      assert.equal(own.idleCount, 0);
      await listener.query('SELECT');
      await Promise.all([once(listener, 'notification'), pool.query('NOTIFY news')]);
      await listener.query('UNLISTEN news');
      listener.release();
      assert.deepEqual([own.idleCount, own.totalCount], [1, 1]);
    }
  });

  test('transactions that fill the pool and await a separate commit fail, and free it', async (t) => {
    const small = new Pool({ connectionString: url, max: 2 }).on('error', ignore);
    t.after(() => small.end());
    const request = () => transaction(small, () => allowSeparateCommit(() => small.query('SELECT')));
    await Promise.all([request(), request()].map((each) => assert.rejects(each, { code: 'TRANSACTION_DEADLOCK' })));
    await request();
  });

  test('pg joins with callbacks, and with several statements in one text', async (t) => {
    const own = quietPool(url);
    t.after(() => own.end());
    const key = randomUUID();
    const insert = `INSERT INTO effect VALUES ('${key}', 1)`;
    const run = transaction(own, async () => {
      await new Promise((resolve) => own.query(insert, () => own.query(insert, resolve)));
      await own.query(`BEGIN; ${insert}; COMMIT`);
      await own.query(`DO $$ BEGIN ${insert}; END $$`);
      await assert.rejects(own.query('INSERT INTO effect VALUES (1 / 0)'), (error) => sqlStateOf(error) === '22012');
      assert.equal((await own.query('SELECT FROM effect WHERE note = $1', [key])).rowCount, 4);
      undo();
    });
    await assert.rejects(run, /undone/);
    assert.deepEqual(await stored(key), [0, 0]);
  });
});
