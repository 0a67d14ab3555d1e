// What the NestJS module adds to the bus: options, operator routes, health, logging, tracing, and trilha/testing.
import assert from 'node:assert/strict';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { type TestContext, test } from 'node:test';
import { type DynamicModule, Injectable, type LoggerService, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { context, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { SignJWT } from 'jose';
import Database from 'libsql';
import { defer } from 'rxjs';
import {
  EventBusHealthIndicator,
  EventBusModule,
  EventBusOperatorModule,
  EventBusService,
  type OperatorOptions,
} from 'trilha/nestjs';
import { OnOutboxMessage, OutboxModule } from 'trilha/outbox/nestjs';
import { openTestBus, testBusOptions } from 'trilha/testing';
import { enqueue } from './enqueue.js';
import { TYPES, counterType, freshOptions, publish, settled, until } from './fixture.js';

declare module 'trilha' {
  interface EventTypes {
    typed: { n: number; secret?: string };
    'typed@2.0.0': { m: string };
  }
  interface StoredEventTypes {
    typed: { n: number };
  }
}

const SECRET = 'a secret that is only used by this test';
const OPERATOR: OperatorOptions = { allow: ['127.0.0.0/8'], jwt: { secret: SECRET } };

function moduleOf(...imports: DynamicModule[]) {
  @Module({ imports })
  class AppModule {}
  return AppModule;
}

const sign = (claims: object, key: Parameters<SignJWT['sign']>[0] = Buffer.from(SECRET), alg = 'HS256') =>
  new SignJWT({ sub: 'ana', aud: 'trilha', role: 'admin', exp: Math.floor(Date.now() / 1000) + 3600, ...claims })
    .setProtectedHeader({ alg })
    .sign(key);

async function serve(t: TestContext, operator: OperatorOptions) {
  const options = testBusOptions({ types: TYPES });
  const app = await NestFactory.create(
    moduleOf(EventBusModule.forRoot(options), EventBusOperatorModule.forRoot(operator)),
    { logger: false, abortOnError: false, forceCloseConnections: true },
  );
  t.after(() => app.close());
  await app.setGlobalPrefix('api').listen(0, '127.0.0.1');
  const base = await app.getUrl(),
    admin = await sign({});
  const call = async (
    path: string,
    { token = admin, body, headers }: { token?: string; body?: object; headers?: object } = {},
  ) => {
    const response = await fetch(`${base}/api/events${path}`, {
      method: body ? 'POST' : 'GET',
      body: JSON.stringify(body),
      headers: {
        'content-type': 'application/json',
        ...(token ? { authorization: `Bearer ${token}` } : {}),
        ...headers,
      },
    });
    return {
      status: response.status,
      headers: response.headers,
      json: (await response.json()) as Record<string, unknown>,
    };
  };
  return { bus: app.get(EventBusService), call, file: (options.store as string).slice('sqlite:'.length) };
}

test('the four routes query the log and reprocess dead letters, once a minute and audited', async (t) => {
  const { bus, call, file } = await serve(t, OPERATOR);
  let broken = true;
  bus.inscrever('a', 'D-5', () => assert.ok(!broken));
  const event = await publish(bus, 'a', 1);
  await publish(bus, 'b', 2);
  await settled(bus);
  const shown = { ...event, sequence_number: '1', payload_estado: 'redigido' };
  assert.deepEqual((await call('?tipo=a&limite=900')).json, {
    linhas: [shown],
    total: 1,
    limite: 500,
    deslocamento: 0,
  });
  assert.deepEqual((await call(`/${event.event_id}`)).json, shown);
  assert.deepEqual((await call(`/trace/${event.correlacao_id}`)).json, {
    linhas: [shown],
    total: 1,
    limite: 500,
    deslocamento: 0,
  });
  const missing = await call(`/${randomUUID()}`);
  assert.deepEqual([missing.status, missing.json.message], [404, 'Evento não encontrado']);
  for (const path of [
    '?limite=0',
    '?limite=-1',
    '?limite=x',
    '?tipo=a&tipo=b',
    '?job=close',
    '?timestamp_fim=soon',
    '/trace',
    '/trace/7',
  ]) {
    assert.equal((await call(path)).status, 400, path);
  }

  broken = false;
  assert.equal((await call('/dlq/reprocessar', { body: {} })).status, 400);
  const first = await call('/dlq/reprocessar', { body: { colonia: 'D-5' } });
  assert.deepEqual([first.status, first.json], [200, { reprocessados: 1 }]);
  const second = await call('/dlq/reprocessar', { body: { colonia: 'D-5' } });
  assert.ok(second.status === 429 && Number(second.headers.get('retry-after')) > 0);
  const database = new Database(file);
  assert.match(
    JSON.stringify(database.prepare('SELECT * FROM core_audit_log ORDER BY id').raw().all().at(-1)),
    /ana.*127\.0\.0\.1|127\.0\.0\.1.*ana/,
  );
  database.close();
});

test('the guard needs an allowed address, a valid token and the role, on every route', async (t) => {
  const { call } = await serve(t, OPERATOR);
  for (const [path, body] of [
    [''],
    [`/${randomUUID()}`],
    [`/trace/${randomUUID()}`],
    ['/dlq/reprocessar', { colonia: 'D-5' }],
  ] as [string, object?][]) {
    assert.equal((await call(path, { token: '', body })).status, 401);
    assert.equal((await call(path, { token: await sign({ role: 'reader' }), body })).status, 403);
  }
  for (const token of [
    'x',
    await sign({ exp: 1 }),
    await sign({ exp: undefined }),
    await sign({ aud: 'other' }),
    await sign({}, Buffer.from(`${SECRET}!`)),
  ]) {
    assert.equal((await call('', { token })).status, 401);
  }
  for (const allow of [[], ['192.0.2.0/24', '::1']]) {
    assert.equal(
      (await (await serve(t, { ...OPERATOR, allow })).call('', { headers: { 'x-forwarded-for': '192.0.2.1' } })).status,
      403,
    );
  }
});

test('a public key, a nested role claim and the rate limit apply, and wrong options stop the start', async (t) => {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const jwt = {
    publicKey: publicKey.export({ type: 'spki', format: 'pem' }) as string,
    roleClaim: '/realm/roles',
    role: 'ops',
  };
  const { call } = await serve(t, { allow: ['127.0.0.1'], jwt, requestsPerMinute: 2 });
  const token = await sign({ realm: { roles: ['user', 'ops'] } }, privateKey, 'ES256');
  assert.deepEqual(
    [(await call('', { token })).status, (await call('')).status, (await call('', { token })).status],
    [200, 401, 429],
  );
  await assert.rejects(serve(t, { ...OPERATOR, jwt: { secret: 'short' } }), /at least 32 bytes/);
  await assert.rejects(serve(t, { ...OPERATOR, allow: ['10.0.0.0/33'] }), /CIDR/);
});

test("forRootAsync takes injected options, failures reach Nest's logger, and health follows the bus", async () => {
  @Injectable()
  class Settings {
    readonly bus = testBusOptions({ types: TYPES });
  }
  @Module({ providers: [Settings], exports: [Settings] })
  class SettingsModule {}
  const errors: unknown[][] = [];
  const logger: LoggerService = { log: () => undefined, warn: () => undefined, error: (...line) => errors.push(line) };
  const bus = EventBusModule.forRootAsync({
    imports: [SettingsModule],
    inject: [Settings],
    useFactory: async (settings: Settings) => settings.bus,
  });
  const app = await NestFactory.createApplicationContext(moduleOf(bus), { logger, abortOnError: false });
  const service = app.get(EventBusService),
    health = app.get(EventBusHealthIndicator);
  try {
    service.inscrever('a', 'D-5', () => Promise.reject(new Error('no')));
    await publish(service, 'a', 1);
    await settled(service);
    assert.match(String(errors[0][0]), /^Falha em manipulador de evento \[event\.handler_failed .*colonia=D-5/);
    assert.equal(errors[0].at(-1), 'EventBus');
    assert.deepEqual(await health.isHealthy('bus', 60_000), {
      bus: { status: 'up', pendingPublishes: 0, pendingDeliveries: 0, pendingDeadLetters: 1 },
    });
  } finally {
    await app.close();
  }
  assert.equal((await health.isHealthy()).eventBus.status, 'down');
});

test('a shutdown finishes deliveries, and those that they cause, before providers release what handlers need', async () => {
  const steps: unknown[] = [];
  @Module({ imports: [EventBusModule.forRoot(testBusOptions({ types: TYPES, shutdownTimeoutMs: 120_000 }))] })
  class AppModule {
    onApplicationShutdown = () => steps.push('pool closed');
  }
  const app = await NestFactory.createApplicationContext(AppModule, { logger: false });
  const bus = app.get(EventBusService);
  bus.inscrever('a', 'D-2', async ({ payload }) => {
    await bus.obterMaiorSequence();
    if (steps.push(payload.n) < 5) void publish(bus, 'a', steps.length);
  });
  void publish(bus, 'a', 0);
  await app.close();
  assert.deepEqual(steps, [0, 1, 2, 3, 4, 'pool closed']);
});

test("the publisher's OpenTelemetry span is stored and is the parent in subscribers and consumers", async (t) => {
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  t.after(() => context.disable());
  const bus = await openTestBus({ types: TYPES });
  t.after(() => bus.close());
  const span = { traceId: '0af7651916cd43dd8448eb211c80319c', spanId: 'b7ad6b7169203331', traceFlags: 1 };
  const parents: unknown[] = [];
  const handler = async () => parents.push(trace.getSpanContext(context.active())?.spanId);
  bus.inscrever('a', 'D-2', handler);
  await bus.consume({ colonia: 'D-4', tipos: ['a'], handler });
  const event = await context.with(trace.setSpanContext(context.active(), span), () => publish(bus, 'a', 1));
  await settled(bus);
  await publish(bus, 'a', 2);
  await settled(bus);
  assert.equal(event.traceparent, `00-${span.traceId}-${span.spanId}-01`);
  assert.deepEqual(parents, [span.spanId, span.spanId, undefined, undefined]);
});

test('each test bus has a fresh store, and declared payload types are enforced by the compiler', async (t) => {
  const [one, two] = await Promise.all([
    openTestBus({ types: [counterType('typed')], logLevel: 'error' }),
    openTestBus(),
  ]);
  t.after(() => Promise.all([one.close(), two.close()]));
  let total = 0;
  one.inscrever('typed', 'D-2', (event) => (total += event.payload.n));
  await one.publicar({ tipo: 'typed', origem: 'D-1', payload: { n: 2 } });
  // @ts-expect-error n must be a number
  await assert.rejects(one.publicar({ tipo: 'typed', origem: 'D-1', payload: { n: 'two' } }));
  // @ts-expect-error this version has m
  await assert.rejects(one.publicar({ tipo: 'typed', versao_schema: '2.0.0', origem: 'D-1', payload: { n: 2 } }));
  const stored: number = (await one.replayDeSequence(0, ['typed']))[0].payload.n;
  assert.deepEqual([total, stored, await two.obterMaiorSequence()], [2, 2, 0n]);
});

test('a method with two @OnOutboxMessage decorators serves both destinations', async (t) => {
  const { options, store } = await freshOptions();
  const seen: string[] = [];
  @Injectable()
  class Notifier {
    @OnOutboxMessage('mail')
    @OnOutboxMessage('sms')
    send(message: { destination: string }) {
      return defer(() => [seen.push(message.destination)]);
    }
  }
  const outbox = OutboxModule.register({
    schema: 'shop',
    origin: 'shop',
    install: { routes: { 'a*': 'mail', a: 'sms' } },
  });
  @Module({ imports: [EventBusModule.forRoot(options), outbox], providers: [Notifier] })
  class AppModule {}
  const app = await NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false });
  t.after(() => app.close());
  await enqueue(store, 'key', 'a', 1);
  await until(() => seen.length === 2);
  assert.deepEqual(seen.sort(), ['mail', 'sms']);
});
