// The decorators, and how the module starts and stops their handlers.
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { renameSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Body, Controller, Global, Inject, Injectable, Module, type ModuleMetadata, Post, Scope } from '@nestjs/common';
import { APP_FILTER, LazyModuleLoader, NestFactory, REQUEST } from '@nestjs/core';
import Database from 'libsql';
import { defer } from 'rxjs';
import {
  type BusOptions,
  Consume,
  type Delivery,
  EventBusModule,
  EventBusService,
  type EventoConsultado,
  Subscribe,
  TrilhaExceptionFilter,
} from 'trilha/nestjs';
import { OnOutboxMessage, OutboxModule } from 'trilha/outbox/nestjs';
import { testBusOptions, waitForOutbox } from 'trilha/testing';
import { enqueue } from './enqueue.js';
import { PATIENCE_MS, freshBus, freshOptions, gate, publish, range, settled, until } from './fixture.js';

type Counted = EventoConsultado<{ n: number }>;
const QUIET = { logger: false, abortOnError: false } as const;

async function moduleOf(metadata: ModuleMetadata, overrides: BusOptions = {}) {
  const { options, store, logged } = await freshOptions({ shutdownTimeoutMs: PATIENCE_MS, ...overrides });
  const bus = EventBusModule.forRoot(testBusOptions({ ...options, retryDelayMs: 1 }));
  @Module({ ...metadata, imports: [bus, ...(metadata.imports ?? [])] })
  class AppModule {}
  const warnings = (name: string) => logged.filter((each) => each.name === name).map(({ message }) => message);
  return { AppModule, store, warnings };
}

async function start(t: TestContext, metadata: ModuleMetadata, overrides?: BusOptions) {
  const { AppModule, ...rest } = await moduleOf(metadata, overrides);
  const app = await NestFactory.createApplicationContext(AppModule, QUIET);
  t.after(() => app.close());
  return { app, bus: app.get(EventBusService), ...rest };
}

async function serve(t: TestContext, metadata: ModuleMetadata, overrides?: BusOptions) {
  const { AppModule, ...rest } = await moduleOf(metadata, overrides);
  const app = await NestFactory.create(AppModule, QUIET);
  t.after(() => app.close());
  await app.listen(0, '127.0.0.1');
  const url = await app.getUrl();
  const headers = { 'content-type': 'application/json', connection: 'close' };
  const post = (body: object) => fetch(url, { method: 'POST', headers, body: JSON.stringify(body) });
  return { app, bus: app.get(EventBusService), post, ...rest };
}

/** Like @Transactional(), it replaces the method. */
const Wrapped: MethodDecorator = (_target, _name, descriptor: PropertyDescriptor) => {
  const original = descriptor.value;
  descriptor.value = function (...values: unknown[]) {
    return original.apply(this, values);
  };
};

test("several providers share a colony's consumer, in order, and a subscriber leaves the publisher's context", async (t) => {
  const seen: string[] = [],
    live: unknown[] = [],
    transaction = new AsyncLocalStorage<string>();
  class Base {
    @Wrapped
    @Consume('a', 'billing')
    @Consume('b', 'billing', { leaseMs: 20_000 })
    both({ payload }: Counted) {
      return defer(async () => seen.push(`both ${await nextTurn(payload.n)}`));
    }
  }
  @Injectable()
  class Charges extends Base {}
  class Mail {
    @Consume('b', 'billing')
    send({ payload }: Counted) {
      seen.push(`mail ${payload.n}`);
    }
    @Subscribe(['a', 'b'], 'search')
    index({ payload }: Counted) {
      live.push([payload, transaction.getStore()]);
    }
    // @ts-expect-error the declared type has no such member
    @Consume('typed', 'types')
    wrong(event: EventoConsultado<{ total: number }>) {
      return event;
    }
  }
  const aliases = [
    { provide: 'alias', useExisting: Charges },
    { provide: 'same', inject: [Mail], useFactory: (mail: Mail) => mail },
  ];
  const { bus } = await start(t, { providers: [Charges, { provide: Mail, useFactory: () => new Mail() }, ...aliases] });
  await transaction.run('open', () =>
    Promise.all(['a', 'b', 'a'].map((tipo, n) => bus.publish({ tipo, origem: 'D-1', payload: { n, secret: 's' } }))),
  );
  await settled(bus);
  assert.deepEqual(seen, ['both 0', 'both 1', 'mail 1', 'both 2']);
  assert.deepEqual(
    live,
    range(3).map((n) => [{ n, secret: 's' }, undefined]),
  );
});

