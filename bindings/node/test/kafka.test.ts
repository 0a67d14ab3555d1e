// Run by tests/kafka, which has the broker and gives this test a new topic in TRILHA_TEST_KAFKA_SETTINGS.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { test } from 'node:test';
import { Injectable, Module, type OnModuleInit } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import type { KafkaSettings } from 'trilha';
import {
  Consume,
  type Delivery,
  EventBusModule,
  EventBusService,
  type EventoConsultado,
  Subscribe,
} from 'trilha/nestjs';
import { freshBus, freshOptions, publish, settled, sql, until, withClient } from './fixture.js';

const shared = JSON.parse(process.env.TRILHA_TEST_KAFKA_SETTINGS as string) as KafkaSettings;
const forwarding = { kafka: { ...shared, forward: { types: ['a', 'b'] } } };
const consuming = (colony: string): KafkaSettings => ({
  ...shared,
  consume: { colonies: [colony], group_prefix: shared.topics[0].name },
});

test("a NestJS colony gets another service's events by a variable alone, in order per key, and keeps its dead letters", async (t) => {
  const seen: string[] = [];
  let fixed = false;
  @Injectable()
  class Colony implements OnModuleInit {
    constructor(readonly bus: EventBusService) {}

    async onModuleInit(): Promise<void> {
      this.bus.inscrever('a', 'D-4', (event) => void seen.push(`a${JSON.stringify(event.payload)}`));
      await this.bus.obterMaiorSequence();
      this.bus.inscrever('b', 'D-4', (event) => {
        if (!fixed) throw new Error('not yet');
        seen.push(`b#${event.sequence_number}`);
      });
    }
  }
  const { bus: publisher } = await freshBus(t, forwarding);
  const { options } = await freshOptions();
  process.env.TRILHA_KAFKA = JSON.stringify(consuming('D-4'));
  @Module({ imports: [EventBusModule.forRoot(options)], providers: [Colony] })
  class Service {}
  const app = await NestFactory.createApplicationContext(Service, { logger: false, abortOnError: false });
  delete process.env.TRILHA_KAFKA;
  t.after(() => app.close());
  const bus = app.get(EventBusService);
  const correlacao_id = 'a1b2c3d4-e5f6-7890-abcd-ef1234567890';
  for (const [n, tipo] of ['a', 'b', 'a'].entries())
    await publisher.publicar({ tipo, origem: 'D-1', correlacao_id, payload: { n, secret: 's' } });
  await until(() => seen.length === 2);
  await settled(bus);
  assert.deepEqual(seen, ['a{"n":0}', 'a{"n":2}']);
  assert.deepEqual(
    (await bus.obterPendentesDLQ('D-4')).map((letter) => letter.mensagem_erro),
    ['not yet'],
  );
  fixed = true;
  assert.deepEqual(await bus.reprocessarPendentesDLQ('D-4'), { reprocessados: 1 });
  assert.equal(seen[2], 'b#2');
  assert.throws(() => bus.inscrever('parametros.atualizados', 'D-4', () => undefined), {
    code: 'KAFKA_SUBSCRIPTION_LATE',
  });
});

for (const concurrency of [1, 4]) {
  test(`an atomic consumer of ${concurrency} at once commits its effect, and a late confirmation is refused`, async (t) => {
    const colonia = `D-5${concurrency}`;
    const { bus: publisher } = await freshBus(t, forwarding);
    const { bus, store } = await freshBus(t, { kafka: consuming(colonia) });
    await sql(store, 'CREATE TABLE effect (n int)');
    const kept: [string, unknown[]][] = [];
    await bus.consume({
      colonia,
      concurrency,
      tipos: ['a'],
      guarantee: 'atomic',
      async handler({ payload }, { confirm }) {
        if (payload.n === 2) {
          await confirm((text, values) => Promise.resolve(kept.push([text, values])));
          throw new Error('before the commit');
        }
        await withClient(store, async (client) => {
          await client.query(`BEGIN; INSERT INTO effect VALUES (${Number(payload.n)})`);
          await confirm((text, values) => client.query(text, values));
          await client.query('COMMIT');
        });
      },
    });
    for (const n of [1, 2]) await publish(publisher, 'a', n);
    await until(
      async () =>
        (await bus.obterPendentesDLQ(colonia)).length === 1 && (await sql(store, 'SELECT n FROM effect')).length === 1,
    );
    await assert.rejects(
      withClient(store, (client) => client.query(...kept[0])),
      /LEASE_LOST/,
    );
  });
}

