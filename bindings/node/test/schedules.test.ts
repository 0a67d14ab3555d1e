// Recurring messages. tests/outbox/outbox/test_recurring.c has the store's rules.
import assert from 'node:assert/strict';
import { execFile, fork } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { NestFactory } from '@nestjs/core';
import { type Diagnostic, EventBusService } from 'trilha/nestjs';
import { Handle, Message, OutboxModule, type OutboxRootOptions, type Schedule } from 'trilha/outbox/nestjs';
import { testBusOptions, triggerSchedule, waitForOutbox } from 'trilha/testing';
import { PACKAGE, PATIENCE_MS, copyOfDatabase, onPostgres, until } from './fixture.js';
import { PROGRAM } from './program.js';
import { openOutbox } from './releases.js';
import { type ReportDue, reportAt, schedule, startScheduling } from './scheduling.js';

interface Cases {
  occurrences: { name: string; cron: string; timeZone: string; after: string; times: string[] }[];
  refusals: { cron: string; timeZone: string; error: string }[];
}
interface Times {
  next(after: number): number;
  latest(after: number, until: number): number | undefined;
}
const CASES = JSON.parse(readFileSync(join(PACKAGE, '../../tests/schedules/cases.json'), 'utf8')) as Cases;
const EVERY_SECOND = '* * * * * *';
const YEARLY = '0 0 1 1 *';
const YEAR = new Date().getUTCFullYear();
const NEW_YEAR = `${YEAR}-01-01T00:00:00.000Z`;

async function trilha(store: string, ...words: string[]): Promise<string> {
  return (await promisify(execFile)(PROGRAM, words, { env: { PATH: process.env.PATH, TRILHA_STORE: store } })).stdout;
}

async function open(t: TestContext) {
  const apps: { close(): Promise<void> }[] = [];
  t.after(async () => {
    for (const app of apps) await app.close();
  });
  const { store, query } = await openOutbox(t);
  const calls: ReportDue[] = [];
  const logged: Diagnostic[] = [];
  const hooks: { before?(name: string, message: ReportDue): unknown } = {};

  async function start(schedules: Schedule[] | undefined, options: OutboxRootOptions = {}) {
    const relay = { initialBackoffMs: 20, maxBackoffMs: 20, maxAttempts: 100_000 };
    const logger = (line: Diagnostic): void => void logged.push(line);
    const app = await startScheduling({ store, schedules, relay, logger, ...options }, async (name, message) => {
      await hooks.before?.(name, message);
      if (name === 'reports') calls.push(message);
    });
    apps.push(app);
    return app;
  }

  const delayed = (...words: string[]): Promise<string> =>
    trilha(store, 'outbox', 'delayed', '--schema', 'outbox', ...words);
  async function listed(): Promise<Record<string, string | null> | undefined> {
    const text = await delayed('--schedules', '--json');
    return text === '' ? undefined : (JSON.parse(text) as Record<string, string | null>);
  }

  /** Leaves a yearly schedule that has not run since 2020. */
  async function longDowntime(): Promise<void> {
    const app = await start(schedule(YEARLY));
    await until(async () => (await listed())?.next_at === `${YEAR + 1}-01-01T00:00:00Z`);
    await app.close();
    await query(
      onPostgres
        ? "UPDATE {p}outbox_schedule SET done_until = '2020-06-01', next_at = '2021-01-01'"
        : 'UPDATE {p}outbox_schedule SET done_us = 1590969600000000, next_us = 1609459200000000',
    );
  }

  const times = (): string[] => calls.map(({ payload }) => payload.at);
  const stored = async (): Promise<number> => (await query('SELECT message_id FROM {p}outbox_message')).length;
  return { store, start, calls, times, hooks, logged, delayed, listed, longDowntime, stored };
}

