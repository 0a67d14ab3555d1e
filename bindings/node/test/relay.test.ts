// An application with an outbox and no event log, and what its handlers tell the relay.
import 'reflect-metadata';
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { Injectable, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import Database from 'libsql';
import { Pool } from 'pg';
import { DeliveryError, type OutboxEnvelope, openBus } from 'trilha';
import { EventBusModule, EventBusService } from 'trilha/nestjs';
import { Outbox, transaction } from 'trilha/outbox';
import { OnOutboxMessage, OutboxModule } from 'trilha/outbox/nestjs';
import { resetOutbox, waitForOutbox } from 'trilha/testing';
import { PATIENCE_MS, TYPES, emptyStore, onPostgres, publish, until } from './fixture.js';

const install = { routes: { '*': 'mail' } };
const quick = { schema: 'shop', initialBackoffMs: 1, maxBackoffMs: 1 };
const logger = (): void => undefined;

function producer(t: TestContext, store: string): (tenant: string, key: string) => Promise<unknown> {
  const db = onPostgres
    ? new Pool({ connectionString: store }).on('error', () => undefined)
    : new Database(store.slice('sqlite:'.length), { timeout: PATIENCE_MS });
  t.after(() => (db instanceof Pool ? db.end() : db.close()));
  const outbox = new Outbox({ schema: 'shop', origin: 'shop' });
  return (tenant_id, aggregate_key) =>
    transaction(db, (tx) =>
      outbox.enqueue(tx, { message_type: 'a', tenant_id, aggregate_type: 'o', aggregate_key, payload: {} }),
    );
}

async function openShop(t: TestContext) {
  const store = await emptyStore();
  const bus = await openBus({ store, eventLog: false, logger });
  t.after(() => bus.close(0));
  await bus.installOutbox({ schema: 'shop', ...install });
  return { bus, enqueue: producer(t, store) };
}

test('a Nest application relays and is healthy without creating an event log', async (t) => {
  const attempts: number[] = [];
  @Injectable()
  class Mail {
    @OnOutboxMessage('mail')
    send({ attempt }: OutboxEnvelope): void {
      if (attempts.push(attempt) === 1) throw new DeliveryError('busy', { outcome: 'given back', retryAfterMs: 1 });
    }
  }
  const store = await emptyStore();
  @Module({
    imports: [
      EventBusModule.forRoot({ store, eventLog: false, migrate: true, logger }),
      OutboxModule.register({ schema: 'shop', origin: 'shop', install }),
    ],
    providers: [Mail],
  })
  class Shop {}
  const app = await NestFactory.createApplicationContext(Shop, { logger: false, abortOnError: false });
  t.after(() => app.close());
  const bus = app.get(EventBusService);
  await producer(t, store)('acme', '1');
  await waitForOutbox(bus, PATIENCE_MS);
  assert.deepEqual(attempts, [1, 1]);
  const { status, findings = [] } = await bus.health(PATIENCE_MS);
  assert.deepEqual([status, findings.filter(({ subject }) => subject === 'log')], ['up', []]);
  await assert.rejects(openBus({ store }), { code: 'STORE_NOT_INITIALIZED', message: /eventLog: false/ });
});

test('resetOutbox removes a dead letter that blocks the next test', async (t) => {
  const { bus, enqueue } = await openShop(t);
  const sequences: bigint[] = [];
  const mail = ({ aggregate_sequence }: OutboxEnvelope): void => {
    if (sequences.push(aggregate_sequence) === 1) throw new Error('no');
  };
  bus.startRelay({ ...quick, maxAttempts: 1, handlers: { mail } });
  await enqueue('acme', '1');
  await enqueue('acme', '1');
  await waitForOutbox(bus, PATIENCE_MS);
  // @ts-expect-error The confirmation is missing.
  await assert.rejects(resetOutbox(bus), { code: 'RESET_NOT_CONFIRMED' });
  await resetOutbox(bus, 'delete all messages');
  await enqueue('acme', '1');
  await waitForOutbox(bus, PATIENCE_MS);
  assert.deepEqual(sequences, [1n, 3n]);
});

test('what needs the event log says so', async (t) => {
  const { bus } = await openShop(t);
  const refusal = { code: 'LOG_NOT_OPEN' };
  await assert.rejects(publish(bus, 'a', 1), refusal);
  await assert.rejects(bus.queryEvents(), refusal);
  await assert.rejects(bus.consume({ colonia: 'c', tipos: ['a'], handler: logger }), refusal);
  assert.throws(() => bus.subscribe('a', 'c', logger), refusal);
  assert.throws(() => bus.startRelay({ schema: 'shop', busDestination: 'mail' }), refusal);
  await assert.rejects(openBus({ eventLog: false, types: TYPES }), /types needs the event log/);
});

test('health is down while an outbox cannot be read', async (t) => {
  const { bus } = await openShop(t);
  bus.startRelay({ schema: 'missing', handlers: { mail: logger } });
  assert.equal((await bus.health(PATIENCE_MS)).status, 'down');
});

for (const [outcome, calls, dead] of [
  ['failed', 6, 1],
  ['destination down', 11, 0],
  ['given back', 11, 0],
] as const) {
  test(`with six attempts, ten errors with the outcome '${outcome}' leave ${dead} dead messages`, async (t) => {
    const { bus, enqueue } = await openShop(t);
    let called = 0;
    const mail = (): void => {
      if (++called <= 10) throw new DeliveryError('no', { outcome, retryAfterMs: NaN });
    };
    await enqueue('acme', '1');
    bus.startRelay({ ...quick, maxAttempts: 6, handlers: { mail } });
    await waitForOutbox(bus, PATIENCE_MS);
    assert.deepEqual([called, (await bus.listDeadMessages()).length], [calls, dead]);
  });
}

test('retryAfterMs holds the tenant, and no other', async (t) => {
  const { bus, enqueue } = await openShop(t);
  const seen: string[] = [];
  const mail = ({ tenant_id }: OutboxEnvelope): void => {
    seen.push(tenant_id);
    if (tenant_id === 'a') throw new DeliveryError('slow down', { retryAfterMs: 3_600_000.5 });
  };
  bus.startRelay({ ...quick, handlers: { mail } });
  for (const round of [1, 2, 3]) {
    await enqueue('a', String(round));
    await until(() => seen.length === round);
    await enqueue('b', String(round));
    await until(() => seen.length > round);
  }
  assert.deepEqual(seen, ['a', 'b', 'b', 'b']);
  assert.throws(() => new DeliveryError('no', { outcome: 'down' as never }), /outcome must be one of/);
});
