// NestJS applications that start in unusual ways, and the package's declarations.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { type DynamicModule, Scope } from '@nestjs/common';
import { LazyModuleLoader, NestFactory, REQUEST } from '@nestjs/core';
import { Consume, EventBusModule, EventBusOperatorModule, EventBusService, Subscribe } from 'trilha/nestjs';
import { Handle, Inbox, Message, OnOutboxMessage, Outbox, OutboxModule, transaction } from 'trilha/outbox/nestjs';
import { waitForOutbox } from 'trilha/testing';
import { INBOX, Shop, faultsOf, ignore, message, received } from './shop.ts';

const QUIET = { logger: false, abortOnError: false } as const;

function application(shop: Shop, calls: string[], outbox: object = {}): DynamicModule {
  class Billing {
    bill(): void {
      calls.push('billed');
    }
    count(): void {
      calls.push('counted');
    }
    mail(): void {
      calls.push('mailed');
    }
  }
  const decorators = {
    bill: Consume('placed', 'billing'),
    count: Subscribe('placed', 'counting'),
    mail: OnOutboxMessage('mail', 'absent'),
  };
  for (const [name, decorate] of Object.entries(decorators))
    decorate(Billing.prototype, name, Object.getOwnPropertyDescriptor(Billing.prototype, name));
  const imports = [
    EventBusModule.forRoot({ ...shop.options, logger: ({ name }) => shop.logged.push(name) }),
    OutboxModule.register({ schema: 'shop', origin: 'shop', busDestination: 'bus', ...outbox }),
  ];
  return { module: class App {}, imports, providers: [Billing] };
}

async function until(holds: () => boolean): Promise<void> {
  for (const deadline = performance.now() + 60_000; !holds(); await sleep(20))
    assert.ok(performance.now() < deadline, `still false: ${holds}`);
}

test('handlers and relays that startAllMicroservices() leaves unstarted show in health and in the log', async (t) => {
  const shop = await Shop.open(t, 'postgresql');
  const calls: string[] = [];
  const app = await NestFactory.create(application(shop, calls), QUIET);
  shop.atEnd(() => app.close());
  app.connectMicroservice({ options: { host: '127.0.0.1', port: '0' } });
  await app.startAllMicroservices();
  const bus = app.get(EventBusService);
  assert.deepEqual(await faultsOf(bus), [['handler.not_started'], []]);
  await until(() => shop.logged.includes('handler.not_started'));
  const health = await bus.health(60_000);
  assert.match(`${health.status} ${health.message}`, /^up .*Billing.bill, Billing.count, the relay of shop/);

  await app.init();
  await transaction(shop.pool, (tx) => app.get(Outbox).enqueue(tx, message('k')));
  await waitForOutbox(bus, 60_000);
  assert.deepEqual([calls.sort(), (await bus.health(60_000)).status], [['billed', 'counted'], 'up']);
  assert.deepEqual(await faultsOf(bus), [[], ['handler.unreachable']]);

  await app.get(LazyModuleLoader).load(() => OutboxModule.register({ schema: 'lazy', busDestination: 'bus' }));
  const { status, warnings } = await bus.health(60_000);
  assert.match(`${status} ${warnings.at(-1).text}`, /^up the relay of lazy never starts/);
});

test('the handlers of a request-scoped or transient factory stop the start', async (t) => {
  const shop = await Shop.open(t, 'sqlite');
  const module = application(shop, []);
  const [Billing] = module.providers;
  const create = (): object => new Billing();
  for (const [provider, refused] of [
    [{ provide: Billing, useFactory: () => create(), scope: Scope.REQUEST }, true],
    [{ provide: 'billing', useFactory: create, inject: [REQUEST] }, true],
    [{ provide: 'billing', useFactory: create, scope: Scope.TRANSIENT }, true],
    [{ provide: 'billing', useFactory: create }, false],
    [{ provide: 'billing', useClass: Billing, scope: Scope.REQUEST }, false],
    [{ provide: 'other', useFactory: () => new Map(), scope: Scope.REQUEST }, false],
  ]) {
    const app = await NestFactory.create({ ...module, providers: [provider] }, QUIET);
    const started = app.init().finally(() => app.close());
    await (refused ? assert.rejects(started, /Billing.bill would never be called/) : started);
  }
});

