// The routes of @Handle() methods through deployments. Each replica is a process.
import assert from 'node:assert/strict';
import { execFileSync, fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type Health, openBus } from 'trilha';
import { emptyStore, until } from './fixture.js';
import { PROGRAM } from './program.js';
import type { Release, Report, Request } from './replica.js';

async function start(t: TestContext, store: string, methods: Release['methods'], options: Partial<Release> = {}) {
  const release = JSON.stringify({ store, methods, ...options });
  const child = fork(join(__dirname, 'replica.js'), [release], { execArgv: ['--no-minor-gc-task'] });
  const exited = once(child, 'exit');
  t.after(() => (child.kill('SIGKILL'), exited));
  const handled: string[] = [];
  const logged: string[] = [];
  const answers: unknown[] = [];
  child.on('message', (report: Report) => {
    if ('handled' in report) handled.push(report.handled);
    else if ('logged' in report) logged.push(`${report.logged.name}: ${report.logged.message}`);
    else answers.push(report.answer);
  });
  async function ask(request?: Request): Promise<unknown> {
    if (request) child.send(request);
    await until(() => answers.length > 0 || child.exitCode !== null);
    return answers.shift();
  }
  assert.equal(await ask(), 'started');
  const health = (): Promise<Health> => ask('health') as Promise<Health>;
  const about = (): string[] => logged.filter((line) => /^(outbox|relay)\.(route|handler)_/.test(line));
  return { handled, logged, about, ask, health };
}

test('a rolling deploy that adds a method keeps its messages, and their order', async (t) => {
  const store = await emptyStore();
  const old = await start(t, store, [['billing', 'placed']]);
  assert.equal(await old.ask(['paid', '1']), 'NO_ROUTE');
  const methods: Release['methods'] = [
    ['billing', 'placed'],
    ['billing', 'paid'],
  ];
  const web = await start(t, store, methods, { relay: false });
  for (const request of [
    ['paid', '1'],
    ['placed', '1'],
    ['placed', '2'],
  ] as Request[])
    assert.equal(await web.ask(request), 'enqueued');
  await until(
    () =>
      old.handled.length > 0 &&
      old.logged.some((line) => line.startsWith("handler.type_unknown: 'billing' has no method for paid")),
  );
  assert.deepEqual(old.handled, ['billing placed 2']);
  await old.ask('stop');
  assert.doesNotMatch(old.logged.join(), /handler.error/);
  const next = await start(t, store, methods);
  await until(() => next.handled.length === 2);
  assert.deepEqual(next.handled, ['billing paid 1', 'billing placed 1']);
  assert.deepEqual([web.handled, old.about(), web.about(), next.about()], [[], [], [], []]);
});

test("a web process without the handlers' modules removes no route", async (t) => {
  const store = await emptyStore();
  const web = await start(t, store, []);
  assert.equal(await web.ask(['placed', '0']), 'NO_ROUTE');
  const billing = await start(t, store, [['billing', 'placed']]);
  await web.ask(['placed', '1']);
  const mail = await start(t, store, [['mail', 'placed']], { relay: false });
  assert.deepEqual(mail.about(), []);
  const [restarted, second] = await Promise.all([start(t, store, []), start(t, store, [['mail', 'placed']])]);
  await restarted.ask(['placed', '2']);
  await until(() => billing.handled.length === 2 && second.handled.length > 0);
  assert.deepEqual(second.handled, ['mail placed 2']);
  assert.deepEqual([web.logged, restarted.logged, billing.about()], [[], [], []]);
  assert.doesNotMatch(second.logged.join(), /--remove/);
  assert.equal((await web.health()).status, 'up');
});

test('a retired method loses its route, and handles what waits', async (t) => {
  const store = await emptyStore();
  const web = await start(
    t,
    store,
    [
      ['billing', 'placed'],
      ['mail', 'placed'],
      ['mail', 'paid'],
    ],
    { relay: false },
  );
  await web.ask(['placed', '1']);
  const methods: Release['methods'] = [
    ['billing', 'placed'],
    ['mail', 'placed', true],
    ['mail', 'paid', true],
  ];
  const replicas = await Promise.all([start(t, store, methods), start(t, store, methods)]);
  await web.ask(['placed', '2']);
  assert.equal(await web.ask(['paid', '2']), 'NO_ROUTE');
  const handled = (): string[] => replicas.flatMap((each) => each.handled).sort();
  await until(() => handled().length === 3);
  for (const each of replicas) await each.ask('stop');
  assert.deepEqual(handled(), ['billing placed 1', 'billing placed 2', 'mail placed 1']);
  const next = await start(t, store, [['billing', 'placed']]);
  assert.deepEqual(
    [...replicas, next].flatMap((each) => each.about()),
    [],
  );
  assert.equal((await next.health()).findings, undefined);
});

test('a deleted method blocks its aggregates, is named, and is repaired by retiring it', async (t) => {
  const store = await emptyStore();
  const web = await start(
    t,
    store,
    [
      ['billing', 'placed'],
      ['billing', 'paid'],
    ],
    { relay: false },
  );
  const deleted = await start(t, store, [['billing', 'placed']]);
  assert.match(deleted.about().join(), /^outbox.route_unhandled: paid is routed to 'billing'.*retired: true/);
  await web.ask(['paid', '1']);
  await web.ask(['placed', '1']);
  await until(async () => {
    const { findings = [], warnings = [] } = await deleted.health();
    return [...findings, ...warnings].some(({ text }) => text.includes('paid'));
  });
  await deleted.ask('stop');
  assert.deepEqual(deleted.handled, []);
  const repaired = await start(t, store, [
    ['billing', 'placed'],
    ['billing', 'paid', true],
  ]);
  await until(() => repaired.handled.length === 2);
  assert.deepEqual([repaired.handled, repaired.about()], [['billing paid 1', 'billing placed 1'], []]);
});

test('with install: false, a missing route fails readiness until its printed command has run', async (t) => {
  const store = await emptyStore();
  const bus = await openBus({ store, eventLog: false });
  await bus.installOutbox({ schema: 'outbox', routes: { 'pl*': 'mail' } }).finally(() => bus.close());
  const app = await start(
    t,
    store,
    [
      ['billing', 'paid'],
      ['mail', 'placed'],
    ],
    { install: false },
  );
  assert.equal(await app.ask(['paid', '1']), 'NO_ROUTE');
  const { status, message = '' } = await app.health();
  assert.equal(status, 'down');
  await until(() => app.logged.includes(`outbox.route_missing: ${message}`));
  const commands = [...message.matchAll(/`(?:npx )?trilha ([^`]*)`/g)];
  assert.equal(commands.length, 1, message);
  const env = { PATH: process.env.PATH, TRILHA_STORE: store };
  execFileSync('sh', ['-c', `"$0" ${commands[0][1]}`, PROGRAM], { env, stdio: 'pipe' });
  await app.ask(['paid', '1']);
  await until(async () => app.handled.length === 1 && (await app.health()).status === 'up');
});

test('the 64th handler name is refused by its name, with the advice to share one', async (t) => {
  const store = await emptyStore();
  const bus = await openBus({ store, eventLog: false });
  t.after(() => bus.close());
  const placed = Array.from({ length: 64 }, (_, index) => `handler-${index + 1}`);
  await assert.rejects(bus.installOutbox({ schema: 'shop', routes: { placed } }), {
    code: 'DESTINATIONS_MAX',
    message: /the handler 'handler-64' needs .* at most 63 .* Handlers can share a name/,
  });
});
