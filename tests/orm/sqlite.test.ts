// The outbox and the inbox with the real ORMs on one SQLite file, which the bus shares.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { type EventBus, type TrilhaError, openBus } from 'trilha';
import { EventBusModule } from 'trilha/nestjs';
import { Inbox, Outbox, type OutboxMessage, OutboxModule, afterCommit, transaction } from 'trilha/outbox/nestjs';
import { testBusOptions, waitForOutbox } from 'trilha/testing';
import type { DataSource, QueryRunner } from 'typeorm';
import { testJoining } from './joining.js';
import { inThisPart, testOnce } from './parts.js';
import {
  SQLITE_LIBRARIES,
  SQLITE_QUERY_LIBRARIES,
  type SqliteLibrary,
  connect,
  lacksDriver,
} from './sqlite-libraries.js';

type Run = (work: (tx: object) => Promise<unknown>) => Promise<unknown>;

const SECRET = 'cpf-529.982.247-25';
const message = (key: string, more: Partial<OutboxMessage> = {}): OutboxMessage => ({
  message_type: 'kept',
  aggregate_type: 'order',
  aggregate_key: key,
  payload: { SECRET, text: "it's $1 ? - ç 😀" },
  ...more,
});
const safeError = (code: string) => (error: unknown) => {
  assert.equal((error as TrilhaError).code, code, String(error));
  return !inspect(error, { depth: null, showHidden: true }).includes(SECRET);
};

/** Two copies of SQLite in one process do not see each other's locks, so each library has its own file. */
async function openShop(): Promise<{ file: string; bus: EventBus; outbox: Outbox }> {
  const file = resolve(`${randomUUID()}.db`);
  const setup = connect(file);
  setup.exec('CREATE TABLE effect (id INTEGER PRIMARY KEY, note TEXT); CREATE TABLE taken (note TEXT UNIQUE)');
  setup.close();
  const schema = { type: 'object', properties: { n: { type: 'integer', 'x-redacao': 'manter' } } };
  const types = [{ tipo: 'counted', versao: '1.0.0', schema }];
  const bus = await openBus({
    store: `sqlite:${file}`,
    migrate: true,
    unsafeNoFsync: true,
    types,
    logger: () => undefined,
  });
  await bus.installOutbox({ schema: 'shop', routes: { kept: 'nobody', counted: ['bus', 'stock'] } });
  return { file, bus, outbox: new Outbox({ schema: 'shop', origin: 'shop' }).attach(bus) };
}

/** The business rows and the messages that were committed under a key, as another process sees them. */
function stored(file: string, key: string): number[] {
  const counts = `SELECT count(*), (SELECT count(*) FROM shop_outbox_message WHERE aggregate_key = '${key}') FROM effect WHERE note = '${key}'`;
  return execFileSync('sqlite3', ['-cmd', '.timeout 60000', file, counts], { encoding: 'utf8' }).split('|').map(Number);
}

async function enqueuesAndDelays(outbox: Outbox, file: string, run: Run, insert: SqliteLibrary['insert']) {
  const key = randomUUID();
  const work = async (tx: object) => {
    await insert(tx, key);
    const [first, second] = await Promise.all([
      outbox.enqueue(tx, message(key)),
      outbox.enqueue(tx, message(key, { message_id: key })),
    ]);
    assert.deepEqual([first.aggregate_sequence, second.aggregate_sequence, second.message_id], [1n, 2n, key]);
    const soon = await outbox.enqueueDelayed(tx, message(key), { delayMs: 86_400_000, key });
    assert.ok(!soon.replaced && Math.abs(soon.due_at.getTime() - Date.now() - 86_400_000) < 600_000);
    const late = await outbox.enqueueDelayed(tx, message(key), { dueAt: '2100-01-01T00:00:00.5-03:00', key });
    assert.deepEqual([late.replaced, late.due_at.toJSON()], [true, '2100-01-01T03:00:00.500Z']);
  };
  await assert.rejects(
    run((tx) => work(tx).then(() => assert.fail('undone'))),
    /undone/,
  );
  assert.deepEqual(stored(file, key), [0, 0]);
  await run(work);
  assert.deepEqual(stored(file, key), [1, 2]);
  await run(async (tx) =>
    assert.deepEqual([await outbox.cancelDelayed(tx, key), await outbox.cancelDelayed(tx, key)], [true, false]),
  );
  for (const [code, wrong] of Object.entries({
    NO_ROUTE: { message_type: 'unrouted' },
    MESSAGE_ID_TAKEN: { message_id: key },
    MESSAGE_REFUSED: { version: SECRET },
    ARGUMENT_INVALID: { correlation_id: SECRET },
  }))
    await assert.rejects(
      run((tx) => outbox.enqueue(tx, message(key, wrong))),
      safeError(code),
    );
  await assert.rejects(
    run((tx) => new Outbox({ schema: 'none' }).enqueue(tx, message(key))),
    /installOutbox/,
  );
}

