// The outbox, the inbox and atomic consumers with the real ORMs, and the NestJS example.
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect, promisify } from 'node:util';
import { MikroORM } from '@mikro-orm/postgresql';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Client, type Pool } from 'pg';
import { DeliveryError, type EventBus, type OutboxEnvelope, type TrilhaError, openBus } from 'trilha';
import { Inbox, Outbox, type OutboxMessage, afterCommit, atomicHandler, sqlStateOf, transaction } from 'trilha/outbox';
import { EventBusModule, EventBusService } from 'trilha/nestjs';
import { OutboxModule } from 'trilha/outbox/nestjs';
import { type TestBusOptions, advanceOutboxTime, testBusOptions, waitForOutbox } from 'trilha/testing';
import { describeFailedTransactions } from './failed-transactions.js';
import { LIBRARIES, type Library, knowsOwn, quietPool } from './libraries.js';
import { inThisPart, testOnce } from './parts.js';
import { QUERY_LIBRARIES } from './query-functions.js';

const SECRET = 'cpf-529.982.247-25';
const server = process.env.TRILHA_TEST_POSTGRES_URL as string;
const admin = quietPool(server);
const databases: string[] = [];
const outbox = new Outbox({ schema: 'shop', origin: 'shop' });
const ignore = (): void => undefined;
let url: string, pool: Pool, bus: EventBus;

async function freshDatabase(): Promise<string> {
  const name = `orm_${randomBytes(8).toString('hex')}`;
  await admin.query(`CREATE DATABASE ${name} TEMPLATE template0`);
  databases.push(name);
  return Object.assign(new URL(server), { pathname: name }).href;
}

async function until(holds: () => unknown): Promise<void> {
  for (const deadline = performance.now() + 60_000; !(await holds()); await sleep(10))
    assert.ok(performance.now() < deadline, `still false: ${holds}`);
}

const message = (key: string, more: Partial<OutboxMessage> = {}): OutboxMessage => ({
  message_type: 'kept',
  aggregate_type: 'order',
  aggregate_key: key,
  payload: { secret: SECRET },
  ...more,
});
const count = async (from: string, key: string): Promise<number> =>
  (await pool.query(`SELECT FROM ${from} = $1`, [key])).rows.length;
/** The business rows and the messages that were committed under a key. */
const stored = async (key: string): Promise<number[]> => [
  await count('effect WHERE note', key),
  await count('shop.outbox_message WHERE aggregate_key', key),
];

const safeError =
  (code: string) =>
  (error: unknown): boolean => {
    assert.equal((error as TrilhaError).code, code, String(error));
    assert.ok(!inspect(error, { depth: null, showHidden: true }).includes(SECRET));
    return true;
  };

before(async () => {
  url = await freshDatabase();
  pool = quietPool(url);
  const schema = { type: 'object', properties: { key: { type: 'string', 'x-redacao': 'manter' } } };
  const types = Object.keys(LIBRARIES).map((tipo) => ({ tipo, versao: '1.0.0', schema }));
  bus = await openBus({ store: url, migrate: true, types, logger: ignore });
  await bus.installOutbox({
    schema: 'shop',
    routes: { kept: 'nobody', ...Object.fromEntries(types.map(({ tipo }) => [`to.${tipo}`, tipo])) },
  });
  await pool.query('CREATE TABLE effect (note text, n integer)');
  await pool.query('CREATE UNIQUE INDEX ON effect (note) WHERE n = -1');
});

after(async () => {
  await bus.close();
  await pool.end();
  for (const name of databases) await admin.query(`DROP DATABASE ${name} WITH (FORCE)`);
  await admin.end();
});

if (inThisPart()) describeFailedTransactions(outbox, () => ({ url, pool }));

