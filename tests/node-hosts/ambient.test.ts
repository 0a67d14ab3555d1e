// The guide's recipes for nestjs-cls and typeorm-transactional, with a runner and with the plain client.
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { test } from 'node:test';
import { ClsPluginTransactional, Propagation, TransactionHost, Transactional } from '@nestjs-cls/transactional';
import { TransactionalAdapterPrisma } from '@nestjs-cls/transactional-adapter-prisma';
import { TransactionalAdapterTypeOrm } from '@nestjs-cls/transactional-adapter-typeorm';
import { NestFactory } from '@nestjs/core';
import { ClsModule } from 'nestjs-cls';
import { EventBusModule } from 'trilha/nestjs';
import { Inbox, type TransactionRunner, afterCommit, allowSeparateCommit, transaction } from 'trilha/outbox';
import * as patching from 'typeorm-transactional';
import { INBOX, STORES, Shop, ignore, keepsWorkTogether, message, received, undo } from './shop.ts';

interface Ambient {
  db: object;
  runner: TransactionRunner;
  /** Writes as a repository does, without a tx. */
  save(note: string): Promise<unknown>;
  /** Runs `work` in a method with the library's decorator. */
  transactional(work: () => Promise<unknown>): Promise<unknown>;
}

const EVENT = { tipo: 'placed', origem: 'shop', payload: {} };

/** Starts an application whose one service has a method with `decorator`. With an `adapter`, it uses nestjs-cls. */
async function start(
  shop: Shop,
  db: object,
  decorator: MethodDecorator,
  adapter?: object,
): Promise<Omit<Ambient, 'save'>> {
  class Service {
    run(work: () => Promise<unknown>): Promise<unknown> {
      return work();
    }
  }
  const descriptor = Object.getOwnPropertyDescriptor(Service.prototype, 'run');
  decorator(Service.prototype, 'run', descriptor);
  Object.defineProperty(Service.prototype, 'run', descriptor);
  const database = { module: class Database {}, providers: [{ provide: 'db', useFactory: () => db }], exports: ['db'] };
  const imports = [EventBusModule.forRoot(shop.options), database];
  if (adapter)
    imports.push(
      ClsModule.forRoot({ global: true, plugins: [new ClsPluginTransactional({ imports: [database], adapter })] }),
    );
  const app = await NestFactory.createApplicationContext(
    { module: class App {}, imports, providers: [Service] },
    { logger: false, abortOnError: false },
  );
  shop.atEnd(() => app.close());
  return { db, runner: adapter && app.get(TransactionHost), transactional: (work) => app.get(Service).run(work) };
}

const LIBRARIES: Record<string, (shop: Shop) => Promise<Ambient>> = {
  async 'nestjs-cls with Prisma'(shop) {
    const adapter = new TransactionalAdapterPrisma({ prismaInjectionToken: 'db' });
    const app = await start(shop, shop.prisma(), Transactional(), adapter);
    return { ...app, save: (note) => app.runner.tx.effect.create({ data: { note } }) };
  },
  async 'nestjs-cls with TypeORM'(shop) {
    const adapter = new TransactionalAdapterTypeOrm({ dataSourceToken: 'db' });
    const app = await start(shop, await shop.typeorm(), Transactional(), adapter);
    return { ...app, save: (note) => app.runner.tx.save('effect', { note }) };
  },
  async 'typeorm-transactional'(shop) {
    patching.initializeTransactionalContext();
    const db = patching.addTransactionalDataSource(await shop.typeorm());
    shop.atEnd(() => patching.deleteDataSourceByName('default'));
    const repository = db.getRepository('effect');
    const runner = {
      get tx() {
        return db.manager;
      },
      withTransaction: patching.runInTransaction,
    };
    return { ...(await start(shop, db, patching.Transactional())), runner, save: (note) => repository.save({ note }) };
  },
};

