// The retries, time limit, concurrency and rate of single handlers. The library's tests have the rules.
import assert from 'node:assert/strict';
import { PATIENCE_MS, onPostgres, range, until } from './fixture.js';
import { test } from './parts.js';
import { type Method, openOutbox } from './releases.js';

const HOUR_MS = 3_600_000;
const BILLING: Method = ['Billing', 'placed', 'billing'];
const AGE_RATE = onPostgres
  ? "UPDATE {p}outbox_rate SET claimed_at = claimed_at - interval '2 h', expires_at = expires_at - interval '2 h'"
  : 'UPDATE {p}outbox_rate SET claimed_us = claimed_us - 7200000000, expires_us = expires_us - 7200000000';
const AGE_WORKERS = onPostgres
  ? "UPDATE {p}outbox_worker SET started_at = started_at - interval '1 h'"
  : 'UPDATE {p}outbox_worker SET started_us = started_us - 3600000000';
const AGE_LANES = onPostgres
  ? "UPDATE {p}outbox_lane SET due_at = due_at - interval '30 min'"
  : 'UPDATE {p}outbox_lane SET due_us = due_us - 1800000000';
const AGE_DELIVERIES = onPostgres
  ? "UPDATE {p}outbox_delivery SET delivered_at = delivered_at - interval '30 min'"
  : 'UPDATE {p}outbox_delivery SET delivered_us = delivered_us - 1800000000';

test('a rate limit holds over two replicas and a rename, delays no other name, and is no fault', async (t) => {
  const { start, calls, query, logged } = await openOutbox(t);
  const rateLimit = { max: 2, periodMs: HOUR_MS };
  const methods: Method[] = [BILLING, ['Mail', 'placed', 'mail', { rateLimit }]];
  const replicas = [await start(methods), await start(methods)];
  const count = (place: string): number => calls.filter((call) => call.startsWith(place)).length;
  // A lane that was drained while another handler had locked its aggregate stays until its next claim.
  const withMessages = 'JOIN {p}outbox_message USING (aggregate_id) WHERE aggregate_sequence >= head_sequence';
  const waiting = async (): Promise<number> => (await query(`SELECT state FROM {p}outbox_lane ${withMessages}`)).length;
  for (const id of range(6)) await replicas[0].enqueue('placed', String(id));
  await until(async () => count('Billing') === 6 && (await waiting()) === 4);
  assert.equal(count('Mail'), 2);
  for (const sql of [AGE_WORKERS, AGE_LANES, AGE_DELIVERIES]) await query(sql);
  assert.equal((await replicas[0].health()).findings, undefined);

  for (const replica of replicas) await replica.stop();
  const renamed = await start([BILLING, ['Mail', 'placed', 'email', { rateLimit, formerly: 'mail' }]]);
  await renamed.enqueue('placed', '6');
  await until(() => count('Billing') === 7);
  assert.equal(count('Mail'), 2);
  await query(AGE_RATE);
  await until(async () => (await waiting()) === 3);
  assert.deepEqual([count('Mail'), logged], [4, []]);
});

test("a name's attempts and concurrency are given once, and its lease follows its own time limit", async (t) => {
  const { start, hooks, query } = await openOutbox(t);
  const limits = { maxAttempts: 2, initialBackoffMs: 1, maxBackoffMs: 1, concurrency: 1 };
  const seconds = onPostgres ? 'extract(epoch FROM due_at - now())' : 'due_us / 1000000 - unixepoch()';
  const leases: Record<string, number[]> = { Billing: [], Mail: [] };
  hooks.before = async (call) => {
    const [place] = call.split(' ');
    const [lane] = await query(
      `SELECT ${seconds} AS s FROM {p}outbox_lane JOIN {p}outbox_destination USING (destination) WHERE name = '${place.toLowerCase()}'`,
    );
    leases[place].push(Number(lane.s));
    if (place === 'Mail') throw new Error('broken');
  };
  const app = await start([
    ['Billing', 'placed', 'billing', { timeoutMs: 600_000 }],
    ['Mail', 'placed', 'mail'],
    ['Receipts', 'paid', 'mail', limits],
  ]);
  await app.enqueue('placed', '1');
  await until(async () => (await query('SELECT state FROM {p}outbox_lane')).map(({ state }) => state).join() === 'X');
  assert.deepEqual(
    [leases.Billing.map((s) => s > 600 - PATIENCE_MS / 1000), leases.Mail.map((s) => s <= 51)],
    [[true], [true, true]],
  );
});

test('invalid or conflicting values stop the start, and name the handler', async (t) => {
  const { start } = await openOutbox(t);
  const mail = (options: object): Method => ['Mail', 'placed', 'mail', options];
  const refused = (methods: Method[], message: RegExp, relay = {}) =>
    assert.rejects(start(methods, { relay }), message);
  for (const concurrency of [0, 1.5, -1, NaN])
    await refused([mail({ concurrency })], /'mail' \(Mail\.handle\) has an invalid concurrency/);
  await refused([mail({ rateLimit: { max: 10 } })], /'mail' .* incomplete rate limit/);
  await refused([mail({ rateLimit: { max: 10, duration: 1000 } })], /rateLimit of 'mail' has no option 'duration'/);
  await refused([mail({ maxAttempts: 3, retryForMs: 1000 })], /'mail' .* keep one/);
  await refused(
    [mail({ concurrency: 1 }), ['Receipts', 'paid', 'mail', { concurrency: 2 }]],
    /Mail\.handle.*Receipts\.handle.* differ in their concurrency/,
  );
  await refused([mail({ concurrency: 1 })], /'mail' .* 2 in flight/, { maxInFlight: { mail: 2 } });
  await refused([mail({ maxAttempts: 100_000 })], /'mail' .* inbox retention/, { retention: true });
  await refused([mail({})], /limits names 'mial'/, { limits: { mial: { concurrency: 1 } } });
});

test('a start that is refused for its limits moves no route', async (t) => {
  const { start, routes } = await openOutbox(t);
  await (await start([['Mail', 'placed', 'mail']])).stop();
  const renamed: Method = ['Mail', 'placed', 'email', { formerly: 'mail', initialBackoffMs: HOUR_MS }];
  await assert.rejects(start([renamed]), /'email' .* below its initial backoff/);
  assert.equal(await routes(), 'placed mail');
});

test("the level 'info' logs each enqueue and delivery", async (t) => {
  const { start, logged } = await openOutbox(t);
  const app = await start([BILLING], { logLevel: 'info' });
  const { message_id } = await app.enqueue('placed', '1');
  const lines = () => logged.filter(({ name }) => ['outbox.enqueued', 'outbox.delivered'].includes(name));
  await until(() => lines().length === 2);
  assert.deepEqual(
    lines().map(({ name, level, fields }) => [name, level, fields.message_id, fields.destination]),
    [
      ['outbox.enqueued', 'info', message_id, undefined],
      ['outbox.delivered', 'info', message_id, 'billing'],
    ],
  );
});
