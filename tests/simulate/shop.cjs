// A NestJS application whose release is its argument. Each handler writes a row. operations/shop.py starts it.
require('reflect-metadata');
const { readFileSync } = require('node:fs');
const { Injectable, Module } = require('@nestjs/common');
const { NestFactory } = require('@nestjs/core');
const pg = require('pg');
const { Handle, Message, OutboxModule } = require('trilha/outbox/nestjs');

const { store, renamed, audits, searches } = JSON.parse(process.argv[2]);
const file = /^sqlite:(.*)/.exec(store)?.[1];

/** Each connection goes to the server that is the primary now. */
class Client extends pg.Client {
  constructor() {
    super(readFileSync('shop.url', 'utf8'));
  }
}
const db = file ? new (require('libsql'))(file, { timeout: 120_000 }) : new pg.Pool({ Client, maxUses: 1 });

class OrderPlaced extends Message('shop.order-placed', { aggregate: 'order', key: 'key' }) {}
class ReportDue extends Message('shop.report-due', { aggregate: 'report', key: 'n' }) {}

class Handlers {}
function handle(handler, message, name, options) {
  const insert = 'INSERT INTO shop_effect (handler, number, at) VALUES';
  const value = ({ payload }, tx) => {
    const values = [handler, payload.n, Math.floor(Date.now() / 1000)];
    return file ? tx.prepare(`${insert} (?, ?, ?)`).run(values) : tx.query(`${insert} ($1, $2, $3)`, values);
  };
  Object.defineProperty(Handlers.prototype, handler, { value, writable: true });
  Handle(message, name, options)(Handlers.prototype, handler, { value });
}
handle('ledger', OrderPlaced, ...(renamed ? ['books', { formerly: 'ledger' }] : ['ledger']));
handle('report', ReportDue, 'report');
if (searches) handle('search', OrderPlaced, 'search', { from: 'start' });
if (audits) handle('audit', ReportDue, 'audit');
Injectable()(Handlers);

const message = (at) => new ReportDue({ n: at.getTime() / 1000 });
const schedules = [{ name: 'report', cron: '* * * * * *', timeZone: 'UTC', message }];

class AppModule {}
Module({
  imports: [OutboxModule.forRoot({ store, schema: 'shop', client: 'db', schedules })],
  providers: [{ provide: 'db', useValue: db }, Handlers],
})(AppModule);

void NestFactory.createApplicationContext(AppModule).then((app) => {
  app.enableShutdownHooks();
  console.log('ready');
});
