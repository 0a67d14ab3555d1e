// Handlers with default settings on PostgreSQL: their results under contention, and how often they are called.
import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { Connection, type Pool } from 'pg';
import { type EventBus, openBus } from 'trilha';
import { Inbox, Outbox, allowSeparateCommit, atomicHandler, transaction } from 'trilha/outbox';
import { DataSource, EntitySchema } from 'typeorm';
import { gate, ignore } from './joining.js';
import { LIBRARIES, type Library, quietPool } from './libraries.js';

const SETUP = `CREATE TABLE effect (note text, n integer);
  CREATE TABLE customer (id text PRIMARY KEY, points integer NOT NULL DEFAULT 0);
  CREATE FUNCTION take_lock(key text) RETURNS integer LANGUAGE sql AS 'SELECT 1 FROM pg_advisory_xact_lock(hashtext(key))';
  CREATE FUNCTION lock_through(key text) RETURNS integer LANGUAGE plpgsql AS 'BEGIN RETURN take_lock(key); END';
  CREATE FUNCTION next_number(key text) RETURNS integer LANGUAGE plpgsql AS $$ DECLARE n integer; BEGIN
    SELECT points + 1 INTO n FROM customer WHERE id = key FOR UPDATE; UPDATE customer SET points = n WHERE id = key; RETURN n; END $$;
  CREATE FUNCTION set_points(key text, n integer) RETURNS integer LANGUAGE sql AS 'UPDATE customer SET points = n WHERE id = key RETURNING n';
  CREATE TABLE invoice (customer text REFERENCES customer);
  CREATE FUNCTION merge_point(key text) RETURNS integer LANGUAGE plpgsql AS $$ BEGIN FOR i IN 1..100 LOOP
    UPDATE customer SET points = points + 1 WHERE id = key; IF found THEN RETURN 1; END IF;
    BEGIN INSERT INTO customer VALUES (key, 1); RETURN 1; EXCEPTION WHEN unique_violation THEN END; END LOOP; RETURN 0; END $$`;

const LOCKS: Record<string, (key: string) => string> = {
  'a row lock': (key) => `SELECT 1 AS value FROM customer WHERE id = '${key}' FOR UPDATE`,
  'an advisory lock': (key) => `SELECT 1 AS value FROM pg_advisory_xact_lock(hashtext('${key}'))`,
  'a lock in a routine': (key) => `SELECT lock_through('${key}') AS value`,
};

interface Stock {
  id: number;
  items: number;
  tags: string[];
  at: Date;
  shelf: Stock;
  boxes: Stock[];
}

const outbox = new Outbox({ schema: 'shop', origin: 'shop' });
const range = (count: number): number[] => [...Array(count).keys()];