test('request-scoped providers are resolved for each delivery, of the log and of the outbox', async (t) => {
  const seen: string[] = [],
    units = new Set<object>();
  @Injectable({ scope: Scope.REQUEST })
  class Unit {
    constructor(@Inject(REQUEST) readonly delivery: Delivery) {}
  }
  @Injectable()
  class Billing {
    constructor(private readonly unit: Unit) {}
    @Consume('a', 'durable')
    @Subscribe('a', 'live')
    @OnOutboxMessage('mail')
    handle() {
      units.add(this.unit);
      seen.push(`${this.unit.delivery.colonia} ${this.unit.delivery.tenant_id}`);
    }
  }
  @Module({ providers: [Unit, Billing] })
  class BillingModule {}
  const outbox = OutboxModule.register({ schema: 'shop', install: { routes: { a: 'mail' } } });
  const { bus, store } = await start(t, { imports: [BillingModule, outbox] });
  for (const tenant_id of ['acme', 'globex'])
    await bus.publish({ tipo: 'a', origem: 'D-1', payload: { n: 1 }, tenant_id });
  await enqueue(store, 'key', 'a', 1);
  await waitForOutbox(bus, PATIENCE_MS);
  assert.deepEqual(seen.sort(), ['durable acme', 'durable globex', 'live acme', 'live globex', 'mail default']);
  assert.equal(units.size, 5);
});

test('handlers start after every bootstrap hook, and get all that was published while starting and nothing older', async (t) => {
  const { bus: earlier, store } = await freshBus(t);
  await publish(earlier, 'a', -1);
  const seen: Record<string, unknown[]> = { durable: [], live: [], manual: [] };
  let ready = false;
  @Injectable()
  class Seeder {
    constructor(private readonly bus: EventBusService) {}
    onModuleInit = () => publish(this.bus, 'a', 1);
    async onApplicationBootstrap() {
      await this.bus.consume({
        colonia: 'manual',
        tipos: ['a'],
        handler: ({ payload }) => seen.manual.push(payload.n),
      });
      await publish(this.bus, 'a', 2);
      await until(() => seen.manual.includes(2));
      ready = true;
    }
  }
  @Injectable()
  class Receiver {
    @Consume('a', 'durable')
    @Subscribe('a', 'live')
    handle({ payload }: Counted, { colonia }: Delivery) {
      seen[colonia].push(ready ? payload.n : 'too early');
    }
  }
  @Module({ providers: [Receiver] })
  class ReceiverModule {}
  const factory = {
    provide: 'seed',
    inject: [EventBusService],
    useFactory: (bus: EventBusService) => publish(bus, 'a', 0),
  };
  const { bus } = await start(t, { imports: [ReceiverModule], providers: [Seeder, factory] }, { store });
  await settled(bus);
  assert.deepEqual(seen, { durable: [0, 1, 2], live: [0, 1, 2], manual: [0, 1, 2] });
});

test('a deleted cursor stops its consumer, and is not created again behind unseen events', async (t) => {
  class Billing {
    @Consume('a', 'billing')
    bill() {}
  }
  const { app, store } = await start(t, { providers: [Billing] });
  await app.close();
  await publish((await freshBus(t, { store })).bus, 'a', 1);
  const db = new Database(store.slice('sqlite:'.length));
  db.exec('DELETE FROM billing_consumer_offset');
  db.close();
  const { AppModule, warnings } = await moduleOf({ providers: [Billing] }, { store });
  const next = await NestFactory.create(AppModule, QUIET);
  t.after(() => next.close());
  // The consumer can stop before or after the start has ended.
  await next.init().catch((error) => assert.equal(error.code, 'CURSOR_LOST'));
  await until(() => warnings('consumer.cursor_invalid').length + warnings('consumer.cursor_reseeded').length > 0);
  assert.deepEqual(warnings('consumer.cursor_reseeded'), []);
});

// Windows cannot rename an open file.
if (process.platform !== 'win32')
  test('a consumer does not follow another log that has replaced its file, and health says so', async (t) => {
    const seen: unknown[] = [];
    class Billing {
      @Consume('a', 'billing')
      bill({ payload }: EventoConsultado) {
        seen.push(payload);
      }
    }
    const { app, store, warnings } = await start(t, { providers: [Billing] });
    const file = store.slice('sqlite:'.length);
    for (const suffix of ['', '-wal', '-shm']) renameSync(file + suffix, `${file}.old${suffix}`);
    await publish((await freshBus(t, { store })).bus, 'a', 1);
    await until(() => warnings('consumer.retrying').length > 0);
    const { status, message } = await app.get(EventBusService).health();
    assert.deepEqual([status, message, seen], ['down', 'the store cannot be read: STORE_REPLACED', []]);
  });