test('outside NestJS subscriptions start by themselves, and other colonies stay on the log', async (t) => {
  const { bus } = await freshBus(t, { kafka: { ...consuming('D-6'), forward: { types: ['b'] } } });
  const states = new Map<string, unknown>();
  for (const colony of ['D-6', 'local'])
    bus.inscrever('b', colony, (event) => void states.set(colony, event.payload_estado));
  await Promise.resolve();
  await settled(bus);
  await publish(bus, 'b', 1);
  await until(() => states.size === 2);
  assert.deepEqual(Object.fromEntries(states), { 'D-6': 'redigido', local: 'completo' });
});

test('a subscription and a consumer of one colony each get every event', async (t) => {
  const { bus } = await freshBus(t, { kafka: { ...consuming('D-7'), forward: { types: ['a'] } } });
  const consumed: unknown[] = [];
  const subscribed: unknown[] = [];
  bus.inscrever('a', 'D-7', async (event) => {
    await until(() => consumed.length === 5);
    subscribed.push(event.payload.n);
  });
  await bus.consume({ colonia: 'D-7', tipos: ['a'], handler: (event) => void consumed.push(event.payload.n) });
  await settled(bus);
  for (let n = 0; n < 5; n++) await publish(bus, 'a', n);
  await until(() => subscribed.length === 5);
  assert.deepEqual(subscribed.sort(), consumed.sort());
});

test('decorated methods of a colony that reads from Kafka get its events, and are retried', async (t) => {
  const seen: string[] = [];
  const retry = { delayMs: 1 };
  @Injectable()
  class Colony {
    @Consume('a', 'D-8', { retry })
    @Subscribe('b', 'D-8', { retry })
    handle({ tipo }: EventoConsultado, { attempt, tenant_id }: Delivery): void {
      if (tenant_id !== 'acme') return;
      assert.equal(attempt, 2);
      seen.push(tipo);
    }
  }
  const { options } = await freshOptions({ kafka: { ...consuming('D-8'), ...forwarding.kafka } });
  @Module({ imports: [EventBusModule.forRoot(options)], providers: [Colony] })
  class Service {}
  const app = await NestFactory.createApplicationContext(Service, { logger: false, abortOnError: false });
  t.after(() => app.close());
  const bus = app.get(EventBusService);
  await settled(bus);
  for (const tipo of ['a', 'b']) await bus.publish({ tipo, origem: 'D-1', tenant_id: 'acme', payload: { n: 1 } });
  await until(() => seen.length === 2);
  assert.deepEqual([seen.sort(), await bus.listDeadLetters()], [['a', 'b'], []]);
});

test('a renamed group is ready while the previous release runs, and then continues where that stopped', async (t) => {
  const { bus: publisher } = await freshBus(t, forwarding);
  const { bus } = await freshBus(t, { kafka: consuming('D-9') });
  const seen: string[] = [];
  const start = (grupo: string) =>
    bus.consume({ colonia: 'D-9', grupo, tipos: ['a'], handler: () => void seen.push(grupo) });
  const old = await start('old');
  await start('new');
  await publisher.publicar({ tipo: 'a', origem: 'D-1', payload: { n: 1 } });
  await until(() => seen.length > 0);
  await old.stop();
  await publisher.publicar({ tipo: 'a', origem: 'D-1', payload: { n: 2 } });
  await until(() => seen.length > 1);
  await settled(bus);
  assert.deepEqual(seen, ['old', 'new']);
});

test('a subscription keeps its first start, although that bus never reached a broker', async (t) => {
  const down = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  t.after(() => down.close());
  await once(down, 'listening');
  const brokers = [`127.0.0.1:${(down.address() as AddressInfo).port}`];
  const { bus: first, store } = await freshBus(t, { kafka: { ...consuming('D-10'), brokers } });
  first.inscrever('a', 'D-10', () => undefined);
  await until(async () => (await sql(store, 'SELECT 1 FROM core.kafka_first_start')).length > 0);
  await first.close(0);
  const { bus: publisher } = await freshBus(t, forwarding);
  await publish(publisher, 'a', 10);
  await settled(publisher);
  const { bus } = await freshBus(t, { store, kafka: consuming('D-10') });
  const seen: unknown[] = [];
  bus.inscrever('a', 'D-10', (event) => void seen.push(event.payload.n));
  await until(() => seen.length > 0);
  await settled(bus);
  assert.deepEqual(seen, [10]);
});
