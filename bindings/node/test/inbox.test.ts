// The inbox's transaction on `pg`: its round trips, and the guarantees that must survive their merging.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { type TestContext, test } from 'node:test';
import { Client, Pool, type QueryConfig } from 'pg';
import { Inbox, Outbox, afterCommit, atomicHandler, transaction } from 'trilha/outbox';
import { freshBus, gate, publish, range, settled, sql, until } from './fixture.js';

const NAMES = { schema: 'shop', consumer: 'stock' };
const INSERT = 'INSERT INTO effect VALUES (1)';
const outbox = new Outbox({ schema: 'shop', origin: 'shop' });
const ORDER = { message_type: 'placed', aggregate_type: 'order', aggregate_key: '1', payload: {} };
const fresh = () => ({ message_id: randomUUID(), body: '{}' });
const ignore = (): void => undefined;
const insert = async (tx: Pick<Pool, 'query'>): Promise<void> => void (await tx.query(INSERT));

async function scene(t: TestContext) {
  const { bus, store } = await freshBus(t);
  await bus.installOutbox({ schema: 'shop', routes: { placed: 'stock' } });
  await sql(store, 'CREATE TABLE effect (n int UNIQUE DEFERRABLE INITIALLY DEFERRED)');
  const pool = new Pool({ connectionString: store, max: 1 }).on('error', ignore);
  t.after(() => pool.end());
  const stored = async (): Promise<number[]> => [
    (await sql(store, 'SELECT FROM shop.inbox_message')).length,
    (await sql(store, 'SELECT FROM effect')).length,
  ];
  return { bus, store, pool, stored, inbox: new Inbox(pool, NAMES) };
}

test('a message costs two round trips beside its effect, one more with a result, and a duplicate three', async (t) => {
  const { pool, inbox } = await scene(t);
  let trips = 0;
  pool.on('connect', (client) => (client as unknown as Client).connection.on('readyForQuery', () => trips++));
  await pool.query('SELECT');
  async function count(run: () => Promise<unknown>): Promise<number> {
    trips = 0;
    await run();
    return trips;
  }
  const message = fresh();
  const first = { ...fresh(), aggregate_type: 'a', aggregate_key: 'k', aggregate_sequence: 1, previous_sequence: 0 };
  assert.equal(await count(() => inbox.process(message, insert)), 3);
  assert.equal(await count(() => inbox.process(message, insert)), 3);
  assert.equal(await count(() => inbox.process(fresh(), () => 7)), 3);
  assert.equal(await count(() => new Inbox(pool, { ...NAMES, ordered: true }).process(first, ignore)), 2);
  assert.equal(await count(() => transaction(pool, (tx) => outbox.enqueue(tx, ORDER))), 2);
  assert.equal(await count(() => transaction(pool, (tx) => tx.query('DELETE FROM effect'))), 3);
});

test("a transaction's first statement gets its own error, and begins the transaction however it is sent", async (t) => {
  const { pool, stored } = await scene(t);
  await assert.rejects(
    transaction(pool, (tx) => assert.rejects(tx.query('SELECT 1 / $1::int', [0]), { code: '22012' })),
    { code: 'TRANSACTION_ABORTED' },
  );
  const client = await pool.connect();
  const bound = client.query.bind(client);
  client.release();
  const ways: ((tx: Pick<Pool, 'query'>) => Promise<unknown>)[] = [
    insert,
    (tx) => tx.query(`${INSERT}; SELECT`),
    (tx) => tx.query({ name: 'named', text: INSERT }),
    () => bound(INSERT),
  ];
  for (const way of ways)
    await assert.rejects(
      transaction(pool, (tx) => way(tx).then(() => assert.fail('undone'))),
      /undone/,
    );
  assert.deepEqual(await stored(), [0, 0]);
});

