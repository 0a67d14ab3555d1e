// The health probe on each Terminus, and the log's fields in each logger.
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { ConsoleLogger, Controller, Get, type LoggerService } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Logger as Pino, PinoLogger } from 'nestjs-pino';
import { EventBusHealthIndicator } from 'trilha/nestjs';
import { Handle, Message, Outbox, OutboxModule, transaction } from 'trilha/outbox/nestjs';
import { Shop, ignore } from './shop.ts';

const oldest = process.env.TRILHA_TEST_HOSTS === 'oldest';
const descriptorOf = (type, name: string) => [
  type.prototype,
  name,
  Object.getOwnPropertyDescriptor(type.prototype, name),
];

for (const [version, name] of Object.entries(
  oldest ? { 10: '@nestjs/terminus', 11: 'terminus-11' } : { 12: '@nestjs/terminus' },
))
  test(`the probe of Terminus ${version} answers 503 while the outbox is gone`, async (t) => {
    const { HealthCheckService, TerminusModule } = await import(name);
    const shop = await Shop.open(t, 'postgresql');
    class Probe {
      ready() {
        return app.get(HealthCheckService).check([() => app.get(EventBusHealthIndicator).isHealthy('bus', 60_000)]);
      }
    }
    Get('ready')(...descriptorOf(Probe, 'ready'));
    Controller()(Probe);
    const imports = [TerminusModule, OutboxModule.forRoot({ store: shop.url, schema: 'shop' })];
    const app = await NestFactory.create({ module: class App {}, imports, controllers: [Probe] }, { logger: false });
    shop.atEnd(() => app.close());
    await app.listen(0, '127.0.0.1');
    const probe = async () => {
      const response = await fetch(`${await app.getUrl()}/ready`);
      const { status, info, error } = await response.json();
      return [response.status, status, info.bus?.status, error.bus?.status];
    };
    assert.deepEqual(await probe(), [200, 'ok', 'up', undefined]);
    await shop.pool.query('ALTER SCHEMA shop RENAME TO gone');
    assert.deepEqual(await probe(), [503, 'error', undefined, 'down']);
  });

const Mailed = Message('mailed', { aggregate: 'order', key: 'id' });
const TEXT = /^Mail\.send threw RangeError on mailed for order\/7;[^[]*$/;

/** Lets a handler fail. Returns the one entry of `lines` that reports it, and the fields that it should have. */
async function logFailure(t: TestContext, logger: LoggerService, lines: string[] = []) {
  const shop = await Shop.open(t, 'postgresql');
  class Mail {
    send(): void {
      throw Object.assign(new RangeError('secret'), { permanent: true });
    }
  }
  Handle(Mailed, 'mail', { transaction: false })(...descriptorOf(Mail, 'send'));
  const write = t.mock.method(process.stderr, 'write', (text) => lines.push(String(text)) > 0);
  const imports = [OutboxModule.forRoot({ store: shop.url, schema: 'shop' })];
  const app = await NestFactory.createApplicationContext(
    { module: class App {}, imports, providers: [Mail] },
    { logger: false },
  );
  shop.atEnd(() => app.close());
  app.useLogger(logger);
  const { message_id } = await transaction(shop.pool, () => app.get(Outbox).enqueue(new Mailed({ id: 7 })));
  const reports = () => lines.filter((line) => line.includes('handler.error'));
  for (const deadline = performance.now() + 60_000; reports().length === 0; await sleep(20))
    assert.ok(performance.now() < deadline, `no failure in ${lines}`);
  app.useLogger(false);
  write.mock.restore();
  assert.equal(reports().length, 1);
  assert.doesNotMatch(lines.join(), /secret|colonia|event_id|\[object Object\]/);
  assert.match(lines.join(), /at Mail\.send/);
  const fields = { diagnostic: 'handler.error', handler: 'Mail.send', destination: 'mail', message_id };
  return { line: reports()[0], fields };
}

function assertHas(record: object, fields: object): void {
  assert.deepEqual({ ...record, ...fields }, record);
}

const consoles = oldest
  ? { 10: ConsoleLogger, 11: (await import('nestjs-common-11')).ConsoleLogger }
  : { 12: ConsoleLogger };
for (const [version, Console] of Object.entries(consoles)) {
  test(`the console logger of Nest ${version} prints the fields in one line`, async (t) => {
    const { line, fields } = await logFailure(t, new Console('', { logLevels: ['error'] }));
    assert.match(
      line,
      new RegExp(`Mail.send threw .* \\[handler.error .*destination=mail message_id=${fields.message_id} `),
    );
  });

  if (version === '10') continue;
  test(`the console logger of Nest ${version} prints the fields as JSON`, async (t) => {
    const { line, fields } = await logFailure(t, new Console({ json: true, logLevels: ['error'] }));
    const { message, params, context, stack } = JSON.parse(line);
    assertHas(params ?? message, fields);
    assert.match(version === '11' ? message.message : message, TEXT);
    assert.match(`${context}${stack}`, /^EventBus +at Mail\.send/);
  });
}

test('pino gets the fields, and the text as its message', async (t) => {
  const lines: string[] = [];
  const options = { pinoHttp: [{}, { write: (line: string) => lines.push(line) }] };
  const { line, fields } = await logFailure(t, new Pino(new PinoLogger(options), options), lines);
  assertHas(JSON.parse(line), { ...fields, context: 'EventBus', level: 50 });
  assert.match(JSON.parse(line).msg, TEXT);
});

if (!oldest)
  test('winston gets the fields, and the text as its message', async (t) => {
    const [{ WinstonModule }, { default: winston }] = await Promise.all([import('nest-winston'), import('winston')]);
    const transports = [new winston.transports.Stream({ stream: process.stderr, level: 'error' })];
    const { line, fields } = await logFailure(t, WinstonModule.createLogger({ transports }));
    assertHas(JSON.parse(line), { ...fields, context: 'EventBus', level: 'error' });
    assert.match(JSON.parse(line).message, TEXT);
  });

test("an application's own logger gets a text, with the fields at its end", async (t) => {
  const lines: string[] = [];
  const logger = { contextName: 'shop', log: ignore, warn: ignore, error: (text: string) => lines.push(text.trim()) };
  const { line } = await logFailure(t, logger, lines);
  assert.match(line, /^Mail.send threw .* \[handler.error .*destination=mail /);
});
