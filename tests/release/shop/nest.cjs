// The application of handlers.py in NestJS. It runs until its input ends.
require('reflect-metadata');
const { once } = require('node:events');
const { existsSync } = require('node:fs');
const { Injectable, Module } = require('@nestjs/common');
const { NestFactory } = require('@nestjs/core');
const { Handle, Message, OutboxModule } = require('trilha/outbox/nestjs');

const build = Number(process.argv[2]);
const store = process.env.TRILHA_STORE;
const file = /^sqlite:(.*)/.exec(store)?.[1];
const db = file ? new (require('libsql'))(file, { timeout: 60_000 }) : new (require('pg').Pool)({ connectionString: store });

const ofOrder = { aggregate: 'order', key: 'order' };
class Placed extends Message('order.placed', ofOrder) {}
class Paid extends Message('order.paid', ofOrder) {}
class Cancelled extends Message('order.cancelled', ofOrder) {}
class Shipped extends Message('order.shipped', ofOrder) {}
class ReportDue extends Message('report.due', { aggregate: 'report', key: 'name' }) {}

function provider(handler, message, destination, options = {}) {
  const { [handler]: Provider } = {
    [handler]: class {
      async handle({ payload: { name } }, tx) {
        if ((name.startsWith('jammed') || message === ReportDue) && !existsSync('repaired')) throw new Error('jammed');
        const insert = 'INSERT INTO effects (handler, name) VALUES';
        await (file ? tx.prepare(`${insert} (?, ?)`).run([handler, name]) : tx.query(`${insert} ($1, $2)`, [handler, name]));
      }
    },
  };
  Handle(message, destination, options)(Provider.prototype, 'handle', Object.getOwnPropertyDescriptor(Provider.prototype, 'handle'));
  Injectable()(Provider);
  return Provider;
}

const report = { name: 'report', cron: '* * * * * *', timeZone: 'UTC', message: (at) => new ReportDue({ name: at.toJSON() }) };

class AppModule {}
Module({
  imports: [OutboxModule.forRoot({ store, schema: 'outbox_shop', client: 'db', schedules: build < 3 ? [] : [report] })],
  providers: [
    { provide: 'db', useValue: db },
    provider('Billing', Placed, 'shop'),
    provider('Refund', Cancelled, 'shop'),
    provider('Points', Cancelled, 'points', { retired: build >= 3 }),
    build < 3 ? provider('Forecast', Paid, 'budget') : provider('Forecast', Paid, 'forecast', { formerly: 'budget' }),
    build < 4 ? provider('Tracking', Shipped, 'tracking') : provider('Tracking', Shipped, 'carrier', { formerly: 'tracking' }),
    ...(build < 3 ? [] : [provider('Search', Placed, 'search', { from: 'start' }), provider('Report', ReportDue, 'reports')]),
  ],
})(AppModule);

async function main() {
  const app = await NestFactory.createApplicationContext(AppModule);
  console.log('ready');
  await once(process.stdin.resume(), 'end');
  await app.close();
  await (file ? db.close() : db.end());
}

void main();
