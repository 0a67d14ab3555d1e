// Handlers that are renamed, moved, retired and added beside other releases. tests/deploy generates such histories.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { DeliveryError, openBus } from 'trilha';
import { EventBusModule } from 'trilha/nestjs';
import {
  Inbox,
  OnOutboxMessage,
  type OnOutboxMessageOptions,
  Outbox,
  type OutboxEnvelope,
  OutboxModule,
} from 'trilha/outbox/nestjs';
import { testBusOptions, waitForOutbox } from 'trilha/testing';
import { PATIENCE_MS, gate, onPostgres, range, sql, until } from './fixture.js';
import { test } from './parts.js';
import { type Method, openOutbox } from './releases.js';

const BILLING: Method = ['Billing', 'placed', 'billing'];
const INVOICING: Method = ['Billing', 'placed', 'invoicing', { formerly: 'billing' }];
const RETIRED: Method = ['Billing', 'placed', 'billing', { retired: true }];
const MAIL: Method = ['Mail', 'placed', 'mail'];
const WEB = { relay: false } as const;
const STARTS_UNTIL = onPostgres ? 'starts_until' : 'starts_us';

const failingIn = (hook: string) => ({ provide: hook, useValue: { [hook]: () => assert.fail('a broken release') } });

test('a rename beside an old replica, its restart and a rollback handle each message once', async (t) => {
  const { start, routes, routesBecome, delivered, logged } = await openOutbox(t);
  const web = await start([], WEB);
  let next = 0;
  async function order(): Promise<void> {
    const ids = range(4).map(() => String(next++));
    for (const id of ids) await web.enqueue('placed', id);
    assert.deepEqual((await delivered()).sort(), ids.map((id) => `Billing placed ${id}`).sort());
  }
  const old = await start([BILLING]);
  const renamed = await start([INVOICING]);
  await order();
  assert.equal(await routes(), 'placed billing');
  await old.stop();
  await routesBecome('placed invoicing');
  await order();
  await start([BILLING], WEB);
  const restarted = await start([BILLING]);
  await order();
  await renamed.stop();
  await order();
  assert.equal((await restarted.health()).findings, undefined);
  await restarted.stop();
  await start([['Billing', 'placed', 'invoicing']]);
  await order();
  assert.deepEqual([await routes(), logged], ['placed invoicing', []]);
});

test("a renamed handler gets the waiting messages first, and keeps its inbox and each order's sequence", async (t) => {
  const { start, delivered, hooks, query, routes } = await openOutbox(t);
  const web = await start([BILLING, ['Billing', 'paid', 'billing']], WEB);
  await web.enqueue('placed', '1');
  let isHeld = true;
  hooks.before = (call) => {
    if (isHeld && call === 'Billing placed 1') throw new DeliveryError('not yet', { outcome: 'given back' });
  };
  const app = await start([INVOICING, ['Billing', 'paid', 'invoicing', { formerly: 'billing' }]]);
  assert.equal(await routes(), 'paid invoicing, placed invoicing');
  await app.enqueue('paid', '1');
  await app.enqueue('paid', '2');
  await until(async () => (await query('SELECT consumer FROM {p}inbox_message')).length > 0);
  isHeld = false;
  assert.deepEqual(await delivered(), ['Billing paid 2', 'Billing placed 1', 'Billing paid 1']);
  const consumers = await query('SELECT DISTINCT consumer FROM {p}inbox_message');
  assert.deepEqual(
    consumers.map(({ consumer }) => consumer),
    ['billing'],
  );
});

test('one method moves to a name that exists, and the others stay', async (t) => {
  const { start, delivered, routesBecome, logged } = await openOutbox(t);
  const stays: Method[] = [BILLING, MAIL];
  const old = await start([...stays, ['Receipts', 'paid', 'billing']]);
  const moved = await start([...stays, ['Receipts', 'paid', 'mail', { formerly: 'billing' }]]);
  await old.enqueue('paid', '1');
  await old.stop();
  await routesBecome('paid mail, placed billing, placed mail');
  await moved.enqueue('paid', '2');
  await moved.enqueue('placed', '3');
  const calls = ['Billing placed 3', 'Mail placed 3', 'Receipts paid 1', 'Receipts paid 2'];
  assert.deepEqual([(await delivered()).sort(), logged], [calls, []]);
});

