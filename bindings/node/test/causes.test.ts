// A failure's cause is its class and the application's frame, in an outbox and among the log's dead letters.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { DeliveryError } from 'trilha';
import { Consume, type Payload, Subscribe } from 'trilha/nestjs';
import { startApplication } from './application.js';
import { enqueue } from './enqueue.js';
import { freshBus, publish, range, scratch, settled, until } from './fixture.js';
import { PROGRAM } from './program.js';

const IMITATION = 'no\n    at Mariana (/app/secret.js:1:1)';
const AN_HOUR = { initialBackoffMs: 3_600_000, maxBackoffMs: 3_600_000 };

class NoTaxId extends Error {}
class PrismaClientKnownRequestError extends Error {}

function raise(error: unknown): never {
  throw error;
}

/** V8 would name a handler's own frame after its receiver. */
const namedCall = (name: string, bug: () => unknown): (() => unknown) =>
  Object.defineProperty(() => bug(), 'name', { value: name });

function library(): () => never {
  const folder = join(scratch, 'node_modules');
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'erp.js'), 'module.exports = () => { throw new RangeError("closed"); };');
  return createRequire(__filename)(join(folder, 'erp.js'));
}

function withMessage(error: Error, message: string): Error {
  assert.ok(error.stack);
  return Object.assign(error, { message });
}

async function run(store: string, words: string): Promise<Record<string, string | number>[]> {
  const command = [...words.split(' '), '--json', '--store', store];
  const env = { ...process.env, LD_PRELOAD: '' }; // a sanitized program refuses the runtime that Node preloads
  // A retry that fails again exits with 1.
  const { stdout, stderr } = await promisify(execFile)(PROGRAM, command, { env }).catch((failure) => failure);
  assert.ok(stdout, stderr);
  return String(stdout)
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
}

test('class and location come from the type and the frames, never from the text', async (t) => {
  const erp = library();
  const inner = (): Error => new NoTaxId('inner');
  const bugs = {
    imitated: () => raise(Object.assign(new NoTaxId(IMITATION), { name: 'Mariana' })),
    prefixed: () => raise(withMessage(new Error(IMITATION), `while billing: ${IMITATION}`)),
    replaced: () => raise(withMessage(new Error(IMITATION), 'other')),
    empty: () => raise(new Error()),
    ofLibrary: () => erp(),
    ofTrilha: () => raise(new DeliveryError('no', { outcome: 'wrong' as never })),
    wrapped: () => raise(new DeliveryError('no', { cause: new AggregateError([inner()]) })),
    parsed: () => raise({ message: 'no', stack: `Error: ${IMITATION}` }),
    text: () => raise(IMITATION),
    unawaited: () => readFile(join(scratch, 'missing')),
    prisma: () => raise(Object.assign(new PrismaClientKnownRequestError(), { code: 'P2025' })),
  };
  const { bus, store } = await freshBus(t);
  for (const name of Object.keys(bugs))
    await bus.installOutbox({ schema: 'shop', routes: { [name.toLowerCase()]: name.toLowerCase() } });
  // They share an aggregate, so each lane's head follows messages of other destinations.
  for (const name of Object.keys(bugs)) await enqueue(store, 'k', name.toLowerCase(), 1);
  const handlers = Object.fromEntries(
    Object.entries(bugs).map(([name, bug]) => [name.toLowerCase(), namedCall(name, bug)]),
  );
  bus.startRelay({ schema: 'shop', handlers, ...AN_HOUR });
  await until(async () => (await bus.outboxOperator().lanes({ status: 'Failed' })).length === Object.keys(bugs).length);
  for (const list of ['outbox lanes --schema shop', 'outbox lanes --schema shop --by-cause']) {
    const found = (await run(store, list)).map((row) => [
      row.destination,
      `${row.error_class} in ${row.error_location}`.replace(/ \(causes\.test\.[jt]s:\d+:\d+\)$/, ''),
    ]);
    assert.deepEqual(Object.fromEntries(found), {
      imitated: 'NoTaxId in imitated',
      prefixed: 'Error in prefixed',
      replaced: 'Error in replaced',
      empty: 'Error in empty',
      oflibrary: 'RangeError in ofLibrary',
      oftrilha: 'TrilhaError ARGUMENT_INVALID in ofTrilha',
      wrapped: 'NoTaxId in inner',
      parsed: 'Object in parsed',
      text: 'a value of type string in text',
      unawaited: 'Error ENOENT in unawaited',
      prisma: 'PrismaClientKnownRequestError P2025 in prisma',
    });
  }
});

test("the log's dead letters are grouped, retried and dismissed by cause", async (t) => {
  let calls = 0,
    changed = false;
  function bill({ n }: Payload): void {
    calls++;
    if (Number(n) >= 12) throw new Error('period is closed');
    throw changed ? new RangeError('next bug') : new NoTaxId(`call ${'x'.repeat(calls)}`);
  }
  class Shop {
    @Consume('a', 'billing')
    consume({ payload }: { payload: Payload }) {
      bill(payload);
    }
    @Subscribe('a', 'cache')
    subscribe({ payload }: { payload: Payload }) {
      bill(payload);
    }
  }
  const { bus, store } = await startApplication(t, [Shop]);
  for (const n of range(14)) await publish(bus, 'a', n);
  await settled(bus);
  changed = true;
  for (const colony of ['--colony billing', '--colony cache']) {
    const groups = () => run(store, `dlq list --by-cause ${colony}`);
    const counts = async () => (await groups()).map((row) => `${row.count} ${row.error_class ?? row.cause}`);
    assert.deepEqual(await counts(), ['12 NoTaxId', '2 Error']);
    const [tax, period] = await groups();
    assert.equal((await run(store, `dlq show ${tax.newest_id}`))[0].cause, tax.cause);
    assert.equal((await run(store, `retry ${colony} --cause ${tax.cause} --reason fixed --yes`))[0].failed, 12);
    assert.deepEqual(await counts(), ['12 RangeError', '2 Error']);
    assert.equal((await run(store, `retry ${colony} --all --reason again --yes`))[0].failed, 14);
    assert.equal((await run(store, `dlq dismiss ${colony} --cause none`))[0].dismissed, 0);
    await run(store, `dlq dismiss ${colony} --cause ${period.cause} --reason closed --yes`);
    assert.deepEqual(await counts(), ['12 RangeError']);
  }
  await bus.close();
  // A program's failure has no class, like that of an earlier release.
  await run(store, 'dlq reprocess --colony billing --shell false');
  assert.deepEqual(
    (await run(store, 'dlq list --by-cause --colony billing')).map(({ cause }) => cause),
    ['none'],
  );
});