test('forRoot() opens a bus, or uses an imported one', async (t) => {
  const shop = await Shop.open(t, 'postgresql');
  const Paid = Message('paid', { aggregate: 'order', key: 'id' });
  class Billing {
    settle({ payload }, tx) {
      return tx.query('INSERT INTO effect (note) VALUES ($1)', [payload.id]);
    }
  }
  Handle(Paid, 'billing')(Billing.prototype, 'settle', Object.getOwnPropertyDescriptor(Billing.prototype, 'settle'));
  const providers = [Billing, { provide: 'db', useFactory: () => shop.pool }];
  for (const [id, others] of Object.entries({ own: [], imported: [EventBusModule.forRoot(shop.options)] })) {
    const imports = [OutboxModule.forRoot({ store: shop.url, schema: 'shop', client: 'db' }), ...others];
    const app = await NestFactory.createApplicationContext({ module: class App {}, imports, providers }, QUIET);
    shop.atEnd(() => app.close());
    const bus = app.get(EventBusService);
    await transaction(shop.pool, (tx) => app.get(Outbox).enqueue(tx, new Paid({ id })));
    await waitForOutbox(bus, 60_000);
    assert.equal(await bus.getLastSequence().catch(({ code }) => code), id === 'own' ? 'LOG_NOT_OPEN' : 0n);
    await app.close();
    await shop.has(id, 1, 1);
  }
});

// NestJS 10 has no instrumentation.
if (process.env.TRILHA_TEST_HOSTS === 'newest')
  test('providers work behind proxies that do not bind their methods', async (t) => {
    const shop = await Shop.open(t, 'postgresql');
    const calls: string[] = [];
    const proxied = (value: unknown) =>
      typeof value === 'object' && value !== null && !(value instanceof Map) ? new Proxy(value, {}) : value;
    const module = application(shop, calls);
    const secret = 'x'.repeat(32);
    module.imports.push(EventBusOperatorModule.forRoot({ allow: ['127.0.0.1'], jwt: { secret } }));
    const app = await NestFactory.create(module, { ...QUIET, instrument: { instanceDecorator: proxied } });
    shop.atEnd(() => app.close());
    await app.listen(0, '127.0.0.1');
    await proxied(new Inbox(proxied(shop.pool), INBOX)).process(
      received('m'),
      async (tx) => void (await app.get(Outbox).enqueue(tx, message('k'))),
    );
    await waitForOutbox(app.get(EventBusService), 60_000);
    assert.deepEqual(calls.sort(), ['billed', 'counted']);
    const { SignJWT } = await import('jose');
    const token = await new SignJWT({ role: 'admin', aud: 'trilha' })
      .setProtectedHeader({ alg: 'HS256' })
      .setExpirationTime('1h')
      .sign(Buffer.from(secret));
    const answer = await fetch(`${await app.getUrl()}/events`, { headers: { authorization: `Bearer ${token}` } });
    assert.match(await answer.text(), /"placed"/);
  });

test("an empty url is refused, and a malformed one ends the relay and not the application's start", async (t) => {
  const shop = await Shop.open(t, 'sqlite');
  const startRelay = (url: string) => shop.bus.startRelay({ url, schema: 'shop', handlers: { mail: ignore } });
  const start = (url: string) => NestFactory.createApplicationContext(application(shop, [], { url }), QUIET);
  assert.throws(() => startRelay(''), /url is undefined or empty/);
  await assert.rejects(start(''), /url is undefined or empty/);

  await assert.rejects(startRelay('nonsense://').done, { code: /URL/ });
  shop.logged.length = 0;
  const app = await start('nonsense://');
  shop.atEnd(() => app.close());
  await until(() => shop.logged.includes('worker.failed'));
  assert.equal((await app.get(EventBusService).health(60_000)).status, 'down');
});

test('the declarations compile', () => {
  const own = process.env.TRILHA_TEST_HOSTS === 'oldest' ? '--module commonjs' : '--module nodenext prisma8.ts';
  const options = `--noEmit --experimentalDecorators --strict --skipLibCheck --target es2022 --types node ${own} declarations.ts`;
  const { status, stdout } = spawnSync('../node_modules/.bin/tsc', options.split(' '), { encoding: 'utf8' });
  assert.equal(status, 0, stdout);
});
