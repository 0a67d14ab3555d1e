// A transaction's first message leases its lane for the process's idle relay, and reaches its handler only if it commits.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { type TestContext, test } from 'node:test';
import { Client, Pool } from 'pg';
import type { RelayOptions } from 'trilha';
import { Inbox, Outbox, type OutboxEnvelope, type OutboxMessage, transaction } from 'trilha/outbox';
import { freshBus, sql, until } from './fixture.js';

type Tx = Pick<Pool, 'query'>;

const UNDO = new Error('undone');
const ignore = (): void => undefined;
const order = (aggregate_key: string, more?: Partial<OutboxMessage>): OutboxMessage => ({
  message_type: 'placed',
  aggregate_type: 'order',
  aggregate_key,
  payload: {},
  ...more,
});

/** An installation takes longer than a test. */
let sharedStore: string | undefined;

async function scene(t: TestContext, options: Partial<RelayOptions> = {}) {
  const { bus, store, logged } = await freshBus(t, { store: sharedStore, keys: undefined }); // a ledger rules leases out
  if (sharedStore) {
    await sql(store, "SELECT shop.outbox_reset('delete all messages'); DELETE FROM effect");
  } else {
    await bus.installOutbox({ schema: 'shop', routes: { placed: 'stock', paid: ['mail', 'stock'] } });
    await sql(store, 'CREATE TABLE effect (key text UNIQUE DEFERRABLE INITIALLY DEFERRED)');
  }
  sharedStore = store;
  const outbox = new Outbox({ schema: 'shop', origin: 'shop' });
  const [pool, handlers] = [1, 2].map(() => new Pool({ connectionString: store, max: 1 }).on('error', ignore));
  t.after(() => Promise.all([pool.end(), handlers.end()]));
  const trips = [0, 0];
  for (const [i, each] of [pool, handlers].entries())
    each.on('connect', (client) => (client as unknown as Client).connection.on('readyForQuery', () => trips[i]++));
  const calls: OutboxEnvelope[] = [];
  /** The keys of the calls whose lane a claim has written. */
  const claimed: string[] = [];
  const handler = (consumer: string) =>
    new Inbox(handlers, { schema: 'shop', consumer }).handler(async (tx, envelope, { attempt }) => {
      const { rowCount } = await tx.query(
        `SELECT FROM shop.outbox_lane l JOIN shop.outbox_destination d USING (destination), shop.outbox_message m
          WHERE m.message_id = $1 AND d.name = $2 AND l.aggregate_id = m.aggregate_id AND l.xmin = m.xmin`,
        [envelope.message_id, consumer],
      );
      if (rowCount === 0) claimed.push(envelope.aggregate_key);
      calls.push(Object.assign(envelope, { attempt }));
    });
  // No poll comes in time, so every message must be passed on or cause a wake-up.
  const all = { stock: handler('stock'), mail: handler('mail') };
  const relay = outbox.startRelay(bus, { handlers: all, pollIntervalMs: 600_000, ...options });

  /** Returns how many lanes the enqueue has leased. */
  async function enqueue(tx: Tx, message: OutboxMessage): Promise<number> {
    await outbox.enqueue(tx, message);
    const lanes = "SELECT FROM shop.outbox_lane WHERE aggregate_key = $1 AND state = 'L'";
    return (await tx.query(lanes, [message.aggregate_key])).rows.length;
  }
  /** Waits until all is delivered, and the relay offers leases. */
  async function idle(): Promise<void> {
    const leases = (type: string) =>
      transaction(pool, async (tx) => Promise.reject(await enqueue(tx, order('trial', { message_type: type })))).catch(
        (count: unknown) => count,
      );
    await until(async () => (await sql(store, 'SELECT FROM shop.outbox_lane')).length === 0);
    await until(async () => (await leases('placed')) === 1 && (await leases('paid')) === (options.limits ? 1 : 2));
  }
  async function deliver(message: OutboxMessage): Promise<OutboxEnvelope> {
    await transaction(pool, (tx) => outbox.enqueue(tx, message));
    await idle();
    return calls.at(-1) as OutboxEnvelope;
  }
  await idle();
  const keys = (): string[] => calls.map(({ aggregate_key }) => aggregate_key);
  const warnings = (): string[] => logged.filter(({ level }) => level !== 'info').map(({ name }) => name);
  return { store, outbox, relay, pool, handlers, trips, calls, claimed, keys, warnings, enqueue, idle, deliver };
}

