// A default relay and the job queues drain the same backlog: one tenant, and one message an aggregate, so that the queues
// need keep no order. The clock runs from the first handler call until the worker has stopped.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Inbox } from '../../bindings/node/dist/src/outbox/index.js';
import { median, report } from './report.mjs';
import { ENQUEUE, open, range, withDatabase } from './server.mjs';

const POOL = 8;
const BATCH = 128;
const LARGE_BATCH = 512; // the largest claim of a default relay
const INBOX_PER_S = 1000, RELAY_PER_S = 5000; // the backlog for each second of a turn
const ENQUEUED_AT_ONCE = 500;
const EFFECT = 'INSERT INTO effect VALUES ($1)', DIGEST = 'a'.repeat(64);
const packages = () => import('../peers/packages.mjs');
const payloads = (count) => range(count).map((n) => ({ n, text: 'x'.repeat(250) }));

/** @typedef {(message: {payload: {n: number}}, delivery?: object) => Promise<unknown>} Handler */
/**
 * Fills a queue, and returns the function that starts its worker, which returns the function that stops it.
 * @typedef {(db: import('./server.mjs').Database, count: number) => Promise<(handler: Handler) => Promise<() => Promise<unknown>>>} Side
 */
/** @typedef {{rate: number, trips: number}} Turn */

/** @type {Side} */
async function trilha({ sql, worker }, count) {
  const bus = await open(worker.url);
  for (let first = 0; first < count; first += ENQUEUED_AT_ONCE) await sql.query(ENQUEUE, ['m0', first, Math.min(first + ENQUEUED_AT_ONCE, count) - 1]);
  return async (handler) => {
    const running = bus.startRelay({ schema: 'shop', handlers: { d0: handler } });
    return () => running.stop().then(() => void bus.close());
  };
}

/** @type {(settings?: object) => Side} */
const graphile = (settings) => async ({ sql, worker }, count) => {
  const { Logger, pg, run, runMigrations } = await packages();
  const pgPool = new pg.Pool({ connectionString: worker.url }).on('error', assert.ifError).on('connect', (client) => client.on('error', assert.ifError));
  const common = { pgPool, logger: new Logger(() => () => {}), noHandleSignals: true };
  await runMigrations({ ...common });
  await sql.query(`SELECT count(*) FROM graphile_worker.add_jobs(ARRAY(
    SELECT ('note', p, NULL, NULL, NULL, NULL, NULL, NULL)::graphile_worker.job_spec FROM json_array_elements($1) p))`, [JSON.stringify(payloads(count))]);
  return async (handler) => {
    const runner = await run({ ...common, preset: { worker: { concurrentJobs: POOL, ...settings } }, taskList: { note: (payload) => handler({ payload }) } });
    return () => runner.stop().then(() => void sleep(500).then(() => pgPool.end())); // it does not await its last statements
  };
};

/** Its own worker pauses between fetches by default, so a loop fetches and completes. @type {(batchSize: number) => Side} */
const pgBoss = (batchSize) => async ({ worker }, count) => {
  const boss = new (await packages()).PgBoss({ connectionString: worker.url, supervise: false, schedule: false });
  await boss.start();
  await boss.createQueue('note');
  await boss.insert('note', payloads(count).map((data) => ({ data })));
  return async (handler) => {
    let stopping = false;
    const running = (async () => {
      while (!stopping) {
        const jobs = await boss.fetch('note', { batchSize });
        await Promise.all(jobs.map((job) => handler({ payload: job.data })));
        if (jobs.length > 0) await boss.complete('note', jobs.map((job) => job.id));
      }
    })();
    return () => {
      stopping = true;
      return running.then(() => void boss.stop());
    };
  };
};

/** @type {(db: import('./server.mjs').Database, side: Side, count: number, seconds: number, handler: Handler) => Promise<Turn & {done: number}>} */
async function drain(db, side, count, seconds, handler) {
  const start = await side(db, count), seen = new Set(), trips = () => db.worker.trips.count + db.application.trips.count;
  await db.sql.query('ANALYZE');
  db.slowDown();
  let begin, calls = 0;
  const stop = await start(async (message, delivery) => {
    begin ??= { ms: performance.now(), trips: trips() };
    calls++;
    await handler(message, delivery);
    seen.add(message.payload.n);
  });
  while (seen.size < count && !(performance.now() - begin?.ms > seconds * 1000)) await sleep(2);
  await stop();
  assert.equal(calls, seen.size, 'a message failed or was repeated');
  return { rate: calls / (performance.now() - begin.ms) * 1000, trips: (trips() - begin.trips) / calls, done: calls };
}