testOnce('SQLite: a transaction of a synchronous driver compiles its enqueue once, also after a refusal', async (t) => {
  const { file, bus, outbox } = await openShop();
  const db = connect(file);
  const prepare = t.mock.method(db, 'prepare');
  await transaction(db, async (tx) => {
    const refused = transaction(db, (inner) => outbox.enqueue(inner, message('a', { message_type: 'unrouted' })));
    await assert.rejects(refused, safeError('NO_ROUTE'));
    for (const sequence of [1n, 2n, 3n])
      assert.equal((await outbox.enqueue(tx, message('a'))).aggregate_sequence, sequence);
  });
  await bus.close();
  db.close();
  assert.equal(prepare.mock.calls.filter((call) => call.arguments[0].includes('shop_outbox_enqueue')).length, 1);
  assert.deepEqual(stored(file, 'a'), [0, 3]);
});

for (const [name, open] of Object.entries(SQLITE_LIBRARIES).filter(inThisPart))
  describe(`SQLite: ${name}`, { skip: lacksDriver(name) }, () => {
    let lib: SqliteLibrary, file: string, bus: EventBus, outbox: Outbox;
    before(async () => {
      ({ file, bus, outbox } = await openShop());
      lib = await open(file);
    });
    after(async () => {
      await bus.close();
      await lib.close();
    });
    const watched: Run = (work) => transaction(lib.db, work, { isolationLevel: 'read committed' });

    if (/Knex|Kysely|Sequelize|Mikro/.test(name))
      test('the commit waits for statements that were not awaited, and the work cannot commit early', async () => {
        const key = randomUUID();
        let series!: Promise<unknown>;
        await watched(async (tx) => {
          await outbox.enqueue(message(key));
          series = Promise.resolve(lib.insert(tx, key)).then(() => lib.insert(tx, key));
        });
        await series;
        await assert.rejects(
          watched(async (tx) => (await lib.insert(tx, key), lib.run(tx, 'COMMIT'))),
          /must not commit its tx/,
        );
        assert.deepEqual(stored(file, key), [2, 1]);
      });

    const synchronous = /synchronous|node:/.test(name);
    testJoining(
      () => ({
        db: lib.db,
        outbox,
        stored: async (key) => stored(file, key),
        async insert(on, key, unique) {
          if (unique) await lib.run(on, `INSERT INTO taken VALUES ('${key}')`);
          await lib.insert(on, key);
        },
        count: async (on, key) =>
          Number(await lib.value(on, `SELECT count(*) AS value FROM effect WHERE note = '${key}'`)),
        own: async (work) => await lib.own?.(work),
      }),
      { concurrent: true, oneConnection: true, own: !synchronous, callback: !synchronous },
    );

    test('a transaction commits with synchronous = FULL', async () => {
      const fresh = await open(file);
      await fresh.run(fresh.db, 'PRAGMA synchronous = NORMAL');
      const level = await transaction(fresh.db, (tx) =>
        fresh.value(tx, 'SELECT synchronous AS value FROM pragma_synchronous'),
      );
      await fresh.close();
      assert.equal(Number(level), 2);
    });

    test('messages commit and roll back with their row, in both kinds of transaction', async () => {
      await enqueuesAndDelays(outbox, file, watched, (tx, key) => lib.insert(tx, key));
      if (lib.own) await enqueuesAndDelays(outbox, file, lib.own, (tx, key) => lib.insert(tx, key));
    });

    test('a failure that is caught or not awaited commits no row', async () => {
      const key = randomUUID();
      const work = (awaits: boolean) => async (tx: object) => {
        await lib.insert(tx, key);
        const failed = outbox.enqueue(tx, message(key, { message_type: 'unrouted' })).catch(() => undefined);
        if (awaits) await failed;
      };
      for (const awaits of [true, false]) await assert.rejects(watched(work(awaits)), safeError('TRANSACTION_ABORTED'));
      if (lib.own) await assert.rejects(lib.own(work(true)));
      await watched(async (tx) => void outbox.enqueue(tx, message(key)));
      assert.deepEqual(stored(file, key), [0, 1]);
    });

    test('an undone savepoint takes back its failure and its callbacks', async () => {
      const seen: string[] = [];
      for (let i = 0; i < 2; i++)
        await watched(async (tx) => {
          await afterCommit(tx, () => seen.push('first'));
          await lib.run(tx, 'SAVEPOINT s');
          await afterCommit(tx, () => seen.push('undone'));
          await assert.rejects(outbox.enqueue(tx, message('k', { message_type: 'unrouted' })));
          await lib.run(tx, 'ROLLBACK TO s');
          await afterCommit(tx, () => watched(async () => seen.push('last')));
        });
      assert.deepEqual(seen, ['first', 'last', 'first', 'last']);
    });

    test('the outer client, a finished transaction and a deadlock are refused', async () => {
      let finished!: object;
      await watched(async (tx) => {
        finished = tx;
        // MikroORM's stands for the transaction around its caller.
        if (name !== 'MikroORM')
          await assert.rejects(async () => outbox.enqueue(lib.db, message('k')), safeError('NOT_IN_TRANSACTION'));
        await assert.rejects(bus.publish({ tipo: 'counted', origem: 'shop', payload: {} }), /use outbox\.publish/);
        const dead = { message_id: randomUUID(), destination: 'stock' };
        await assert.rejects(bus.retryDeadMessage(dead, { reason: 'fixed' }), safeError('TRANSACTION_DEADLOCK'));
      });
      await assert.rejects(async () => outbox.enqueue(finished, message('k')), safeError('NOT_IN_TRANSACTION'));
    });

    /** Starts `other` as another request would, while a transaction is open that then rolls back. */
    async function besideRollback(other: () => Promise<unknown>): Promise<void> {
      let open!: () => void;
      const result = new Promise<void>((resolve) => (open = resolve)).then(other);
      const undone = watched(async (tx) => {
        await lib.insert(tx, 'undone');
        open();
        await sleep(200); // long enough for a write that does not wait
        throw new Error('undone');
      });
      await Promise.all([assert.rejects(undone, /undone/), result]);
      assert.deepEqual(stored(file, 'undone'), [0, 0]);
    }

    test("a rollback does not take another request's writes with it", async () => {
      const key = randomUUID();
      if (!lib.own)
        await besideRollback(() =>
          assert.rejects(
            async () => lib.insert(lib.db, key),
            (error: Error) => safeError('STORE_BUSY')(error.cause ?? error),
          ),
        );
      await besideRollback(async () => lib.read(lib.db));
      const { save } = lib;
      if (save) await besideRollback(() => Promise.all([save(key), save(key), save(key)]));
      assert.deepEqual(stored(file, key), [save ? 3 : 0, 0]);
    });

    if (/TypeORM|Prisma with better/.test(name)) {
      test("the ORM's own transactions wait for an open one, and then end independently", async () => {
        const key = randomUUID();
        const own = async (fails: boolean) =>
          lib.own?.(async (tx) => {
            await lib.insert(tx, key);
            await outbox.enqueue(tx, message(key));
            if (fails) throw new Error('own');
          });
        await besideRollback(() => Promise.all([own(false), assert.rejects(own(true), /own/), own(false)]));
        assert.deepEqual(stored(file, key), [2, 2]);
      });

      test("two requests in the ORM's own transactions end independently, also before any transaction()", async (t) => {
        const [fresh, key] = [await open(file), randomUUID()];
        t.after(() => fresh.close());
        for (let round = 0; round < 2; round++) {
          let enqueued!: () => void;
          const other = new Promise<void>((resolve) => (enqueued = resolve)).then(() =>
            fresh.own?.((tx) => Promise.all([fresh.insert(tx, key), outbox.enqueue(tx, message(key))])),
          );
          const failing = async () =>
            await fresh.own?.(async (tx) => {
              await outbox.enqueue(tx, message(key));
              enqueued();
              await sleep(200); // long enough for a transaction that does not wait
              throw new Error('undone');
            });
          await Promise.all([assert.rejects(failing, /undone/), other]);
        }
        await fresh
          .own?.((tx) =>
            outbox.publish(tx, { tipo: 'counted', origem: 'shop', payload: {} }).then(() => assert.fail('undone')),
          )
          .catch((error: Error) => assert.equal(error.message, 'undone'));
        assert.deepEqual(stored(file, key), [2, 2]);
      });

      if (name === 'TypeORM')
        test('a transaction that was begun by hand waits for one that has enqueued, or cannot enqueue', async () => {
          const key = randomUUID();
          const begun = async (): Promise<QueryRunner> => {
            const runner = (lib.db as DataSource).createQueryRunner();
            await runner.startTransaction();
            return runner;
          };
          const first = await begun();
          const inner = await begun();
          await assert.rejects(outbox.enqueue(inner, message(key)), safeError('STORE_BUSY'));
          await inner.rollbackTransaction();
          await outbox.enqueue(first, message(key));
          const second = begun().then(async (runner) => {
            await outbox.enqueue(runner, message(key));
            await runner.commitTransaction();
          });
          await sleep(200); // long enough for a transaction that does not wait
          await first.rollbackTransaction();
          await second;
          assert.deepEqual(stored(file, key), [0, 1]);
        });

      test('the outer client does not wait for the transaction that calls it', async () => {
        const key = randomUUID();
        await watched(async () => lib.save?.(key));
        assert.deepEqual(stored(file, key), [1, 0]);
      });
    }

    test("a transaction waits for another process's write lock", async () => {
      const key = randomUUID();
      const holder = spawn('sqlite3', [
        file,
        '.timeout 60000',
        'BEGIN IMMEDIATE',
        '.shell echo held; sleep 0.3',
        'COMMIT',
      ]);
      const ended = once(holder, 'close');
      await once(holder.stdout, 'data');
      await watched((tx) => outbox.enqueue(tx, message(key)));
      await ended;
      assert.deepEqual(stored(file, key), [0, 1]);
    });

    test('the inbox tells a new message from a duplicate, a conflict and an early one', async () => {
      const inbox = new Inbox(lib.db, { schema: 'shop', consumer: 'c', ordered: true });
      const first = {
        message_id: 'a',
        body: '{}',
        aggregate_type: 'o',
        aggregate_key: 'k',
        aggregate_sequence: 1n,
        previous_sequence: 0n,
      };
      const all = [
        first,
        first,
        { ...first, body: '' },
        { ...first, message_id: 'b', aggregate_sequence: 3n, previous_sequence: 2n },
      ];
      assert.deepEqual(await Promise.all(all.map((each, i) => inbox.process(each, () => ({ i })))), [
        { outcome: 'new', result: { i: 0 } },
        { outcome: 'duplicate', result: { i: 0 } },
        { outcome: 'conflict' },
        { outcome: 'held' },
      ]);
    });

    test('concurrent transactions that read first succeed beside a relay, and roll back alone', async () => {
      const key = randomUUID();
      const stock = new Inbox(lib.db, { schema: 'shop', consumer: 'stock', ordered: true }).handler((tx) =>
        lib.insert(tx, key),
      );
      const relay = outbox.startRelay(bus, { busDestination: 'bus', handlers: { stock }, maxAttempts: 1 });
      const place = (n: number) =>
        watched(async (tx) => {
          await lib.read(tx);
          await sleep(1);
          await outbox.publish(tx, {
            tipo: 'counted',
            origem: 'shop',
            aggregate_type: 'o',
            aggregate_key: key,
            payload: { n },
          });
          if (n % 2 === 1) throw new Error('undone');
        }).catch((error: Error) => assert.equal(error.message, 'undone'));
      for (let n = 0; n < 100; n += 4) await Promise.all([n, n + 1, n + 2, n + 3].map(place));
      await waitForOutbox(bus, 60_000);
      await relay.stop();
      assert.deepEqual(
        (await bus.replay(0)).map(({ payload }) => payload.n),
        Array.from({ length: 50 }, (_, i) => 2 * i),
      );
      assert.deepEqual(stored(file, key), [50, 50]);
    });

    if (!/driver|node:/.test(name))
      test('OutboxModule warns at the start if this client cannot reach the outbox', async () => {
        const logged: string[] = [];
        for (const store of [`sqlite:${file}`, undefined]) {
          @Module({
            imports: [
              EventBusModule.forRoot(testBusOptions({ store, logger: (each) => logged.push(each.message) })),
              OutboxModule.register({ schema: 'shop', install: {}, relay: false }),
            ],
            providers: [{ provide: 'db', useValue: lib.db }],
          })
          class AppModule {}
          await (await NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false })).close();
          assert.equal(logged.join().includes(`transactions write to ${file}`), store === undefined);
        }
      });
  });

for (const [name, open] of Object.entries(SQLITE_QUERY_LIBRARIES).filter(inThisPart))
  test(`SQLite: ${name} enqueues and accepts through the same query function as on PostgreSQL`, async (t) => {
    const { file, bus, outbox } = await openShop();
    const lib = open(file);
    t.after(() => Promise.all([bus.close(), lib.close()]));
    const insert = (tx: object, key: string) => (tx as typeof lib.outer)('INSERT INTO effect (note) VALUES (?)', [key]);
    await enqueuesAndDelays(outbox, file, (work) => lib.transaction(work), insert);
    await assert.rejects(outbox.enqueue(lib.outer, message('k')), safeError('NOT_IN_TRANSACTION'));
    const inbox = new Inbox(lib, { schema: 'shop', consumer: 'c' });
    for (const outcome of ['new', 'duplicate']) {
      const accepted = lib.transaction((query) =>
        inbox.accept(query, { message_id: 'a', body: '' }, async () => (await insert(query, 'k'), 7)),
      );
      assert.deepEqual(await accepted, { outcome, result: 7 });
    }
    assert.deepEqual(stored(file, 'k'), [1, 0]);
  });
