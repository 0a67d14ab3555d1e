// Handlers on PostgreSQL: their results under contention, their calls, and their refusals. Every library runs the cases
// of tests/races, which the .NET packages run too.
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { randomBytes, randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { type TestContext, after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { PrismaPg } from '@prisma/adapter-pg';
import { drizzle } from 'drizzle-orm/node-postgres';
import type { Client, Pool, PoolClient } from 'pg';
import { DataTypes, Sequelize } from 'sequelize';
import { type Diagnostic, type EventBus, openBus } from 'trilha';
import {
  Inbox,
  type InboxOptions,
  Outbox,
  allowSeparateCommit,
  atomicHandler,
  sqlStateOf,
  transaction,
} from 'trilha/outbox';
import { waitForOutbox } from 'trilha/testing';
import { DataSource, type QueryRunner } from 'typeorm';
import { PrismaClient } from '../generated/client.js';
import { gate, ignore } from './joining.js';
import { LIBRARIES, type Library, quietPool } from './libraries.js';
import { inThisPart } from './parts.js';

type Level = InboxOptions['isolationLevel'];
type Step = Partial<Record<'sql' | 'into' | 'duplicate' | 'if' | 'unless' | 'other' | 'separate' | 'enqueue', string>> &
  Partial<Record<'swallow' | 'meet' | 'once', boolean>>;

interface Case {
  name: string;
  messages: number;
  before?: string;
  steps: Step[];
  check: string;
  expect: Record<string, { result: number; calls: number[]; refused?: string; handled?: number; fails?: boolean }>;
}

const CASES = JSON.parse(readFileSync('cases.json', 'utf8').replaceAll('{outbox}', 'shop')) as {
  reset: string;
  handlers: Case[];
  statements: { sql: string; lock: string | null }[];
};
const SETUP = `${readFileSync('schema.sql', 'utf8')}
  CREATE TABLE effect (note text, n integer);
  CREATE TABLE customer (id text PRIMARY KEY, points integer NOT NULL DEFAULT 0);
  CREATE FUNCTION set_points(key text, n integer) RETURNS integer LANGUAGE sql AS 'UPDATE customer SET points = n WHERE id = key RETURNING n'`;
const ROUTES = { placed: ['billing', 'mail'], billed: 'nobody', 'races.noted': 'nobody', booked: 'numbers' };
const LINE = "isolationLevel: 'read committed', and lock each row that it reads and then updates";
const REFUSED = { code: 'ISOLATION_LEVEL_REQUIRED' };

const server = process.env.TRILHA_TEST_POSTGRES_URL as string;
const database = `races_${randomBytes(8).toString('hex')}`;
const url = Object.assign(new URL(server), { pathname: database }).href;
const outbox = new Outbox({ schema: 'shop', origin: 'shop' });
const logged: Diagnostic[] = [];
const range = (count: number): number[] => [...Array(count).keys()];
const fresh = () => ({ message_id: randomUUID(), body: '' });
const inboxOf = <D extends object>(db: D, isolationLevel?: Level): Inbox<D> =>
  new Inbox(db, { schema: 'shop', consumer: randomUUID(), isolationLevel });
const firstOf = (rows: unknown): number => Number(Object.values((rows as object[])[0])[0]);
let admin: Pool, other: Pool, bus: EventBus;

before(async () => {
  admin = quietPool(server);
  await admin.query(`CREATE DATABASE ${database} TEMPLATE template0`);
  const types = [{ tipo: 'earned', versao: '1.0.0', schema: { type: 'object', 'x-redacao': 'manter' } }];
  bus = await openBus({ store: url, migrate: true, types, logger: (line) => void logged.push(line) });
  await bus.installOutbox({ schema: 'shop', routes: ROUTES });
  other = quietPool(url);
  await other.query(SETUP);
});

after(async () => {
  await Promise.all([bus.close(), other.end()]);
  await admin.query(`DROP DATABASE ${database} WITH (FORCE)`).finally(() => admin.end());
});

const reset = (more = '') => other.query(`${CASES.reset}; SELECT shop.outbox_reset('delete all messages'); ${more}`);
const publish = () =>
  bus.publish({ tipo: 'earned', versao_schema: '1.0.0', origem: 'shop', correlacao_id: randomUUID(), payload: {} });

/** Makes one attempt of each message, as tests/races/README.md describes. */
async function attempt(library: Library, { messages, steps }: Case, level: Level) {
  const [called, met, all] = [new Set<number>(), new Set<number>(), Promise.withResolvers<void>()];
  let calls = 0;
  const handler = inboxOf(library.db, level).handler(async (tx, { payload }) => {
    const { id } = payload as { id: number };
    const variables: Record<string, number> = { id, first: Number(id === 1) };
    const fill = (text: string): string => text.replace(/\{(\w+)\}/g, (_, name: string) => String(variables[name]));
    const isFirstCall = called.size < called.add(id).size;
    calls++;
    for (const step of steps) {
      if ((step.if && !variables[step.if]) || (step.unless && variables[step.unless])) continue;
      if (step.meet && met.add(id).size === messages) all.resolve();
      if (step.meet) await all.promise;
      if (step.other && (isFirstCall || !step.once)) await other.query(fill(step.other));
      if (step.separate) await allowSeparateCommit(() => library.rows(library.db, fill(step.separate as string)));
      const noted = { message_type: 'races.noted', aggregate_type: 'order', payload: {} };
      if (step.enqueue) await outbox.enqueue({ ...noted, aggregate_key: fill(step.enqueue) });
      if (step.sql === undefined) continue;
      const run = (on: object): Promise<unknown> => library.rows(on, fill(step.sql as string));
      if (step.duplicate)
        variables[step.duplicate] = await library.nested(tx, run).then(
          () => 0,
          (error: Error) => (sqlStateOf(error) === '23505' ? 1 : Promise.reject(error)),
        );
      else if (step.into) variables[step.into] = firstOf(await run(tx));
      else await (step.swallow ? run(tx).catch(ignore) : run(tx));
    }
  });
  const deliver = async (i: number) =>
    await handler({ ...fresh(), message_type: 'due', payload: { id: i + 1 } } as never, {} as never);
  const outcomes = await Promise.allSettled(range(messages).map(deliver));
  const errors = outcomes.flatMap((each) =>
    each.status === 'rejected' ? [each.reason as Error & typeof REFUSED] : [],
  );
  return { calls, errors };
}

for (const [name, open] of Object.entries(LIBRARIES).filter(inThisPart))
  describe(`handlers of ${name}`, { timeout: 300_000 }, () => {
    let library: Library, db: object;

    before(async () => void ({ db } = library = await open(url)));
    after(() => library.close());

    for (const given of CASES.handlers)
      for (const [level, expected] of Object.entries(given.expect))
        test(`one that ${given.name}: ${level}`, async () => {
          await reset(given.before);
          const { calls, errors } = await attempt(library, given, level === 'default' ? undefined : (level as Level));
          const { refused, fails, handled = refused || fails ? 0 : given.messages } = expected;
          assert.equal(errors.length, given.messages - handled, String(errors[0]));
          for (const { code, message } of errors) {
            assert.equal(code, refused ? REFUSED.code : 'STORE_CONTENTION', message);
            assert.match(message, /^the handler/, 'no library has added the statement');
            assert.ok(message.includes(LINE) && message.includes(refused ?? ''), message);
          }
          assert.equal(firstOf((await other.query(given.check)).rows), expected.result);
          assert.ok(calls >= expected.calls[0] && calls <= expected.calls[1], `${calls} calls`);
        });

    const value = async (query: string, on = db): Promise<number> => Number(await library.value(on, query));
    const read = (key: string, on = db) => value(`SELECT points AS value FROM customer WHERE id = '${key}'`, on);
    const write = (key: string, points: number | string, on = db) =>
      library.value(on, `UPDATE customer SET points = ${points} WHERE id = '${key}' RETURNING 1 AS value`);
    const addPoint = async (key: string, on = db) => await write(key, (await read(key, on)) + 1, on);
    const levelIs = async (level: string) =>
      assert.equal(await library.value(db, "SELECT current_setting('transaction_isolation') AS value"), level);

    async function customer(): Promise<string> {
      const key = randomUUID();
      await other.query('INSERT INTO customer VALUES ($1)', [key]);
      return key;
    }

    /** Delivers `count` messages, eight at a time or one by one, and returns the number of calls. */
    async function deliver(count: number, effect: (tx: object) => Promise<unknown>, atOnce = 8): Promise<number> {
      let [calls, left] = [0, count];
      const handler = inboxOf(db).handler((tx) => (calls++, effect(tx)));
      async function work(): Promise<void> {
        while (left-- > 0) await handler(fresh() as never, {} as never);
      }
      await Promise.all(range(atOnce).map(work));
      return calls;
    }

    const REWRITES: Record<string, (key: string, tx: object) => Promise<unknown>> = {
      'through the client': (key) => addPoint(key),
      "in a service's own transaction": (key) => library.own((tx) => addPoint(key, tx)),
      'after a wait': (key) => sleep(1).then(() => addPoint(key)),
      'and does not await that': (key) => read(key).then(() => void addPoint(key).catch(ignore)),
      'through tx, and does not await that': (key, tx) => read(key).then(() => void addPoint(key, tx).catch(ignore)),
      'in a routine': async (key) => await value(`SELECT set_points('${key}', ${(await read(key)) + 1}) AS value`),
      'and replaces errors': (key) => addPoint(key).catch(() => assert.fail('could not save')),
    };
    for (const [how, rewrite] of Object.entries(REWRITES))
      test(`no update is lost by one that adds a point ${how}`, async () => {
        const key = await customer();
        await deliver(12, (tx) => rewrite(key, tx), 4);
        assert.equal(await read(key), 12);
        assert.equal(await deliver(3, (tx) => rewrite(key, tx), 1), 3);
      });

    test('no update is lost by inbox.process() or an atomic consumer', async () => {
      const key = await customer();
      const inbox = inboxOf(db);
      await Promise.all(range(8).map(() => inbox.process(fresh(), () => addPoint(key))));
      const tipos = ['earned'];
      const options = {
        colonia: `points-${name}`,
        tipos,
        guarantee: 'atomic',
        concurrency: 4,
        orderBy: 'none',
      } as const;
      const consumer = await bus.consume({ ...options, handler: atomicHandler(db, () => addPoint(key)) });
      await Promise.all(range(12).map(publish));
      await bus.waitForDeliveries().finally(() => consumer.stop());
      assert.equal(await read(key), 20);
    });

    test("a lock of the client, or of a service's own transaction, is refused like one of tx", async () => {
      const lock = (on: object) => library.rows(on, 'SELECT id FROM account FOR UPDATE');
      for (const effect of [() => lock(db), () => library.own(lock)])
        await assert.rejects(inboxOf(db).process(fresh(), effect), REFUSED);
    });

    test("a named snapshot's repeat does not keep a session's lock of the lost call", async () => {
      const key = await customer();
      let change: Promise<unknown> | undefined;
      await inboxOf(db, 'repeatable read').process(fresh(), async (tx) => {
        await value('SELECT 1 AS value FROM pg_advisory_lock(7)', tx);
        try {
          const points = await read(key, tx);
          await (change ??= other.query('UPDATE customer SET points = points + 1 WHERE id = $1', [key]));
          await write(key, points + 1, tx);
        } finally {
          await value('SELECT pg_advisory_unlock(7) AS value', tx);
        }
      });
      const { rows } = await other.query('SELECT pg_try_advisory_xact_lock(7) AS free');
      assert.deepEqual([await read(key), rows], [2, [{ free: true }]]);
    });

    test('a stricter nested transaction is refused until the handler names its level', async () => {
      const nested = () => transaction(db, () => levelIs('serializable'), { isolationLevel: 'serializable' });
      await assert.rejects(
        inboxOf(db).process(fresh(), () => nested().catch(ignore)),
        { ...REFUSED, message: /isolationLevel: 'serializable'$/ },
      );
      await inboxOf(db, 'serializable').process(fresh(), nested);
    });

    test('a nested READ COMMITTED is refused until the handler names a level', async () => {
      const nested = (level: string) => transaction(db, () => levelIs(level), { isolationLevel: 'read committed' });
      await assert.rejects(
        inboxOf(db).process(fresh(), () => nested('none').catch(ignore)),
        { ...REFUSED, message: new RegExp(`nested transaction that is read committed.*${LINE}$`) },
      );
      for (const level of ['read committed', 'repeatable read'] as const)
        await inboxOf(db, level).process(fresh(), () => nested(level));
    });

    test("the database's stricter level stays, and allows locks", async (t) => {
      const strict = await open(`${url}?options=-c%20default_transaction_isolation%3Dserializable`);
      t.after(() => strict.close());
      const level = "SELECT current_setting('transaction_isolation') AS value FROM pg_advisory_xact_lock(1)";
      const levels: unknown[] = [];
      for (let i = 0; i < 2; i++)
        await inboxOf(strict.db).process(fresh(), async (tx) => void levels.push(await strict.value(tx, level)));
      assert.deepEqual(levels, ['serializable', 'serializable']);
    });

    test("another destination's settlement does not repeat a handler that enqueues for its aggregate", async () => {
      await reset();
      const key = await customer();
      const order = { aggregate_type: 'order', aggregate_key: key, payload: {} };
      await transaction(db, () => outbox.enqueue({ ...order, message_type: 'placed' }));
      const due = await other.query('SELECT FROM shop.outbox_lane WHERE due_at <= clock_timestamp()');
      assert.equal(due.rowCount, 2, 'the message is committed, and due at both destinations');
      const begun = gate();
      let calls = 0;
      const billing = new Inbox(db, { schema: 'shop', consumer: 'billing' }).handler(async () => {
        calls++;
        await addPoint(key);
        begun.open();
        while ((await other.query('SELECT FROM shop.outbox_delivery')).rowCount === 0) await sleep(5);
        await outbox.enqueue({ ...order, message_type: 'billed' });
      });
      await outbox.startRelay(bus, { handlers: { billing, mail: () => begun.wait() }, once: true }).done;
      assert.deepEqual([calls, await read(key)], [1, 1]);
    });
  });

function poolOf(t: TestContext): Pool {
  const pool = quietPool(url);
  t.after(() => pool.end());
  return pool;
}

if (inThisPart())
  describe('the rule', { timeout: 120_000 }, () => {
    test('each statement of the table is refused for its lock, or else sent', async (t) => {
      const inbox = inboxOf(poolOf(t));
      for (const { sql, lock } of CASES.statements) {
        const failing = inbox.process(fresh(), (tx) => tx.query(sql).then(() => assert.fail('undone')));
        const { message } = (await failing.catch((error: Error) => error)) as Error;
        assert.equal(/takes a lock \(([^]*?)\), so/.exec(message)?.[1] ?? null, lock, sql);
      }
    });

    test('refused messages wait without an attempt, a test learns why, and the corrected build handles them', async (t) => {
      const pool = poolOf(t);
      await reset();
      const attempts: number[] = [];
      const start = (level?: Level) => {
        const numbers = inboxOf(pool, level).handler(async function numberBooking(tx, { attempt }) {
          attempts.push(attempt);
          await tx.query('INSERT INTO booking DEFAULT VALUES');
        });
        return outbox.startRelay(bus, { handlers: { numbers }, maxAttempts: 1 });
      };
      const booked = { message_type: 'booked', aggregate_type: 'order', payload: {} };
      for (const i of range(24)) await transaction(pool, () => outbox.enqueue({ ...booked, aggregate_key: `${i}` }));
      const refused = start();
      const message = `numberBooking takes a lock (INTO booking), so it must name its isolation level: give it the option ${LINE}`;
      await assert.rejects(waitForOutbox(bus, 60_000), { ...REFUSED, message });
      const offeredAgain = 'SELECT count(*) FROM shop.outbox_attempt WHERE attempt = 2';
      while (firstOf((await other.query(offeredAgain)).rows) < 24) await sleep(10);
      await refused.stop();
      const lines = logged.filter(({ name }) => name.startsWith('handler.')).map((line) => line.message);
      assert.deepEqual([attempts.splice(0), lines], [Array(24).fill(1), [message]]);

      const corrected = start('read committed');
      await waitForOutbox(bus, 60_000).finally(() => corrected.stop());
      const numbers = firstOf((await other.query('SELECT count(DISTINCT n) FROM booking')).rows);
      assert.deepEqual([attempts, numbers], [Array(24).fill(1), 24]);
    });

    test("an atomic consumer's refused event is a dead letter after one call", async (t) => {
      let calls = 0;
      const handler = atomicHandler(poolOf(t), (tx) => (calls++, tx.query('SELECT hold_account(0)')));
      const options = { colonia: 'locking', guarantee: 'atomic', retry: true } as const;
      const consumer = await bus.consume({ ...options, tipos: ['earned'], handler });
      await publish();
      await bus.waitForDeliveries().finally(() => consumer.stop());
      const [letter] = await bus.obterPendentesDLQ('locking');
      assert.match(letter.mensagem_erro, /takes a lock \(hold_account\)/);
      assert.equal(calls, 1);
    });

    test("a client's handlers read the catalog once, in no round trip of their own", async (t) => {
      const pool = poolOf(t);
      let trips = 0;
      pool.on('connect', (client) => (client as unknown as Client).connection.on('readyForQuery', () => trips++));
      await pool.query("SET track_functions = 'pl'");
      const counts: number[] = [];
      for (let i = 0; i < 3; i++) {
        trips = 0;
        await inboxOf(pool).process(fresh(), async (tx) => {
          const calls = "SELECT coalesce(pg_stat_get_xact_function_calls('shop.inbox_lock_pattern'::regproc), 0)";
          counts.push(firstOf((await tx.query(calls)).rows));
        });
        assert.equal(trips, 3);
        await pool.query('SELECT pg_stat_force_next_flush()');
      }
      assert.deepEqual(counts, [1, 0, 0]);
    });

    test('a sequence that is behind its table repeats a handler once, and its own error is the result', async (t) => {
      await reset("INSERT INTO entry (id) SELECT generate_series(1, 99); SELECT setval('entry_id_seq', 1)");
      let calls = 0;
      const effect = (tx: Pick<Pool, 'query'>) => (calls++, tx.query('INSERT INTO entry DEFAULT VALUES'));
      await assert.rejects(inboxOf(poolOf(t)).process(fresh(), effect), { code: '23505' });
      assert.equal(calls, 2);
    });

    test('a handler that loops until it sees a duplicate is repeated', async (t) => {
      const pool = poolOf(t);
      await reset();
      let rival: Promise<unknown> | undefined;
      await inboxOf(pool).process(fresh(), async (tx) => {
        while ((await tx.query('UPDATE tag SET n = n + 1')).rowCount === 0) {
          await (rival ??= other.query('INSERT INTO tag VALUES (0, 1)'));
          await pool.query('INSERT INTO tag VALUES (0, 1)').catch(ignore);
        }
      });
      assert.deepEqual((await other.query('SELECT n FROM tag')).rows, [{ n: 2 }]);
    });

    test('a message that another call accepts during an outside call has one effect', async (t) => {
      const [inbox, message, key] = [inboxOf(poolOf(t)), fresh(), randomUUID()];
      const insert = (tx: Pick<Pool, 'query'>) => tx.query('INSERT INTO effect VALUES ($1)', [key]).then(ignore);
      let rival!: Promise<unknown>;
      await inbox.process(message, async (tx) => {
        rival ??= allowSeparateCommit(() => inbox.process(message, insert));
        while ((await other.query('SELECT FROM pg_locks WHERE NOT granted')).rowCount === 0) await sleep(5);
        await insert(tx).catch(ignore);
      });
      await rival;
      assert.equal((await other.query('SELECT FROM effect WHERE note = $1', [key])).rowCount, 1);
    });

    test('a statement on the real connection is checked, and is not undone by a later snapshot', async (t) => {
      const [pool, key] = [poolOf(t), randomUUID()];
      let real!: PoolClient;
      pool.on('connect', (client) => (real = client));
      await inboxOf(pool).process(fresh(), async (tx) => {
        await real.query('INSERT INTO effect VALUES ($1)', [key]);
        await tx.query('SELECT');
      });
      assert.equal((await other.query('SELECT FROM effect WHERE note = $1', [key])).rowCount, 1);
      await assert.rejects(
        inboxOf(pool).process(fresh(), () => real.query('SELECT hold_account(0)')),
        REFUSED,
      );
    });

    async function withHook(t: TestContext, hook: (runner: QueryRunner) => Promise<unknown>): Promise<DataSource> {
      const source = await new DataSource({ type: 'postgres', url }).initialize();
      t.after(() => source.destroy());
      source.subscribers.push({ afterTransactionStart: ({ queryRunner }) => hook(queryRunner) });
      return source;
    }

    test("a hook's role and message are neither lost nor repeated after an outside call", async (t) => {
      await reset("SELECT shop.outbox_grant('pg_monitor', 'consumer')");
      const noted = { message_type: 'races.noted', aggregate_type: 'order', aggregate_key: '1', payload: {} };
      const withRole = await withHook(t, (runner) => runner.query('SET LOCAL ROLE pg_monitor'));
      const withMessage = await withHook(t, (runner) => outbox.enqueue(runner.manager, noted));
      const role = (source: DataSource) =>
        inboxOf(source).process(fresh(), async (tx) => {
          await other.query('SELECT');
          return (await tx.query<{ name: string }[]>('SELECT current_user AS name'))[0].name;
        });
      assert.deepEqual(await role(withRole), { outcome: 'new', result: 'pg_monitor' });
      await role(withMessage);
      assert.equal((await other.query('SELECT FROM shop.outbox_message')).rowCount, 1);
    });

    test("a separate commit after a hook's setting is refused, and REPEATABLE READ is offered", async (t) => {
      const source = await withHook(t, (runner) => runner.query("SELECT set_config('app.tenant', '1', true)"));
      const insert = (): Promise<unknown> => source.query("INSERT INTO effect VALUES ('separate')");
      const effect = () => allowSeparateCommit(insert).then(insert);
      await assert.rejects(inboxOf(source).process(fresh(), effect), {
        ...REFUSED,
        message: /'repeatable read' if it does not read what it committed separately$/,
      });
      await inboxOf(source, 'repeatable read').process(fresh(), effect);
    });

    test("a hook's lock is refused before the handler is called", async (t) => {
      const source = await withHook(t, (runner) => runner.query('SELECT pg_advisory_xact_lock(1)'));
      await assert.rejects(
        inboxOf(source).process(fresh(), () => assert.fail('it was called')),
        REFUSED,
      );
    });

    test("a TypeORM service's READ COMMITTED is refused in a handler that names no level", async (t) => {
      const source = await withHook(t, () => Promise.resolve());
      await assert.rejects(
        inboxOf(source).process(fresh(), () => source.transaction('READ COMMITTED', () => assert.fail('it ran'))),
        REFUSED,
      );
    });

    const LEVEL = "SELECT current_setting('transaction_isolation') AS level";
    /** Each client's default is READ COMMITTED. `run` sends a query in the client's own transaction. */
    type WeakClient = { db: object; run: (query: string) => Promise<unknown> };
    const WEAK_CLIENTS: Record<string, (t: TestContext) => WeakClient | Promise<WeakClient>> = {
      async TypeORM(t) {
        const db = await new DataSource({ type: 'postgres', url, isolationLevel: 'READ COMMITTED' }).initialize();
        t.after(() => db.destroy());
        return { db, run: (query) => db.transaction((tx) => tx.query(query)) };
      },
      Prisma(t) {
        const transactionOptions = { isolationLevel: 'ReadCommitted', maxWait: 60_000, timeout: 60_000 } as const;
        const db = new PrismaClient({ adapter: new PrismaPg({ connectionString: url }), transactionOptions });
        t.after(() => db.$disconnect());
        return { db, run: (query) => db.$transaction((tx) => tx.$queryRawUnsafe(query)) };
      },
      Sequelize(t) {
        const db = new Sequelize(url, { logging: false, isolationLevel: 'READ COMMITTED' });
        t.after(() => db.close());
        const run = (query: string) => db.transaction((transaction) => db.query(query, { transaction }));
        return { db, run: async (query) => (await run(query))[0] };
      },
      'a runner'(t) {
        const client = drizzle(poolOf(t));
        const current = new AsyncLocalStorage<Pick<typeof client, 'execute'>>();
        const db = {
          get tx() {
            return current.getStore() ?? client;
          },
          withTransaction: (work: () => Promise<unknown>) =>
            client.transaction((tx) => current.run(tx, work), { isolationLevel: 'read committed' }),
        };
        return { db, run: async (query) => (await db.tx.execute(query)).rows };
      },
    };
    for (const [name, open] of Object.entries(WEAK_CLIENTS))
      test(`a weaker default of ${name} applies to transaction(), and not to a handler`, async (t) => {
        const { db, run } = await open(t);
        await reset();
        const [inbox, all] = [inboxOf(db), Promise.withResolvers<void>()];
        let reads = 0;
        async function add(): Promise<void> {
          const n = firstOf(await run('SELECT n FROM account WHERE id = 0'));
          if (++reads === 4) all.resolve();
          await all.promise;
          await run(`UPDATE account SET n = ${n + 1} WHERE id = 0`);
        }
        await Promise.all(range(4).map(() => inbox.process(fresh(), add)));
        assert.equal(firstOf((await other.query('SELECT n FROM account WHERE id = 0')).rows), 4);
        await assert.rejects(
          inbox.process(fresh(), () => run('SELECT hold_account(0)')),
          REFUSED,
        );
        assert.deepEqual(await transaction(db, () => run(LEVEL)), [{ level: 'read committed' }]);
        for (const level of ['read committed', 'serializable'] as const) {
          const handled = await inboxOf(db, level).process(fresh(), () => run(LEVEL));
          assert.deepEqual(handled, { outcome: 'new', result: [{ level }] });
        }
      });

    test("a runner's handler can name its level", async (t) => {
      const db = drizzle(poolOf(t));
      const runner = {
        tx: db as Pick<typeof db, 'execute'>,
        withTransaction: (work: () => Promise<unknown>) =>
          db.transaction((tx) => ((runner.tx = tx), work())).finally(() => (runner.tx = db)),
      };
      const effect = async () =>
        (await runner.tx.execute("SELECT current_setting('transaction_isolation') AS level, hold_account(-1)")).rows[0]
          .level;
      await assert.rejects(inboxOf(runner).process(fresh(), effect), REFUSED);
      for (const level of ['read committed', 'serializable'] as const)
        assert.deepEqual(await inboxOf(runner, level).process(fresh(), effect), { outcome: 'new', result: level });
    });

    test("Sequelize's findOrCreate() is not refused", async (t) => {
      const db = new Sequelize(url, { logging: false });
      t.after(() => db.close());
      await reset();
      const tags = db.define('tag', { n: DataTypes.INTEGER }, { tableName: 'tag', timestamps: false });
      await inboxOf(db).process(fresh(), async () => void (await tags.findOrCreate({ where: { id: 1, n: 1 } })));
      assert.equal(await tags.count(), 1);
    });
  });