const attemptsOf = (calls: object[]): unknown[] => calls.map((call) => (call as { attempt?: number }).attempt);

function wrapQuery(t: TestContext): void {
  const { query } = Client.prototype;
  t.mock.method(Client.prototype, 'query', function (this: Client, ...given: unknown[]) {
    return Reflect.apply(query, this, given);
  });
}

test('a lone message needs no claim, and adds one round trip to its request and one to its handler', async (t) => {
  const { store, outbox, pool, trips, claimed, deliver, keys } = await scene(t);
  await deliver(order('finds the routines'));
  trips.fill(0);
  await transaction(pool, async (tx) => {
    await tx.query("INSERT INTO effect VALUES ('1')");
    await outbox.enqueue(tx, order('1'));
  });
  await until(async () => (await sql(store, 'SELECT FROM shop.outbox_lane')).length === 0);
  assert.deepEqual([trips, claimed, keys()], [[3, 2], [], ['finds the routines', '1']]);
});

test('a leased message has the envelope of a claimed one', async (t) => {
  const { store, claimed, deliver } = await scene(t);
  const members = {
    tenant_id: 'a"ção\\',
    company_id: 'filial',
    correlation_id: randomUUID().toUpperCase(),
    causation_id: randomUUID(),
    traceparent: '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01',
    payload: { text: '\n"🙂\\', large: 'x'.repeat(100_000) },
  };
  const leased = await deliver(order('1', members));
  const usual = await deliver(order('2', { ...members, message_id: randomUUID() }));
  const own = { message_id: '', aggregate_key: '', occurred_at: '' };
  assert.deepEqual([{ ...leased, ...own }, claimed], [{ ...usual, ...own }, ['2']]);
  const stored = `SELECT FROM shop.outbox_message WHERE message_id = '${leased.message_id}' AND occurred_at = '${leased.occurred_at}'`;
  assert.equal((await sql(store, stored)).length, 1);
  assert.match(leased.message_id, /^.{14}7.{4}[89ab]/);

  const later = await deliver(order('1', members));
  const dated = await deliver(order('3', { occurred_at: '2020-01-02T03:04:05+01:00' }));
  assert.deepEqual(
    [later.previous_sequence, Date.parse(dated.occurred_at), claimed],
    [leased.aggregate_sequence, Date.UTC(2020, 0, 2, 2, 4, 5), ['2']],
  );
});

/** Each runs `leased`, and undoes it. */
const ROLLBACKS: Record<string, (pool: Pool, leased: (tx: Tx) => Promise<void>) => Promise<unknown>> = {
  'failed work': (pool, leased) =>
    assert.rejects(
      transaction(pool, (tx) => leased(tx).then(() => Promise.reject(UNDO))),
      UNDO,
    ),
  'a nested transaction': (pool, leased) =>
    transaction(pool, () =>
      assert.rejects(
        transaction(pool, (tx) => leased(tx).then(() => Promise.reject(UNDO))),
        UNDO,
      ),
    ),
  "the application's savepoint": (pool, leased) =>
    transaction(pool, async (tx) => {
      await tx.query('SAVEPOINT s');
      await leased(tx);
      await tx.query('ROLLBACK TO s');
    }),
  'a caught failure': (pool, leased) =>
    assert.rejects(
      transaction(pool, (tx) => leased(tx).then(() => tx.query('SELECT 1 / 0').catch(ignore))),
      { code: 'TRANSACTION_ABORTED' },
    ),
  'a constraint at the commit': (pool, leased) =>
    assert.rejects(
      transaction(pool, (tx) => leased(tx).then(() => tx.query("INSERT INTO effect VALUES ('a'), ('a')"))),
      { code: '23505' },
    ),
};