/** `run` gives its work a transaction of one driver. */
async function delaysReplacesAndCancels(
  run: (work: (tx: object) => Promise<unknown>) => Promise<unknown>,
): Promise<void> {
  const key = randomUUID();
  const waiting = (): Promise<number> => count('shop.outbox_delayed WHERE delay_key', key);
  await run(async (tx) => {
    const first = await outbox.enqueueDelayed(tx, message(key), { delayMs: 40 * 86_400_000, key });
    assert.ok(!first.replaced && Math.abs(first.due_at.getTime() - Date.now() - 40 * 86_400_000) < 600_000);
    const second = await outbox.enqueueDelayed(tx, message(key), { dueAt: '2100-01-01T00:00:00.5-03:00', key });
    assert.deepEqual([second.replaced, second.due_at.toJSON()], [true, '2100-01-01T03:00:00.500Z']);
  });
  await assert.rejects(
    run(async (tx) => {
      assert.equal(await outbox.cancelDelayed(tx, key), true);
      await outbox.enqueueDelayed(tx, message(key), { dueAt: '2100-01-01 00:00' });
    }),
    /dueAt must be/,
  );
  await assert.rejects(
    // @ts-expect-error plain JavaScript can pass it
    run((tx) => outbox.enqueue(tx, message(key), { delayMs: 1000 })),
    /use enqueueDelayed/,
  );
  assert.deepEqual([await waiting(), await stored(key)], [1, [0, 0]]);
  await run(async (tx) => {
    assert.equal(await outbox.cancelDelayed(tx, key, { tenant_id: 'other' }), false);
    assert.deepEqual([await outbox.cancelDelayed(tx, key), await outbox.cancelDelayed(tx, key)], [true, false]);
  });
  assert.equal(await waiting(), 0);
}