test("only an inbox's transaction prepares the enqueue, and it is repeated even if it catches that statement's loss", async (t) => {
  const { pool, store, inbox } = await scene(t);
  const enqueues = "SELECT name FROM pg_prepared_statements WHERE statement LIKE '%outbox_enqueue(%'";
  for (let i = 0; i < 3; i++) await transaction(pool, (tx) => outbox.enqueue(tx, ORDER));
  assert.equal((await pool.query('SELECT FROM pg_prepared_statements')).rowCount, 0);
  const catching = () => transaction(pool, (tx) => outbox.enqueue(tx, ORDER)).then(ignore, ignore);
  await inbox.process(fresh(), catching);
  await pool.query(`DEALLOCATE ${(await pool.query(enqueues)).rows[0].name}`);
  await inbox.process(fresh(), catching);
  assert.equal((await sql(store, 'SELECT FROM shop.outbox_message')).length, 5);
});

test("the isolation level applies, and a message's values stay out of the statement's text", async (t) => {
  const { pool, store } = await scene(t);
  const tenant_id = "o'brien\\; COMMIT";
  const inbox = new Inbox(pool, { ...NAMES, isolationLevel: 'serializable' });
  await inbox.process({ ...fresh(), tenant_id }, async (tx) => {
    const open = "datname = current_database() AND state = 'idle in transaction' AND query LIKE '%inbox_accept%'";
    assert.doesNotMatch(
      (await sql(store, `SELECT query FROM pg_stat_activity WHERE ${open}`))[0].query as string,
      /brien/,
    );
    assert.deepEqual((await tx.query('SHOW transaction_isolation')).rows, [{ transaction_isolation: 'serializable' }]);
  });
  assert.deepEqual(await sql(store, 'SELECT tenant_id FROM shop.inbox_message'), [{ tenant_id }]);
});

test('a failure at any step rejects, stores nothing, and leaves the connection usable', async (t) => {
  const { pool, inbox, stored } = await scene(t);
  let callbacks = 0;
  const fails = (effect: (tx: Pick<Pool, 'query'>) => unknown, error: object) =>
    assert.rejects(
      inbox.process(fresh(), async (tx) => {
        await insert(tx);
        await afterCommit(tx, () => callbacks++);
        await effect(tx);
      }),
      error,
    );
  await assert.rejects(inbox.process({ message_id: '', body: '' }, insert), { code: 'ARGUMENT_INVALID' });
  await assert.rejects(inbox.process({ ...fresh(), tenant_id: '' }, insert), { code: 'MESSAGE_REFUSED' });
  await assert.rejects(new Inbox(pool, { ...NAMES, schema: 'absent' }).process(fresh(), insert), /installOutbox/);
  await fails(() => assert.fail('undone'), /undone/);
  await fails((tx) => tx.query('SELECT 1 / 0').catch(ignore), { code: 'TRANSACTION_ABORTED' });
  await fails((tx) => void outbox.enqueue(tx, { ...ORDER, message_type: 'other' }), {
    code: 'TRANSACTION_ABORTED',
    message: /no route takes other/,
  });
  await fails(insert, { code: '23505' }); // at the COMMIT
  assert.deepEqual([await stored(), callbacks], [[0, 0], 0]);
  await inbox.process(fresh(), insert);
  assert.deepEqual(await stored(), [1, 1]);
});

test('callbacks run after the commit, except those of an undone savepoint', async (t) => {
  const { inbox, stored } = await scene(t);
  const seen: unknown[] = [];
  await inbox.process(fresh(), async (tx) => {
    await afterCommit(tx, async () => seen.push(await stored()));
    await tx.query('SAVEPOINT s');
    await afterCommit(tx, () => seen.push('undone'));
    await tx.query('ROLLBACK TO s');
  });
  assert.deepEqual(seen, [[1, 0]]);
});

