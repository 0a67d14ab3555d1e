// An inbox's handler with a backlog on `pg`: rows that are written with COMMIT, and prepared statements.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { type TestContext, test } from 'node:test';
import { type Client, Pool, Query, type QueryConfig } from 'pg';
import { Inbox, type InboxOptions, Outbox, type OutboxEnvelope, afterCommit, transaction } from 'trilha/outbox';
import { freshBus, gate, range, sql, until, withClient } from './fixture.js';

const NAMES = { schema: 'shop', consumer: 'stock' };
const COUNT = 5;
const LAST = COUNT - 1;
const ALL = range(COUNT);
const outbox = new Outbox({ schema: 'shop', origin: 'shop' });
const ignore = (): void => undefined;
const order = (n: number) => ({ message_type: 'placed', aggregate_type: 'order', aggregate_key: `${n}`, payload: {} });
const acceptOf = ({ tenant_id, message_id, payload_sha256 }: OutboxEnvelope): [string, string[]] => [
  "SELECT shop.inbox_accept($1, 'stock', $2, $3)",
  [tenant_id, message_id, payload_sha256],
];

/** `n` is the message's place in the backlog. */
type Effect = (tx: Client, n: number, envelope: OutboxEnvelope) => unknown;
const insert: Effect = (tx, n) => tx.query('INSERT INTO effect VALUES ($1)', [n]);
const exceptLast =
  (last: Effect): Effect =>
  (tx, n, envelope) =>
    (n === LAST ? last : insert)(tx, n, envelope);

interface Drain extends Partial<InboxOptions> {
  maxAttempts?: number;
  /** Runs while the whole backlog waits for the pool's connection. */
  before?(envelopes: OutboxEnvelope[]): Promise<unknown>;
}

/** An installation takes longer than a test, so those that leave the schema alone share one. */
let sharedStore: string | undefined;

async function scene(t: TestContext, changesSchema = false, config: object = {}) {
  const existing = changesSchema ? undefined : sharedStore;
  const { bus, store } = await freshBus(t, { store: existing });
  if (existing) {
    await sql(store, "SELECT shop.outbox_reset('delete all messages'); DELETE FROM effect");
  } else {
    await bus.installOutbox({ schema: 'shop', routes: { placed: 'stock', paid: 'nobody' } });
    await sql(store, 'CREATE TABLE effect (n int PRIMARY KEY); GRANT INSERT ON effect TO PUBLIC');
  }
  if (!changesSchema) sharedStore = store;
  const pool = new Pool({ connectionString: store, max: 1, ...config }).on('error', ignore);
  t.after(() => pool.end());
  let roundTrips = 0;
  pool.on('connect', (client) => (client as unknown as Client).connection.on('readyForQuery', () => roundTrips++));
  for (const n of ALL) await transaction(pool, (tx) => outbox.enqueue(tx, { ...order(n), tenant_id: `"{a,\\}'` }));

  /** The first message finds the routines, the second asks the inbox, and the others write their rows last. */
  async function drain(effect: Effect, { before, maxAttempts = 1, ...options }: Drain = {}) {
    const [envelopes, calls, trips, errors] = [[] as OutboxEnvelope[], [] as number[], [] as number[], [] as unknown[]];
    const placeOf = ({ message_id }: OutboxEnvelope) => envelopes.findIndex((each) => each.message_id === message_id);
    const handle = new Inbox(pool, { ...NAMES, ...options }).handler((tx, envelope) => {
      calls.push(placeOf(envelope));
      return effect(tx as Client, placeOf(envelope), envelope);
    });
    const holder = await pool.connect();
    const relay = outbox.startRelay(bus, {
      once: true,
      maxAttempts,
      handlers: {
        async stock(envelope, delivery) {
          envelopes.push(envelope);
          await (handle(envelope, delivery) as Promise<void>).catch((error) =>
            errors.push(error.code ?? error.message),
          );
          trips.push(roundTrips);
          roundTrips = 0;
        },
      },
    });
    try {
      await until(() => envelopes.length === COUNT);
      await before?.(envelopes);
      roundTrips = 0;
    } finally {
      holder.release();
    }
    await relay.done;
    const effects = (await sql(store, 'SELECT n FROM effect ORDER BY n')).map(({ n }) => n);
    return { calls, trips, errors, effects, rows: (await sql(store, 'SELECT FROM shop.inbox_message')).length };
  }
  return { store, pool, drain };
}