for (const [name, open] of Object.entries(LIBRARIES).filter(inThisPart))
  describe(name, () => {
    let lib: Library;
    before(async () => void (lib = await open(url)));
    after(() => lib.close());
    const watched = (work: (tx: object) => Promise<unknown>) => transaction(lib.db, work);

    test('a message commits and rolls back with its row, in both kinds of transaction', async () => {
      for (const run of [watched, (work: (tx: object) => Promise<unknown>) => lib.own(work)]) {
        const key = randomUUID();
        const work = async (tx: object) => {
          await lib.insert(tx, key);
          const both = await Promise.all([outbox.enqueue(tx, message(key)), outbox.enqueue(tx, message(key))]);
          assert.deepEqual(
            both.map((each) => each.aggregate_sequence),
            [1n, 2n],
          );
        };
        await assert.rejects(
          run((tx) => work(tx).then(() => assert.fail('undone'))),
          /undone/,
        );
        assert.deepEqual(await stored(key), [0, 0]);
        await run(work);
        assert.deepEqual(await stored(key), [1, 2]);
      }
    });

    test('a delayed message is replaced and cancelled by its key, in both kinds of transaction', async () => {
      await delaysReplacesAndCancels(watched);
      await delaysReplacesAndCancels((work) => lib.own(work));
    });

    test('an event keeps its place among messages, and an invalid one aborts both kinds of transaction', async () => {
      await bus.installOutbox({ schema: 'shop', routes: { [name]: 'bus' } });
      const attached = new Outbox({ schema: 'shop' }).attach(bus);
      for (const run of knowsOwn(name) ? [watched, lib.own] : [watched]) {
        const key = randomUUID();
        const event = { tipo: name, origem: 'shop', aggregate_type: 'order', aggregate_key: key, payload: { key } };
        await run(async (tx) => {
          const [first] = await Promise.all([attached.publish(tx, event), outbox.enqueue(tx, message(key))]);
          assert.equal(first.aggregate_sequence, 1n);
        });
        await run(async (tx) => {
          await lib.insert(tx, key);
          await assert.rejects(
            attached.publish(tx, { ...event, payload: { key: [SECRET] } }),
            safeError('PAYLOAD_INVALID'),
          );
        }).then(
          () => assert.fail('committed'),
          // Drizzle wraps the error of its own commit.
          (error: Error) => safeError('TRANSACTION_ABORTED')('code' in error ? error : error.cause),
        );
        assert.deepEqual(await stored(key), [0, 2]);
      }
    });

    test('OutboxModule warns at the start if this client cannot reach the outbox', async () => {
      for (const [schema, outboxUrl, warns] of [
        ['shop', url, false],
        ['shop', `sqlite:${name}.db`, true],
        ['far', await freshDatabase(), true],
      ] as const) {
        const logged: string[] = [];
        @Module({
          imports: [
            EventBusModule.forRoot(testBusOptions({ outboxUrl, logger: (each) => logged.push(each.name) })),
            OutboxModule.register({ schema, install: {}, relay: false }),
          ],
          providers: [{ provide: 'db', useValue: lib.db }],
        })
        class AppModule {}
        await (await NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false })).close();
        await until(() => logged.includes('outbox.database_differs') === warns);
      }
    });

    test('an enqueue that is not awaited never leaves a row without its message', async () => {
      const [key, own, failing] = [randomUUID(), randomUUID(), randomUUID()];
      const work =
        (each: OutboxMessage, handle = false) =>
        async (tx: object) => {
          await lib.insert(tx, each.aggregate_key);
          const enqueued = outbox.enqueue(tx, each);
          if (handle) enqueued.catch(ignore);
        };
      await watched(work(message(key)));
      assert.deepEqual(await stored(key), [1, 1]);
      await assert.rejects(
        watched(work(message(failing, { message_type: 'unrouted' }))),
        safeError('TRANSACTION_ABORTED'),
      );
      assert.deepEqual(await stored(failing), [0, 0]);
      await lib.own(work(message(own)));
      assert.deepEqual(await stored(own), [1, 1]);
      if (name !== 'prisma') return;
      await assert.rejects(
        lib.own(work(message(failing, { message_type: 'unrouted' }), true)),
        safeError('TRANSACTION_ABORTED'),
      );
      await assert.rejects(
        lib.own((tx) => work(message(failing))(tx).then(() => assert.fail('undone'))),
        /undone/,
      );
      assert.deepEqual(await stored(failing), [0, 0]);
      await lib.own(async (tx) => {
        await assert.rejects(
          lib.nested(tx, work(message(failing, { message_type: 'unrouted' }), true)),
          safeError('TRANSACTION_ABORTED'),
        );
        await work(message(failing))(tx);
      });
      assert.deepEqual(await stored(failing), [1, 1]);
    });

    test('the outer client and a finished transaction are refused', async () => {
      const key = randomUUID();
      let finished!: object;
      await watched(async (tx) => {
        finished = tx;
        // MikroORM's stands for the transaction around its caller.
        if (name !== 'mikroorm')
          await assert.rejects(outbox.enqueue(lib.db, message(key)), safeError('NOT_IN_TRANSACTION'));
      });
      await assert.rejects(outbox.enqueue(lib.db, message(key)), safeError('NOT_IN_TRANSACTION'));
      await assert.rejects(outbox.enqueue(finished, message(key)), safeError('NOT_IN_TRANSACTION'));
      assert.deepEqual(await stored(key), [0, 0]);
    });

    test('a caught failure has a code and no payload, and fails the transaction', async () => {
      const message_id = randomUUID();
      await watched((tx) => outbox.enqueue(tx, message('first', { message_id })));
      const failures: [string, Partial<OutboxMessage>][] = [
        ['NO_ROUTE', { message_type: 'unrouted' }],
        ['MESSAGE_ID_TAKEN', { message_id }],
        ['MESSAGE_REFUSED', { version: SECRET }],
        ['ARGUMENT_INVALID', { correlation_id: SECRET }],
        ['PAYLOAD_NOT_JSON', { payload: { SECRET, n: NaN } }],
      ];
      for (const [code, wrong] of failures) {
        const key = randomUUID();
        const work = async (tx: object) => {
          await lib.insert(tx, key);
          await assert.rejects(outbox.enqueue(tx, message(key, wrong)), safeError(code));
        };
        await assert.rejects(watched(work), safeError('TRANSACTION_ABORTED'));
        if (name === 'prisma') await assert.rejects(lib.own(work), safeError('TRANSACTION_ABORTED'));
        assert.deepEqual(await stored(key), [0, 0]);
      }
    });

    test('callbacks run in order after the commit, except those of an undone savepoint', async () => {
      const key = randomUUID();
      const seen: unknown[] = [];
      await transaction(
        lib.db,
        async (tx) => {
          await lib.insert(tx, key);
          await afterCommit(tx, async () => seen.push(await stored(key)));
          await assert.rejects(
            lib.nested(tx, async (inner) => {
              await afterCommit(inner, () => seen.push('undone'));
              await outbox.enqueue(inner, message(key));
              await outbox.enqueue(inner, message(key, { message_type: 'unrouted' }));
            }),
            safeError('NO_ROUTE'),
          );
          await lib.nested(tx, (inner) => afterCommit(inner, () => Promise.reject('thrown')));
          void afterCommit(tx, () => seen.push('last'));
        },
        { isolationLevel: 'repeatable read', onAfterCommitError: (error) => seen.push(error) },
      );
      await assert.rejects(
        watched((tx) => afterCommit(tx, () => seen.push('rolled back')).then(() => assert.fail('undone'))),
        /undone/,
      );
      await assert.rejects(
        lib.own((tx) => afterCommit(tx, ignore)),
        safeError('ARGUMENT_INVALID'),
      );
      assert.deepEqual(seen, [[1, 0], 'thrown', 'last']);
    });

    test('the inbox runs an effect once, also for concurrent duplicates', async () => {
      const key = randomUUID();
      const inbox = new Inbox(lib.db, { schema: 'shop', consumer: name });
      const received = { message_id: key, body: '{}' };
      const effect = (tx: object) => lib.insert(tx, key).then(() => ({ booked: 7 }));
      await assert.rejects(
        inbox.process(received, (tx) => lib.insert(tx, key, 'x')),
        (error) => sqlStateOf(error) === '22P02',
      );
      const results = await Promise.all([inbox.process(received, effect), inbox.process(received, effect)]);
      assert.deepEqual(
        results.sort((a, b) => a.outcome.localeCompare(b.outcome)),
        [
          { outcome: 'duplicate', result: { booked: 7 } },
          { outcome: 'new', result: { booked: 7 } },
        ],
      );
      assert.deepEqual(await inbox.process({ ...received, body: '{ }' }, effect), { outcome: 'conflict' });
      const early = {
        ...received,
        aggregate_type: 'order',
        aggregate_key: key,
        aggregate_sequence: 2n,
        previous_sequence: 1n,
      };
      assert.deepEqual(
        await new Inbox(lib.db, { schema: 'shop', consumer: key, ordered: true }).process(early, effect),
        { outcome: 'held' },
      );
      assert.deepEqual(await stored(key), [1, 0]);
    });

    test('the handlers of all inboxes leave one connection of the pool free', async () => {
      const key = randomUUID();
      let running = 0,
        release!: () => void;
      const released = new Promise<void>((resolve) => (release = resolve));
      const calls = Array.from({ length: 30 }, async (_, i) =>
        new Inbox(lib.db, { schema: 'shop', consumer: `share-${i}` }).handler(async (tx) => {
          running++;
          await released;
          await lib.insert(tx, key, i < 10 ? 'x' : '1');
        })({ message_id: key, body: '' } as never, undefined as never),
      );
      try {
        await until(() => running === 9);
        await watched((tx) => lib.insert(tx, key));
        assert.equal(running, 9);
      } finally {
        release();
        await Promise.allSettled(calls);
      }
      assert.deepEqual(await stored(key), [21, 0]);
    });

    test("a DeliveryError keeps its outcome, and loses the data of the ORM's error that caused it", async () => {
      const key = randomUUID();
      const handle = new Inbox(lib.db, { schema: 'shop', consumer: 'outcome' }).handler(async (tx) => {
        try {
          await lib.insert(tx, key, 'secret');
        } catch (cause) {
          throw new DeliveryError(String(cause), { outcome: 'given back', retryAfterMs: 7, cause });
        }
      });
      await assert.rejects(
        async () => await handle({ message_id: key, body: '' } as never, undefined as never),
        (error: DeliveryError) =>
          error.outcome === 'given back' && error.retryAfterMs === 7 && !inspect(error).includes('secret'),
      );
    });

    test('a relay delivers in order through the inbox, and a redelivery repeats no effect', async () => {
      const key = randomUUID();
      const seen: OutboxEnvelope[] = [];
      const handle = new Inbox(lib.db, { schema: 'shop', consumer: 'relay', ordered: true }).handler((tx) =>
        lib.insert(tx, key),
      );
      const relay = outbox.startRelay(bus, {
        initialBackoffMs: 1,
        handlers: {
          async [name](envelope, delivery) {
            await handle(envelope, delivery);
            if (seen.push(envelope) === 1) throw new Error('the acknowledgement was lost');
          },
        },
      });
      const payload = { text: "it's $1 \\ ç 😀" };
      await watched(async (tx) => {
        for (let i = 0; i < 3; i++)
          await outbox.enqueue(tx, message(key, { message_type: `to.${name}`, payload, occurred_at: new Date(1e12) }));
      });
      await until(() => seen.length === 4);
      await relay.stop();
      assert.deepEqual(
        seen.map((each) => each.aggregate_sequence),
        [1n, 1n, 2n, 3n],
      );
      assert.deepEqual([seen[0].payload, Date.parse(seen[0].occurred_at)], [payload, 1e12]);
      assert.deepEqual(await stored(key), [3, 3]);
      await assert.rejects(async () => handle({ ...seen[0], payload_sha256: '0'.repeat(64) }, undefined as never), {
        code: 'INBOX_CONFLICT',
        permanent: true,
      });
    });

    test("a consumer's effect commits with its cursor, and its dead letter quotes no data", async () => {
      const [good, bad] = [randomUUID(), randomUUID()];
      let cursorAtCommit: bigint | undefined;
      const consumer = await bus.consume({
        colonia: name,
        tipos: [name],
        guarantee: 'atomic',
        handler: atomicHandler(lib.db, async (tx, { payload }) => {
          const key = payload.key as string;
          await outbox.enqueue(tx, message(key));
          await lib.insert(tx, key, key === bad ? SECRET : '1');
          await afterCommit(tx, async () => void (cursorAtCommit = (await bus.listConsumers(name))[0].last_sequence));
        }),
      });
      const event = await bus.publicar({ tipo: name, origem: 'test', payload: { key: good } });
      await bus.publicar({ tipo: name, origem: 'test', payload: { key: bad } });
      await until(async () => (await bus.obterPendentesDLQ(name)).length === 1);
      await consumer.stop();
      assert.equal(cursorAtCommit, event.sequence_number);
      assert.deepEqual(
        [await stored(good), await stored(bad)],
        [
          [1, 1],
          [0, 0],
        ],
      );
      assert.equal(await count('shop.outbox_message WHERE causation_id', event.event_id), 1);
      const letters = inspect(await bus.obterPendentesDLQ(name));
      assert.ok(letters.includes('22P02') && !letters.includes(SECRET), letters);
    });
  });