test('the times are those of the cases that .NET shares', async () => {
  const { CronTimes } = (await import(pathToFileURL(join(PACKAGE, 'dist/src/outbox/cron.js')).href)) as {
    CronTimes: { parse(name: string, cron: string, timeZone: string): Promise<Times> };
  };
  for (const { name, cron, timeZone, after, times } of CASES.occurrences) {
    const parsed = await CronTimes.parse('case', cron, timeZone);
    let previous = Date.parse(after);
    for (const time of times.map(Date.parse)) {
      assert.deepEqual(new Date(parsed.next(previous)), new Date(time), name);
      assert.equal(parsed.latest(previous, time - 1), undefined, name);
      assert.equal(parsed.latest(0, time), time, name);
      previous = time;
    }
  }
});

test('a mistake in a schedule stops the start, also without a relay', async (t) => {
  const { store, start } = await open(t);
  const [good] = schedule(YEARLY);
  for (const { cron, timeZone, error } of CASES.refusals)
    await assert.rejects(start([{ ...good, cron, timeZone }], { relay: false }), new RegExp(`'report'.*${error}`));
  const padded = (length: number): Schedule[] => schedule(YEARLY.padEnd(length));
  await start(padded(1000), { relay: false });
  await assert.rejects(start(padded(1001)), {
    code: 'ARGUMENT_INVALID',
    message: /^the schedule 'report' has a cron expression of 1001 characters: .{0,60} 1000$/,
  });
  await assert.rejects(start([good, good]), /two schedules have the name 'report'/);
  await assert.rejects(start([{ ...good, name: 'Report' }]), /needs a name/);
  await assert.rejects(start([{ ...good, message: reportAt(new Date()) as never }]), /needs message, a function/);
  const later = (at: Date): Promise<ReportDue> => Promise.resolve(reportAt(at));
  await assert.rejects(start(schedule(YEARLY, (async (at: Date) => await later(at)) as never)), /'report' is async/);
  await assert.rejects(startScheduling({ store, schedules: [good] }), /this process has no handler/);
});

test('a message function that cannot work stops the start', async (t) => {
  const { start } = await open(t);
  await assert.rejects(start(schedule(YEARLY, () => assert.fail('no price'))), /'report' cannot make.*no price/);
  await assert.rejects(start(schedule(YEARLY, () => undefined as never)), /'report' must return a message/);
});

test("another application cannot take a running schedule's name", async (t) => {
  const { store, start, listed } = await open(t);
  class SweepDue extends Message<{ at: string }>('sweep.due', { aggregate: 'sweep', key: 'at' }) {}
  class Sweeper {
    @Handle(SweepDue, 'sweeper', { transaction: false })
    sweep(): void {}
  }
  const schedules = schedule('0 0 2 2 *', (at) => new SweepDue({ at: at.toJSON() }));
  const startOther = (install: boolean) =>
    NestFactory.createApplicationContext(
      { module: class Other {}, imports: [OutboxModule.forRoot({ store, schedules, install })], providers: [Sweeper] },
      { logger: false, abortOnError: false },
    ).then((app) => app.close());
  const first = await start(schedule(YEARLY));
  await until(async () => (await listed())?.cron === YEARLY);
  for (const install of [true, false])
    await assert.rejects(startOther(install), { code: 'SCHEDULE_NAME_TAKEN', message: /'report'.*report\.due/ });
  await first.close();
  await startOther(true);
});

test('the health of a process without a relay names its schedules until a worker has them', async (t) => {
  const { start } = await open(t);
  const bus = (await start(schedule(YEARLY), { relay: false })).get(EventBusService);
  async function unrun(): Promise<string[]> {
    const { findings = [], warnings = [] } = await bus.health(PATIENCE_MS);
    return [...findings, ...warnings].filter(({ kind }) => kind === 'schedule_not_running').map(({ text }) => text);
  }
  await start(undefined);
  assert.match((await unrun()).join(), /no process runs the schedule 'report'.*forRoot\(\)/);
  const worker = await start(schedule(YEARLY));
  await until(async () => (await unrun()).length === 0);
  await worker.close();
  assert.deepEqual(await unrun(), []);
});

