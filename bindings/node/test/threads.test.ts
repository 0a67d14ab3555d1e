// Buses in worker threads, and threads and processes that end without closing theirs.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Worker } from 'node:worker_threads';
import type { Busy } from './busy.js';
import { freshBus, freshOptions, publish, until } from './fixture.js';

const BUSY = join(__dirname, 'busy.js');

async function busy(store: string, colonia: string, ending: Busy['ending']): Promise<Busy> {
  return { options: { ...(await freshOptions({ store })).options, logger: undefined }, colonia, ending };
}

// First, so that the addon is loaded by a worker alone, and unloaded with it.
test('the addon works again after the only thread that had loaded it has ended', async () => {
  const { store } = await freshOptions();
  for (const colonia of ['first', 'second']) {
    const worker = new Worker(BUSY, { workerData: await busy(store, colonia, 'close') });
    assert.deepEqual(await Promise.all([once(worker, 'message'), once(worker, 'exit')]), [[20], [0]]);
  }
});

test('worker threads share a store, and each receives its own events', async (t) => {
  const { bus, store } = await freshBus(t);
  const handled = await Promise.all(
    ['w1', 'w2'].map(async (colonia) => {
      const worker = new Worker(BUSY, { workerData: await busy(store, colonia, 'close') });
      return (await Promise.all([once(worker, 'message'), once(worker, 'exit')])).flat();
    }),
  );
  assert.deepEqual(
    [handled, await bus.obterMaiorSequence()],
    [
      [
        [20, 0],
        [20, 0],
      ],
      40n,
    ],
  );
});

test('a terminated worker leaves no descriptor or lease behind', async (t) => {
  const { bus, store } = await freshBus(t);
  const wakeUps = () => readdirSync('/proc/self/fd').filter(isEventDescriptor).length;
  const before = process.platform === 'win32' ? undefined : wakeUps();
  for (const ending of ['terminate while opening', 'terminate'] as const) {
    const worker = new Worker(BUSY, { workerData: await busy(store, 'w', ending) });
    await once(worker, 'message');
    await worker.terminate();
  }
  if (before !== undefined) await until(() => wakeUps() === before);
  assert.deepEqual(
    (await bus.listConsumers('w-consumer')).map(({ holder }) => holder),
    [null],
  );
  assert.ok((await publish(bus, 'a', 0)).sequence_number > 21n);
});

test('process.exit() under load ends the process cleanly and keeps what was acknowledged', async (t) => {
  const { bus, store } = await freshBus(t);
  // A process that exits with its bus open frees nothing.
  const env = { ...process.env, ASAN_OPTIONS: `${process.env.ASAN_OPTIONS ?? ''}:detect_leaks=0` };
  const child = spawn(process.execPath, [BUSY, JSON.stringify(await busy(store, 'p', 'exit'))], {
    env,
    stdio: 'inherit',
  });
  assert.deepEqual(await once(child, 'exit'), [0, null]);
  assert.ok((await bus.obterMaiorSequence()) >= 21n);
});

test('a process that never closes its bus finishes its work and ends by itself', async (t) => {
  const { bus, store } = await freshBus(t);
  const child = spawn(process.execPath, [BUSY, JSON.stringify(await busy(store, 'p', 'forget'))], { stdio: 'inherit' });
  assert.deepEqual(await once(child, 'exit'), [0, null]);
  assert.deepEqual(
    (await bus.obterPendentesDLQ('p')).map((letter) => letter.sequence_number),
    [21n],
  );
});

function isEventDescriptor(fd: string): boolean {
  try {
    return readlinkSync(`/proc/self/fd/${fd}`).includes('eventfd');
  } catch {
    return false; // closed since it was listed
  }
}