for (const [name, open] of Object.entries(QUERY_LIBRARIES).filter(inThisPart))
  test(`${name} enqueues, accepts and confirms in its own transaction through a query function`, async (t) => {
    const lib = await open(url);
    t.after(() => lib.close());
    await delaysReplacesAndCancels((work) => lib.transaction(work));
    const key = randomUUID(),
      message_id = randomUUID();
    const insert = 'INSERT INTO effect VALUES ($1, 1)';
    const payload = { secret: SECRET, text: "it's $1 $$ ? \\? :name - \\ ç 😀" };
    const place = (more: Partial<OutboxMessage>, undo = false) =>
      lib.transaction(async (query) => {
        await query(insert, [key]);
        const enqueued = await outbox.enqueue(query, message(key, { payload, ...more }));
        assert.ok(!undo, 'undone');
        return JSON.stringify(enqueued);
      });
    await assert.rejects(place({}, true), /undone/);
    assert.equal(await place({ message_id }), JSON.stringify({ message_id, aggregate_sequence: '1' }));
    const { rows } = await pool.query("SELECT payload FROM shop.outbox_reveal($1, 1, 'test', 'test')", [message_id]);
    assert.deepEqual(JSON.parse(rows[0].payload), payload);
    await assert.rejects(place({ message_type: 'unrouted' }), safeError('NO_ROUTE'));
    await assert.rejects(place({ message_id }), safeError('MESSAGE_ID_TAKEN'));
    await assert.rejects(place({ payload: { SECRET, file: Buffer.alloc(2 ** 21) } }), safeError('MESSAGE_REFUSED'));
    await assert.rejects(outbox.enqueue(lib.outer, message(key)), safeError('NOT_IN_TRANSACTION'));
    await assert.rejects(
      lib.transaction((query) => outbox.enqueue(async (...call) => void (await query(...call)), message(key))),
      /must return/,
    );
    assert.deepEqual(await stored(key), [1, 1]);

    const inbox = new Inbox(pool, { schema: 'shop', consumer: name });
    const receive = () =>
      lib.transaction((query) =>
        inbox.accept(query, { message_id: 'evt_1NG8Du', body: '{}' }, async () => (await query(insert, [key]), 7)),
      );
    assert.deepEqual(
      [await receive(), await receive()],
      [
        { outcome: 'new', result: 7 },
        { outcome: 'duplicate', result: 7 },
      ],
    );

    const event = await bus.publicar({ tipo: 'pg', origem: 'test', tenant_id: key, payload: { key } });
    const consumer = await bus.consume({
      colonia: name,
      tipos: ['pg'],
      guarantee: 'atomic',
      from: event.sequence_number,
      once: true,
      handler: (_, { confirm }) =>
        lib.transaction(async (query) => {
          await outbox.enqueue(query, message(key));
          await confirm(query);
        }),
    });
    await consumer.done;
    assert.deepEqual([await stored(key), await count('shop.outbox_message WHERE tenant_id', key)], [[2, 2], 1]);
  });