test('a rename without formerly is refused with that line, and a renamed class needs none', async (t) => {
  const { start, routes, delivered } = await openOutbox(t);
  const old = await start([BILLING]);
  for (const options of [{}, WEB, { install: false }])
    await assert.rejects(start([['Billing', 'placed', 'invoicing']], options), {
      code: 'HANDLER_RENAMED',
      message: /Billing\.handle.*formerly: 'billing'/,
    });
  assert.equal(await routes(), 'placed billing');
  await old.enqueue('placed', '1');
  assert.deepEqual(await delivered(), ['Billing placed 1']);
  await old.stop();
  await (await start([['Invoices', 'placed', 'billing']])).enqueue('placed', '2');
  assert.deepEqual(await delivered(), ['Invoices placed 2']);
});

test('a release that retires or renames a handler, and fails at its start, changes nothing', async (t) => {
  const { start, routes, delivered, query } = await openOutbox(t);
  const web = await start([], WEB);
  const old = await start([BILLING, MAIL]);
  for (const method of [RETIRED, INVOICING])
    await assert.rejects(start([method, MAIL], {}, [failingIn('onModuleInit')]), /a broken release/);
  await assert.rejects(start([RETIRED, MAIL], { relay: { maxInFlight: { mial: 1 } } }), /names 'mial'/);
  assert.equal((await query('SELECT build FROM {p}outbox_build')).length, 1);
  await old.stop();
  await web.enqueue('placed', '1');
  await start([BILLING, MAIL]);
  assert.deepEqual((await delivered()).sort(), ['Billing placed 1', 'Mail placed 1']);
  assert.equal(await routes(), 'placed billing, placed mail');
});

test("a retired handler keeps its route while an old replica runs, and loses it after that one's restart too", async (t) => {
  const { start, routes, routesBecome, delivered, logged } = await openOutbox(t);
  const old = await start([BILLING, MAIL]);
  await (await start([RETIRED, MAIL])).stop();
  await old.enqueue('placed', '1');
  assert.deepEqual((await delivered()).sort(), ['Billing placed 1', 'Mail placed 1']);
  const retiring = await start([RETIRED, MAIL]);
  assert.equal(await routes(), 'placed billing, placed mail');
  await old.stop();
  await routesBecome('placed mail');
  const restarted = await start([BILLING, MAIL]);
  await restarted.enqueue('placed', '2');
  assert.deepEqual((await delivered()).sort(), ['Billing placed 2', 'Mail placed 2']);
  await restarted.stop();
  await routesBecome('placed mail');
  await retiring.enqueue('placed', '3');
  assert.deepEqual([await delivered(), logged], [['Mail placed 3'], []]);
});

for (const options of [{}, { consumer: 'billing', sharedConsumer: true }])
  test(`retiring a name while its method gets a new one is a rename, with ${JSON.stringify(options)}`, async (t) => {
    const { start, routesBecome, delivered } = await openOutbox(t);
    const old = await start([BILLING]);
    const renamed = await start([
      ['Former', 'placed', 'billing', { retired: true }],
      ['Billing', 'placed', 'invoicing', options],
    ]);
    await renamed.enqueue('placed', '1');
    assert.equal((await delivered()).length, 1);
    await old.stop();
    await routesBecome('placed invoicing');
    const restarted = await start([BILLING]);
    await renamed.enqueue('placed', '2');
    assert.deepEqual(await delivered(), ['Billing placed 2']);
    await restarted.stop();
    await renamed.stop();
    await (await start([['Billing', 'placed', 'invoicing', options]])).enqueue('placed', '3');
    assert.deepEqual(await delivered(), ['Billing placed 3']);
  });

test('retiring a name for a new one is a rename also if no release has declared the places', async (t) => {
  const { start, query, routes, routesBecome, delivered } = await openOutbox(t);
  const old = await start([BILLING]);
  await query('DELETE FROM {p}outbox_known_handler');
  const renamed = await start([
    ['Former', 'placed', 'billing', { retired: true }],
    ['Billing', 'placed', 'invoicing'],
  ]);
  await renamed.enqueue('placed', '1');
  assert.deepEqual([(await delivered()).length, await routes()], [1, 'placed billing']);
  await old.stop();
  await routesBecome('placed invoicing');
  await renamed.enqueue('placed', '2');
  assert.deepEqual(await delivered(), ['Billing placed 2']);
});

test('after a rollback, the two commands of the manual give up a new method', async (t) => {
  const { start, run, delivered } = await openOutbox(t);
  await (await start([BILLING, ['Receipts', 'paid', 'billing']])).stop();
  const web = await start([], WEB);
  await web.enqueue('paid', '1');
  await web.enqueue('placed', '1');
  await run('`npx trilha outbox route --remove paid billing`');
  await run("`npx trilha outbox discard --all-of-type paid --destination billing --reason 'rolled back' --yes`");
  await start([BILLING]);
  assert.deepEqual(await delivered(), ['Billing placed 1']);
});

