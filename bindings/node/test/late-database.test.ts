// A NestJS application whose database starts after it, or is dropped and installed again.
import 'reflect-metadata';
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { Injectable, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { type StoredEvent, openBus } from 'trilha';
import { Consume, EventBusModule, EventBusService } from 'trilha/nestjs';
import { OutboxModule } from 'trilha/outbox/nestjs';
import { startApplication } from './application.js';
import { PATIENCE_MS, TYPES, freshBus, freshOptions, freshStore, publish, sql, until } from './fixture.js';
import { PROGRAM } from './program.js';

const admin = (statement: string) => sql(process.env.TRILHA_TEST_POSTGRES_URL as string, statement);
const nameOf = (url: string): string => new URL(url).pathname.slice(1);

for (const late of ['log', 'outbox'])
  test(`the start waits for the database of the ${late}`, async (t) => {
    const { options, store, logged } = await freshOptions();
    const url = late === 'log' ? store : await freshStore();
    await admin(`ALTER DATABASE ${nameOf(url)} ALLOW_CONNECTIONS false`);
    @Module({
      imports: [
        EventBusModule.forRoot(options),
        OutboxModule.register({ url, schema: 'shop', origin: 'shop', install: {}, relay: false }),
      ],
    })
    class Shop {}
    const starting = NestFactory.createApplicationContext(Shop, { logger: false, abortOnError: false });
    await until(() => logged.some(({ name }) => name === 'bus.store_waiting'));
    await admin(`ALTER DATABASE ${nameOf(url)} ALLOW_CONNECTIONS true`);
    const app = await starting;
    t.after(() => app.close());
    assert.equal((await app.get(EventBusService).health(PATIENCE_MS)).status, 'up');
  });

test('a declared consumer starts again in a new database, and misses none of its events', async (t) => {
  const seen: unknown[] = [];
  @Injectable()
  class Counter {
    @Consume('a', 'D-1')
    count({ payload }: StoredEvent): void {
      seen.push(payload.n);
    }
  }
  const { bus, store, named } = await startApplication(t, [Counter]);
  await publish(bus, 'a', 1);
  await until(() => seen.length === 1);
  await admin(`DROP DATABASE ${nameOf(store)} WITH (FORCE)`);
  await admin(`CREATE DATABASE ${nameOf(store)} TEMPLATE template0`);
  await until(() => named('worker.failed').length > 1);
  const installer = await openBus({ store, migrate: true, types: TYPES, logger: () => undefined });
  await publish(installer, 'a', 2);
  await installer.close();
  await until(() => seen.length === 2);
  await publish(bus, 'a', 3);
  await until(async () => seen.length === 3 && (await bus.health(PATIENCE_MS)).status === 'up');
  assert.deepEqual(seen, [1, 2, 3]);
});

test("a restart does not replace a deleted cursor, also with from: 'start'", async (t) => {
  const seen: unknown[] = [];
  @Injectable()
  class Mailer {
    @Consume('a', 'D-1', { from: 'start' })
    send({ payload }: StoredEvent): void {
      seen.push(payload.n);
    }
  }
  const { bus, store, named } = await startApplication(t, [Mailer]);
  await publish(bus, 'a', 1);
  await bus.waitForDeliveries(PATIENCE_MS);
  await sql(store, 'DELETE FROM d1.consumer_offset');
  await publish(bus, 'a', 2);
  await until(() => named('worker.failed').length > 1 || seen.lastIndexOf(1) > 0);
  assert.equal(seen.lastIndexOf(1), 0);
  assert.equal(named('worker.failed')[1].fields.code, 'CURSOR_LOST');
});

test('in a restored backup that lacks its cursor, a restarted consumer skips the old events', async (t) => {
  const seen: unknown[] = [];
  @Injectable()
  class Mailer {
    @Consume('a', 'D-1')
    send({ payload }: StoredEvent): void {
      seen.push(payload.n);
    }
  }
  const backup = await freshBus(t);
  for (const n of [1, 2, 3, 4, 5]) await publish(backup.bus, 'a', n);
  await backup.bus.close();
  await sql(
    backup.store,
    `ALTER TABLE core.event_log DISABLE TRIGGER event_log_append_only;
     UPDATE core.event_log SET criado_em = criado_em - interval '1 day' WHERE sequence_number <= 3;
     ALTER TABLE core.event_log ENABLE ALWAYS TRIGGER event_log_append_only`,
  );
  const { store, named } = await startApplication(t, [Mailer]);
  await admin(`DROP DATABASE ${nameOf(store)} WITH (FORCE)`);
  await admin(`CREATE DATABASE ${nameOf(store)} TEMPLATE template0`);
  await until(() => named('worker.failed').length > 0);
  await admin(`DROP DATABASE ${nameOf(store)} WITH (FORCE)`);
  await admin(`CREATE DATABASE ${nameOf(store)} TEMPLATE ${nameOf(backup.store)}`);
  await until(() => named('consumer.copy_held').length > 0);
  assert.equal(seen.length, 0);
  await promisify(execFile)(PROGRAM, ['restore', 'acknowledge', '--store', store, '--reason', 'nothing was lost']);
  await until(() => seen.includes(5));
  assert.deepEqual(seen, [4, 5]);
});
