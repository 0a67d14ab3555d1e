// The cases of joining that hold for every client, on both stores.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import { Inbox, type Outbox, type OutboxMessage, afterCommit, allowSeparateCommit, transaction } from 'trilha/outbox';

export interface Site {
  db: object;
  outbox: Outbox;
  /** The committed rows and messages of a key. */
  stored(key: string): Promise<number[]>;
  /** `on` is the client or a transaction. A second `unique` row of a key is a duplicate. */
  insert(on: object, key: string, unique?: boolean): Promise<unknown>;
  count(on: object, key: string): Promise<number>;
  /** The library's own transaction. */
  own(work: (tx: object) => Promise<unknown>): Promise<unknown>;
}

interface Abilities {
  /** transaction() may be called while another is open. */
  concurrent: boolean;
  oneConnection: boolean;
  /** The library's own transaction can await. */
  own: boolean;
  /** That transaction is a method that takes a callback. */
  callback: boolean;
  /** The library has none, so `own` is a nested transaction(), which rejects with its parent. */
  ownIsNested?: boolean;
}

export const ignore = (): void => undefined;
export const undo = (): never => assert.fail('undone');
export const message = (key: string, message_type = 'kept'): OutboxMessage => ({
  message_type,
  aggregate_type: 'order',
  aggregate_key: key,
  payload: {},
});

/** An ORM may wrap the error. */
export const failure =
  (code: string) =>
  (error: unknown): boolean => (assert.match(inspect(error), new RegExp(code)), true);

export function gate(): { open(): void; wait(): Promise<void> } {
  let open!: () => void;
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { open: () => open(), wait: () => opened };
}