testOnce("a sender's id that is no UUID is stored as its UUID version 5", async () => {
  const inbox = new Inbox(pool, { schema: 'shop', consumer: 'webhook' });
  await inbox.process({ message_id: 'evt_1NG8Du', body: '{}' }, ignore);
  assert.equal(
    (await inbox.process({ message_id: '3f08adf7-bdf2-58be-a46f-b34fabe639a7', body: '{}' }, ignore)).outcome,
    'duplicate',
  );
  await assert.rejects(inbox.process({ message_id: '', body: '{}' }, ignore), /needs a message_id/);
});

testOnce("a test's bus on SQLite relays the outbox that the ORM writes to, or logs that it cannot", async () => {
  const logged: string[] = [],
    times: string[] = [];
  async function place(options: TestBusOptions): Promise<void> {
    const relay = { handlers: { mail: (envelope: OutboxEnvelope) => times.push(envelope.occurred_at) } };
    @Module({
      imports: [
        EventBusModule.forRoot(testBusOptions({ ...options, logger: ({ name }) => logged.push(name) })),
        OutboxModule.register({ schema: 'tested', origin: 'shop', install: { routes: { kept: 'mail' } }, relay }),
      ],
    })
    class AppModule {}
    const app = await NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false });
    try {
      await transaction(pool, (tx) => app.get(Outbox).enqueue(tx, message('tested')));
      await waitForOutbox(app.get(EventBusService), 60_000);
    } finally {
      await app.close();
    }
  }
  await place({ outboxUrl: url, now: () => new Date(1e12) });
  assert.deepEqual([times.map(Date.parse), logged.includes('outbox.database_differs')], [[1e12], false]);
  await place({});
  assert.deepEqual([times.length, logged.includes('outbox.database_differs')], [1, true]);
});