test('a lazily loaded module is refused if it has a handler', async (t) => {
  class Late {
    @Consume('a', 'billing')
    bill() {}
  }
  @Module({ providers: [Late] })
  class LazyModule {}
  @Module({})
  class PlainModule {}
  const loader = (await start(t, {})).app.get(LazyModuleLoader);
  for (let i = 0; i < 2; i++) {
    await assert.rejects(
      loader.load(() => LazyModule),
      /Late.bill would never be called: .* lazily/,
    );
    await loader.load(() => PlainModule);
  }
});

test("requests in flight at a shutdown are delivered before a global module's pool closes", async (t) => {
  const steps: string[] = [],
    closing = gate();
  let requests = 0;
  @Global()
  @Module({})
  class PoolModule {
    onApplicationShutdown = () => steps.push('pool closed');
  }
  @Controller()
  class Orders {
    constructor(private readonly bus: EventBusService) {}
    @Post()
    async place() {
      requests++;
      await closing.opened;
      return await publish(this.bus, 'a', 1);
    }
    @Subscribe('a', 'mail')
    async mail() {
      await until(() => !server.listening && answered);
      for (let i = 0; i < 3; i++) await this.bus.getLastSequence();
      steps.push('delivered');
    }
  }
  const { app, post } = await serve(t, { imports: [PoolModule], controllers: [Orders] });
  const server = app.getHttpServer();
  let answered = false;
  const responses = Promise.all(range(5).map(async () => (await post({})).status)).finally(() => (answered = true));
  await until(() => requests === 5);
  const closed = app.close();
  await until(() => !server.listening);
  closing.open();
  await closed;
  assert.deepEqual([await responses, steps], [Array(5).fill(201), [...Array(5).fill('delivered'), 'pool closed']]);
});

test('a consumer with a backlog stops before a pool closes in onModuleDestroy', async (t) => {
  const { bus: other, store } = await freshBus(t);
  await Promise.all(range(200).map((n) => publish(other, 'a', n)));
  let open = true,
    handled = 0,
    late = 0;
  @Injectable()
  class Pool {
    constructor(private readonly bus: EventBusService) {}
    async onApplicationBootstrap() {
      const handler = async () => {
        await this.bus.getLastSequence();
        if (!open) throw new Error(`the pool is closed: ${++late}`);
        handled++;
      };
      await this.bus.consume({ colonia: 'billing', tipos: ['a'], from: 'start', handler });
    }
    async onModuleDestroy() {
      open = false;
      for (let i = 0; i < 10; i++) await other.health();
    }
  }
  const { app } = await start(t, { providers: [Pool] }, { store });
  await until(() => handled > 0);
  await app.close();
  assert.deepEqual([late, await other.listDeadLetters()], [0, []]);
  assert.equal((await other.listConsumers('billing'))[0].last_sequence, BigInt(handled));
});

test('a decorated method is retried by default, alone, and a permanent failure is not', async (t) => {
  const calls: string[] = [];
  @Injectable()
  class Billing {
    @Consume('a', 'durable')
    @Subscribe('a', 'live')
    charge({ payload }: Counted, { colonia }: Delivery) {
      calls.push(`${colonia} charge ${payload.n}`);
    }
    @Consume('a', 'durable')
    @Subscribe('a', 'live')
    mail({ payload }: Counted, { colonia, attempt }: Delivery) {
      calls.push(`${colonia} mail ${payload.n}`);
      if (payload.n === 1 || attempt < 10) throw Object.assign(new Error('down'), { permanent: payload.n === 1 });
    }
  }
  const { bus } = await start(t, { providers: [Billing] });
  const [, last] = await Promise.all(range(2).map((n) => publish(bus, 'a', n)));
  await settled(bus);
  for (const colonia of ['durable', 'live']) {
    const expected = ['charge 0', ...Array(10).fill('mail 0'), 'charge 1', 'mail 1'].map(
      (call) => `${colonia} ${call}`,
    );
    assert.deepEqual(
      calls.filter((call) => call.startsWith(colonia)),
      expected,
    );
    assert.deepEqual(
      (await bus.getPendingDeadLetters(colonia)).map(({ event_id }) => event_id),
      [last.event_id],
    );
  }
});