const outcomeOf = ({ calls, errors, effects, rows }: Record<string, unknown>) => ({ calls, errors, effects, rows });
const CLEAN = { calls: ALL, errors: [], effects: ALL, rows: COUNT };
const WITHOUT_LAST = { ...CLEAN, effects: range(LAST), rows: LAST };

test('a message that has waited costs one round trip beside its effect, and runs its callbacks', async (t) => {
  const { drain, pool } = await scene(t);
  const called: number[] = [];
  assert.deepEqual(await drain(insert), { ...CLEAN, trips: [3, 3, 2, 2, 2] });
  const { rows } = await pool.query('SELECT statement FROM pg_prepared_statements');
  assert.ok(['inbox_accept', 'inbox_take'].every((name) => rows.some(({ statement }) => statement.includes(name))));
  const other = await scene(t);
  await other.drain((tx, n) => afterCommit(tx, () => called.push(n)));
  assert.deepEqual(called, ALL);
});

const ACCEPTS_FIRST: Record<string, [setup: string, options: Drain]> = {
  'an ordered inbox': ['', { ordered: true }],
  'a shared consumer': ['', { sharedConsumer: true }],
  'a serializable handler': ['', { isolationLevel: 'serializable' }],
  'a schema without the routines': ['DROP FUNCTION shop.inbox_take, shop.inbox_lacks', {}],
};

for (const [what, [setup, options]] of Object.entries(ACCEPTS_FIRST))
  test(`${what} accepts each message first`, async (t) => {
    const { drain, store } = await scene(t, setup !== '');
    await sql(store, setup);
    assert.deepEqual(await drain(insert, options), { ...CLEAN, trips: [3, 3, 3, 3, 3] });
  });

const HAS_ROW_FIRST: Record<string, Effect> = {
  'changes its role': (tx) => tx.query('SET LOCAL ROLE pg_monitor'),
  'enqueues with a snapshot': (tx, n) => outbox.enqueue(tx, { ...order(n), message_type: 'paid' }),
};

for (const [what, step] of Object.entries(HAS_ROW_FIRST))
  test(`a handler that ${what} accepts each message first, and is called once`, async (t) => {
    const { drain } = await scene(t);
    const result = await drain(async (tx, n, envelope) => {
      assert.ok((await tx.query('SELECT pg_current_xact_id_if_assigned() AS xid')).rows[0].xid);
      await step(tx, n, envelope);
      await insert(tx, n, envelope);
    });
    assert.deepEqual(outcomeOf(result), CLEAN);
  });

test('a message that the inbox already has calls no handler', async (t) => {
  const { drain, store } = await scene(t);
  const before: Drain['before'] = (all) => withClient(store, (client) => client.query(...acceptOf(all[LAST])));
  assert.deepEqual(outcomeOf(await drain(insert, { before })), { ...WITHOUT_LAST, calls: range(LAST), rows: COUNT });
});

test('a retry accepts its message first', async (t) => {
  const { drain, store } = await scene(t);
  await sql(store, 'UPDATE shop.outbox_lane SET attempts = 1');
  assert.deepEqual(await drain(insert, { maxAttempts: 2 }), { ...CLEAN, trips: [3, 3, 3, 3, 3] });
});

for (const [ending, collides] of [
  ['at its row', false],
  ['in its effect', true],
] as const)
  test(`a call that another one overtakes fails ${ending}, and counts as a duplicate`, async (t) => {
    const { drain, store } = await scene(t);
    const overtaken: Effect = async (tx, n, envelope) => {
      await afterCommit(tx, () => assert.fail('the callback ran'));
      await withClient(store, async (other) => {
        await other.query(...acceptOf(envelope));
        await insert(other, n, envelope);
      });
      await insert(tx, collides ? n : -1, envelope);
    };
    const onAfterCommitError = (error: unknown): never => assert.ifError(error) as never;
    assert.deepEqual(outcomeOf(await drain(exceptLast(overtaken), { onAfterCommitError })), CLEAN);
    assert.deepEqual(await sql(store, 'SELECT outcome FROM shop.inbox_repeat'), [{ outcome: 'duplicate' }]);
  });