testOnce("a test advances the time of delayed messages, and a due time is read on the test's clock", async () => {
  const HOUR = 3_600_000;
  const got: [string, number][] = [];
  const mail = (envelope: OutboxEnvelope) => got.push([envelope.aggregate_key, Date.parse(envelope.occurred_at)]);
  @Module({
    imports: [
      EventBusModule.forRoot(testBusOptions({ outboxUrl: url, now: () => new Date(1e12), logger: ignore })),
      OutboxModule.register({
        schema: 'timed',
        origin: 'shop',
        install: { routes: { kept: 'mail' } },
        relay: { handlers: { mail } },
      }),
    ],
  })
  class AppModule {}
  const app = await NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false });
  try {
    const [timed, events] = [app.get(Outbox), app.get(EventBusService)];
    await transaction(pool, async (tx) => {
      await timed.enqueueDelayed(tx, message('now'), { delayMs: 0 });
      await timed.enqueueDelayed(tx, message('day'), { delayMs: 24 * HOUR });
      await timed.enqueueDelayed(tx, message('hour'), { dueAt: new Date(1e12 + HOUR) });
    });
    await waitForOutbox(events, 60_000);
    assert.deepEqual(got.splice(0), [['now', 1e12]]);
    await advanceOutboxTime(events, 23 * HOUR, 60_000);
    assert.deepEqual(got.splice(0), [['hour', 1e12 + HOUR]]);
    await advanceOutboxTime(events, HOUR, 60_000);
    assert.deepEqual(got, [['day', 1e12 + 24 * HOUR]]);
  } finally {
    await app.close();
  }
});