test('an old replica whose start outlasts its declaration follows the rename that began meanwhile', async (t) => {
  const { start, query, routesBecome, delivered } = await openOutbox(t);
  const [entered, released] = [gate(), gate()];
  const slow = { provide: 'slow', useValue: { onModuleInit: () => (entered.open(), released.opened) } };
  const starting = start([BILLING], {}, [slow]);
  t.after(released.open);
  await entered.opened;
  await query(`UPDATE {p}outbox_build SET ${STARTS_UNTIL} = NULL`);
  const renamed = await start([INVOICING]);
  await routesBecome('placed invoicing');
  await renamed.stop();
  released.open();
  await (await starting).enqueue('placed', '1');
  assert.deepEqual(await delivered(), ['Billing placed 1']);
});

test('a slow start renews its declaration, so a retiring release leaves it the route', async (t) => {
  const { start, query, routes, delivered, enqueueWith } = await openOutbox(t);
  const deadline = async () => String((await query(`SELECT max(${STARTS_UNTIL}) AS at FROM {p}outbox_build`))[0].at);
  const useFactory = (outbox: Outbox) => ({
    async onModuleInit() {
      const first = await deadline();
      await until(async () => (await deadline()) !== first);
      await start([RETIRED]);
      assert.equal(await routes(), 'placed billing');
      await enqueueWith(outbox, 'placed', '1');
    },
  });
  await start([BILLING], {}, [{ provide: 'seed', inject: [Outbox], useFactory }]);
  assert.deepEqual(await delivered(), ['Billing placed 1']);
});

test("the new name's limits hold for the messages that wait under the former one", async (t) => {
  const { start, hooks, named, calls } = await openOutbox(t);
  const web = await start([BILLING], WEB);
  for (const id of range(6)) await web.enqueue('placed', String(id));
  await assert.rejects(start([INVOICING], { relay: { maxInFlight: { billing: 1 } } }), /names 'billing'/);
  let [running, most] = [0, 0];
  hooks.before = async (call, { signal, attempt }) => {
    most = Math.max(most, ++running);
    if (call === 'Billing placed 0' && attempt === 1)
      await new Promise((resolve) => signal.addEventListener('abort', resolve));
    running--;
  };
  const { bus } = await start([INVOICING], {
    relay: { maxInFlight: { invoicing: 1 }, timeoutsMs: { invoicing: 2000 } },
  });
  await waitForOutbox(bus, PATIENCE_MS);
  assert.deepEqual([new Set(calls).size, most], [6, 1]);
  assert.match(named('handler.timed_out')[0], /Billing.handle .* 2000 ms/);
});

test('a renamed handler stays paused until its former name is resumed', async (t) => {
  const { start, routes, routesBecome, delivered, calls } = await openOutbox(t);
  const old = await start([BILLING, MAIL]);
  const by = { destination: 'billing', user: 'ana', reason: 'ticket 7' };
  await old.bus.outboxOperator({ schema: 'outbox' }).pause(by);
  await old.stop();
  const renamed = await start([INVOICING, MAIL]);
  await renamed.enqueue('placed', '1');
  await until(() => calls.length > 0);
  assert.deepEqual([calls.splice(0), await routes()], [['Mail placed 1'], 'placed billing, placed mail']);
  await renamed.bus.outboxOperator({ schema: 'outbox' }).resume(by);
  await routesBecome('placed invoicing, placed mail');
  assert.deepEqual(await delivered(), ['Billing placed 1']);
});

test('with install: false, a rename prints its two commands, and handles each message once between them', async (t) => {
  const { start, run, routes, delivered, named } = await openOutbox(t);
  await (await start([BILLING])).stop();
  const old = await start([BILLING], { install: false });
  const renamed = await start([INVOICING], { install: false });
  const { status, message = '' } = await renamed.health();
  assert.deepEqual([status, await routes()], ['down', 'placed billing']);
  await run(message);
  await until(async () => (await renamed.health()).status === 'up');
  await renamed.enqueue('placed', '1');
  assert.deepEqual(await delivered(), ['Billing placed 1']);
  await old.stop();
  await renamed.enqueue('placed', '2');
  assert.deepEqual(await delivered(), ['Billing placed 2']);
  await until(async () => (await renamed.health()).status === 'up' && named('outbox.route_unhandled').length > 0);
  await run(named('outbox.route_unhandled')[0]);
  await renamed.enqueue('placed', '3');
  assert.deepEqual([await delivered(), await routes()], [['Billing placed 3'], 'placed invoicing']);
});