for (const [name, open] of Object.entries(LIBRARIES))
  describe(`handlers of ${name} under contention`, { timeout: 300_000 }, () => {
    const server = process.env.TRILHA_TEST_POSTGRES_URL as string;
    const database = `races_${randomBytes(8).toString('hex')}`;
    const url = Object.assign(new URL(server), { pathname: database }).href;
    let admin: Pool, other: Pool, bus: EventBus, library: Library, db: object;

    before(async () => {
      admin = quietPool(server);
      await admin.query(`CREATE DATABASE ${database} TEMPLATE template0`);
      const types = [{ tipo: 'earned', versao: '1.0.0', schema: { type: 'object', 'x-redacao': 'manter' } }];
      bus = await openBus({ store: url, migrate: true, types, logger: ignore });
      await bus.installOutbox({ schema: 'shop', routes: { placed: ['billing', 'mail'], billed: 'nobody' } });
      other = quietPool(url);
      await other.query(SETUP);
      ({ db } = library = await open(url));
    });

    after(async () => {
      await Promise.all([bus.close(), library.close(), other.end()]);
      await admin.query(`DROP DATABASE ${database} WITH (FORCE)`).finally(() => admin.end());
    });

    const value = async (query: string, on = db): Promise<number> => Number(await library.value(on, query));
    const read = (key: string, on = db) => value(`SELECT points AS value FROM customer WHERE id = '${key}'`, on);
    const write = (key: string, points: number | string, on = db) =>
      library.value(on, `UPDATE customer SET points = ${points} WHERE id = '${key}' RETURNING 1 AS value`);
    const addPoint = async (key: string, on = db) => await write(key, (await read(key, on)) + 1, on);
    const levelIs = async (level: string) =>
      assert.equal(await library.value(db, "SELECT current_setting('transaction_isolation') AS value"), level);
    const distinctNumbers = (key: string) =>
      value(`SELECT count(DISTINCT n)::int AS value FROM effect WHERE note = '${key}'`);
    const addNumber = async (key: string) =>
      library.insert(
        db,
        key,
        `${await value(`SELECT coalesce(max(n), 0) + 1 AS value FROM effect WHERE note = '${key}'`)}`,
      );

    async function customer(): Promise<string> {
      const key = randomUUID();
      await other.query('INSERT INTO customer VALUES ($1)', [key]);
      return key;
    }

    /** Delivers `count` messages, eight at a time or one by one, and returns the number of calls. */
    async function deliver(count: number, effect: (tx: object) => Promise<unknown>, atOnce = 8): Promise<number> {
      let [calls, left] = [0, count];
      const handler = new Inbox(db, { schema: 'shop', consumer: randomUUID() }).handler((tx) => (calls++, effect(tx)));
      async function work(): Promise<void> {
        while (left-- > 0) await handler({ message_id: randomUUID(), body: '' } as never, {} as never);
      }
      await Promise.all(range(atOnce).map(work));
      return calls;
    }

    const REWRITES: Record<string, (key: string, tx: object) => Promise<unknown>> = {
      'through the client': (key) => addPoint(key),
      'through tx': (key, tx) => addPoint(key, tx),
      "in a service's own transaction": (key) => library.own((tx) => addPoint(key, tx)),
      'after an insert': (key) => library.insert(db, key).then(() => addPoint(key)),
      'after a wait': (key) => sleep(1).then(() => addPoint(key)),
      'after a separate commit': (key) => allowSeparateCommit(() => library.insert(db, key)).then(() => addPoint(key)),
      async 'around a separate commit'(key) {
        const points = await read(key);
        await allowSeparateCommit(() => library.insert(db, key));
        await write(key, points + 1);
      },
      'and does not await that': (key) => read(key).then(() => void addPoint(key).catch(ignore)),
      'through tx, and does not await that': (key, tx) => read(key).then(() => void addPoint(key, tx).catch(ignore)),
      'in a routine': async (key) => await value(`SELECT set_points('${key}', ${(await read(key)) + 1}) AS value`),
      'and swallows errors': (key) => addPoint(key).catch(ignore),
      'and replaces errors': (key) => addPoint(key).catch(() => assert.fail('could not save')),
    };
    for (const [how, rewrite] of Object.entries(REWRITES))
      test(`no update is lost by a handler that adds a point ${how}`, async () => {
        const key = await customer();
        await deliver(40, (tx) => rewrite(key, tx), 4);
        assert.equal(await read(key), 40);
        assert.equal(await deliver(3, (tx) => rewrite(key, tx), 1), 3);
      });

    test('no update is lost before a routine that locks its counter', async () => {
      const [key, counter] = [await customer(), await customer()];
      await deliver(40, async () => {
        await addPoint(key);
        await library.insert(db, key, `${await value(`SELECT next_number('${counter}') AS value`)}`);
      });
      assert.deepEqual([await read(key), await distinctNumbers(key)], [40, 40]);
    });

    test('no update is lost by inbox.process() or an atomic consumer', async () => {
      const key = await customer();
      const inbox = new Inbox(db, { schema: 'shop', consumer: 'receiver' });
      await Promise.all(range(8).map(() => inbox.process({ message_id: randomUUID(), body: '' }, () => addPoint(key))));
      for (let i = 0; i < 20; i++)
        await bus.publish({
          tipo: 'earned',
          versao_schema: '1.0.0',
          origem: 'shop',
          correlacao_id: randomUUID(),
          payload: {},
        });
      const options = { colonia: 'points', tipos: ['earned'], from: 'start', guarantee: 'atomic', once: true } as const;
      const handler = atomicHandler(db, () => addPoint(key));
      await (
        await bus.consume({ ...options, tipos: ['earned'], concurrency: 4, orderBy: 'none', handler })
      ).done;
      assert.equal(await read(key), 28);
    });

    const READS: Record<string, (key: string, second: string) => Promise<number>> = {
      'a list': (key, second) =>
        value(`SELECT id, points AS value FROM customer WHERE id IN ('${key}', '${second}') ORDER BY id <> '${key}'`),
      'a join': (key) =>
        value(`SELECT c.id AS c_id, c.points AS value, i.customer FROM customer c
          LEFT JOIN invoice i ON i.customer = c.id WHERE c.id = '${key}'`),
      'a join that a subquery pages': (key) =>
        value(`SELECT c.id, c.points AS value, i.customer FROM (SELECT p.id FROM customer p WHERE p.id = '${key}' LIMIT 1) page
          JOIN customer c ON c.id = page.id LEFT JOIN invoice i ON i.customer = c.id ORDER BY c.id, customer`),
      'a query that the change leaves empty': (key) =>
        value(`SELECT id, points AS value FROM customer WHERE id = '${key}' AND points % 2 = 0`).catch(() => read(key)),
    };
    const increment = (key: string) => other.query('UPDATE customer SET points = points + 1 WHERE id = $1', [key]);

    for (const [where, readIn] of Object.entries(READS))
      test(`under a lock, only a change of the updated row repeats a handler that has read it in ${where}`, async () => {
        const [key, second] = [await customer(), await customer()];
        const beside = (changed: string): Promise<number> => {
          let change: Promise<unknown> | undefined;
          return deliver(1, async () => {
            await value(LOCKS['an advisory lock'](randomUUID()));
            const points = await readIn(key, second);
            await (change ??= increment(changed));
            await write(key, points + 1);
            await write(key, 'points + 1');
          });
        };
        assert.deepEqual([await beside(second), await beside(key), await read(key)], [1, 2, 5]);
      });

    const UPDATES: Record<string, (key: string, points: number) => string> = {
      'a WITH before it': (key, points) =>
        `WITH n AS (SELECT ${points} AS n) UPDATE customer SET points = (SELECT n FROM n) WHERE id = '${key}' RETURNING 1 AS value`,
      'a WITH around it': (key, points) =>
        `WITH done AS (UPDATE public."customer" SET points = ${points} WHERE id = '${key}' RETURNING 1 AS value) TABLE done`,
      'a FROM': (key, points) =>
        `UPDATE customer c SET points = v.n FROM (VALUES ('${key}', ${points})) v (id, n) WHERE c.id = v.id RETURNING 1 AS value`,
      'a subquery': (key, points) =>
        `UPDATE customer SET points = ${points} WHERE id IN (SELECT '${key}') RETURNING 1 AS value`,
      'an upsert': (key, points) =>
        `INSERT INTO customer VALUES ('${key}', ${points}) ON CONFLICT (id) DO UPDATE SET points = excluded.points RETURNING 1 AS value`,
    };
    for (const [form, update] of Object.entries(UPDATES))
      for (const [where, readIn] of Object.entries<(typeof READS)[string]>({ ...READS, 'one row': (key) => read(key) }))
        test(`under a lock, an update with ${form} loses no change of a row that was read in ${where}`, async () => {
          const [key, second] = [await customer(), await customer()];
          const beside = (changed: string): Promise<number> => {
            let change: Promise<unknown> | undefined;
            return deliver(1, async () => {
              await value(LOCKS['an advisory lock'](randomUUID()));
              const points = await readIn(key, second);
              await (change ??= increment(changed));
              await value(update(key, points + 1));
              await value(update(key, points + 2));
            });
          };
          assert.deepEqual([await beside(second), await beside(key), await read(key)], [1, 2, 5]);
        });

    test("under a lock, the handler's own changes of listed rows do not repeat its upsert", async () => {
      const [key, second] = [await customer(), await customer()];
      const calls = await deliver(1, async () => {
        await value(LOCKS['an advisory lock'](key));
        await READS['a list'](key, second);
        await value(`SELECT next_number('${key}') AS value`);
        await value(`DELETE FROM customer WHERE id = '${second}' RETURNING 1 AS value`);
        for (const each of [key, second]) await value(UPDATES['an upsert'](each, 7));
      });
      assert.deepEqual([calls, await read(key), await read(second)], [1, 7, 7]);
    });

    test('handlers that lock something else, list the same rows and upsert one lose no update', async () => {
      const [key, second] = [await customer(), await customer()];
      await deliver(24, async () => {
        await value(LOCKS['an advisory lock'](randomUUID()));
        await value(UPDATES['an upsert'](key, (await READS['a list'](key, second)) + 1));
      });
      assert.equal(await read(key), 24);
    });

    test('under a lock, an upsert neither waits for the other listed rows nor holds them', async (t) => {
      const [key, busy, free] = [await customer(), await customer(), await customer()];
      const rival = await other.connect();
      t.after(() => rival.release(true));
      await rival.query(`BEGIN; UPDATE customer SET points = 5 WHERE id = '${busy}'`);
      const calls = await deliver(1, async () => {
        await value("SELECT set_config('lock_timeout', '5s', true) IS NULL AS value");
        await value(LOCKS['a row lock'](key));
        await value(`SELECT id, points AS value FROM customer WHERE id IN ('${key}', '${busy}', '${free}')`);
        await value(UPDATES['an upsert'](key, 1));
        await rival.query('SELECT FROM customer WHERE id = $1 FOR UPDATE NOWAIT', [free]);
      });
      await rival.query('COMMIT');
      assert.deepEqual([calls, await read(key), await read(busy)], [1, 1, 5]);
    });

    for (const child of ['no new child', "the handler's new child", "a third transaction's new child"])
      test(`under a lock, an upsert that waits for a row with ${child} repeats only if that changes`, async (t) => {
        const [key, second] = [await customer(), await customer()];
        const [rival, third] = [await other.connect(), await other.connect()];
        t.after(() => [rival, third].forEach((client) => client.release(true)));
        const addChild = `INSERT INTO invoice VALUES ('${key}') RETURNING 1 AS value`;
        if (child.startsWith('a third')) await third.query(`BEGIN; ${addChild}`);
        async function endOnceAwaited(end: string): Promise<void> {
          const waiting = 'SELECT FROM pg_locks WHERE NOT granted AND pg_backend_pid() = ANY (pg_blocking_pids(pid))';
          while ((await rival.query(waiting)).rowCount === 0) await sleep(5);
          await rival.query(end);
        }
        const calls = [];
        for (const end of ['ROLLBACK', 'COMMIT']) {
          await rival.query(`BEGIN; UPDATE customer SET points = points + 1 WHERE id = '${key}'`);
          const effect = async (): Promise<void> => {
            await value(LOCKS['an advisory lock'](randomUUID()));
            const points = await READS['a list'](key, second);
            if (child.startsWith('the handler')) await value(addChild);
            await library.own((tx) => value(UPDATES['an upsert'](key, points + 1), tx));
          };
          calls.push((await Promise.all([deliver(1, effect), endOnceAwaited(end)]))[0]);
        }
        assert.deepEqual([calls, await read(key)], [[1, 2], 3]);
      });

    test('under a lock, an upsert that skips equal values loses no update', async () => {
      const [key, second] = [await customer(), await customer()];
      let change: Promise<unknown> | undefined;
      const calls = await deliver(1, async () => {
        await value(LOCKS['an advisory lock'](randomUUID()));
        const points = await READS['a list'](key, second);
        await (change ??= increment(key));
        await value(`WITH done AS (INSERT INTO customer AS c VALUES ('${key}', ${points + 1}) ON CONFLICT (id)
          DO UPDATE SET points = excluded.points WHERE c.points IS DISTINCT FROM excluded.points) SELECT 1 AS value`);
      });
      assert.deepEqual([calls, await read(key)], [2, 2]);
    });

    test('under a lock, an upsert that skips equal values is not repeated for an earlier lock of a listed row', async (t) => {
      const [key, second] = [await customer(), await customer()];
      const older = await other.connect();
      t.after(() => older.release(true));
      await older.query('BEGIN; SELECT pg_current_xact_id()');
      await other.query('INSERT INTO invoice VALUES ($1)', [second]);
      const calls = await deliver(1, async () => {
        await value(LOCKS['an advisory lock'](key));
        await READS['a list'](key, second);
        await value(`INSERT INTO customer AS c VALUES ('${key}', 1) ON CONFLICT (id)
          DO UPDATE SET points = 1 WHERE c.points IS DISTINCT FROM 1 RETURNING 1 AS value`);
      });
      assert.equal(calls, 1);
    });

    test('under a lock, a self-join repeats no handler', async () => {
      const [key, second] = [await customer(), await customer()];
      await increment(second);
      const calls = [];
      for (const join of ['CROSS JOIN "customer" AS b', ', customer b'])
        for (const update of [() => write(key, 7), () => value(UPDATES['an upsert'](key, 7))]) {
          const effect = async (): Promise<void> => {
            await value(LOCKS['an advisory lock'](key));
            await value(
              `SELECT a.id, b.points AS value FROM customer a ${join} WHERE a.id = '${key}' AND b.id = '${second}'`,
            );
            await update();
          };
          calls.push(await deliver(1, effect));
        }
      assert.deepEqual(calls, [1, 1, 1, 1]);
    });

    test('under a lock, a self-join in a subquery repeats no handler', async () => {
      const [key, second] = [await customer(), await customer()];
      await increment(second);
      const calls = [];
      for (const query of [
        `SELECT s.id, s.value FROM (SELECT a.id, b.points AS value FROM customer a JOIN customer b ON b.id = '${second}') s`,
        `SELECT s.id, p.points AS value FROM customer s CROSS JOIN LATERAL (SELECT points FROM customer WHERE id = '${second}') p`,
      ]) {
        const effect = async (): Promise<void> => {
          await value(LOCKS['an advisory lock'](key));
          await value(`${query} WHERE s.id = '${key}'`);
          await write(key, 7);
        };
        calls.push(await deliver(1, effect));
      }
      assert.deepEqual(calls, [1, 1]);
    });

    /** Runs `effect` under a lock, and `change` on another connection where the first call awaits `rival`. */
    function lockedCalls(
      change: string,
      effect: (rival: () => Promise<unknown>, tx: object) => Promise<unknown>,
      count = 1,
    ) {
      let changed: Promise<unknown> | undefined;
      const locked = (tx: object) =>
        value(LOCKS['an advisory lock'](randomUUID())).then(() => effect(() => (changed ??= other.query(change)), tx));
      return deliver(count, locked, 1);
    }
    const run = (statement: string) => value(`${statement} RETURNING 1 AS value`);

    test('under a lock, a handler that uses up the oldest lots and updates the next is repeated only for a rival', async () => {
      await other.query(`CREATE TABLE pallet (id integer PRIMARY KEY);
        CREATE TABLE lot (id integer PRIMARY KEY REFERENCES pallet ON DELETE CASCADE, n integer);
        CREATE FUNCTION empty_lot(key integer) RETURNS integer LANGUAGE sql AS 'UPDATE lot SET n = 0 WHERE id = key RETURNING 1'`);
      const removals = [
        (id: number) => run(`DELETE FROM lot WHERE id = ${id}`),
        (id: number) => run(`UPDATE lot SET n = 0 WHERE id = ${id}`),
        (id: number) => value(`SELECT empty_lot(${id}) AS value`),
        (id: number) => run(`DELETE FROM pallet WHERE id = ${id}`),
      ];
      const results = [];
      for (const columns of ['id, n AS value', 'n AS value'])
        for (const remove of removals)
          for (const change of ['SELECT', 'UPDATE lot SET n = n + 5 WHERE id = 3']) {
            await other.query(`DELETE FROM pallet; INSERT INTO pallet VALUES (1), (2), (3);
              INSERT INTO lot SELECT id, 10 * id FROM pallet`);
            const oldest = () => value(`SELECT ${columns} FROM lot WHERE n > 0 ORDER BY id LIMIT 1`);
            const calls = await lockedCalls(change, async (rival) => {
              for (const id of [1, 2]) await oldest().then(() => remove(id));
              const n = await oldest();
              await rival();
              await run(`UPDATE lot SET n = ${n - 1} WHERE id = 3`);
            });
            results.push(`${calls} ${await value('SELECT sum(n) AS value FROM lot')}`);
          }
      // Only a second call tells a cascade from a rival, if the read has no key.
      assert.deepEqual(results, [...range(7).flatMap(() => ['1 29', '2 34']), '2 29', '2 34']);
    });

    test("under a lock, a handler's insert that moves the row which its query finds is no lost race", async () => {
      await other.query('CREATE TABLE bid (id integer PRIMARY KEY, n integer); INSERT INTO bid VALUES (1, 1), (2, 2)');
      const calls = [];
      for (const [id, offset] of [
        [3, 0],
        [4, 1],
      ]) {
        const effect = async (): Promise<void> => {
          await value(`SELECT id, n AS value FROM bid WHERE n > 0 ORDER BY 1 DESC LIMIT 1 OFFSET ${offset}`);
          await run(`INSERT INTO bid VALUES (${id}, ${id})`);
          await run('UPDATE bid SET n = n + 1 WHERE id = 2');
        };
        calls.push(await lockedCalls('', effect));
      }
      assert.deepEqual(calls, [1, 1]);
    });

    test('under a lock, a handler does not take the free row that a rival has taken', async () => {
      await other.query('CREATE TABLE coupon (id integer PRIMARY KEY, owner text); CREATE TABLE claim (id integer)');
      const results = [];
      for (const first of ['SELECT 1 AS value', 'INSERT INTO claim VALUES (1) RETURNING 1 AS value'])
        for (const row of [(id: number) => `${id}`, (id: number) => `(SELECT ${id})`])
          for (const coupons of [1, 2]) {
            await other.query(`DELETE FROM coupon; INSERT INTO coupon SELECT generate_series(1, ${coupons})`);
            const calls = await lockedCalls("UPDATE coupon SET owner = 'rival' WHERE id = 1", async (rival) => {
              if ((await value('SELECT count(*) AS value FROM coupon WHERE owner IS NULL')) === 0) return;
              const id = await value('SELECT id AS value FROM coupon WHERE owner IS NULL ORDER BY id LIMIT 1');
              await rival();
              await value(first);
              await run(`UPDATE coupon SET owner = 'handler' WHERE id = ${row(id)}`);
            });
            const { rows } = await other.query<{ owner: string }>('SELECT owner FROM coupon ORDER BY id');
            results.push(`${calls} ${rows.map(({ owner }) => owner).join(' ')}`);
          }
      assert.deepEqual(
        results,
        range(4).flatMap(() => ['2 rival', '2 rival handler']),
      );
    });

    test("under a lock, a rival's newer row is no change of the one that was the latest", async () => {
      await other.query('CREATE TABLE ping (id integer PRIMARY KEY, n integer); INSERT INTO ping VALUES (1, 0)');
      const calls = await lockedCalls('INSERT INTO ping VALUES (2, 0)', async (rival) => {
        const id = await value('SELECT id AS value FROM ping WHERE n = 0 OR n = 5 ORDER BY "ping"."id" DESC LIMIT 1');
        await rival();
        await run(`UPDATE ping SET n = 1 WHERE id = ${id}`);
      });
      assert.deepEqual([calls, await value('SELECT id AS value FROM ping WHERE n = 1')], [1, 1]);
    });

    test('under a lock, a handler does not take the row that a rival has moved to the end of its order', async () => {
      await other.query(`CREATE TABLE agent (id integer PRIMARY KEY, turn integer, ticket integer);
        INSERT INTO agent VALUES (1, 1, 0), (2, 2, 0)`);
      const calls = await lockedCalls('UPDATE agent SET turn = 3, ticket = 7 WHERE id = 1', async (rival) => {
        const id = await value(
          '/* by turn */ SELECT id AS value, 2 * id AS twice FROM agent WHERE id > 0 ORDER BY turn LIMIT 1',
        );
        await rival();
        await run(`UPDATE agent SET turn = 4, ticket = 10 WHERE id = ${id}`);
      });
      assert.deepEqual([calls, await value('SELECT sum(ticket) AS value FROM agent')], [2, 17]);
    });

    test("under a lock, a trigger's change of a new row that was read through a view is no lost race", async () => {
      await other.query(`CREATE TABLE cart (id serial PRIMARY KEY, total integer); CREATE TABLE item (cart integer);
        CREATE VIEW open_cart AS SELECT * FROM cart;
        CREATE FUNCTION add_item() RETURNS trigger LANGUAGE plpgsql AS
          'BEGIN UPDATE cart SET total = total + 1 WHERE id = NEW.cart; RETURN NEW; END';
        CREATE TRIGGER add_item AFTER INSERT ON item FOR EACH ROW EXECUTE FUNCTION add_item()`);
      const calls = await lockedCalls('', async () => {
        const id = await value('INSERT INTO cart (total) VALUES (0) RETURNING id AS value');
        await value(`SELECT total AS value FROM open_cart WHERE id = ${id}`);
        await run(`INSERT INTO item VALUES (${id})`);
        await run(`UPDATE open_cart SET total = total + 1 WHERE id = ${id}`);
      });
      assert.equal(calls, 1);
    });

    test("under a lock, a long self-join that the handler's write leaves empty is repeated once", async () => {
      await other.query(`CREATE TABLE branch (id integer PRIMARY KEY, region integer);
        INSERT INTO branch SELECT id, sign(id) FROM generate_series(0, 1500) id`);
      const calls = await lockedCalls('', async () => {
        await value(
          'SELECT c.id, p.region AS value FROM branch c JOIN branch p ON p.id = 0 WHERE c.region <> p.region',
        );
        await run('UPDATE branch SET region = 0 WHERE id > (SELECT 0)');
      });
      assert.equal(calls, 2);
    });

    const WRITES = [write, (key: string, points: number) => value(UPDATES['an upsert'](key, points))];

    test("under a lock, a row that was read beside its table's totals or another of its rows loses no update", async () => {
      const [key, second] = [await customer(), await customer()];
      await other.query(`ALTER TABLE customer ADD região text; UPDATE customer SET região = id`);
      const calls = [];
      for (const query of [
        'SELECT c.id, c.points AS value, s.total FROM customer c JOIN (SELECT região, sum(points) total FROM customer GROUP BY região) s USING (região)',
        `SELECT c.id, c.points AS value, b.região FROM customer c JOIN customer b ON b.id = '${second}'`,
      ])
        for (const update of WRITES) {
          const effect = async (rival: () => Promise<unknown>): Promise<void> => {
            const points = await value(`${query} WHERE c.id = '${key}'`);
            await rival();
            await update(key, points + 1);
          };
          calls.push(await lockedCalls(`UPDATE customer SET points = points + 1 WHERE id = '${key}'`, effect, 2));
        }
      assert.deepEqual([calls, await read(key)], [[3, 3, 3, 3], 12]);
    });

    test('under a lock, no spelling of a self-join repeats a handler', async () => {
      await other.query(`CREATE TABLE node (id integer PRIMARY KEY, preço integer);
        INSERT INTO node VALUES (1, 0), (2, 50)`);
      const calls = [];
      for (const query of [
        'SELECT a.id, b.value FROM node a, (SELECT preço AS value FROM node WHERE id IN (2)) b',
        'WITH b AS (SELECT * FROM node WHERE id = 2) SELECT a.id, preço AS value FROM (SELECT id FROM node) a, b',
        'SELECT a.id, b.preço AS value FROM node a JOIN node b ON b.id = 2',
        'SELECT a.id::integer, b.preço::integer AS value FROM node a JOIN node b ON b.id = 2',
      ])
        for (const row of ['1', '(SELECT 1)']) {
          const effect = async (): Promise<void> => {
            await value(`${query} WHERE a.id = 1`);
            await run('UPDATE node SET preço = preço + 1 WHERE id = 2');
            await run(`UPDATE node SET preço = preço + 1 WHERE id = ${row}`);
          };
          calls.push(await lockedCalls('', effect));
        }
      assert.deepEqual(calls, Array(8).fill(1));
    });

    test("under a lock, a self-join that the handler's writes leave empty repeats only its first message", async () => {
      const calls = [];
      for (const update of WRITES) {
        const pairs = await Promise.all(range(4).map(() => Promise.all([customer(), customer()])));
        for (const [, parent] of pairs) await increment(parent);
        const effect = async (): Promise<void> => {
          const [key, parent] = pairs[0];
          await value(`SELECT a.id, b.points AS value FROM customer a, customer b
            WHERE a.id = '${key}' AND b.id = '${parent}' AND b.points = 1`);
          await write(parent, 2);
          await update(key, 7);
          pairs.shift();
        };
        calls.push(await lockedCalls('', effect, 4));
      }
      assert.deepEqual(calls, [5, 5]);
    });

    test('under a lock, a row is not taken for a listed one whose key is in the same millisecond', async () => {
      await other.query(`CREATE TABLE tick (at timestamptz PRIMARY KEY, id integer, n integer);
        INSERT INTO tick VALUES ('2027-01-01 12:00:00.123456+00', 1, 0), ('2027-01-01 12:00:00.123457+00', 2, 50),
          ('2027-01-02 12:00:00+00', 3, 0)`);
      const calls = [];
      for (const row of ['2', '(SELECT 2)'])
        for (const change of ['SELECT', 'UPDATE tick SET n = n + 1 WHERE id = 3']) {
          const effect = async (rival: () => Promise<unknown>): Promise<void> => {
            const n = await value('SELECT at, n AS value FROM tick WHERE id <> 2 ORDER BY id DESC');
            await rival();
            await run(`UPDATE tick SET n = n + 1 WHERE id = ${row}`);
            await run(`UPDATE tick SET n = ${n + 1} WHERE id = 3`);
          };
          calls.push(await lockedCalls(change, effect));
        }
      assert.deepEqual([calls, await value('SELECT n AS value FROM tick WHERE id = 3')], [[1, 2, 1, 2], 6]);
    });

    test('under a lock, a role may update a table of which it reads only some columns', async (t) => {
      const role = `clerk_${database}`;
      await other.query(`CREATE TABLE account (id integer PRIMARY KEY, n integer, secret text);
        INSERT INTO account VALUES (1, 0), (2, 0); CREATE ROLE ${role}; GRANT SELECT (id, n), UPDATE (n) ON account TO ${role};
        CREATE FUNCTION credit() RETURNS integer LANGUAGE sql AS 'UPDATE account SET n = n + 1 WHERE id = 1 RETURNING 1'`);
      t.after(() => other.query(`DROP OWNED BY ${role}; DROP ROLE ${role}`));
      const become = (who: string, tx: object) =>
        value(`SELECT length(set_config('role', '${who}', true)) AS value`, tx);
      const one = () => value('SELECT n AS value FROM account WHERE id = 1');
      const list = () => value('SELECT id, n AS value FROM account ORDER BY id');
      const reload = () => value('SELECT "a"."n" AS "value" FROM "account" "a" WHERE "a"."id" = 1');
      const adding =
        (find: () => Promise<number>, who = () => role) =>
        async (rival: () => Promise<unknown>, tx: object): Promise<void> => {
          await become(who(), tx);
          const n = await find();
          await rival();
          await run(`UPDATE account SET n = ${n + 1} WHERE id = 1`);
          await become('none', tx);
        };
      const change = 'UPDATE account SET n = n + 1 WHERE id = 1';
      const credited = () => one().then(async (n) => n + (await value('SELECT credit() AS value')));
      const roles = ['none', role, role, 'none', role];
      const calls = [
        await lockedCalls('SELECT', adding(list)),
        await lockedCalls(
          'SELECT',
          adding(() => list().then(reload)),
        ),
        await lockedCalls('SELECT', adding(credited)),
        await lockedCalls(change, adding(one)),
        await lockedCalls(
          'SELECT',
          adding(list, () => roles.shift() as string),
          4,
        ),
      ];
      assert.deepEqual([calls, await one()], [[1, 1, 1, 2, 5], 10]);
    });

    test('under a lock, a row that was read through a view loses no update', async () => {
      const key = await customer();
      await other.query('CREATE VIEW member AS SELECT id, points FROM customer');
      const calls = await lockedCalls(`UPDATE customer SET points = 1 WHERE id = '${key}'`, async (rival) => {
        const points = await value(`SELECT points AS value FROM member WHERE id = '${key}'`);
        await rival();
        await run(`UPDATE member SET points = ${points + 1} WHERE id = '${key}'`);
      });
      assert.deepEqual([calls, await read(key)], [2, 2]);
      await other.query('CREATE TABLE visit (id integer)');
      const audited = await lockedCalls(`UPDATE customer SET points = 3 WHERE id = '${key}'`, async (rival) => {
        const points = await value(`SELECT points AS value FROM member WHERE id = '${key}'`);
        await run('INSERT INTO visit VALUES (1)');
        await rival();
        await run(`UPDATE member SET points = ${points + 1} WHERE id = '${key}'`);
      });
      assert.deepEqual([audited, await read(key)], [2, 4]);
    });

    test('under a lock, listed rows are checked by a key with microseconds', async () => {
      await other.query(`CREATE TABLE reading (id integer, at timestamptz, n integer, PRIMARY KEY (id, at)) PARTITION BY RANGE (at);
        CREATE TABLE other_reading PARTITION OF reading DEFAULT;
        INSERT INTO reading SELECT generate_series(1, 3), '2027-01-01 12:00:00.123456+00', 0;
        INSERT INTO reading VALUES (3, '2027-01-01 12:00:00.123457+00', 9)`);
      const calls = [];
      for (const changed of [2, 1]) {
        let change: Promise<unknown> | undefined;
        const effect = async (): Promise<void> => {
          await value(LOCKS['an advisory lock'](randomUUID()));
          const n = await value('SELECT id, at, n AS value FROM reading ORDER BY id');
          await (change ??= other.query(`UPDATE reading SET n = n + 1 WHERE id = ${changed}`));
          await value(`UPDATE reading SET n = ${n + 1} WHERE id IN (SELECT 1) RETURNING 1 AS value`);
          await value('UPDATE reading SET n = n WHERE id IN (SELECT 3) RETURNING 1 AS value');
        };
        calls.push(await deliver(1, effect));
      }
      assert.deepEqual([calls, await value('SELECT n AS value FROM reading WHERE id = 1')], [[1, 2], 3]);
    });

    if (name === 'pg')
      test('under a lock, a loop that lists and upserts sends a bounded number of statements for each', async (t) => {
        const [key, ...others] = await Promise.all(range(61).map(customer));
        let statements = 0;
        const calls = await deliver(1, async (tx) => {
          await value(LOCKS['an advisory lock'](key));
          const sent = t.mock.method(Connection.prototype, 'query');
          const parsed = t.mock.method(Connection.prototype, 'parse');
          for (const each of others)
            await value(UPDATES['an upsert'](each, (await READS['a list'](each, key)) + 1), tx);
          statements = sent.mock.callCount() + parsed.mock.callCount();
        });
        assert.equal(calls, 1);
        assert.ok(statements > 120 && statements < 250, `${statements} statements`);
      });

    if (name === 'pg')
      test('under a lock, rows that are absent or deleted cost a loop no cursors', async (t) => {
        const keys = await Promise.all(range(60).map(customer));
        let statements = 0;
        await deliver(1, async (tx) => {
          await value(LOCKS['an advisory lock'](randomUUID()));
          const sent = t.mock.method(Connection.prototype, 'query');
          const parsed = t.mock.method(Connection.prototype, 'parse');
          for (const key of keys) {
            await value(
              `SELECT c.id, c.points AS value FROM (VALUES ('${key}'), ('none')) v (key) LEFT JOIN customer c ON c.id = v.key`,
              tx,
            );
            await value(`DELETE FROM customer WHERE id = '${key}' RETURNING 1 AS value`, tx);
            await value(UPDATES['an upsert'](randomUUID(), 1), tx);
          }
          statements = sent.mock.callCount() + parsed.mock.callCount();
        });
        assert.ok(statements > 3 * 60 && statements < 6 * 60, `${statements} statements`);
      });

    if (name === 'pg')
      test('under a lock, a loop over a long list loses no update of its last row', async () => {
        await other.query(`CREATE TABLE part (id integer PRIMARY KEY, n integer);
          INSERT INTO part SELECT generate_series(1, 20000), 0`);
        let change: Promise<unknown> | undefined;
        const calls = await deliver(1, async (tx) => {
          await value(LOCKS['an advisory lock'](randomUUID()));
          const { rows } = await (tx as Pool).query<{ id: number; n: number }>('SELECT * FROM part ORDER BY id');
          await (change ??= other.query('UPDATE part SET n = n + 1 WHERE id = 10'));
          for (const { id, n } of rows.slice(0, 10))
            await (tx as Pool).query('INSERT INTO part VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET n = $2', [
              id,
              n + 1,
            ]);
        });
        assert.deepEqual([calls, await value('SELECT sum(n) AS value FROM part')], [2, 11]);
      });

    if (name === 'pg')
      test('under a lock, listed rows are checked by a key of several types, in a table with an accent', async () => {
        await other.query(`CREATE TABLE posição (n integer, day date, code bytea, PRIMARY KEY (code, day));
          INSERT INTO posição VALUES (0, '2027-01-01', 'a'), (0, '2027-01-02', 'b'), (0, '2027-01-01', 'b')`);
        const first = "day = '2027-01-01' AND code = 'a'";
        const calls = [];
        for (const update of [
          `UPDATE posição SET n = $1 WHERE ${first}`,
          `UPDATE posição SET n = $1 WHERE ${first} AND n <> $1 + 1`,
          `MERGE INTO posição USING (SELECT) one ON ${first} WHEN MATCHED THEN UPDATE SET n = $1`,
        ])
          for (const changed of ["code = 'b'", first]) {
            let change: Promise<unknown> | undefined;
            const effect = async (tx: object): Promise<void> => {
              await value(LOCKS['an advisory lock'](randomUUID()));
              const { rows } = await (tx as Pool).query<{ n: number }>('SELECT * FROM posição ORDER BY code');
              await (change ??= other.query(`UPDATE posição SET n = n + 1 WHERE ${changed}`));
              await (tx as Pool).query(update, [rows[0].n + 1]);
            };
            calls.push(await deliver(1, effect));
          }
        const stored = await value(`SELECT n AS value FROM posição WHERE ${first}`);
        assert.deepEqual([calls, stored], [[1, 2, 1, 2, 1, 2], 9]);
      });

    test('a read before the lock is checked, unless the handler reads the row again', async () => {
      const key = await customer();
      const calls = [];
      const lockedRead = () => value(`SELECT points AS value FROM customer WHERE id = '${key}' FOR UPDATE`);
      for (const readAgain of [undefined, () => read(key), lockedRead]) {
        let change: Promise<unknown> | undefined;
        const effect = async (): Promise<void> => {
          const points = await read(key);
          await (change ??= increment(key));
          await value(LOCKS['an advisory lock'](key));
          await write(key, ((await readAgain?.()) ?? points) + 1);
        };
        calls.push(await deliver(1, effect));
      }
      assert.deepEqual([calls, await read(key)], [[2, 1, 1], 6]);
    });

    test("a session's lock on tx does not outlast a call that is repeated", async () => {
      const key = await customer();
      let change: Promise<unknown> | undefined;
      const calls = await deliver(1, async (tx) => {
        await value('SELECT 1 AS value FROM pg_advisory_lock(7)', tx);
        try {
          const points = await read(key, tx);
          await (change ??= increment(key));
          await write(key, points + 1, tx);
        } finally {
          await value('SELECT pg_advisory_unlock(7) AS value', tx);
        }
      });
      const { rows } = await other.query('SELECT pg_try_advisory_xact_lock(7) AS free');
      assert.deepEqual([calls, await read(key), rows], [2, 2, [{ free: true }]]);
    });

    if (name === 'typeorm')
      test('under a lock, save() loses no update of an entity that was found with its relations', async (t) => {
        await other.query(`CREATE TABLE shelf (id serial PRIMARY KEY, tags jsonb, at timestamptz DEFAULT now(), items integer);
          CREATE TABLE box (id serial PRIMARY KEY, "shelfId" integer REFERENCES shelf, items integer);
          INSERT INTO shelf (tags, items) VALUES ('["a"]', 0); INSERT INTO box ("shelfId", items) VALUES (1, 0), (1, 0)`);
        const columns = { id: { type: 'int', primary: true }, items: { type: 'int' } } as const;
        const Box = new EntitySchema<Stock>({
          name: 'box',
          columns,
          relations: { shelf: { type: 'many-to-one', target: 'shelf' } },
        });
        const Shelf = new EntitySchema<Stock>({
          name: 'shelf',
          columns: { ...columns, tags: { type: 'jsonb' }, at: { type: 'timestamptz' } },
          relations: { boxes: { type: 'one-to-many', target: 'box', inverseSide: 'shelf' } },
        });
        const source = await new DataSource({ type: 'postgres', url, entities: [Box, Shelf] }).initialize();
        t.after(() => source.destroy());
        const inbox = new Inbox(source, { schema: 'shop', consumer: 'shelves' });
        async function callsBeside(statement: string): Promise<number> {
          let [calls, change] = [0, undefined as Promise<unknown> | undefined];
          await inbox.process({ message_id: randomUUID(), body: '' }, async () => {
            calls++;
            await source.query('SELECT pg_advisory_xact_lock(8)');
            const shelf = await source.manager.findOneOrFail(Shelf, { where: { id: 1 }, relations: { boxes: true } });
            const box = shelf.boxes.find(({ id }) => id === 1) as Stock;
            await (change ??= other.query(statement));
            shelf.tags.push('b');
            await source.manager.save(Box, { id: 1, items: box.items + 1 });
            await source.manager.save(Shelf, { id: 1, tags: shelf.tags, items: shelf.items + 1 });
          });
          return calls;
        }
        const calls = [];
        for (const row of ['box WHERE id = 2', 'box WHERE id = 1', 'shelf WHERE id = 1'])
          calls.push(await callsBeside(`UPDATE ${row.replace('WHERE', 'SET items = items + 1 WHERE')}`));
        const { rows } = await other.query(
          'SELECT s.items AS shelf, b.items AS box FROM shelf s, box b WHERE b.id = 1',
        );
        assert.deepEqual([calls, rows], [[1, 2, 2], [{ shelf: 4, box: 4 }]]);
      });

    for (const [kind, lock] of Object.entries(LOCKS)) {
      const number = (key: string) => value(lock(key)).then(() => addNumber(key));

      test(`${kind} keeps numbers distinct beside requests, with one call each`, async () => {
        const key = await customer();
        const requests = range(20).map(() => transaction(db, () => number(key)));
        const calls = [
          await deliver(20, () => number(key)),
          await deliver(10, () => read(key).then(() => library.own(() => number(key)))),
        ];
        await Promise.all(requests);
        assert.deepEqual([await distinctNumbers(key), calls], [50, [20, 10]]);
      });

      test(`no update is lost beside ${kind} that does not cover the row`, async () => {
        const key = await customer();
        const own = await Promise.all(range(4).map(customer));
        let calls = 0;
        const lockAndAdd = () => value(lock(own[calls++ % 4])).then(() => addPoint(key));
        await deliver(24, lockAndAdd, 4);
        assert.deepEqual([await read(key), await deliver(3, lockAndAdd, 1)], [24, 3]);
        assert.equal(await deliver(12, () => value(lock(key)).then(() => addPoint(key)), 4), 12);
      });

      test(`a handler with ${kind} is called once although its own routine changes a row that it has read`, async () => {
        const key = await customer();
        const effect = async (): Promise<void> => {
          await value(lock(key));
          await read(key);
          await value(`SELECT next_number('${key}') AS value`);
          await write(key, 'points + 1');
        };
        assert.deepEqual([await deliver(3, effect, 1), await read(key)], [3, 6]);
      });

      test(`${kind} after a write keeps numbers distinct, and repeats only the first calls`, async () => {
        for (const first of [() => library.insert(db, 'first'), async () => addPoint(await customer())]) {
          const key = await customer();
          const calls = await deliver(24, () => first().then(() => number(key)), 4);
          assert.equal(await distinctNumbers(key), 24);
          assert.ok(calls <= 28, `${calls} calls`);
        }
      });
    }

    test('a lock keeps the settings, savepoints and inbox row of the transaction', async () => {
      const [key, message] = [await customer(), { message_id: randomUUID(), body: '' }];
      const inbox = new Inbox(db, { schema: 'shop', consumer: 'receiver' });
      const effect = async (tx: object): Promise<void> => {
        await value("SELECT set_config('app.tenant', '7', true) AS value", tx);
        const locking = async (inner: object) =>
          await value(LOCKS['a row lock'](key), inner)
            .then(() => write(key, 5, inner))
            .then(() => assert.fail('undone'));
        await assert.rejects(library.nested(tx, locking), /undone/);
        await write(key, "points + current_setting('app.tenant')::int", tx);
      };
      const outcomes = [(await inbox.process(message, effect)).outcome, (await inbox.process(message, effect)).outcome];
      assert.deepEqual([outcomes, await read(key)], [['new', 'duplicate'], 7]);
    });

    test('a handler that only increments is repeated only in its first race', async () => {
      const key = await customer();
      const calls = await deliver(60, () => write(key, 'points + 1'), 4);
      assert.equal(await read(key), 60);
      assert.ok(calls <= 64, `${calls} calls`);
    });

    test('a handler that has only incremented loses no update when it reads too', async () => {
      const key = await customer();
      let calls = 0;
      await deliver(60, () => (++calls <= 20 ? write(key, 'points + 1') : addPoint(key)), 4);
      assert.equal(await read(key), 60);
    });

    test('a handler sees what it had another connection commit', async () => {
      const key = await customer();
      const elsewhere = () => other.query('UPDATE customer SET points = points + 1 WHERE id = $1', [key]);
      const calls = [
        await deliver(2, () => elsewhere().then(() => addPoint(key)), 1),
        await deliver(
          2,
          () =>
            read(key)
              .then(() => allowSeparateCommit(() => write(key, 'points + 1')))
              .then(() => addPoint(key)),
          1,
        ),
      ];
      assert.deepEqual([await read(key), calls], [8, [2, 2]]);
    });

    // MikroORM's global EntityManager is the transaction's own, so only a fork's failure leaves that open.
    const create = (key: string) =>
      value(
        `INSERT INTO customer VALUES ('${key}', 1) RETURNING 1 AS value`,
        (db as { fork?(): object }).fork?.() ?? db,
      );

    test('a handler may refer to a row that it has committed separately', async () => {
      async function bill(): Promise<void> {
        const key = randomUUID();
        await library.insert(db, key);
        await allowSeparateCommit(() => create(key));
        await value(`INSERT INTO invoice VALUES ('${key}') RETURNING 1 AS value`);
      }
      assert.equal(await deliver(3, bill, 1), 4);
    });

    test('a handler that catches a duplicate finds its row', async () => {
      const merges = [
        (key: string) => create(key).catch(() => write(key, 'points + 1')),
        (key: string) => create(key).catch(() => addPoint(key)),
        (key: string) => value(`SELECT merge_point('${key}') AS value`),
      ];
      for (const merge of merges) {
        const key = randomUUID();
        let first: Promise<unknown> | undefined;
        const afterAnother = async () => {
          await library.insert(db, key);
          await (first ??= other.query('INSERT INTO customer VALUES ($1, 1)', [key]));
          await merge(key);
        };
        await deliver(1, afterAnother);
        assert.deepEqual([await deliver(2, () => merge(key), 1), await read(key)], [2, 4]);
      }
    });

    test("a nested transaction's level becomes the handler's", async () => {
      const nested = () => transaction(db, () => levelIs('serializable'), { isolationLevel: 'serializable' });
      assert.equal(await deliver(3, nested, 1), 3);
      assert.equal(await deliver(3, () => library.insert(db, 'first').then(nested), 1), 4);
    });

    test("the database's stricter level stays, and so does a chosen one", async () => {
      const key = await customer();
      const chosen = new Inbox(db, { schema: 'shop', consumer: 'chosen', isolationLevel: 'read committed' });
      await chosen.process({ message_id: randomUUID(), body: '' }, () =>
        addPoint(key).then(() => levelIs('read committed')),
      );
      const strict = await open(`${url}?options=-c%20default_transaction_isolation%3Dserializable`);
      const level = "SELECT current_setting('transaction_isolation') AS value FROM customer LIMIT 1 FOR UPDATE";
      const inbox = new Inbox(strict.db, { schema: 'shop', consumer: 'strict' });
      const results = [];
      for (let i = 0; i < 2; i++)
        results.push(await inbox.process({ message_id: randomUUID(), body: '' }, (tx) => strict.value(tx, level)));
      await strict.close();
      assert.deepEqual(results, Array(2).fill({ outcome: 'new', result: 'serializable' }));
    });

    test("another destination's settlement does not repeat a handler that enqueues for its aggregate", async () => {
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