test('no handler gets a leased message that was rolled back', async (t) => {
  const { pool, enqueue, deliver, keys, claimed, warnings } = await scene(t);
  for (const [what, undo] of Object.entries(ROLLBACKS)) {
    await undo(pool, async (tx) => assert.equal(await enqueue(tx, order('undone')), 1, what));
    await deliver(order(what));
  }
  assert.deepEqual([keys(), claimed, warnings()], [Object.keys(ROLLBACKS), [], []]);
});

test('under a tracer, a message is claimed', async (t) => {
  const { pool, enqueue, keys, claimed } = await scene(t);
  wrapQuery(t);
  assert.equal(await transaction(pool, (tx) => enqueue(tx, order('1'))), 0);
  await until(() => keys().length > 0);
  assert.deepEqual(claimed, ['1']);
});

test("a message that takes an undone one's place is delivered instead of it", async (t) => {
  const { outbox, pool, enqueue, idle, calls } = await scene(t);
  await transaction(pool, async (tx) => {
    await tx.query('SAVEPOINT s');
    assert.equal(await enqueue(tx, order('1', { payload: { kept: false } })), 1);
    await tx.query('ROLLBACK TO s');
    await outbox.enqueue(tx, order('1', { payload: { kept: true } }));
  });
  await idle();
  assert.deepEqual(
    calls.map(({ payload }) => payload),
    [{ kept: true }],
  );
});

test("only a transaction's first message leases, and the others follow it", async (t) => {
  const { pool, enqueue, idle, calls } = await scene(t);
  await transaction(pool, async (tx) => {
    const counts = [await enqueue(tx, order('1')), await enqueue(tx, order('2'))];
    await enqueue(tx, order('1', { payload: { second: true } }));
    assert.deepEqual(counts, [1, 0]);
  });
  await idle();
  const ofFirst = calls.filter(({ aggregate_key }) => aggregate_key === '1').map(({ payload }) => payload);
  assert.deepEqual([calls.length, ofFirst], [3, [{}, { second: true }]]);
});

test('each destination gets a lease, unless its leases last longer', async (t) => {
  for (const [limits, expected] of [
    [undefined, []],
    [{ mail: { timeoutMs: 123_000 } }, ['1']],
  ] as const)
    await t.test(limits ? 'different limits' : 'the same limits', async (inner) => {
      const { calls, claimed, deliver } = await scene(inner, { limits });
      await deliver(order('1', { message_type: 'paid' }));
      assert.deepEqual([calls.map(({ destination }) => destination).sort(), claimed], [['mail', 'stock'], expected]);
    });
});

test('a lease outlasts a reset of the settings, and a lost answer to the COMMIT', async (t) => {
  const { pool, enqueue, idle, calls, keys, warnings } = await scene(t);
  await transaction(pool, async (tx) => {
    assert.equal(await enqueue(tx, order('reset')), 1);
    await tx.query('RESET ALL');
  });
  await idle();
  await assert.rejects(
    transaction(pool, async (tx) => {
      assert.equal(await enqueue(tx, order('unanswered')), 1);
      const { stream } = (tx as unknown as Client).connection;
      stream.removeAllListeners('data').on('data', (data) => data.includes('COMMIT') && stream.destroy());
    }),
    /Connection terminated/,
  );
  await idle();
  assert.deepEqual([keys(), attemptsOf(calls), warnings()], [['reset', 'unanswered'], [1, 1], []]);
});

const outlast = (tx: Tx): Promise<unknown> => tx.query('SELECT pg_sleep(1.1)');