test('three replicas with a wrong clock enqueue each occurrence once, and a web process none', async (t) => {
  const { start, calls, times, logged } = await open(t);
  const begun = Date.now();
  t.mock.timers.enable({ apis: ['Date'], now: begun + 86_400_000 });
  const schedules = schedule(EVERY_SECOND, (at) => ({ ...reportAt(at), tenant_id: 'acme' }));
  await start(schedule(EVERY_SECOND, assert.fail as never), { relay: false });
  await Promise.all([start(schedules), start(schedules), start(schedules)]);
  await until(() => calls.length >= 3);
  t.mock.timers.reset();
  assert.deepEqual(times(), [...new Set(times())].sort());
  for (const { payload, occurred_at, tenant_id, aggregate_key } of calls) {
    const at = Date.parse(payload.at);
    assert.ok(at > begun && at <= Date.now(), payload.at);
    assert.deepEqual([Date.parse(occurred_at as string), tenant_id], [at, 'acme']);
    assert.equal(aggregate_key, `report/${payload.at.replace('.000', '')}`);
  }
  assert.deepEqual(logged, []);
});

test('after a long downtime and two kills, the latest missed occurrence is enqueued once', async (t) => {
  const { store, start, times, listed, delayed, longDowntime, stored } = await open(t);
  await longDowntime();
  assert.match(await delayed(), /overdue +report +0 0 1 1 \* +UTC .*2021-01-01/);
  // Windows tells the parent no signal when a process kills itself.
  const killed = process.platform === 'win32' ? [1, null] : [null, 'SIGKILL'];
  for (const [step, messages] of [['message', 0] as const, ['handler', 1] as const]) {
    const child = fork(join(__dirname, 'scheduling.js'), [store, YEARLY, step]);
    t.after(() => child.kill('SIGKILL'));
    assert.deepEqual([await once(child, 'exit'), await stored()], [killed, messages]);
  }
  const app = await start(schedule(YEARLY));
  await waitForOutbox(app.get(EventBusService), PATIENCE_MS);
  assert.deepEqual([times(), await stored()], [[NEW_YEAR], 1]);
  const { state, last_at, next_at } = (await listed()) ?? {};
  assert.deepEqual([state, last_at, next_at], ['scheduled', `${YEAR}-01-01T00:00:00Z`, `${YEAR + 1}-01-01T00:00:00Z`]);
});

test('a message function that throws is logged once, and its occurrence is not lost', async (t) => {
  const { start, times, logged, longDowntime } = await open(t);
  await longDowntime();
  let tries = 0;
  await start(schedule(YEARLY, (at) => (at < new Date() && ++tries < 3 ? assert.fail('not yet') : reportAt(at))));
  await until(() => times().length > 0);
  assert.deepEqual(times(), [NEW_YEAR]);
  assert.deepEqual(
    logged.map(({ level, name, message }) => [level, name, message]),
    [['error', 'schedule.failed', "the schedule 'report' cannot go on, and keeps trying: not yet"]],
  );
});

test('a schedule that cannot go on is a finding of health until it does', async (t) => {
  const { start, times, delayed, longDowntime } = await open(t);
  await longDowntime();
  let fails = true;
  const message = (at: Date): ReportDue => (fails && at < new Date() ? assert.fail() : reportAt(at));
  const bus = (await start(schedule(YEARLY, message))).get(EventBusService);
  const findings = async () => (await bus.health(PATIENCE_MS)).findings ?? [];
  assert.equal((JSON.parse(await delayed('--count', '--json')) as { overdue: number }).overdue, 1);
  await until(async () => (await findings()).length > 0);
  const [{ kind, text }, ...others] = await findings();
  assert.deepEqual([kind, others], ['schedule_overdue', []]);
  assert.match(text, /schedule report /);
  fails = false;
  await until(async () => times().length > 0 && (await findings()).length === 0);
});

