// What every module has. A module's messages go to the next module, whose handler stores an effect and sends the message of the next step.
require('reflect-metadata');
const { hostname } = require('node:os');
const { setTimeout: sleep } = require('node:timers/promises');
const { Dependencies, Injectable, Module } = require('@nestjs/common');
const { Inbox, OnOutboxMessage, Outbox, OutboxModule, transaction } = require('trilha/outbox/nestjs');
const { DataSource } = require('typeorm');
const { MARKED, UNBOOKABLE, book, mail } = require('./bugs.cjs');

function decorate({ prototype }, method, ...decorators) {
  Reflect.decorate(decorators, prototype, method, Object.getOwnPropertyDescriptor(prototype, method));
}

/** The next release renames the handler of the module that RENAMED names. */
const destinationOf = (name) => (name === process.env.RENAMED ? `${name}-renamed` : name);

function feature({ name, previous, next, steps }) {
  const schema = `outbox_${name}`;

  class Service {
    constructor(db, outbox) {
      Object.assign(this, { db, outbox });
      this.inbox = new Inbox(db, { schema, consumer: name });
    }

    /** A client may repeat it after a failure. */
    post(work) {
      return transaction(this.db, async (tx) => {
        const sql = `INSERT INTO ${name}.entries VALUES ($1, $2) ON CONFLICT DO NOTHING RETURNING 1`;
        const added = await tx.query(sql, [work.account, work.number]);
        if (added.length > 0) await this.send(tx, 1, work);
        return added.length;
      });
    }

    send(tx, step, work) {
      const aggregate = { aggregate_type: 'account', aggregate_key: `${work.account}` };
      return this.outbox.enqueue(tx, { message_type: `${name}.step${step}`, ...aggregate, payload: { step, work } });
    }

    async handle(message, delivery) {
      const { payload } = message;
      if (payload.work.workMs === MARKED && payload.step === 1) await mail(this.db, payload.work);
      this.once ??= this.inbox.handler(async (tx, { payload: { step, work } }, { attempt }) => {
        if (work.workMs < 0) throw new Error('the test asked for a dead letter');
        if (work.workMs === UNBOOKABLE && step === 2) await book(tx, work);
        if (work.workMs < UNBOOKABLE) await sleep(work.workMs);
        const sql = `INSERT INTO ${name}.effects VALUES (DEFAULT, $1, $2, $3, $4, $5)`;
        await tx.query(sql, [work.account, step, work.number, attempt, hostname()]);
        if (step < steps) await this.send(tx, step + 1, work);
      });
      return this.once(message, delivery);
    }
  }
  const history = name === process.env.RENAMED ? { formerly: name } : {};
  decorate(Service, 'handle', OnOutboxMessage(destinationOf(name), { schema: `outbox_${previous}`, ...history }));
  Reflect.decorate([Injectable(), Dependencies(DataSource, Outbox)], Service);

  class Feature {}
  const to = destinationOf(next);
  const routes = Object.fromEntries(Array.from({ length: steps }, (_, i) => [`${name}.step${i + 1}`, to]));
  const relay = process.env.MAX_ATTEMPTS ? { maxAttempts: Number(process.env.MAX_ATTEMPTS) } : undefined;
  const outbox = OutboxModule.register({ schema, origin: name, install: { routes }, relay: process.env.ONLY_INSTALL ? false : relay });
  Module({ imports: [outbox], providers: [Service] })(Feature);
  return { Feature, Service };
}

module.exports = { decorate, feature };