export function testJoining(site: () => Site, abilities: Abilities): void {
  const it = (name: string, run: (site: Site, key: string) => Promise<void>): void =>
    void test(name, { timeout: 120_000 }, () => run(site(), randomUUID()));

  it('the client reads and writes in the open transaction', async ({ db, outbox, insert, count, stored }, key) => {
    const place = async (tx: object): Promise<void> => {
      await insert(tx, key);
      await insert(db, key);
      assert.deepEqual([await count(db, key), await count(tx, key)], [2, 2]);
      await outbox.enqueue(message(key));
      await outbox.enqueueDelayed(message(key), { delayMs: 1e6, key });
      assert.equal(await outbox.cancelDelayed(key), true);
    };
    await assert.rejects(
      transaction(db, (tx) => place(tx).then(undo)),
      /undone/,
    );
    assert.deepEqual(await stored(key), [0, 0]);
    await transaction(db, place);
    await assert.rejects(outbox.enqueue(message(key)), { code: 'NOT_IN_TRANSACTION', message: /transaction\(db/ });
    assert.deepEqual(await stored(key), [2, 1]);
  });

  it("a handler's services commit once, however often it fails", async ({ db, outbox, insert, own, stored }, key) => {
    let calls = 0;
    const handler = new Inbox(db, { schema: 'shop', consumer: 'joining' }).handler(async () => {
      await insert(db, key);
      if (abilities.own) await own((tx) => insert(tx, key));
      await transaction(db, () => outbox.enqueue(message(key)));
      if (++calls < 4) undo();
    });
    const deliver = async (): Promise<unknown> => await handler({ message_id: key, body: '' } as never, {} as never);
    for (let i = 0; i < 3; i++) await assert.rejects(deliver(), /undone/);
    await deliver().then(deliver);
    assert.deepEqual(await stored(key), [abilities.own ? 2 : 1, 1]);
  });

  it('a caught failure undoes only its own part', async ({ db, outbox, insert, own, stored }, key) => {
    const seen: string[] = [];
    const nested = (name: string, end: () => unknown) =>
      transaction(db, async (tx) => {
        await insert(db, key);
        await outbox.enqueue(message(key));
        await afterCommit(tx, () => seen.push(name));
        await end();
      });
    await transaction(db, async () => {
      await insert(db, key, true);
      await assert.rejects(insert(db, key, true));
      if (abilities.own) await assert.rejects(own((tx) => insert(tx, key).then(() => insert(tx, key, true))));
      const unrouted = () => outbox.enqueue(message(key, 'unrouted')).catch(ignore);
      await assert.rejects(nested('caught', unrouted), { code: 'TRANSACTION_ABORTED' });
      const all = await Promise.allSettled([
        nested('a', ignore),
        nested('b', undo),
        nested('c', () => nested('d', undo).catch(ignore)),
      ]);
      assert.deepEqual([all.map(({ status }) => status), seen], [['fulfilled', 'rejected', 'fulfilled'], []]);
    });
    assert.deepEqual(
      [await stored(key), seen],
      [
        [3, 2],
        ['a', 'c'],
      ],
    );
  });

  if (abilities.callback)
    it("what the callback of the ORM's own transaction writes is undone with it", async (site, key) => {
      const { db, outbox, insert, own, stored } = site;
      const service = (end: () => void) =>
        own(async (tx) => {
          await insert(db, key);
          await outbox.enqueue(message(key));
          await insert(tx, key);
          await insert(db, key).then(end);
        });
      await transaction(db, () => Promise.allSettled([service(undo), service(ignore), service(undo)]));
      assert.deepEqual(await stored(key), [3, 1]);
    });

  it('a branch that outlives a rollback writes nothing', async ({ db, outbox, insert, own, stored }, key) => {
    const ended = gate();
    const late: Promise<unknown>[] = [];
    const failing = transaction(db, async (tx) => {
      const steps = [
        () => insert(tx, key),
        () => insert(db, key),
        () => outbox.enqueue(tx, message(key)),
        () => outbox.enqueue(message(key)),
        () => transaction(db, (second) => insert(second, key)),
        ...(abilities.own ? [() => own((second) => insert(second, key))] : []),
      ];
      late.push(
        ended.wait().then(async () => {
          for (const step of steps) await assert.rejects(async () => await step(), String(step));
        }),
      );
      const busy = async (on: object): Promise<void> => {
        for (let i = 0; i < 20; i++) await insert(on, key);
      };
      late.push(busy(tx).catch(ignore), busy(db).catch(ignore));
      await insert(tx, key).then(undo);
    });
    await assert.rejects(failing, /undone/);
    // The next transaction has the same connection.
    await transaction(db, () => (ended.open(), Promise.all(late)));
    assert.deepEqual(await stored(key), [0, 0]);
  });

  it('a write that has started when the work throws is undone, and does not reject', async (site, key) => {
    const { db, insert, own, stored } = site;
    const unawaited: Promise<unknown>[] = [];
    const failing = transaction(db, () => {
      unawaited.push(insert(db, key));
      if (abilities.callback && !abilities.ownIsNested) unawaited.push(own((tx) => insert(tx, key)));
      undo();
    });
    await assert.rejects(failing, /undone/);
    await Promise.all(unawaited);
    assert.deepEqual(await stored(key), [0, 0]);
  });

  it("a nested transaction that outlasts its parent's work gets the parent's outcome", async (site, key) => {
    const { db, insert, stored } = site;
    const nested = (end: () => void = ignore) =>
      transaction(db, () =>
        sleep(1)
          .then(() => insert(db, key))
          .then(end),
      );
    let late!: Promise<unknown>;
    const failing = transaction(db, () => {
      late = nested();
      void nested(); // its rejection must not end the process
      undo();
    });
    await assert.rejects(failing, /undone/);
    await assert.rejects(late, failure('TRANSACTION_ABORTED|NOT_IN_TRANSACTION'));
    assert.deepEqual(await stored(key), [0, 0]);
    const order: string[] = [];
    await transaction(db, () => {
      late = Promise.all([nested().then(() => order.push('first resolved')), nested(() => order.push('second ran'))]);
    });
    await late;
    assert.deepEqual(
      [order, await stored(key)],
      [
        ['second ran', 'first resolved'],
        [2, 0],
      ],
    );
  });

  it('after the commit tx refuses, and the client is on its own', async ({ db, insert, stored }, key) => {
    const ended = gate();
    const late: Promise<unknown>[] = [];
    await transaction(db, async (tx) => {
      late.push(insert(db, key));
      late.push(assert.rejects(ended.wait().then(() => insert(tx, key))));
      late.push(ended.wait().then(() => insert(db, key)));
      late.push(ended.wait().then(() => transaction(db, () => insert(db, key))));
      await afterCommit(tx, () => insert(db, key));
    });
    ended.open();
    await Promise.all(late);
    assert.deepEqual(await stored(key), [4, 0]);
  });

  if (abilities.concurrent)
    it("with join: false, a shared queue's task of another request is not undone", async (site, key) => {
      const { db, outbox, insert, stored } = site;
      if ('getUnitOfWork' in db) return; // MikroORM follows the context itself
      const options = { join: false };
      if (!abilities.own) return await assert.rejects(transaction(db, ignore, options), /synchronous/);
      const place = (end: () => void) =>
        transaction(db, (tx) => insert(tx, key).then(() => outbox.enqueue(tx, message(key)).then(end)), options);
      await assert.rejects(place(undo), /undone/);
      await place(ignore);
      let queued!: Promise<unknown>;
      const failing = new Inbox(db, { schema: 'shop', consumer: 'apart', ...options }).process(
        { message_id: key, body: '' },
        async (tx) => {
          await insert(tx, key);
          await assert.rejects(outbox.enqueue(message(key)), /join: false, pass the tx/);
          queued = place(ignore);
          undo();
        },
      );
      await assert.rejects(failing, /undone/);
      await queued;
      assert.deepEqual(await stored(key), [2, 2]);
    });

  it("another request's write does not join", async ({ db, insert, stored }, key) => {
    const begun = gate();
    // A synchronous driver cannot wait, and refuses.
    const other = begun.wait().then(() => (abilities.own ? insert(db, key) : transaction(db, () => insert(db, key))));
    const failing = transaction(db, async () => {
      begun.open();
      for (let i = 0; i < 5; i++) await insert(db, key);
      undo();
    });
    await Promise.all([assert.rejects(failing, /undone/), other]);
    assert.deepEqual(await stored(key), [1, 0]);
  });

  if (abilities.concurrent)
    it('30 requests at once succeed, or fail alone', async ({ db, outbox, insert, count, stored }, key) => {
      const request = (_: unknown, i: number) =>
        transaction(db, async () => {
          await Promise.all([insert(db, key), insert(db, key), count(db, key)]);
          await outbox.enqueue(message(key));
          if (i % 3 === 0) undo();
        }).catch((error: Error) => assert.equal(error.message, 'undone'));
      await Promise.all(Array.from({ length: 30 }, request));
      assert.deepEqual(await stored(key), [40, 20]);
    });

  if (abilities.oneConnection)
    it('a separate commit that the transaction awaits is refused', async ({ db, insert, stored }, key) => {
      await assert.rejects(
        transaction(db, () => allowSeparateCommit(() => insert(db, key))),
        failure('TRANSACTION_DEADLOCK|allowSeparateCommit'),
      );
      let detached!: Promise<unknown>;
      const failing = transaction(db, () => {
        detached = allowSeparateCommit(() => transaction(db, () => insert(db, key)));
        undo();
      });
      await assert.rejects(failing, /undone/);
      await detached;
      assert.deepEqual(await stored(key), [1, 0]);
    });
}
