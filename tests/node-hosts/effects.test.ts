// What the effects of handlers and transactions may return, how long they may take, and what joins them.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { PrismaPg } from '@prisma/adapter-pg';
import { defer } from 'rxjs';
import { Inbox, afterCommit, allowSeparateCommit, atomicHandler, transaction } from 'trilha/outbox';
import { waitForOutbox } from 'trilha/testing';
import { PrismaClient } from './generated-postgresql/client.ts';
import { CLIENTS } from './orms.ts';
import { INBOX, STORES, Shop, message, received, undo } from './shop.ts';

const EVENT = { tipo: 'placed', origem: 'shop', payload: {} };

async function deliver(shop: Shop, db: object, handlers: object, options: object = {}): Promise<void> {
  const type = randomUUID();
  await shop.bus.installOutbox({ schema: 'shop', routes: { [type]: Object.keys(handlers) } });
  const relay = shop.outbox.startRelay(shop.bus, { handlers, initialBackoffMs: 1, maxAttempts: 2, ...options });
  await transaction(db, (tx) => shop.outbox.enqueue(tx, message('k', type)));
  await waitForOutbox(shop.bus, 60_000);
  await relay.stop();
}

async function warnings(shop: Shop): Promise<string[]> {
  const { status, warnings = [] } = await shop.bus.health(60_000);
  assert.equal(status, 'up');
  return warnings.filter(({ check }) => check === 'application').map(({ kind, text }) => `${kind}: ${text}`);
}

for (const [name, open] of Object.entries(CLIENTS)) {
  test(`effects: the client of ${name} joins each kind of handler, but not a subscriber`, async (t) => {
    const shop = await Shop.open(t, 'postgresql');
    const { db, write, own } = await open(shop);
    const inbox = new Inbox(db, INBOX);
    shop.bus.subscribe('placed', 'subscriber', () => write(db, 'kept'));
    const publishing = transaction(db, async () => {
      await allowSeparateCommit(() => own((second) => write(second, 'kept')));
      await allowSeparateCommit(() => shop.bus.publish(EVENT));
      await shop.bus.waitForDeliveries(60_000).then(undo);
    });
    await assert.rejects(publishing, /undone/);
    await shop.has('kept', 2, 0);

    const failingOnce = () => {
      let calls = 0;
      return async () => void (await write(db, 'once'), ++calls === 1 && undo());
    };
    const effect = failingOnce();
    await deliver(shop, db, { billing: inbox.handler(failingOnce()) });
    await deliver(shop, db, { billing: (envelope) => own((tx) => inbox.accept(tx, envelope, effect)) });
    const handler = atomicHandler(db, failingOnce());
    await shop.bus.consume({ colonia: 'stock', tipos: ['placed'], guarantee: 'atomic', handler });
    await shop.bus.publish(EVENT);
    await shop.bus.waitForDeliveries(60_000);
    await shop.has('once', 2, 0);
    assert.deepEqual(await warnings(shop), []);
  });

  for (const store of STORES)
    test(`effects: ${store}: the lazy work that an effect of ${name} returns commits with it`, async (t) => {
      const shop = await Shop.open(t, store);
      const { db, write } = await open(shop);
      const inbox = new Inbox(db, INBOX);
      const list = (tx) => [write(tx, 'lazy'), [write(tx, 'lazy')]];
      const cold = (tx) => defer(async () => (await write(tx, 'lazy'), 7));
      for (const effect of [list, cold]) await deliver(shop, db, { billing: inbox.handler(effect) });
      for (const outcome of ['new', 'duplicate'])
        assert.deepEqual(await inbox.process(received('a'), cold), { outcome, result: 7 });
      await transaction(db, (tx) => inbox.accept(tx, received('b'), () => cold(tx)));
      await Promise.all((await transaction(db, list)).flat());
      await transaction(db, (tx) => afterCommit(tx, () => cold(db)));
      await assert.rejects(inbox.handler((tx) => [cold(tx), defer(undo)])(received('c')), /undone/);
      await shop.has('lazy', 8, 0);
      if (shop.file) {
        await assert.rejects(
          transaction(db, async () => undo(await write(db, 'joined'))),
          /undone/,
        );
        await shop.has('joined', 0, 0);
      } else {
        await shop.bus.consume({
          colonia: 'c',
          tipos: ['placed'],
          guarantee: 'atomic',
          handler: atomicHandler(db, list),
        });
        await shop.bus.publish(EVENT);
        await shop.bus.waitForDeliveries(60_000);
        await shop.has('lazy', 10, 0);
      }
      assert.deepEqual(await warnings(shop), []);
      await assert.rejects(transaction(db, cold), /await lastValueFrom/);
    });
}

test("effects: Prisma's transaction lasts as long as its handler may, or as its options say", async (t) => {
  const shop = await Shop.open(t, 'postgresql');
  const connect = (timeout?: number) => {
    const adapter = new PrismaPg({ connectionString: shop.url });
    const client = new PrismaClient({ adapter, transactionOptions: { maxWait: 60_000, timeout } });
    shop.atEnd(() => client.$disconnect());
    return client;
  };
  const db = connect();
  const slow = (note: string) => (tx) => sleep(5500).then(() => tx.effect.create({ data: { note } }));
  const once = (client: object, consumer: string, note: string, options = {}) =>
    new Inbox(client, { ...INBOX, consumer, ...options }).handler(slow(note));
  const runner = {
    tx: db,
    withTransaction: (work) => db.$transaction((tx) => work((runner.tx = tx)).finally(() => (runner.tx = db))),
  };
  const handler = atomicHandler(db, slow('slow'));
  await shop.bus.consume({ colonia: 'c', tipos: ['placed'], guarantee: 'atomic', timeoutMs: 0, handler });
  await shop.bus.publish(EVENT);
  const handlers = {
    inbox: once(db, 'inbox', 'slow'),
    runner: once(runner, 'runner', 'slow'),
    plain: () => transaction(db, slow('slow')),
    // Past its time limit a call is not repeated, so it must not lose a race with the other lanes' settlements.
    longer: once(connect(60_000), 'longer', 'slow', { isolationLevel: 'read committed' }),
    own: once(db, 'own', 'cut', { timeoutMs: 1000 }),
  };
  await Promise.all([
    deliver(shop, shop.pool, handlers, { timeoutsMs: { longer: 5000 }, maxAttempts: 1 }),
    assert.rejects(transaction(db, slow('cut'))),
  ]);
  await shop.has('slow', 5, 0);
  await shop.has('cut', 0, 0);
});
