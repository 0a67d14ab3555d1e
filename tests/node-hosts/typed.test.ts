// The shop of typed/ with every client, compiled as applications compile it.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { before, describe, test } from 'node:test';
import { NestFactory } from '@nestjs/core';
import { EventBusModule, EventBusService } from 'trilha/nestjs';
import { Handle, Inbox, Message, Outbox, OutboxModule, transaction } from 'trilha/outbox/nestjs';
import { waitForOutbox } from 'trilha/testing';
import { CLIENTS } from './orms.ts';
import { STORES, Shop, ignore } from './shop.ts';

const COMPILER = `--strict --skipLibCheck --target es2023 --types node --module nodenext --declaration --isolatedModules --experimentalDecorators --emitDecoratorMetadata --rootDir typed`;

for (const type of ['module', 'commonjs'])
  describe(`the typed shop as ${type}`, () => {
    let trade;
    before(async () => {
      writeFileSync('typed/package.json', JSON.stringify({ type }));
      // In CommonJS, the mistakes would only be checked a second time.
      const options = `${COMPILER} --outDir typed-${type} typed/${type === 'module' ? 'refusals' : 'shop'}.ts`;
      const { status, stdout } = spawnSync('../node_modules/.bin/tsc', options.split(' '), { encoding: 'utf8' });
      assert.equal(status, 0, stdout);
      writeFileSync(`typed-${type}/package.json`, JSON.stringify({ type }));
      const file = `./typed-${type}/shop.js`;
      ({ trade } = type === 'module' ? await import(file) : createRequire(import.meta.url)(file));
    });

    for (const store of STORES)
      for (const [name, cls] of [
        ...Object.keys(CLIENTS).map((each) => [each]),
        ['TypeORM', 'TypeORM'],
        ['Prisma', 'Prisma'],
      ])
        test(`${store}: it trades with ${name}${cls ? ' under nestjs-cls' : ''}`, async (t) => {
          const shop = await Shop.open(t, store);
          const { db, write } = await CLIENTS[name](shop);
          const options = { store: shop.url, schema: 'shop', logger: ignore, relay: { initialBackoffMs: 1 } };
          assert.deepEqual(await trade(options, db, write, cls), [
            'to1 invoice.issued number',
            'to2 invoice.issued number',
            'to2 invoice.overdue none',
          ]);
          for (const [note, rows] of [
            ['order', 2],
            ['invoice', 2],
            ['shipment', cls ? 1 : 0],
          ])
            await shop.has(note, rows, 0);
          assert.deepEqual(shop.logged, []);
        });
  });

test('a typed message and its method send the statements of an enqueue and an inbox, and no others', async (t) => {
  const Paid = Message('paid', { aggregate: 'order', key: 'id' });
  const effect = (tx) => tx.insert('effect', { note: 'paid' });
  class Billing {
    settle(_message, tx) {
      return effect(tx);
    }
  }
  Handle(Paid, 'billing')(Billing.prototype, 'settle', Object.getOwnPropertyDescriptor(Billing.prototype, 'settle'));
  async function statementsOf(form: (store: string, db: object) => object): Promise<string[]> {
    const shop = await Shop.open(t, 'postgresql');
    const db = await shop.typeorm();
    const { imports, providers = [] } = form(shop.url, db);
    const root = { module: class App {}, imports, providers: [...providers, { provide: 'db', useFactory: () => db }] };
    const app = await NestFactory.createApplicationContext(root, { logger: false, abortOnError: false });
    shop.atEnd(() => app.close());
    await transaction(db, () => undefined); // a client's first use also tries whether it joins
    const statements: string[] = [];
    db.subscribers.push({ beforeQuery: ({ query }) => void statements.push(query) });
    await transaction(db, (tx) => app.get(Outbox).enqueue(tx, new Paid({ id: 1 })));
    await waitForOutbox(app.get(EventBusService), 60_000);
    return statements;
  }
  const typed = await statementsOf((store) => ({
    imports: [OutboxModule.forRoot({ store, schema: 'shop', client: 'db' })],
    providers: [Billing],
  }));
  const untyped = await statementsOf((store, db) => {
    const handlers = { billing: new Inbox(db, { schema: 'shop', consumer: 'billing' }).handler(effect) };
    const options = { schema: 'shop', origin: 'app', install: { routes: { paid: 'billing' } }, relay: { handlers } };
    return { imports: [EventBusModule.forRoot({ store, eventLog: false }), OutboxModule.register(options)] };
  });
  assert.deepEqual(typed, untyped);
  // The enqueue's check travels with COMMIT, below the ORM.
  assert.deepEqual(
    typed.map((statement) => /START|COMMIT|enqueue|inbox|effect/.exec(statement)?.[0] ?? statement),
    ['START', 'enqueue', 'COMMIT', 'START', 'inbox', 'effect', 'COMMIT'],
  );
});