testOnce('a pg Client outside a transaction is refused, and a missing outbox is named', async (t) => {
  const client = new Client(url);
  await client.connect();
  t.after(() => client.end());
  await assert.rejects(outbox.enqueue(client, message('alone')), safeError('NOT_IN_TRANSACTION'));
  await assert.rejects(
    transaction(client, (tx) => new Outbox({ schema: 'absent', origin: 'x' }).enqueue(tx, message('alone'))),
    /installOutbox/,
  );
  await Promise.all([
    transaction(client, ignore),
    assert.rejects(transaction(client, ignore), /already in a transaction/),
  ]);
  assert.deepEqual(await stored('alone'), [0, 0]);
});

testOnce("MikroORM's schema update drops Trilha's tables, unless it ignores their schemas", async (t) => {
  for (const ignoreSchema of [[], ['core', 'shop']]) {
    const discovery = { warnWhenNoEntities: false };
    const orm = await MikroORM.init({ clientUrl: url, entities: [], discovery, schemaGenerator: { ignoreSchema } });
    t.after(() => orm.close());
    assert.equal(/drop .*"(core|shop)"/.test(await orm.schema.getUpdateSchemaSQL()), ignoreSchema.length === 0);
  }
});

testOnce('the example prints what its README says, and its colonies run as separate services', async (t) => {
  const env = { ...process.env, DATABASE_URL: await freshDatabase() };
  const { stdout } = await promisify(execFile)(process.execPath, ['dist/src/main.js'], { env });
  assert.equal(stdout, /```text\n([^]*?)```/.exec(readFileSync('README.md', 'utf8'))?.[1]);

  const services = [['capture'], ['normalisation', 'prioritisation']].map((names) =>
    spawn(process.execPath, ['dist/src/main.js', ...names], { env, stdio: ['pipe', 'ignore', 'inherit'] }),
  );
  const ended = services.map((service) => once(service, 'exit'));
  const results = quietPool(env.DATABASE_URL);
  t.after(() => Promise.all([results.end(), ...services.map((service) => service.kill('SIGKILL'))]));
  services[0].stdin.end('Fio solto!\n');
  await until(
    async () =>
      (await results.query("SELECT FROM prioritisation.demanda WHERE titulo = 'fio solto' AND nivel = 1")).rows
        .length === 1,
  );
  for (const service of services) service.kill();
  await Promise.all(ended);
});
