// The shop: a request inserts an order and its message, and the handler inserts an invoice, exactly once.
// main.mjs forks it with a Shop as JSON, and sends it commands. It ends with that channel.
import 'reflect-metadata';
import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { Injectable, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import pg from 'pg';
import { LIBRARIES } from './libraries.mjs';

/** @typedef {{outbox: 'trilha' | 'peer' | 'none', library: string, bytes: number, delivers: boolean, url: string, directUrl: string}} Shop */
/** @typedef {{imports?: object[], providers?: object[], connect: (app: object) => (orderId: string) => Promise<unknown>}} Wiring */

const PAUSE_MS = 40;
/** @type {Shop} */
const { outbox: chosen, library, bytes, delivers, url, directUrl } = JSON.parse(process.argv[2]);
const { db, own, insert } = await LIBRARIES[library](url);
const note = randomBytes(bytes).toString('base64').slice(0, bytes);
let calls = 0;

const order = async (tx, id) => await insert(tx, 'orders', { id, note });
const bill = async (tx, orderId) => void (calls++, await insert(tx, 'invoices', { id: randomUUID(), order_id: orderId }));

/** @type {(decorator: MethodDecorator, owner: Function) => Function} */
function handling(decorator, owner) {
  decorator(owner.prototype, 'handle', Object.getOwnPropertyDescriptor(owner.prototype, 'handle'));
  Injectable()(owner);
  return owner;
}

/** @type {Record<Shop['outbox'], () => Promise<Wiring>>} */
const OUTBOXES = {
  async trilha() {
    const { Handle, Message, Outbox, OutboxModule, transaction } = await import('trilha/outbox/nestjs');
    class Placed extends Message('order.placed', { aggregate: 'order', key: 'orderId' }) {}
    class Billing {
      handle({ payload }, tx) { return bill(tx, payload.orderId); }
    }
    return {
      imports: [OutboxModule.forRoot({ store: url, client: 'DB', ...(!delivers && { relay: false }) })],
      providers: [handling(Handle(Placed, 'billing'), Billing), { provide: 'DB', useFactory: () => db }],
      connect: (app, outbox = app.get(Outbox)) => (orderId) => transaction(db, async (tx) => {
        await order(tx, orderId);
        await outbox.enqueue(tx, new Placed({ orderId, note }));
      }),
    };
  },
  async peer() {
    const { OnOutboxMessage, Outbox, OutboxModule, OutboxStorage } = await import('@nestjs/outbox');
    const { fromTypeOrm, PostgresOutboxStore } = await import('@nestjs/outbox/postgres');
    class Billing {
      handle(payload, context) { return own(async (tx) => context.processInTransaction(tx, () => bill(tx, payload.orderId))); }
    }
    const store = { provide: PostgresOutboxStore, inject: [OutboxStorage], useFactory: (storage) => new PostgresOutboxStore({ executor: fromTypeOrm(db) }, storage) };
    return {
      imports: [OutboxModule.forRoot({ relay: { enabled: delivers } })],
      // `inbox: false` is its faster form: the inbox's row is still written, in the handler's transaction.
      providers: [handling(OnOutboxMessage('order.placed', { consumer: 'billing', inbox: false }), Billing), store],
      connect: (app, outbox = app.get(Outbox)) => async (orderId) => {
        await own(async (tx) => {
          await order(tx, orderId);
          await outbox.add(tx, { topic: 'order.placed', key: orderId, payload: { orderId, note } });
        });
        outbox.notify();
      },
    };
  },
  none: async () => ({
    connect: () => async (orderId) => {
      await own((tx) => order(tx, orderId));
      if (delivers) void own((tx) => bill(tx, orderId));
    },
  }),
};

const { connect, ...parts } = await OUTBOXES[chosen]();
class App {}
Module(parts)(App);
const place = connect(await NestFactory.createApplicationContext(App, { logger: ['error', 'warn'] }));
const observer = new pg.Client(directUrl);
await observer.connect();
await observer.query('LISTEN billed');
const unbilled = async () => Number((await observer.query('SELECT (SELECT count(*) FROM orders) - count(*) AS n FROM invoices')).rows[0].n);

/** @type {Record<string, (count: number, callers: number) => Promise<{median: number} | void>>} */
const COMMANDS = {
  async save(count, callers) {
    await Promise.all(Array.from({ length: callers }, async () => { while (count-- > 0) await place(randomUUID()); }));
  },
  async both(count, callers) {
    const goal = calls + count;
    await COMMANDS.save(count, callers);
    while (calls < goal || (await unbilled()) > 0) await sleep(5);
    assert.equal(calls, goal, 'a message was repeated');
  },
  async lone(count) {
    const times = [];
    await observer.query('ALTER TABLE invoices ENABLE TRIGGER billed');
    while (times.length < count) {
      const billed = once(observer, 'notification'), begun = performance.now();
      await place(randomUUID());
      await billed;
      times.push(performance.now() - begun);
      await sleep(PAUSE_MS);
    }
    await observer.query('ALTER TABLE invoices DISABLE TRIGGER billed');
    return { median: times.sort((a, b) => a - b)[count >> 1] };
  },
};

process.on('disconnect', () => process.exit());
process.on('message', async ([name, count, callers]) => {
  const cpu = process.cpuUsage(), begun = performance.now();
  const result = await COMMANDS[name](count, callers);
  const { user, system } = process.cpuUsage(cpu);
  process.send({ rate: count / (performance.now() - begun) * 1000, cpu: (user + system) / 1000 / count, mib: process.memoryUsage.rss() / 2 ** 20, ...result });
});
process.send('ready');
