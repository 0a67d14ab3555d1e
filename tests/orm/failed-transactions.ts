// A transaction whose ROLLBACK times out, or whose connection is cut, commits nothing.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { describe, test } from 'node:test';
import { drizzle } from 'drizzle-orm/node-postgres';
import { Client, type Pool } from 'pg';
import { Inbox, type Outbox, transaction } from 'trilha/outbox';
import { LIBRARIES } from './libraries.js';
import { QUERY_LIBRARIES } from './query-functions.js';

type Work = (tx: object) => Promise<unknown>;

const ignore = (): void => undefined;
const withTimeout = (url: string): string => `${url}${url.includes('?') ? '&' : '?'}query_timeout=1500`;

/** `site` returns a database that has the outbox `shop` and the table `effect`. */
export function describeFailedTransactions(outbox: Outbox, site: () => { url: string; pool: Pool }): void {
  const stored = async (key: string): Promise<number[]> =>
    (await site().pool.query('SELECT n FROM effect WHERE note = $1 ORDER BY n', [key])).rows.map(({ n }) => n);

  /** While `work` runs, an insert of (key, -1) waits for an uncommitted duplicate. */
  async function whileBlocked(key: string, work: () => Promise<unknown>): Promise<void> {
    const blocker = new Client(site().url);
    await blocker.connect();
    try {
      await blocker.query(`BEGIN; INSERT INTO effect VALUES ('${key}', -1)`);
      await work();
    } finally {
      await blocker.end();
    }
  }

  describe('a failed transaction', { concurrency: 6 }, () => {
    for (const [name, open] of Object.entries(LIBRARIES)) {
      for (const kind of ['inbox', 'own', 'savepoint'] as const)
        test(`${name}, ${kind}: after a query timeout, nothing commits with the next one`, async (t) => {
          const lib = await open(withTimeout(site().url));
          t.after(() => lib.close());
          const key = randomUUID();
          const inbox = new Inbox(lib.db, { schema: 'shop', consumer: 'bank' });
          const message = { message_type: 'kept', aggregate_type: 'order', aggregate_key: key, payload: {} };
          const run = {
            inbox: (work: Work) => inbox.process({ message_id: key, body: '' }, async (tx) => void (await work(tx))),
            own: (work: Work) => lib.own((tx) => outbox.enqueue(tx, message).then(() => work(tx))),
            savepoint: (work: Work) => transaction(lib.db, (tx) => lib.nested(tx, work).catch(ignore)),
          }[kind];
          await whileBlocked(key, () =>
            assert.rejects(run((tx) => lib.insert(tx, key, '1').then(() => lib.insert(tx, key, '-1')))),
          );
          await run((tx) => lib.insert(tx, key, '2'));
          assert.deepEqual(await stored(key), [2]);
        });

      test(`${name}: a handler that loses a race is repeated`, async (t) => {
        const lib = await open(site().url);
        t.after(() => lib.close());
        const key = randomUUID();
        const inbox = new Inbox(lib.db, { schema: 'shop', consumer: 'bank', isolationLevel: 'repeatable read' });
        const message = { message_type: 'kept', aggregate_type: 'order', aggregate_key: key, payload: {} };
        let calls = 0;
        const handler = inbox.handler(async (tx) => {
          await lib.insert(tx, key, `${++calls}`);
          if (calls === 1) await transaction(site().pool, (rival) => outbox.enqueue(rival, message));
          await outbox.enqueue(tx, message);
        });
        await handler({ message_id: key, body: '' } as never, {} as never);
        assert.deepEqual(await stored(key), [2]);
      });

      test(`${name}: a cut connection fails only its transaction, with the work's own error`, async (t) => {
        const key = randomUUID();
        const lib = await open(`${withTimeout(site().url)}&application_name=${key}`);
        t.after(() => lib.close());
        const cut = 'SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE application_name = $1';
        const failing = transaction(lib.db, async (tx) => {
          await lib.insert(tx, key, '1');
          await site().pool.query(cut, [key]);
          await assert.rejects(lib.insert(tx, key, '1'));
          throw new RangeError();
        });
        await assert.rejects(failing, RangeError);
        await transaction(lib.db, (tx) => lib.insert(tx, key, '2'));
        assert.deepEqual(await stored(key), [2]);
      });
    }

    for (const [name, open] of Object.entries(QUERY_LIBRARIES))
      test(`${name}, query function: after a query timeout, nothing commits with the next one`, async (t) => {
        const lib = await open(withTimeout(site().url));
        t.after(() => lib.close());
        const key = randomUUID();
        const inbox = new Inbox({}, { schema: 'shop', consumer: 'bank' });
        const insert = (...numbers: number[]) =>
          lib.transaction((query) =>
            inbox.accept(query, { message_id: key, body: '' }, async () => {
              for (const n of numbers) await query(`INSERT INTO effect VALUES ($1, ${n})`, [key]);
            }),
          );
        await whileBlocked(key, () => assert.rejects(insert(1, -1)));
        await insert(2);
        assert.deepEqual(await stored(key), [2]);
      });

    for (const name of ['pg', 'drizzle'])
      test(`${name}: a single Client rolls back late, and stays usable`, async (t) => {
        const client = new Client(withTimeout(site().url));
        await client.connect();
        t.after(() => client.end());
        const db: object = name === 'pg' ? client : drizzle(client);
        const key = randomUUID();
        const insert = (n: number) => client.query('INSERT INTO effect VALUES ($1, $2)', [key, n]);
        await whileBlocked(key, () => assert.rejects(transaction(db, () => insert(1).then(() => insert(-1)))));
        await transaction(db, () => insert(2));
        assert.deepEqual(await stored(key), [2]);
      });
  });
}
