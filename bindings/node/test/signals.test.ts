// SIGKILL and SIGTERM of a NestJS application under load.
import assert from 'node:assert/strict';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import Database from 'libsql';
import { PATIENCE_MS, freshBus, freshOptions, onPostgres, scratch, sql, until } from './fixture.js';

const ascending = (numbers: number[]) => [...numbers].sort((a, b) => a - b);

async function interrupt(t: TestContext, signal: NodeJS.Signals, hooks = 'hooks') {
  const { options, store } = await freshOptions({ shutdownTimeoutMs: PATIENCE_MS, unsafeNoFsync: false });
  const journal = join(scratch, signal + hooks);
  const child = fork(join(__dirname, 'load.js'), [JSON.stringify(options), journal, hooks], { execArgv: [] });
  t.after(() => child.kill('SIGKILL'));
  const exit = once(child, 'exit'),
    messages = new Set();
  child.on('message', (message) => messages.add(message));
  await until(() => messages.size === 2 || child.exitCode !== null);
  child.kill(signal);
  assert.deepEqual(await exit, [null, signal]);
  const lines = readFileSync(journal, 'utf8')
    .split('\n')
    .map((line) => line.split(' '));
  const noted = (what: string) => lines.filter(([kind]) => kind === what).map(([, sequence]) => Number(sequence));
  return { store, acknowledged: noted('acknowledged'), live: noted('live'), consumed: noted('consumed') };
}

async function resume(t: TestContext, store: string) {
  const { bus } = await freshBus(t, { store });
  const resumed: number[] = [];
  const holder = (await bus.listConsumers('durable'))[0].holder;
  await (
    await bus.consume({
      colonia: 'durable',
      tipos: ['a'],
      once: true,
      batchHandler: (events) => {
        resumed.push(...events.map((event) => Number(event.sequence_number)));
      },
    })
  ).done;
  const stored = (await bus.replayDeSequence(0)).map((event) => Number(event.sequence_number));
  return { holder, resumed, stored, letters: await bus.listDeadLetters() };
}

async function expireLeases(store: string): Promise<void> {
  if (onPostgres) {
    // The server finishes the statements of a killed client before its connections end.
    await until(
      async () =>
        (
          await sql(
            store,
            "SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND backend_type = 'client backend'",
          )
        ).length === 1,
    );
    await sql(store, 'UPDATE core.consumer_lease SET expires_at = clock_timestamp()');
    return;
  }
  const database = new Database(store.slice('sqlite:'.length));
  database.exec('UPDATE core_consumer_lease SET boot_us = 0');
  database.close();
}

test('SIGKILL loses no acknowledged event, and the consumer repeats at most the event in flight', async (t) => {
  const { store, acknowledged, consumed } = await interrupt(t, 'SIGKILL');
  await expireLeases(store);
  const { resumed, stored } = await resume(t, store);
  const inLog = new Set(stored);
  assert.ok(acknowledged.length >= 10 && acknowledged.every((sequence) => inLog.has(sequence)));
  assert.deepEqual([...consumed, ...resumed.slice(resumed[0] === consumed.at(-1) ? 1 : 0)], stored);
});

for (const [signal, hooks] of [
  ['SIGTERM', 'hooks'],
  ['SIGTERM', 'no hooks'],
  ['SIGINT', 'no hooks'],
  ['SIGINT', 'an echo'],
  ['SIGTERM', 'a removed listener'],
] as const)
  test(`${signal} with ${hooks} delivers every stored event, releases the lease and repeats nothing`, async (t) => {
    const { store, acknowledged, live, consumed } = await interrupt(t, signal, hooks);
    const { holder, resumed, stored, letters } = await resume(t, store);
    assert.deepEqual([holder, letters], [null, []]);
    assert.deepEqual(ascending(acknowledged), stored);
    assert.deepEqual(live, stored);
    assert.deepEqual([...consumed, ...resumed], stored);
  });

test("an application's listener of a signal is the only one when it runs, and the bus stays open", async (t) => {
  const { bus } = await freshBus(t);
  const counted: number[] = [];
  process.once('SIGTERM', () => counted.push(process.listenerCount('SIGTERM')));
  process.kill(process.pid, 'SIGTERM');
  await until(() => counted.length > 0);
  assert.deepEqual([counted, await bus.getLastSequence()], [[0], 0n]);
  await bus.close();
  assert.equal(process.listenerCount('SIGTERM'), 0);
});