for (const [ending, effect] of [
  ['at its row', -1],
  ['in its effect', LAST],
] as const)
  test(`a call past its time limit that its retry overtakes fails ${ending}, and counts as a duplicate`, async (t) => {
    const { pool, store } = await scene(t);
    const ids: string[] = ALL.map(() => randomUUID());
    const handle = new Inbox(pool, NAMES).handler(async (tx, envelope, delivery) => {
      if (envelope.message_id !== ids[LAST]) return;
      Object.assign(delivery, { aborted: true, signal: AbortSignal.abort() });
      await withClient(store, (client) =>
        new Inbox(client, NAMES).process(
          envelope,
          async (other) => void (await insert(other as Client, LAST, envelope)),
        ),
      );
      await insert(tx as Client, effect, envelope);
    });
    await Promise.all(
      ids.map((id) => handle({ message_id: id, body: '' } as never, { event_id: id, mayOverlap: false } as never)),
    );
    assert.deepEqual(await sql(store, 'SELECT n FROM effect'), [{ n: LAST }]);
  });

test('a call that hangs does not block the next one, and cannot commit after it', async (t) => {
  const { drain, store } = await scene(t);
  const [hangs, wakes] = [gate(), gate()];
  let message!: OutboxEnvelope;
  const drained = drain(
    exceptLast(async (tx, _, envelope) => {
      await insert(tx, -1, (message = envelope));
      hangs.open();
      await wakes.opened;
    }),
  );
  await hangs.opened;
  await withClient(store, (client) =>
    new Inbox(client, NAMES).process(message, async (tx) => void (await insert(tx as Client, LAST, message))),
  );
  wakes.open();
  assert.deepEqual(outcomeOf(await drained), CLEAN);
});

test('a lost answer to the COMMIT is resolved by asking the inbox', async (t) => {
  const { drain } = await scene(t);
  const loses: Effect = async (tx, n, envelope) => {
    await insert(tx, n, envelope);
    const { stream } = tx.connection;
    stream.removeAllListeners('data').on('data', () => stream.destroy());
  };
  assert.deepEqual(outcomeOf(await drain(exceptLast(loses))), CLEAN);
});

const FAILURES: Record<string, [effect: (tx: Client, real: Client) => unknown, error: string]> = {
  throws: [() => Promise.reject(new Error('undone')), 'undone'],
  'catches a failure': [(tx) => tx.query('SELECT 1 / 0').catch(ignore), 'TRANSACTION_ABORTED'],
  'catches a syntax error': [(tx) => tx.query('SELECT FROM FROM').catch(ignore), 'TRANSACTION_ABORTED'],
  'ignores the failure of a Query object': [
    (tx) => new Promise((resolve) => tx.query(new Query('SELECT 1 / 0')).on('error', resolve)),
    'TRANSACTION_ABORTED',
  ],
  'rolls back': [(tx) => tx.query('ROLLBACK'), 'TRANSACTION_ABORTED'],
  commits: [(tx) => tx.query('COMMIT'), 'ARGUMENT_INVALID'],
  'rolls back on the real connection': [(_, real) => real.query('ROLLBACK'), 'ARGUMENT_INVALID'],
  'loses its connection': [(tx) => tx.query('SELECT pg_terminate_backend(pg_backend_pid())'), 'DATABASE_ERROR'],
};

for (const [what, [fail, error]] of Object.entries(FAILURES))
  test(`a handler that ${what} fails once, and stores nothing`, async (t) => {
    const { drain, pool } = await scene(t);
    let real!: Client;
    pool.on('acquire', (client) => (real = client as unknown as Client));
    const result = await drain(
      exceptLast(async (tx, n, envelope) => {
        await fail(tx, real);
        await (insert(tx, n, envelope) as Promise<unknown>).catch(ignore);
      }),
    );
    assert.deepEqual(outcomeOf(result), { ...WITHOUT_LAST, errors: [error] });
  });

const WRITE = `INSERT INTO effect VALUES (${LAST})`;
const FIRST_STATEMENTS: Record<string, (tx: Client, real: Client, pool: Pool) => Promise<unknown>> = {
  'without values': (tx) => tx.query(WRITE),
  'of several': (tx) => tx.query(`SELECT 1; ${WRITE}`),
  'with a name': (tx) => tx.query({ name: 'write', text: WRITE }),
  'with a callback': (tx) => new Promise((resolve) => tx.query(WRITE, resolve)),
  'in a Query object': (tx) => new Promise((resolve) => tx.query(new Query(WRITE)).on('end', resolve)),
  'on the pool': (_, __, pool) => pool.query(WRITE),
  'on the real connection': (_, real) => real.query(WRITE),
};