test('with install: false, a start before the outbox exists is down, and declares once it is there', async (t) => {
  const { start, store, run, delivered, query } = await openOutbox(t);
  const app = await start([BILLING], { install: false });
  assert.equal((await app.health()).status, 'down');
  const owner = await openBus({ store, eventLog: false });
  await owner.installOutbox({ schema: 'outbox' }).finally(() => owner.close());
  await run('`npx trilha outbox route placed billing --schema outbox`');
  await app.enqueue('placed', '1');
  assert.deepEqual(await delivered(), ['Billing placed 1']);
  await until(async () => (await app.health()).status === 'up');
  assert.equal((await query('SELECT place FROM {p}outbox_declared'))[0].place, 'Billing.handle');
});

test('with install: false, the command for a new handler starts it from the past', async (t) => {
  const { start, run, delivered, calls } = await openOutbox(t);
  await (await start([BILLING])).enqueue('placed', '1');
  await delivered();
  const next = await start([BILLING, ['Search', 'placed', 'search', { from: 'start' }]], { install: false });
  await run((await next.health()).message ?? '');
  await until(() => calls.length > 0);
  assert.deepEqual(await delivered(), ['Search placed 1']);
});

if (onPostgres)
  test('with install: false, the logins of a worker and of a web process need only their duties', async (t) => {
    const { start, store, run, delivered, named } = await openOutbox(t);
    await (await start([BILLING], WEB)).stop();
    async function login(duties: string[]): Promise<string> {
      const username = `node_${randomBytes(8).toString('hex')}`;
      const password = randomBytes(16).toString('hex');
      await sql(store, `CREATE ROLE ${username} LOGIN PASSWORD '${password}'`);
      for (const duty of duties) await run(`\`trilha outbox grant ${username} --duty ${duty} --schema outbox\``);
      return Object.assign(new URL(store), { username, password }).href;
    }
    const options = { install: false, store: await login(['producer', 'consumer', 'relay', 'reader']) };
    const worker = await start([BILLING], options);
    const web = await start([BILLING, MAIL], { ...WEB, install: false, store: await login(['producer']) });
    await web.enqueue('placed', '1');
    assert.deepEqual([await delivered(), (await worker.health()).status], [['Billing placed 1'], 'up']);
    assert.match(named('outbox.route_missing').join(), /route 'placed' mail/);
  });

test('NO_ROUTE and health name the type in a web process that starts before its worker', async (t) => {
  const { start } = await openOutbox(t);
  const web = await start([], WEB);
  const { status, findings = [] } = await web.health();
  assert.equal(status, 'up');
  assert.match(findings.map(({ text }) => text).join(), /placed, paid fail with NO_ROUTE.*start the worker/);
  await assert.rejects(web.enqueue('placed', '1'), {
    code: 'NO_ROUTE',
    message: /^no route takes placed: start the worker that has the @Handle\(\) method, or import .* relay: false$/,
  });
  const worker = await start([BILLING]);
  const later = await web.health();
  assert.equal(later.findings, undefined);
  assert.match(later.warnings?.find(({ kind }) => kind === 'no_route')?.text ?? '', /^enqueues of paid fail/);
  assert.equal((await worker.health()).message, undefined);
  await assert.rejects(worker.enqueue('paid', '1'), { code: 'NO_ROUTE' });
  assert.match((await worker.health()).message ?? '', /^enqueues of paid fail/);
  await start([['Receipts', 'paid', 'mail']]);
  for (const each of [web, worker]) assert.doesNotMatch(JSON.stringify(await each.health()), /NO_ROUTE/);
});

test('tests on a shared database are not refused, and neither hold up nor hide a rename', async (t) => {
  const { start, store, routes, calls } = await openOutbox(t);
  const partial: Method[] = [
    BILLING,
    ['Billing', 'paid', 'mock'],
    ['Billing', 'paid', 'search', { from: 'start' }],
    ['Search', 'placed', 'search', { from: 'start' }],
  ];
  for (const [index, method] of [BILLING, ...partial].entries()) {
    const app = await start([method], index === 0 ? {} : testBusOptions({ store }));
    await app.enqueue(method[1], String(index));
    await waitForOutbox(app.bus, PATIENCE_MS);
    await app.stop();
    assert.ok(calls.includes(`${method[0]} ${method[1]} ${index}`));
  }
  await assert.rejects(start([['Billing', 'placed', 'invoicing']]), { code: 'HANDLER_RENAMED' });
  await start([INVOICING]);
  assert.equal(await routes(), 'paid mock, paid search, placed invoicing, placed search');
});

