// What the package loads. Each test file is a process of its own, so nothing else has filled the cache of modules.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { dirname, join, relative } from 'node:path';
import { test } from 'node:test';
import { Pool } from 'pg';
import { Inbox, Outbox, transaction } from 'trilha/outbox';
import 'trilha/outbox/nestjs';
import { expectDelivered } from 'trilha/testing';
import { PACKAGE, PATIENCE_MS, freshBus, sql } from './fixture.js';

const foldersOf = (files: string[]): string[] => [
  ...new Set(files.map((file) => relative(join(PACKAGE, 'dist/src'), dirname(file)).replaceAll('\\', '/'))),
];

test("a message on plain pg loads no other library's code", async (t) => {
  const { bus, store } = await freshBus(t);
  const pool = new Pool({ connectionString: store }).on('error', () => undefined);
  t.after(() => pool.end());
  await bus.installOutbox({ schema: 'shop', routes: { placed: 'stock' } });
  await sql(store, 'CREATE TABLE effect (n int)');
  const outbox = new Outbox({ schema: 'shop', origin: 'shop' });
  const inbox = new Inbox(pool, { schema: 'shop', consumer: 'stock' });
  outbox.startRelay(bus, { handlers: { stock: inbox.handler(() => pool.query('INSERT INTO effect VALUES (1)')) } });
  await transaction(pool, () =>
    outbox.enqueue({ message_type: 'placed', aggregate_type: 'order', aggregate_key: '1', payload: {} }),
  );
  await expectDelivered(bus, PATIENCE_MS);
  assert.equal((await sql(store, 'SELECT FROM effect')).length, 1);
  const loaded = foldersOf(Object.keys(require.cache)).filter((folder) => /^(orm|driver)\//.test(folder));
  assert.deepEqual(loaded.sort(), ['driver/pg', 'orm/pg']);
});

test('trilha/outbox loads neither the event bus nor an adapter', () => {
  const script = "require('trilha/outbox'); JSON.stringify(Object.keys(require.cache))";
  const printed = execFileSync(process.execPath, ['--print', script], { cwd: PACKAGE, encoding: 'utf8' });
  const loaded = foldersOf(JSON.parse(printed) as string[]);
  assert.ok(loaded.includes('outbox'));
  assert.deepEqual(
    loaded.filter((folder) => /^(bus|log|health|nestjs|testing|orm\/.*)$/.test(folder)),
    [],
  );
});