test('a lost answer to the COMMIT rejects, and the retry is a duplicate', async (t) => {
  const { inbox, stored } = await scene(t);
  const message = fresh();
  await assert.rejects(
    inbox.process(message, async (tx) => {
      await insert(tx);
      const { stream } = (tx as Client).connection;
      stream.removeAllListeners('data').on('data', () => stream.destroy());
    }),
    /Connection terminated/,
  );
  assert.equal((await inbox.process(message, insert)).outcome, 'duplicate');
  assert.deepEqual(await stored(), [1, 1]);
});

test("a client that only has pg's methods is tested for one connection, and gets BEGIN and COMMIT as separate statements", async (t) => {
  const { pool, stored } = await scene(t);
  const client = await pool.connect();
  const verbs: string[] = [];
  const query = (text: string, values?: unknown[]) => (verbs.push(text.split(' ')[0]), client.query(text, values));
  await new Inbox({ query, on: ignore, off: ignore }, NAMES).process(fresh(), ignore).finally(() => client.release());
  assert.deepEqual(
    [verbs, await stored()],
    [
      ['SELECT', 'SELECT', 'BEGIN', 'SELECT', 'SELECT', 'COMMIT'],
      [1, 0],
    ],
  );
});

const WRAPPERS: Record<string, (query: QueryConfig) => QueryConfig> = {
  "copies the query, as OpenTelemetry's does to add a comment": (query) => ({ ...query, text: `${query.text} /**/` }),
  'passes on only the text and the values': ({ text, values }) => ({ text, values }),
};

for (const [what, rewrite] of Object.entries(WRAPPERS)) {
  test(`the accept and the effect commit together under a wrapper that ${what}`, async (t) => {
    const { inbox, stored } = await scene(t);
    const original = Client.prototype.query;
    t.mock.method(Client.prototype, 'query', function (this: Client, query: string | QueryConfig, ...rest: unknown[]) {
      return Reflect.apply(original, this, [typeof query === 'string' ? query : rewrite(query), ...rest]);
    });
    const message = fresh();
    await assert.rejects(
      inbox.process(message, () => assert.fail('undone')),
      /undone/,
    );
    assert.deepEqual(await stored(), [0, 0]);
    await inbox.process(message, insert);
    assert.deepEqual(await stored(), [1, 1]);
  });
}

test('a call that times out while it waits for a connection runs no effect', async (t) => {
  const { bus, pool, inbox } = await scene(t);
  await transaction(pool, (tx) => outbox.enqueue(tx, ORDER));
  const { opened, open } = gate();
  const holder = inbox.handler(() => opened)(fresh() as never, undefined as never);
  const handle = inbox.handler(() => assert.fail('the effect ran'));
  let code: unknown;
  outbox.startRelay(bus, {
    timeoutMs: 20,
    maxAttempts: 1,
    handlers: {
      async stock(envelope, delivery) {
        delivery.signal.addEventListener('abort', open);
        await (handle(envelope, delivery) as Promise<void>).catch((error) => (code ??= error.code));
      },
    },
  });
  await Promise.all([holder, until(() => code)]);
  assert.equal(code, 'HANDLER_TIMED_OUT');
});

test("a free connection goes to another tenant or consumer before a slow tenant's backlog", async (t) => {
  const { store } = await scene(t);
  const pool = new Pool({ connectionString: store, max: 3 }).on('error', ignore);
  t.after(() => pool.end());
  const [first, second, started] = [gate(), gate(), [] as string[]];
  function call(consumer: string, tenant_id: string, end?: Promise<void>): unknown {
    const handle = new Inbox(pool, { ...NAMES, consumer }).handler(() => {
      started.push(`${consumer} ${tenant_id}`);
      return end;
    });
    return handle({ ...fresh(), tenant_id } as never, undefined as never);
  }
  const slow = [call('stock', 'a', first.opened), call('stock', 'a', second.opened)];
  await until(() => started.length === 2);
  const waiting = [call('stock', 'a'), call('stock', 'a'), call('stock', 'b'), call('mail', 'a')];
  first.open();
  await Promise.all(waiting).finally(second.open);
  await Promise.all(slow);
  assert.deepEqual(started.slice(2), ['stock b', 'mail a', 'stock a', 'stock a']);
});