/** @type {(measure: string, rounds: Record<string, Turn>[], peers: string[], target?: import('./report.mjs').Target) => void} */
function compare(measure, rounds, peers, target) {
  const middle = (name, figure) => median(rounds.map((round) => round[name][figure]));
  const sides = ['Trilha', ...peers].map((name) => `${name} ${middle(name, 'rate').toFixed(0)}/s with ${middle(name, 'trips').toFixed(2)}`);
  const ratios = rounds.map((round) => round.Trilha.rate / Math.max(...peers.map((name) => round[name].rate)));
  report(measure, ratios, target, `${sides.join(', ')} round trips a message`);
}

/** @type {(rounds: number, sides: Record<string, Side>, turn: (side: Side) => Promise<Turn>) => Promise<Record<string, Turn>[]>} */
async function takeTurns(rounds, sides, turn) {
  const results = range(rounds).map(() => ({}));
  for (const round of results) for (const [name, side] of Object.entries(sides)) round[name] = await turn(side);
  return results;
}

/** The inbox transaction as a user of a queue writes it. @type {(pool: import('pg').Pool) => Handler} */
const plainInbox = (pool) => async ({ payload }) => {
  const client = await pool.connect();
  await client.query('BEGIN');
  const { rows } = await client.query("SELECT outcome FROM shop.inbox_accept('default', 'bench', $1, $2)", [randomUUID(), DIGEST]);
  if (rows[0].outcome === 'new') await client.query(EFFECT, [payload.n]);
  await client.query('COMMIT');
  client.release();
};

const BATCHED = { localQueue: { size: BATCH }, completeJobBatchDelay: 0, failJobBatchDelay: 0 };

/** @type {import('./report.mjs').Part} */
export async function inbox({ stretch, rounds, seconds }) {
  const sides = { Trilha: trilha, 'graphile-worker': graphile(), 'batched graphile-worker': graphile(BATCHED) };
  const results = await takeTurns(rounds, sides, (side) => withDatabase(stretch, async (db) => {
    const pool = new (await packages()).pg.Pool({ connectionString: db.application.url, max: POOL });
    await db.sql.query('CREATE TABLE effect (n int PRIMARY KEY)');
    await Promise.all(range(POOL).map(() => pool.query('SELECT')));
    const ours = new Inbox(pool, { schema: 'shop', consumer: 'bench' }).handler((tx, { payload }) => tx.query(EFFECT, [payload.n]));
    const turn = await drain(db, side, Math.ceil(INBOX_PER_S * seconds / stretch), seconds, side === trilha ? ours : plainInbox(pool));
    assert.equal((await db.sql.query('SELECT FROM effect')).rowCount, turn.done);
    await pool.end();
    return turn;
  }));
  compare('inbox, beside graphile-worker', results, ['graphile-worker'], ['>=', 1.5]);
  compare('inbox, beside batched graphile-worker', results, ['batched graphile-worker'], ['>=', 1]);
}

/** @type {import('./report.mjs').Part} */
export async function relay({ stretch, rounds, seconds }) {
  const plain = { 'graphile-worker': graphile(), 'pg-boss': pgBoss(POOL) };
  const batched = { 'batched graphile-worker': graphile(BATCHED), 'batched pg-boss': pgBoss(BATCH) };
  const large = { [`graphile-worker fetching ${LARGE_BATCH}`]: graphile({ ...BATCHED, localQueue: { size: LARGE_BATCH } }) };
  const results = await takeTurns(rounds, { Trilha: trilha, ...plain, ...batched, ...large },
    (side) => withDatabase(stretch, (db) => drain(db, side, Math.ceil(RELAY_PER_S * seconds / stretch), seconds, async () => {})));
  compare('relay, beside the better queue', results, Object.keys(plain), ['>=', 2]);
  compare('relay, beside the better batched queue', results, Object.keys(batched), ['>=', 1]);
  compare('relay, beside a queue with equal batches', results, Object.keys(large), undefined);
}
