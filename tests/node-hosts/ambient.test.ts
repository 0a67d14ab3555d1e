// The guide's recipes for nestjs-cls and typeorm-transactional, and the mistakes beside them.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ClsPluginTransactional, TransactionHost, Transactional } from '@nestjs-cls/transactional';
import { TransactionalAdapterPrisma } from '@nestjs-cls/transactional-adapter-prisma';
import { TransactionalAdapterTypeOrm } from '@nestjs-cls/transactional-adapter-typeorm';
import { NestFactory } from '@nestjs/core';
import { ClsModule } from 'nestjs-cls';
import { openBus } from 'trilha';
import { EventBusModule } from 'trilha/nestjs';
import { Inbox, type TransactionRunner, afterCommit, transaction } from 'trilha/outbox';
import * as patching from 'typeorm-transactional';
import { INBOX, STORES, Shop, faultsOf, ignore, keepsWorkTogether, message, received, undo } from './shop.ts';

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
      const request = shop.file ? () => transaction(runner, () => transactional(place)) : () => transactional(place);
      await Promise.all(Array.from({ length: 12 }, request));
      await shop.has('joined', 12, 24);

      const published = transactional(() => shop.outbox.publish(runner.tx, EVENT));
      await (shop.file ? assert.rejects(published, /call outbox.enqueue\(\)/) : published);
      await assert.rejects(
        transactional(() => transaction(runner, (tx) => afterCommit(tx, undo))),
        /does not report its commit/,
      );
      await assert.rejects(
        transactional(() => new Inbox(runner, INBOX).process(received('n'), undo)),
        /of its own/,
      );
      await assert.rejects(shop.outbox.enqueue(runner.tx, message('k')), { code: 'NOT_IN_TRANSACTION' });
      await assert.rejects(shop.outbox.enqueue(runner, message('k')), /runner's tx/);
      await assert.rejects(transaction(runner, ignore, { isolationLevel: 'serializable' }), /runner begins/);
    });

  test(`a transaction that bypasses ${name} goes on, and shows in the log and in health`, async (t) => {
    const shop = await Shop.open(t, 'postgresql');
    const { db, transactional } = await open(shop);
    const enqueue = (client: object) => transaction(client, (tx) => shop.outbox.enqueue(tx, message('k')));
    const unrelated = await shop.typeorm();
    await transactional(() => enqueue(unrelated));
    assert.deepEqual(shop.logged, []);
    for (let i = 0; i < 2; i++) await transactional(() => enqueue(db)).then(() => enqueue(db));
    await shop.has('k', 0, 5);
    assert.deepEqual(shop.logged, ['transaction.not_joined', 'transaction.not_ambient']);
    assert.deepEqual(await faultsOf(shop.bus), [['transaction.not_joined'], ['transaction.not_ambient']]);
  });

  test(`a subscriber leaves its publisher's transaction of ${name}, or gets a warning`, async (t) => {
    const shop = await Shop.open(t, 'postgresql');
    const { save, transactional } = await open(shop);
    for (const [inheritContext, rows, warnings] of [
      [undefined, 0, ['subscriber.in_transaction']],
      [false, 1, []],
    ]) {
      const bus = await openBus({ ...shop.options, inheritContext });
      shop.atEnd(() => bus.close());
      bus.subscribe('placed', 'c', () => save('subscriber'));
      await assert.rejects(
        transactional(() =>
          bus
            .publish(EVENT)
            .then(() => bus.waitForDeliveries(60_000))
            .then(undo),
        ),
        /undone/,
      );
      await shop.has('subscriber', rows, 0);
      assert.deepEqual(await faultsOf(bus), [[], warnings]);
    }
  });
}
