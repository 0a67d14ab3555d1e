// This release on an outbox that has only the migrations of the previous one.
import assert from 'node:assert/strict';
import { createHash, randomUUID } from 'node:crypto';
import { readFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import Database from 'libsql';
import { Pool } from 'pg';
import type { OutboxEnvelope } from 'trilha';
import { Inbox, Outbox, transaction } from 'trilha/outbox';
import { waitForOutbox } from 'trilha/testing';
import { PACKAGE, PATIENCE_MS, freshBus, onPostgres, until } from './fixture.js';
import { openOutbox } from './releases.js';

const schema = 'shop';
const message = { message_type: 'a', aggregate_type: 'o', aggregate_key: 'k', payload: { n: 1 } };

/** The migrations up to the last mark but one, and a route from `type` to `mail`. */
function previousRelease(type = 'a'): string {
  const folder = join(PACKAGE, '../../sql', onPostgres ? 'postgres' : 'sqlite', 'outbox');
  const files = readdirSync(folder)
    .filter((name) => /^\d+_/.test(name))
    .sort();
  const mark = files.filter((name) => name.includes('_needs_')).slice(-2)[0];
  const migrations = files.slice(0, files.indexOf(mark) + 1).map((name) => {
    const text = readFileSync(join(folder, name), 'utf8');
    const checksum = createHash('sha256').update(text).digest('hex');
    return `${text};\nINSERT INTO {{p}}outbox_migration VALUES ('${name.replace('.sql', '')}', '${checksum}', ${onPostgres ? 'now()' : 0})`;
  });
  const [book, route] = onPostgres
    ? [
        'CREATE SCHEMA shop; CREATE TABLE {{p}}outbox_migration (name text PRIMARY KEY, checksum text, applied_at timestamptz DEFAULT now())',
        `SELECT {{p}}outbox_route_add('${type}', 'mail')`,
      ]
    : [
        'CREATE TABLE {{p}}outbox_migration (name TEXT PRIMARY KEY, checksum TEXT, applied_us INTEGER)',
        `INSERT INTO {{p}}outbox_route_add VALUES ('${type}', 'mail')`,
      ];
  return ['BEGIN', book, ...migrations, route, 'COMMIT']
    .join(';\n')
    .replaceAll('{{p}}', onPostgres ? 'shop.' : 'shop_');
}

async function openOutdated(t: TestContext) {
  const { bus, store, logged } = await freshBus(t);
  const db = onPostgres
    ? new Pool({ connectionString: store }).on('error', () => undefined)
    : new Database(store.slice('sqlite:'.length), { timeout: PATIENCE_MS });
  t.after(() => (db instanceof Pool ? db.end() : db.close()));
  await (db instanceof Pool ? db.query(previousRelease()) : db.exec(previousRelease()));
  return { bus, db, logged, outbox: new Outbox({ schema, origin: 'shop' }).attach(bus) };
}

test('enqueues, cancels and an inbox that names its level work before the migration', async (t) => {
  const { db, outbox } = await openOutdated(t);
  await transaction(db, async (tx) => {
    await outbox.enqueue(tx, message);
    await outbox.enqueueDelayed(tx, message, { delayMs: 1e9, key: 'r' });
    assert.deepEqual([await outbox.cancelDelayed(tx, 'r'), await outbox.cancelDelayed(tx, 'r')], [true, false]);
  });
  const inbox = new Inbox(db, { schema, consumer: 'c', isolationLevel: 'repeatable read' });
  const received = { message_id: randomUUID(), body: '{}' };
  let effects = 0;
  if (onPostgres)
    await assert.rejects(
      new Inbox(db, { schema, consumer: 'c' }).process(received, () => ++effects),
      /inbox_lock_pattern.*installOutbox/,
    );
  await inbox.process(received, () => ++effects);
  await inbox.process(received, () => ++effects);
  assert.equal(effects, 1);
});

for (const restart of [true, false])
  test(`a relay with restart: ${restart} is down and names the command until the migration, and then delivers`, async (t) => {
    const { bus, db, logged, outbox } = await openOutdated(t);
    await transaction(db, (tx) => outbox.enqueue(tx, message));
    const seen: unknown[] = [];
    bus.startRelay({ schema, handlers: { mail: ({ payload }: OutboxEnvelope) => seen.push(payload.n) }, restart });
    const waits = () => logged.filter(({ name }) => name === 'relay.outbox_outdated');
    await until(() => waits().length > 1);
    assert.match(JSON.stringify(waits()[0]), /npx trilha outbox install --schema shop/);
    const health = await bus.health(PATIENCE_MS);
    assert.deepEqual([seen, health.status], [[], 'down']);
    assert.match(health.message as string, /OUTBOX_OUTDATED/);
    await bus.installOutbox({ schema });
    await waitForOutbox(bus, PATIENCE_MS);
    await until(async () => (await bus.health(PATIENCE_MS)).status === 'up');
    assert.deepEqual(seen, [1]);
  });

test('with install: false, a module enqueues and is down until the migration, and then delivers', async (t) => {
  const { start, db, calls, run, named } = await openOutbox(t);
  const tables = previousRelease('placed');
  await (db instanceof Pool ? db.query(tables) : (db as Database.Database).exec(tables));
  const app = await start([['Mail', 'placed', 'mail']], { schema, install: false });
  await app.enqueue('placed', '1');
  await until(() => named('relay.outbox_outdated').length > 0);
  const { status, message } = await app.health();
  assert.deepEqual([status, calls], ['down', []]);
  assert.match(message as string, /OUTBOX_OUTDATED/);
  await run('`npx trilha outbox install --schema shop`');
  await until(async () => calls.length > 0 && (await app.health()).status === 'up');
  assert.deepEqual([calls, named('handler.error')], [['Mail placed 1'], []]);
});

test('a single run and a repair are refused before the migration', async (t) => {
  const { bus } = await openOutdated(t);
  const refusal = { code: 'OUTBOX_OUTDATED', message: /trilha outbox install --schema shop/ };
  await assert.rejects(bus.startRelay({ schema, handlers: { mail: () => undefined }, once: true }).done, refusal);
  await assert.rejects(
    bus.outboxOperator({ schema }).pause({ destination: 'mail', user: 'ana', reason: 'ticket 7' }),
    refusal,
  );
});