test("a retrying subscriber's backlog, and what it causes, is delivered before a pool closes", async (t) => {
  const steps: unknown[] = [];
  @Injectable()
  class Mail {
    constructor(private readonly bus: EventBusService) {}
    @Subscribe(['a', 'b'], 'live', { retry: { delayMs: 600_000 } })
    async send({ tipo, payload }: Counted, { attempt }: Delivery) {
      await this.bus.getLastSequence();
      if (steps.length === 0 && attempt === 1) throw new Error('down');
      if (tipo === 'a') void publish(this.bus, 'b', payload.n + 20);
      steps.push(payload.n);
    }
    onModuleDestroy = () => steps.push('pool closed');
  }
  const { options } = await freshOptions({ shutdownTimeoutMs: PATIENCE_MS });
  @Module({ imports: [EventBusModule.forRoot(options)], providers: [Mail] })
  class AppModule {}
  const app = await NestFactory.createApplicationContext(AppModule, QUIET);
  t.after(() => app.close());
  const bus = app.get(EventBusService);
  await Promise.all(range(20).map((n) => publish(bus, 'a', n)));
  await until(async () => (await bus.health(PATIENCE_MS)).retrying === 1);
  // An item can arrive from another thread right after the shutdown has seen none.
  const { session } = bus as unknown as { session: { counts(): { items: number } } };
  const counts = session.counts.bind(session);
  let calls = 0;
  t.mock.method(session, 'counts', () => (calls++ % 2 === 0 ? counts() : { ...counts(), items: 1 }));
  await app.close();
  assert.deepEqual(steps, [...range(40), 'pool closed']);
});

test("a consumer's handler that outlasts the drain and then fails leaves its event to the next process", async (t) => {
  const closed = gate();
  let calls = 0;
  const pool = { provide: 'pool', useValue: { onModuleDestroy: closed.open } };
  const { app, bus, store } = await start(t, { providers: [pool] }, { shutdownTimeoutMs: 600 });
  const handler = () => (calls++, closed.opened.then(() => assert.fail('the pool is closed')));
  await bus.consume({ colonia: 'billing', tipos: ['a'], handler });
  await publish(bus, 'a', 1);
  await until(() => calls === 1);
  await app.close();
  const { bus: next } = await freshBus(t, { store });
  assert.deepEqual([await next.listDeadLetters(), (await next.listConsumers())[0].last_sequence], [[], 0n]);
});

test('a rolling deploy that adds a method, and its rollback, lose nothing and make no dead letter', async (t) => {
  const seen: number[] = [];
  @Injectable()
  class Placed {
    @Consume('a', 'billing')
    handle({ payload }: Counted) {
      seen.push(payload.n);
    }
  }
  @Injectable()
  class Billed {
    @Consume('b', 'billing')
    handle({ payload }: Counted) {
      seen.push(payload.n);
    }
  }
  let running = await start(t, { providers: [Placed] });
  let n = 0;
  for (const providers of [[Placed, Billed], [Placed], [Placed, Billed]]) {
    const next = await start(t, { providers }, { store: running.store });
    for (const tipo of ['a', 'b']) await publish(next.bus, tipo, n++);
    await running.app.close();
    running = next;
    for (const tipo of ['a', 'b']) await publish(next.bus, tipo, n++);
  }
  await until(() => seen.length >= n);
  assert.deepEqual([seen.sort((a, b) => a - b), await running.bus.listDeadLetters()], [range(n), []]);
});

test('a start that fails leaves dead letters for the subscribers that were waiting for it', async (t) => {
  @Injectable()
  class Broken {
    constructor(private readonly bus: EventBusService) {}
    @Subscribe('a', 'live')
    handle() {}
    async onModuleInit() {
      await publish(this.bus, 'a', 1);
      await this.bus.waitForDeliveries(0);
    }
  }
  const { AppModule, store, warnings } = await moduleOf({ providers: [Broken] });
  const app = await NestFactory.create(AppModule, QUIET);
  await assert.rejects(app.init(), { code: 'DELIVERIES_UNFINISHED' });
  await app.close();
  assert.equal(warnings('handler.not_started').length, 1);
  const [dead] = await (await freshBus(t, { store })).bus.getPendingDeadLetters('live');
  assert.equal(dead.mensagem_erro, 'the application closed before it had started');
});

test('declarations that cannot work stop the start', async (t) => {
  function providerOf(...decorators: MethodDecorator[]) {
    return decorators.map((decorator) => {
      class Provider {
        @decorator
        handle() {}
      }
      return Provider;
    });
  }
  const on = (type: string, options: object) => Consume(type, 'c', options) as MethodDecorator;
  const cases: [MethodDecorator[], RegExp][] = [
    [[on('a', { from: 'start' }), on('b', { from: 'now' })], /'from' different values/],
    [[on('a', { guarantee: 'atomic' }), on('a', {})], /several methods for 'a'/],
    [[on('a', { group: 'x' }), on('a', {})], /two groups/],
    [[Subscribe('a', 'c', { inheritContext: true }) as MethodDecorator], /needs retry: false/],
    [[on('a', { concurrency: 4 }), on('b', {})], /would run concurrently/],
    [[on('a', { lease: 1 })], /no option 'lease'/],
    [[Subscribe('a', 'c', { retries: 1 } as never) as MethodDecorator], /no option 'retries'/],
  ];
  for (const [decorators, message] of cases)
    await assert.rejects(start(t, { providers: providerOf(...decorators) }), message);
  assert.throws(() => Consume(undefined as never, 'c'), /circular import/);
  assert.throws(() => on('a', {})(class {}, 'handle', { value: () => undefined }), /instance method/);
});