test('while one handler retries only the latest occurrence waits, and a dead letter holds none', async (t) => {
  const { start, times, hooks, listed, stored } = await open(t);
  let first: string | undefined;
  let permanent = false;
  hooks.before = (name, { payload }) => {
    if (name === 'mail' && payload.at === (first ??= payload.at)) throw Object.assign(new Error('no'), { permanent });
  };
  await start(schedule(EVERY_SECOND));
  let last = 0;
  await until(async () => {
    const { state, last_at } = (await listed()) ?? {};
    last = Date.parse(last_at ?? '');
    return state === 'failing' && last >= Date.parse(first ?? '') + 2000;
  });
  assert.deepEqual([times(), await stored()], [[first], 1]);
  permanent = true;
  await until(() => times().length > 1);
  assert.ok(Date.parse(times()[1]) >= last);
});

test('a change, its rollback and a removal take effect when the older replicas have ended', async (t) => {
  const { start, times, listed } = await open(t);
  const [even, odd] = ['0-58/2 * * * * *', '1-59/2 * * * * *'];
  const parities = (): string => times().reduce((all, at) => all + (new Date(at).getSeconds() % 2), '');
  const old = await start(schedule(even));
  await until(async () => (await listed())?.cron === even);
  const changed = await start(schedule(odd));
  await until(() => times().length >= 2);
  assert.match(parities(), /^0+$/);
  await old.close();
  await until(() => parities().endsWith('1'));
  await changed.close();
  const restored = await start(schedule(even));
  await start(undefined);
  await until(() => parities().endsWith('0'));
  assert.match(parities(), /^0+1+0+$/);
  await restored.close();
  await until(async () => (await listed()) === undefined);
  assert.deepEqual(times(), [...new Set(times())].sort());
});

async function copyOf(store: string): Promise<string> {
  if (onPostgres) return await copyOfDatabase(store);
  await trilha(store, 'backup', `${store.slice('sqlite:'.length)}.copy`);
  return `${store}.copy`;
}

test('a restored database repeats a lost occurrence under the same id', async (t) => {
  const { store, start, calls, longDowntime } = await open(t);
  await longDowntime();
  for (const each of [await copyOf(store), store]) await start(schedule(YEARLY), { store: each });
  await until(() => calls.length === 2);
  assert.equal(calls[0].message_id, calls[1].message_id);
});

test("a copy has its own occurrences, which do not wait for the original's", async (t) => {
  const { store, start, times, hooks, listed } = await open(t);
  hooks.before = () => assert.fail('it retries');
  const original = await start(schedule(EVERY_SECOND));
  await until(async () => {
    const { state, stuck_message_id, last_message_id } = (await listed()) ?? {};
    return state === 'failing' && stuck_message_id !== last_message_id;
  });
  await original.close();
  const inherited = Date.parse((await listed())?.last_at ?? '');
  hooks.before = undefined;
  await start(schedule(EVERY_SECOND), { store: await copyOf(store) });
  await until(() => times().length > 0);
  assert.ok(Date.parse(times()[0]) > inherited);
});

test('in a test a schedule has only the occurrences that are triggered', async (t) => {
  const { store, start, calls, times, listed } = await open(t);
  const now = (): Date => new Date('2031-05-05T10:00:00Z');
  const bus = (await start(schedule(EVERY_SECOND), testBusOptions({ store, now }))).get(EventBusService);
  await triggerSchedule(bus, 'report', new Date(NEW_YEAR), PATIENCE_MS);
  await triggerSchedule(bus, 'report', undefined, PATIENCE_MS);
  assert.deepEqual([times(), await listed()], [[NEW_YEAR, '2031-05-05T10:00:01.000Z'], undefined]);
  assert.equal(calls[1].occurred_at, '2031-05-05T10:00:01Z');
  await assert.rejects(triggerSchedule(bus, 'other'), /there is no schedule 'other': use one of report/);
});
