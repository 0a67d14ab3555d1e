// One Prometheus text for a bus's log and outboxes.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import Database from 'libsql';
import { type EventBus } from 'trilha';
import { Outbox, transaction } from 'trilha/outbox';
import { PATIENCE_MS, emptyStore, freshBus, onPostgres, publish, settled, sql, withClient } from './fixture.js';

const routes = { '*': 'mail' };

/** Fails if a series repeats, or if Prometheus's own parser finds a fault. */
async function scrape(bus: EventBus, options = {}): Promise<Map<string, number>> {
  const text = await bus.prometheusMetrics({ timeoutMs: PATIENCE_MS, ...options });
  const checked = spawnSync('promtool', ['check', 'metrics'], { input: text, encoding: 'utf8' });
  if (checked.error === undefined) assert.equal(checked.status, 0, checked.stderr);
  const lines = text.split('\n').filter((line) => /^\w/.test(line));
  const samples = new Map(lines.map((line) => [line.replace(/ \S+$/, ''), Number(line.split(' ').at(-1))]));
  assert.equal(samples.size, lines.length);
  return samples;
}

const named = (samples: Map<string, number>, name: string) => [...samples].filter(([key]) => key.includes(name));

async function onStore(store: string, work: (db: Parameters<typeof transaction>[0]) => unknown): Promise<void> {
  if (onPostgres) return await withClient(store, async (client) => void (await work(client)));
  const db = new Database(store.slice('sqlite:'.length), { timeout: PATIENCE_MS });
  try {
    await work(db);
  } finally {
    db.close();
  }
}

function enqueue(store: string, schema: string, tenant_id: string): Promise<void> {
  const message = { message_type: 'a', tenant_id, aggregate_type: 'o', aggregate_key: '1', payload: {} };
  return onStore(store, (db) => transaction(db, (tx) => new Outbox({ schema, origin: 'shop' }).enqueue(tx, message)));
}

test("the text has the log's dead letters and lag, and each outbox's backlog", async (t) => {
  const { bus, store } = await freshBus(t);
  for (const schema of ['shop', 'stock']) await bus.installOutbox({ schema, routes });
  await enqueue(store, 'shop', 'a"b\\c');
  bus.inscrever('a', 'D-2', () => Promise.reject(new Error('no')));
  await (await bus.consume({ colonia: 'D-3', tipos: ['a', 'b'], handler: () => undefined })).stop();
  for (const n of [1, 2]) await publish(bus, 'a', n);
  await settled(bus);

  const samples = await scrape(bus);
  for (const [series, value] of Object.entries({
    trilha_store_up: 1,
    trilha_event_log_last_sequence: 2,
    'dead_letter_queue_pending{colonia="D-2"}': 2,
    'dead_letter_queue_pending{colonia="D-3"}': 0,
    'trilha_consumer_lag_events{colonia="D-3",grupo="",tipo="a"}': 2,
    'trilha_outbox_up{source="shop"}': 1,
    'trilha_outbox_up{source="stock"}': 1,
    'trilha_outbox_backlog_messages{source="shop",destination="mail"}': 1,
    'trilha_outbox_backlog_messages{source="stock",destination="mail"}': 0,
  }))
    assert.equal(samples.get(series), value, series);
  assert.deepEqual(named(samples, 'tenant='), []);
  assert.deepEqual(named(await scrape(bus, { tenants: true }), 'trilha_outbox_tenant_lanes'), [
    [String.raw`trilha_outbox_tenant_lanes{source="shop",tenant="a\"b\\c"}`, 1],
  ]);
});

test("the text counts this process's publishes and handler calls by their outcome", async (t) => {
  const { bus } = await freshBus(t);
  bus.inscrever('a', 'D-2', ({ payload }) => assert.equal(payload.n, 1));
  await bus.consume({ colonia: 'D-3', tipos: ['a'], handler: () => undefined });
  for (const n of [1, 2]) await publish(bus, 'a', n);
  const { event_id } = await publish(bus, 'a', 3);
  await bus.publicar({ tipo: 'a', origem: 'D-1', payload: { n: 3 }, event_id });
  for (const payload of [{}, { n: () => 1 }]) await assert.rejects(bus.publicar({ tipo: 'a', origem: 'D-1', payload }));
  await assert.rejects(publish(bus, 'ana@example.com', 1));
  await settled(bus);
  assert.deepEqual(Object.fromEntries(named(await scrape(bus), 'trilha_events_')), {
    'trilha_events_published_total{tipo="a",status="success"}': 3,
    'trilha_events_published_total{tipo="a",status="failure"}': 2,
    'trilha_events_published_total{tipo="a",status="duplicate"}': 1,
    'trilha_events_published_total{tipo="",status="success"}': 0,
    'trilha_events_published_total{tipo="",status="failure"}': 1,
    'trilha_events_published_total{tipo="",status="duplicate"}': 0,
    'trilha_events_processed_total{colonia="D-2",tipo="a",status="success"}': 1,
    'trilha_events_processed_total{colonia="D-2",tipo="a",status="failure"}': 2,
    'trilha_events_processed_total{colonia="D-3",tipo="a",status="success"}': 3,
    'trilha_events_processed_total{colonia="D-3",tipo="a",status="failure"}': 0,
  });
});

test('an outbox that cannot be read is down, has no other metrics, and is logged once', async (t) => {
  const store = await emptyStore();
  const { bus, logged } = await freshBus(t, { store, eventLog: false, types: undefined, migrate: undefined });
  for (const schema of ['shop', 'stock']) await bus.installOutbox({ schema, routes });
  if (onPostgres) await sql(store, 'DROP SCHEMA shop CASCADE');
  else await onStore(store, (db) => (db as Database.Database).exec('DROP TABLE shop_outbox_total'));
  for (const samples of [await scrape(bus), await scrape(bus)]) {
    assert.deepEqual(named(samples, '"shop"'), [['trilha_outbox_up{source="shop"}', 0]]);
    assert.equal(samples.get('trilha_outbox_up{source="stock"}'), 1);
    assert.deepEqual(named(samples, 'trilha_store_up'), []);
  }
  assert.equal(logged.filter(({ name }) => name === 'metrics.unreadable').length, 1);
});

test('databases with one schema have series of their own', async (t) => {
  const { bus } = await freshBus(t);
  for (const url of [await emptyStore(), await emptyStore()]) await bus.installOutbox({ url, schema: 'shop', routes });
  const up = named(await scrape(bus), 'trilha_outbox_up');
  assert.equal(up.length, 2);
  for (const [series] of up) assert.match(series, /\{source="shop",database="\w+"\}/);
});

if (onPostgres) {
  test('a scrape ends in time while a table is locked', async (t) => {
    const { bus, store } = await freshBus(t);
    await bus.installOutbox({ schema: 'shop', routes });
    await withClient(store, async (client) => {
      await client.query('BEGIN; LOCK shop.outbox_total');
      assert.equal((await scrape(bus, { timeoutMs: 50 })).get('trilha_outbox_up{source="shop"}'), 0);
    });
    assert.equal((await scrape(bus)).get('trilha_outbox_up{source="shop"}'), 1);
  });
}

test('wrong options are refused', async (t) => {
  const { bus } = await freshBus(t);
  for (const options of [{ tenant: true }, { tenants: 'yes' }, { timeoutMs: 0 }, { timeoutMs: NaN }, null])
    await assert.rejects(bus.prometheusMetrics(options as object), { kind: 'usage' });
});