for (const [name, open] of Object.entries(LIBRARIES)) {
  for (const store of STORES)
    test(`${store}: a runner of ${name} begins and joins ambient transactions`, async (t) => {
      const shop = await Shop.open(t, store);
      const { runner, save, transactional } = await open(shop);
      await keepsWorkTogether(shop, runner, (_, note) => transactional(() => save(note)));

      const place = async (): Promise<void> => {
        await save('joined');
        await shop.outbox.enqueue(runner.tx, message('joined'));
        await transaction(runner, (tx) => shop.outbox.enqueue(tx, message('joined')));
      };
      await assert.rejects(
        transactional(() => place().then(undo)),
        /undone/,
      );
      const caught = () => transaction(runner, (tx) => shop.outbox.enqueue(tx, message('k', 'unrouted')).catch(ignore));
      await assert.rejects(
        transactional(() => place().then(caught)),
        { code: 'TRANSACTION_ABORTED' },
      );
      await Promise.all(Array.from({ length: 12 }, () => transactional(place)));
      await shop.has('joined', 12, 24);

      await transactional(() => shop.outbox.publish(EVENT));
      // On SQLite, Trilha runs the ORM's own transactions.
      const withCallback = transactional(() => transaction(runner, (tx) => afterCommit(tx, ignore)));
      await (shop.file ? withCallback : assert.rejects(withCallback, /does not report its commit/));
      await assert.rejects(shop.outbox.enqueue(runner.tx, message('k')), { code: 'NOT_IN_TRANSACTION' });
      await assert.rejects(shop.outbox.enqueue(runner, message('k')), /runner's tx/);
      await assert.rejects(transaction(runner, ignore, { timeoutMs: 1000 }), /runner begins/);
    });

  for (const store of STORES)
    test(`${store}: a joined transaction or an effect that fails cannot be committed by ${name}`, async (t) => {
      const shop = await Shop.open(t, store);
      const { runner, save, transactional } = await open(shop);
      const caught = () =>
        assert.rejects(
          transaction(runner, () => save('half').then(undo)),
          /undone/,
        );
      const aborted = { code: 'TRANSACTION_ABORTED', message: /had joined/ };
      await transaction(runner, caught);
      await (shop.file ? transactional(caught) : assert.rejects(transactional(caught), aborted));
      const processed = transactional(() => new Inbox(runner, INBOX).process(received('m'), undo).catch(ignore));
      await (shop.file ? processed : assert.rejects(processed, aborted));
      const accept = (effect: () => unknown) => new Inbox(runner, INBOX).accept(runner.tx, received('m'), effect);
      await assert.rejects(
        transactional(() => accept(() => save('half').then(undo)).catch(ignore)),
        { code: 'TRANSACTION_ABORTED', message: /as handled/ },
      );
      await transactional(() => accept(() => save('next')));
      await shop.has('half', 0, 0);
      await shop.has('next', 1, 0);
    });

  for (const store of STORES)
    test(`${store}: the plain client joins a transaction of ${name}, and the other way round`, async (t) => {
      const shop = await Shop.open(t, store);
      const { db, runner, save, transactional } = await open(shop);
      const plain = (note: string) =>
        db.effect?.create({ data: { note } }) ?? db.getRepository('effect').save({ note });
      const work = async (): Promise<void> => {
        await Promise.all([save('both'), plain('both')]);
        await shop.outbox.enqueue(message('both'));
      };
      const nestings = [
        (end: () => void) => transactional(() => transaction(db, work).then(end)),
        (end: () => void) => transaction(db, () => transactional(work).then(end)),
        (end: () => void) => transaction(db, () => transaction(runner, work).then(end)),
        (end: () => void) => transaction(db, () => transactional(() => transaction(db, work)).then(end)),
      ];
      for (const nesting of nestings) {
        await assert.rejects(nesting(undo), /undone/);
        await Promise.all(Array.from({ length: 12 }, () => nesting(ignore)));
      }
      await transaction(db, () => transactional(() => work().then(undo)).catch(ignore));
      await shop.has('both', 96, 48);
      assert.deepEqual(shop.logged, []);
    });

  test(`a second client, allowSeparateCommit() and RequiresNew leave a transaction of ${name}`, async (t) => {
    const shop = await Shop.open(t, 'postgresql');
    const { db, runner, save, transactional } = await open(shop);
    const unrelated = await shop.typeorm();
    const enqueue = (client: object) => transaction(client, () => shop.outbox.enqueue(message('kept')));
    const requiresNew = (work: () => Promise<unknown>) =>
      runner instanceof TransactionHost
        ? runner.withTransaction(Propagation.RequiresNew, work)
        : patching.runInTransaction(work, { propagation: patching.Propagation.REQUIRES_NEW });
    const work = async (): Promise<void> => {
      await enqueue(unrelated);
      await allowSeparateCommit(() => save('kept').then(() => enqueue(db)));
      await requiresNew(() => save('kept').then(() => enqueue(db)));
      await save('kept').then(undo);
    };
    await assert.rejects(transactional(work), /undone/);
    await assert.rejects(transaction(runner, work), /undone/);
    await shop.has('kept', 4, 6);
  });

  test(`a publish in a transaction of ${name} is refused, and the subscriber of an accepted one leaves it`, async (t) => {
    const shop = await Shop.open(t, 'postgresql');
    const { save, transactional } = await open(shop);
    const { bus } = shop;
    await assert.rejects(
      transactional(() => bus.publish(EVENT)),
      { code: 'PUBLISH_IN_TRANSACTION' },
    );
    let late: Promise<unknown> | undefined;
    const committed = Promise.withResolvers();
    await transactional(async () => void (late = committed.promise.then(() => bus.publish(EVENT))));
    committed.resolve();
    await late;

    const saved = new EventEmitter();
    bus.subscribe('placed', 'c', () => save('subscriber').then(() => saved.emit('row')));
    const rollBackAround = (publish: () => unknown) =>
      assert.rejects(
        transactional(() => Promise.all([once(saved, 'row'), publish()]).then(undo)),
        /undone/,
      );
    await rollBackAround(() => allowSeparateCommit(() => bus.publish(EVENT)));
    const mail = ({ message_id }) => rollBackAround(() => bus.publish({ ...EVENT, event_id: message_id }));
    await bus.installOutbox({ schema: 'shop', routes: { paid: 'mail' } });
    await transaction(shop.pool, (tx) => shop.outbox.enqueue(tx, message('k', 'paid')));
    await bus.startRelay({ schema: 'shop', handlers: { mail }, once: true }).done;
    await shop.has('subscriber', 2, 0);
    assert.equal((await bus.replay(0)).length, 3);
  });
}

test("a message follows its row in each of nestjs-cls's propagation modes", async (t) => {
  const shop = await Shop.open(t, 'postgresql');
  const { runner, save, transactional } = await LIBRARIES['nestjs-cls with TypeORM'](shop);
  const place = (mode: Propagation, key: string, end: () => void) =>
    runner.withTransaction(mode, () =>
      transaction(runner, (tx) =>
        save(key)
          .then(() => shop.outbox.enqueue(tx, message(key)))
          .then(end),
      ),
    );
  for (const mode of Object.values(Propagation).filter((each) => each !== Propagation.Never)) {
    const separate = mode === Propagation.RequiresNew || mode === Propagation.NotSupported;
    await assert.rejects(
      transactional(() => place(mode, mode, ignore).then(undo)),
      /undone/,
    );
    await shop.has(mode, Number(separate), Number(separate));
    const caught = transactional(() => place(mode, 'failed', undo).catch(ignore));
    await (separate || mode === Propagation.Nested ? caught : assert.rejects(caught, { code: 'TRANSACTION_ABORTED' }));
    await shop.has('failed', 0, 0);
  }
});

for (const store of STORES)
  test(`${store}: the hooks of typeorm-transactional wait for the transaction around their method`, async (t) => {
    const shop = await Shop.open(t, store);
    const { db, transactional } = await LIBRARIES['typeorm-transactional'](shop);
    async function hooksOf(around: (method: () => Promise<unknown>) => Promise<unknown>): Promise<string[]> {
      const [seen, { promise, resolve }] = [[] as string[], Promise.withResolvers()];
      const method = () =>
        transactional(async () => {
          patching.runOnTransactionCommit(() => seen.push('commit'));
          patching.runOnTransactionRollback(() => seen.push('rollback'));
          patching.runOnTransactionComplete(resolve);
        }).then(() => new Promise(setImmediate));
      await transaction(db, () => around(method).finally(() => seen.push('work'))).catch(ignore);
      await promise;
      return seen;
    }
    assert.deepEqual(await hooksOf((method) => method()), ['work', 'commit']);
    assert.deepEqual(await hooksOf((method) => method().then(undo)), ['work', 'rollback']);
    assert.deepEqual(await hooksOf((method) => transaction(db, () => method().then(undo)).catch(ignore)), [
      'work',
      'rollback',
    ]);
  });