test("an effect's own ROLLBACK or COMMIT fails the call, and stores nothing", async (t) => {
  const { pool, inbox, stored } = await scene(t);
  const endsWith = (ending: string) => inbox.process(fresh(), async (tx) => void (await tx.query(ending)));
  for (const committed of [1, 2]) {
    for (const ending of ['ROLLBACK', 'ROLLBACK; BEGIN'])
      await assert.rejects(endsWith(ending), { code: 'TRANSACTION_ABORTED', message: /rolled back/ });
    await assert.rejects(endsWith('COMMIT'), { code: 'ARGUMENT_INVALID', message: /must not commit its tx/ });
    assert.equal((await endsWith('SELECT')).outcome, 'new');
    assert.deepEqual(await stored(), [committed, 0]);
    const client = await pool.connect(); // a wrapped client takes the path of the ORMs
    client.query = client.query.bind(client);
    client.release();
  }
});

const raise = (sqlstate: string): string => `BEGIN RAISE SQLSTATE '${sqlstate}'; END`;

for (const kind of ['inbox', 'atomic'])
  test(`an ${kind} handler that loses a race for a row is repeated without an attempt`, async (t) => {
    const { bus, store } = await scene(t);
    const pool = new Pool({ connectionString: store, max: 5 }).on('error', ignore);
    t.after(() => pool.end());
    await pool.query(INSERT);
    const attempts: number[] = [];
    const racing = gate();
    const effect = async (tx: Pick<Pool, 'query'>, _: unknown, { attempt }: { attempt: number }): Promise<void> => {
      const [{ n }] = (await tx.query('SELECT n FROM effect')).rows;
      if (attempts.push(attempt) === 2) racing.open();
      await racing.opened;
      await tx.query('UPDATE effect SET n = $1', [n + 1]);
    };
    const isolationLevel = 'serializable';
    if (kind === 'inbox') {
      for (const n of range(20))
        await transaction(pool, (tx) => outbox.enqueue(tx, { ...ORDER, aggregate_key: `${n}` }));
      const stock = new Inbox(pool, { ...NAMES, isolationLevel }).handler(effect);
      await outbox.startRelay(bus, { handlers: { stock }, once: true }).done;
      assert.deepEqual(await sql(store, 'SELECT FROM shop.outbox_attempt'), []);
    } else {
      for (const n of range(20)) await publish(bus, 'a', n);
      const handler = atomicHandler(pool, effect, { isolationLevel });
      await bus.consume({
        colonia: 'stock',
        tipos: ['a'],
        from: 'start',
        guarantee: 'atomic',
        concurrency: 4,
        orderBy: 'none',
        handler,
      });
      await settled(bus);
    }
    assert.deepEqual(await sql(store, 'SELECT n FROM effect'), [{ n: 21 }]);
    assert.ok(attempts.length > 20 && attempts.every((attempt) => attempt === 1));
  });

test('an atomic handler whose commit loses a race moves its cursor in the repeat', async (t) => {
  const { bus, store, pool } = await scene(t);
  await pool.query(`CREATE FUNCTION lose() RETURNS trigger LANGUAGE plpgsql AS $$ ${raise('40001')} $$;
    CREATE CONSTRAINT TRIGGER lose AFTER INSERT ON effect INITIALLY DEFERRED FOR EACH ROW WHEN (NEW.n = 1) EXECUTE FUNCTION lose()`);
  let calls = 0;
  const handler = atomicHandler(pool, (tx) => tx.query('INSERT INTO effect VALUES ($1)', [++calls]));
  await bus.consume({ colonia: 'stock', tipos: ['a'], guarantee: 'atomic', handler });
  await publish(bus, 'a', 1);
  await settled(bus);
  assert.deepEqual([await sql(store, 'SELECT n FROM effect'), await bus.listDeadLetters()], [[{ n: 2 }], []]);
});