test('a long transaction gives its lanes back', async (t) => {
  const { pool, enqueue, idle, calls, claimed, warnings } = await scene(t, { maxAttempts: 1 });
  await transaction(pool, async (tx) => {
    assert.equal(await enqueue(tx, order('1', { message_type: 'paid' })), 2);
    await outlast(tx);
  });
  await idle();
  assert.deepEqual([attemptsOf(calls), claimed, warnings()], [[1, 1], ['1', '1'], []]);
});

test('a transaction that outlasts its relay leaves its lane to the next one', async (t) => {
  const { store, pool, enqueue, relay } = await scene(t);
  await transaction(pool, async (tx) => {
    assert.equal(await enqueue(tx, order('1')), 1);
    await relay.stop();
  });
  const lanes = 'SELECT state, attempts, due_at < clock_timestamp() AS is_due FROM shop.outbox_lane';
  assert.deepEqual(await sql(store, lanes), [{ state: 'R', attempts: 0, is_due: true }]);
});

for (const setting of ['SET LOCAL ROLE pg_monitor', 'SET TRANSACTION READ ONLY'])
  test(`a long transaction commits after ${setting}`, async (t) => {
    const { pool, enqueue, idle, calls } = await scene(t);
    await transaction(pool, async (tx) => {
      assert.equal(await enqueue(tx, order('1')), 1);
      await tx.query(setting);
      await outlast(tx);
    });
    await idle();
    assert.deepEqual(attemptsOf(calls), [1]);
  });

test('only the commit of a leased message is flushed although the work has turned that off', async (t) => {
  const { store, pool, enqueue, idle } = await scene(t);
  await sql(
    store,
    `CREATE TABLE seen (setting text);
     CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$
       BEGIN UPDATE seen SET setting = current_setting('synchronous_commit'); RETURN NULL; END $$;
     CREATE CONSTRAINT TRIGGER at_commit AFTER INSERT ON seen INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note()`,
  );
  await transaction(pool, async (tx) => {
    assert.equal(await enqueue(tx, order('1')), 1);
    await tx.query('INSERT INTO seen DEFAULT VALUES');
    await tx.query('SET LOCAL synchronous_commit = off');
  });
  await idle();
  assert.deepEqual(await sql(store, 'SELECT setting FROM seen'), [{ setting: 'local' }]);
  await transaction(pool, async (tx) => {
    await tx.query('SET LOCAL synchronous_commit = off');
    assert.equal(await enqueue(tx, order('2')), 0);
    await tx.query('INSERT INTO seen DEFAULT VALUES');
  });
  await idle();
  assert.deepEqual(await sql(store, 'SELECT DISTINCT setting FROM seen'), [{ setting: 'off' }]);
});

test('after a purge, a new aggregate still needs no read', async (t) => {
  const { store, deliver, claimed } = await scene(t);
  await sql(store, "SELECT setval('shop.outbox_highest_purged', 40)");
  await sql(store, 'ALTER FUNCTION shop.outbox_lease_report RENAME TO unused');
  try {
    const { aggregate_sequence, previous_sequence } = await deliver(order('1'));
    assert.deepEqual([Number(aggregate_sequence), Number(previous_sequence), claimed], [41, 0, []]);
  } finally {
    await sql(store, 'ALTER FUNCTION shop.unused RENAME TO outbox_lease_report');
  }
});

test("an enqueue into another database leases nothing, and needs none of the relay's routes", async (t) => {
  const { outbox, calls } = await scene(t);
  const { bus, store } = await freshBus(t);
  await bus.installOutbox({ schema: 'shop', routes: { paid: 'elsewhere' } });
  const other = new Pool({ connectionString: store }).on('error', ignore);
  t.after(() => other.end());
  await transaction(other, (tx) => outbox.enqueue(tx, order('1', { message_type: 'paid' })));
  await assert.rejects(
    transaction(other, (tx) => outbox.enqueue(tx, order('2'))),
    { code: 'NO_ROUTE' },
  );
  assert.deepEqual([await sql(store, 'SELECT state FROM shop.outbox_lane'), calls], [[{ state: 'R' }], []]);
});