for (const [what, write] of Object.entries(FIRST_STATEMENTS))
  test(`a first statement ${what} is part of the transaction`, async (t) => {
    const { drain, pool } = await scene(t);
    let real!: Client;
    pool.on('acquire', (client) => (real = client as unknown as Client));
    const undone: Effect = async (tx) => {
      await write(tx, real, pool);
      const { rows } = await tx.query('SELECT max(n) AS n FROM effect');
      throw new Error(`wrote ${rows[0].n}`);
    };
    assert.deepEqual(outcomeOf(await drain(exceptLast(undone))), { ...WITHOUT_LAST, errors: [`wrote ${LAST}`] });
  });

test('a first statement through a query() that was bound earlier is part of the transaction', async (t) => {
  const { drain, pool } = await scene(t);
  const client = await pool.connect();
  const query = client.query.bind(client);
  client.release();
  const undone: Effect = async () => {
    await query(WRITE);
    throw new Error('undone');
  };
  assert.deepEqual(outcomeOf(await drain(exceptLast(undone))), { ...WITHOUT_LAST, errors: ['undone'] });
});

/** The driver fails these by itself, and the transaction goes on. */
const DRIVER_FAILURES: Record<string, object> = {
  'times out': { text: 'SELECT FROM effect', query_timeout: 1 },
  'has no text': { values: [1] },
};

for (const [what, statement] of Object.entries(DRIVER_FAILURES))
  test(`a handler goes on after a first statement that ${what}`, async (t) => {
    const { drain, store } = await scene(t);
    const goesOn: Effect = async (tx, n, envelope) => {
      await withClient(store, async (other) => {
        await other.query('BEGIN; LOCK effect');
        await assert.rejects(tx.query(statement as QueryConfig));
      });
      await insert(tx, n, envelope);
    };
    assert.deepEqual(outcomeOf(await drain(exceptLast(goesOn))), CLEAN);
  });

test('a pool that asks for binary results handles its messages', async (t) => {
  const { drain } = await scene(t, false, { binary: true });
  assert.deepEqual(outcomeOf(await drain(insert)), CLEAN);
});

const SURPRISES: Record<string, (envelope: OutboxEnvelope) => string> = {
  'changes its role': () => 'SET LOCAL ROLE pg_monitor',
  'deallocates all statements': () => 'DEALLOCATE ALL',
  'stores a result itself': ({ tenant_id, message_id }) =>
    `SELECT shop.inbox_finish($$${tenant_id}$$, 'stock', '${message_id}', 'done')`,
};

for (const [what, statementOf] of Object.entries(SURPRISES))
  test(`a call that unexpectedly ${what} is repeated without an attempt`, async (t) => {
    const { drain } = await scene(t);
    const surprise: Effect = async (tx, n, envelope) => {
      await tx.query(statementOf(envelope));
      await insert(tx, n, envelope);
    };
    assert.deepEqual(outcomeOf(await drain(exceptLast(surprise))), { ...CLEAN, calls: [...ALL, LAST] });
  });

test('a routine that disappears fails no call', async (t) => {
  const { drain, store } = await scene(t, true);
  const drops: Effect = async (tx, n, envelope) => {
    await insert(tx, n, envelope);
    await afterCommit(tx, () => sql(store, 'DROP FUNCTION IF EXISTS shop.inbox_lacks'));
  };
  assert.deepEqual(outcomeOf(await drain(drops)), CLEAN);
});

test('a pool that resets its sessions fails no call, and gets no more prepared statements', async (t) => {
  const { pool } = await scene(t);
  const inbox = new Inbox(pool, NAMES);
  const prepared: unknown[] = [];
  for (const n of ALL) {
    await inbox.process({ message_id: `${n}`, body: '' }, ignore);
    prepared.push((await pool.query('SELECT FROM pg_prepared_statements')).rowCount);
    await pool.query('DISCARD ALL');
  }
  // The second call's accept has another text than the first, so only its last statement is lost.
  assert.deepEqual(prepared, [2, 1, 0, 0, 0]);
});