test('a test of a release that renames a handler gets the messages that earlier tests left', async (t) => {
  const { start, store, calls } = await openOutbox(t);
  const earlier = await start([BILLING], { ...testBusOptions({ store }), ...WEB });
  await earlier.enqueue('placed', '1');
  await earlier.stop();
  const { bus, enqueue } = await start([INVOICING], testBusOptions({ store }));
  await enqueue('placed', '2');
  await waitForOutbox(bus, PATIENCE_MS);
  assert.deepEqual(calls.sort(), ['Billing placed 1', 'Billing placed 2']);
});

test('a destination of register() is renamed with its pattern and its inbox', async (t) => {
  const { boot, store, db, logger, logged, routes, routesBecome, delivered, calls } = await openOutbox(t);
  const handler = new Inbox(db, { schema: 'outbox', consumer: 'mail' }).handler((_tx, { aggregate_key }) =>
    calls.push(aggregate_key),
  );
  function release(name: string, options: OnOutboxMessageOptions = {}, pattern: string | null = 'p*') {
    class Mail {
      @OnOutboxMessage(name, options)
      send(envelope: OutboxEnvelope, delivery: never): unknown {
        return handler(envelope, delivery);
      }
    }
    const install = pattern === null ? {} : { routes: { [pattern]: name } };
    const outbox = OutboxModule.register({ schema: 'outbox', origin: 'shop', install });
    return boot([EventBusModule.forRoot({ store, eventLog: false, logger }), outbox], [Mail]);
  }
  const old = await release('mail');
  await old.enqueue('placed', '1');
  assert.deepEqual(await delivered(), ['1']);
  await assert.rejects(release('post'), /formerly: 'mail'/);
  await assert.rejects(
    release('post', { formerly: 'mail' }, null),
    /route them to 'post' in the module's install.routes/,
  );
  const renamed = await release('post', { formerly: 'mail' });
  assert.equal(await routes(), 'p* mail');
  await old.stop();
  await routesBecome('p* post');
  await renamed.stop();
  await (await release('mail')).enqueue('paid', '2');
  assert.deepEqual([await delivered(), await routes(), logged], [['2'], 'p* post', []]);
});

test('a new handler starts from the first message or from a time, once, and no other runs again', async (t) => {
  const { start, calls, delivered, named } = await openOutbox(t);
  const old = await start([BILLING, ['Billing', 'paid', 'billing']]);
  await old.enqueue('placed', '1');
  await delivered();
  const from = new Date(Date.now() + 1);
  await until(() => Date.now() > from.getTime());
  await old.enqueue('paid', '1');
  await delivered();
  const methods: Method[] = [
    BILLING,
    ['Billing', 'paid', 'billing'],
    ...(['placed', 'paid'] as const).flatMap((type): Method[] => [
      ['Search', type, 'search', { from: 'start' }],
      ['Report', type, 'report', { from }],
    ]),
  ];
  await start(methods, WEB);
  const next = await start(methods);
  await waitForOutbox(next.bus, PATIENCE_MS);
  assert.equal(calls.length, 3);
  const all = await delivered();
  assert.deepEqual(
    all.filter((call) => call !== 'Report paid 1'),
    ['Search placed 1', 'Search paid 1'],
  );
  await next.stop();
  await (await start(methods)).enqueue('paid', '2');
  assert.deepEqual((await delivered()).sort(), ['Billing paid 2', 'Report paid 2', 'Search paid 2']);
  assert.deepEqual(named('outbox.from_ignored'), []);
});

test('from is refused for a name that has other methods, and named where it comes too late', async (t) => {
  const { start, delivered, named } = await openOutbox(t);
  const old = await start([BILLING]);
  await old.enqueue('placed', '1');
  await delivered();
  const late = start([BILLING, ['Receipts', 'paid', 'billing', { from: 'start' }]]);
  await assert.rejects(late, { code: 'BACKFILL_REFUSED' });
  await start([['Billing', 'placed', 'billing', { from: 'start' }]]);
  assert.match(named('outbox.from_ignored').join(), /^'billing' already gets messages, so from is ignored/);
});
