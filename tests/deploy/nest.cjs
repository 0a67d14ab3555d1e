// A NestJS application whose handlers are its argument. Each line of its input enqueues a message, or asks for its health.
require('reflect-metadata');
const { existsSync } = require('node:fs');
const { createInterface } = require('node:readline');
const { setTimeout: sleep } = require('node:timers/promises');
const { Injectable, Module } = require('@nestjs/common');
const { NestFactory } = require('@nestjs/core');
const { EventBusService } = require('trilha/nestjs');
const { Handle, Message, Outbox, OutboxModule, transaction } = require('trilha/outbox/nestjs');

const settings = JSON.parse(process.argv[2]);
const file = /^sqlite:(.*)/.exec(settings.store)?.[1];
const db = file
  ? new (require('libsql'))(file, { timeout: 60_000 })
  : new (require('pg').Pool)({ connectionString: settings.store }).on('error', () => {});

const ofOrder = { aggregate: 'order', key: 'order' };
class OrderPlaced extends Message('order.placed', ofOrder) {}
class OrderPaid extends Message('order.paid', ofOrder) {}
const MESSAGES = { [OrderPlaced.type]: OrderPlaced, [OrderPaid.type]: OrderPaid };

// These call another service, so no inbox hides a second delivery.
const OUTSIDE = ['stock', 'points'];

async function store(feature, { payload, message_id }, tx) {
  if (existsSync(payload.jam)) throw new Error('jammed');
  await sleep(Math.random() * payload.work_ms);
  const insert = 'INSERT INTO effects (feature, number, message_id) VALUES';
  const values = [feature, payload.number, message_id];
  await (file ? tx.prepare(`${insert} (?, ?, ?)`).run(values) : tx.query(`${insert} ($1, $2, $3)`, values));
}

async function post(feature, { payload, message_id }) {
  const request = { method: 'POST', headers: { 'webhook-id': message_id }, body: JSON.stringify(payload) };
  if (!(await fetch(`${settings.receiver}/${feature}`, request)).ok) throw new Error('jammed');
}

function providerOf(feature) {
  const handlers = settings.handlers.filter((each) => each.feature === feature);
  const className = feature + (handlers[0].refactored ? 'Service' : '');
  const { [className]: Provider } = { [className]: class {} };
  const isOutside = OUTSIDE.includes(feature);
  for (const { type, name, formerly, retired, from_start } of handlers) {
    const method = `on${MESSAGES[type].name}`;
    const descriptor = { value: (message, tx) => (isOutside ? post : store)(feature, message, tx), writable: true };
    Object.defineProperty(Provider.prototype, method, descriptor);
    Handle(MESSAGES[type], name, {
      transaction: !isOutside,
      retired,
      ...(formerly && { formerly }),
      ...(from_start && !retired && { from: 'start' }),
    })(Provider.prototype, method, descriptor);
  }
  Injectable()(Provider);
  return Provider;
}

class Connections {
  onModuleInit() {
    if (settings.fails) throw new Error('a provider failed');
  }
}

const message = (at) => new OrderPaid({ order: '0', number: at.getTime() / 1000, work_ms: 0, jam: '' });

class AppModule {}
Module({
  imports: [
    OutboxModule.forRoot({
      store: settings.store,
      schema: 'outbox_shop',
      client: 'db',
      ...(settings.has_schedule && { schedules: [{ name: 'paid', cron: '* * * * * *', timeZone: 'UTC', message }] }),
      ...(!settings.has_relay && { relay: false }),
    }),
  ],
  providers: [
    { provide: 'db', useValue: db },
    Connections,
    ...[...new Set(settings.handlers.map((each) => each.feature))].map(providerOf),
  ],
})(AppModule);

async function main() {
  const app = await NestFactory.createApplicationContext(AppModule);
  app.enableShutdownHooks();
  console.log('ready');
  for await (const line of createInterface({ input: process.stdin })) {
    if (line === 'health') {
      const { status, message } = await app.get(EventBusService).health(30_000);
      console.log(`health: ${status} ${message}`);
      continue;
    }
    const { type, payload } = JSON.parse(line);
    const answer = await transaction(db, (tx) => app.get(Outbox).enqueue(tx, new MESSAGES[type](payload))).then(
      () => 'enqueued',
      (error) => `${error.code} ${error.message}`,
    );
    console.log(`answer ${payload.number}: ${answer}`);
  }
}

void main();