test('handlers that are never called and routes without a handler are logged, and one that is provided twice is refused', async (t) => {
  @Injectable({ scope: Scope.REQUEST })
  class Scoped {
    constructor(readonly bus: EventBusService) {}
    onApplicationBootstrap() {}
  }
  @Injectable()
  class Twice {
    @Subscribe('misspelt', 'c')
    handle() {}
  }
  @Injectable()
  class Sender {
    @OnOutboxMessage('mial')
    @OnOutboxMessage('sms', 'other')
    send() {}
  }
  @Module({ providers: [Twice] })
  class OtherModule {}
  const outbox = OutboxModule.register({ schema: 'shop', install: { routes: { a: 'mail' } } });
  await assert.rejects(
    start(t, { imports: [OtherModule], providers: [Twice] }),
    /Twice\.handle would get each event twice/,
  );
  const { warnings } = await start(t, { imports: [outbox], providers: [Scoped, Twice, Sender] });
  assert.match(
    warnings('handler.unreachable').join(),
    /^Sender\.send is never called.*'other',Scoped is request-scoped/,
  );
  assert.match(warnings('subscriber.type_unknown').join(), /"misspelt"/);
  await until(() => /'mail' has a route but no handler/.test(warnings('relay.handler_missing').join()));
  assert.match(warnings('relay.route_missing').join(), /'mial' has a handler but no route/);
});

test('two classes with one minified name, and two instances under tokens of their own, each get an event', async (t) => {
  const called: string[] = [];
  class Notifier {
    constructor(readonly channel = 'none') {}
    @Subscribe('a', 'c')
    handle() {
      called.push(this.channel);
    }
  }
  const minified = () => Object.defineProperty(class extends Notifier {}, 'name', { value: 't' });
  const configured = ['mail', 'sms'].map((provide) => ({ provide, useFactory: () => new Notifier(provide) }));
  const { bus } = await start(t, { providers: [minified(), minified(), ...configured] });
  await bus.publish({ tipo: 'a', origem: 'D-1', payload: { n: 0 } });
  await bus.waitForDeliveries();
  assert.deepEqual(called.sort(), ['mail', 'none', 'none', 'sms']);
  await assert.rejects(start(t, { providers: [Notifier, configured[0]] }), /would get each event twice/);
});

test('the exception filter maps errors to statuses, and a controller can return an event', async (t) => {
  @Controller()
  class Orders {
    constructor(private readonly bus: EventBusService) {}
    @Post()
    place(@Body() { tipo = 'a', n, size = 0 }: { tipo?: string; n: unknown; size?: number }) {
      return this.bus.publish({ tipo, origem: 'D-1', payload: { n, secret: 'x'.repeat(size) } });
    }
  }
  const { bus, post } = await serve(t, {
    controllers: [Orders],
    providers: [{ provide: APP_FILTER, useClass: TrilhaExceptionFilter }],
  });
  const call = async (body: object) => {
    const response = await post(body);
    return {
      status: response.status,
      retryAfter: response.headers.get('retry-after'),
      ...((await response.json()) as Record<string, unknown>),
    } as Record<string, unknown>;
  };
  assert.equal((await call({ n: 1 })).sequence_number, '1');
  const invalid = await call({ n: 'one' });
  assert.deepEqual(
    [invalid.status, invalid.code, (invalid.payloadErrors as unknown[]).length],
    [400, 'PAYLOAD_INVALID', 1],
  );
  assert.equal((await call({ n: 1, size: 2 ** 20 })).status, 413);
  const hidden = {
    status: 500,
    statusCode: 500,
    retryAfter: null,
    code: 'EVENT_TYPE_NOT_FOUND',
    message: 'Internal Server Error',
  };
  assert.deepEqual(await call({ tipo: 'unknown', n: 1 }), hidden);
  await bus.close();
  const closed = await call({ n: 1 });
  assert.deepEqual([closed.status, closed.retryAfter, closed.code], [503, '1', 'ASYNC_CLOSED']);
});
