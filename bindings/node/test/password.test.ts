// The option `password`, against a server that checks passwords.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import { Worker } from 'node:worker_threads';
import { type EventBus, openBus } from 'trilha';
import { Outbox, transaction } from 'trilha/outbox';
import { freshBus, freshStore, gate, publish, sql, until, withClient } from './fixture.js';

/** A role whose URL has no password. disconnect() and rotate() end its connections. */
async function freshLogin(t: TestContext) {
  const admin = await freshStore();
  const username = `node_${randomBytes(8).toString('hex')}`;
  const login = {
    admin,
    store: Object.assign(new URL(admin), { username, password: '' }).href,
    password: '',
    disconnect: () =>
      sql(admin, `SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = '${username}'`),
    async rotate(): Promise<void> {
      const next = `secret '@/ ${randomBytes(8).toString('hex')}`;
      await sql(admin, `ALTER ROLE ${username} PASSWORD $$${next}$$`);
      login.password = next;
      await login.disconnect();
    },
  };
  await sql(admin, `CREATE ROLE ${username} LOGIN SUPERUSER`);
  t.after(() => sql(admin, `ALTER ROLE ${username} NOLOGIN`));
  await login.rotate();
  return login;
}

const publishes = (bus: EventBus): Promise<void> => until(() => publish(bus, 'a', 1).catch(() => false));

test('publishes, a consumer and a relay go on after each rotation, and no secret is shown', async (t) => {
  const login = await freshLogin(t);
  await assert.rejects(openBus({ store: login.store, password: 'wrong' }), /password/);
  const password = (): Promise<string> => sleep(5).then(() => login.password);
  const { bus, logged } = await freshBus(t, { store: login.store, password, migrate: true, logLevel: 'debug' });
  const outbox = new Outbox({ schema: 'shop', origin: 'shop' });
  const [relayed, consumed] = [new Set<unknown>(), new Set<unknown>()];
  await bus.installOutbox({ schema: 'shop', routes: { '*': 'mail' } });
  bus.startRelay({ schema: 'shop', handlers: { mail: ({ payload }) => relayed.add(payload.n) } });
  await bus.consume({ colonia: 'c', tipos: ['b'], handler: ({ payload }) => consumed.add(payload.n) });
  for (const n of [1, 2]) {
    await login.rotate();
    await publishes(bus);
    await publish(bus, 'b', n);
    const message = { message_type: 'a', aggregate_type: 'o', aggregate_key: String(n), payload: { n } };
    await withClient(login.admin, (client) => transaction(client, (tx) => outbox.enqueue(tx, message)));
    await until(() => relayed.has(n) && consumed.has(n));
  }
  assert.doesNotMatch(JSON.stringify(logged) + inspect(bus, { depth: 9 }), /secret '/);
});

test('a login with only the duty relay can repeat the installation of its outbox, but add no route', async (t) => {
  const { admin, store, password } = await freshLogin(t);
  const { username } = new URL(store);
  const install = { schema: 'shop', routes: { '*': 'mail' } };
  await (await freshBus(t, { store: admin })).bus.installOutbox(install);
  await sql(admin, `ALTER ROLE ${username} NOSUPERUSER`);
  await sql(admin, `SELECT shop.outbox_grant('${username}', 'relay')`);
  const bus = await openBus({ store, password, eventLog: false });
  t.after(() => bus.close());
  await bus.installOutbox(install);
  await assert.rejects(bus.installOutbox({ ...install, routes: { '*': 'erp' } }), { code: 'STORE_DENIED' });
});

test('a password without a store is refused, since it would serve no login', async () => {
  await assert.rejects(openBus({ eventLog: false, password: 'secret' }), /password needs store/);
});

test('a function with a cache learns that its password was refused', async (t) => {
  const login = await freshLogin(t);
  let cached = 'expired';
  const { bus } = await freshBus(t, {
    store: login.store,
    password: ({ refused }) => (refused ? (cached = login.password) : cached),
  });
  await login.rotate();
  await publishes(bus);
  assert.equal(cached, login.password);
});

test('a function that fails refuses the start; later, one that fails or hangs leaves the last password', async (t) => {
  const login = await freshLogin(t);
  const cause = new Error('vault says hunter2');
  let answer = (): string | Promise<string> => Promise.reject(cause);
  const options = { store: login.store, password: () => answer() };
  await assert.rejects(openBus(options), { code: 'PASSWORD_UNAVAILABLE', cause });
  await assert.rejects(openBus({ ...options, password: () => '' }), /password must be a non-empty string/);
  answer = () => login.password;
  const { bus, logged } = await freshBus(t, options);
  const late = gate();
  for (answer of [() => Promise.reject(cause), () => late.opened.then(() => 'too late')]) {
    await login.disconnect();
    await publishes(bus);
  }
  assert.ok(logged.some(({ name }) => name === 'bus.password_failed'));
  assert.doesNotMatch(JSON.stringify(logged), /hunter2/);
  await bus.close();
  late.open();
});

test('a bus keeps its function when others of the same login close or are terminated', async (t) => {
  const login = await freshLogin(t);
  const { bus } = await freshBus(t, { store: login.store, password: () => login.password });
  const respelt = new URL(login.store);
  respelt.searchParams.set('application_name', 'other');
  await (await openBus({ store: respelt.href, password: login.password })).close();
  const worker = new Worker(
    `const { parentPort, workerData: { path, ...options } } = require('node:worker_threads');
     require(path).openBus(options).then(() => parentPort.on('message', () => {}).postMessage('open'));`,
    { eval: true, workerData: { path: require.resolve('trilha'), store: login.store, password: login.password } },
  );
  await once(worker, 'message');
  await worker.terminate();
  await login.rotate();
  await publishes(bus);
  await bus.close();
  await assert.rejects(openBus({ store: login.store }), /password/);
});
