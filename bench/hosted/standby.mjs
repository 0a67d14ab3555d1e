// Processes that publish single events, and a relay into the log, beside pgbench clients that insert the same row. A commit's 3 ms
// are spent either on the disk or on the way to a synchronous standby, which is pg_receivewal behind a delaying proxy.
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { startPublisher } from './publisher.mjs';
import { median, report } from './report.mjs';
import { COMMIT_MS, FOLDER, SERVER, flushes, open, openLink, range, withDatabase } from './server.mjs';

const PROCESSES = [1, 4, 16], TURN_S = 1, BACKLOG_PER_S = 6000, ENQUEUED_AT_ONCE = 500;
const PROGRAMS = dirname(readFileSync(`${FOLDER}/data/postmaster.opts`, 'utf8').split(' "')[0]);
const TABLE = `CREATE TABLE plain (LIKE core.event_log INCLUDING ALL); CREATE SEQUENCE plain_seq;
  ALTER TABLE plain ALTER COLUMN sequence_number SET DEFAULT nextval('plain_seq')`;
const INSERT = `INSERT INTO plain (event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload, digest)
  VALUES (gen_random_uuid(), 'bench.t0', '1.0.0', now(), 'bench', gen_random_uuid(), '{"text": "${'x'.repeat(250)}"}', 'k1:${'0'.repeat(43)}');`;

/** Messages for the aggregates $1 to $2, spread over $3 tenants. */
const ENQUEUE_EVENTS = `SELECT count(*) FROM generate_series($1::int, $2::int) n, LATERAL shop.outbox_enqueue('t' || n % $3::int, 'order', n::text,
  'bench.t0', '1.0.0', json_build_object('text', repeat('x', 250))::text, 'bench', gen_random_uuid())`;

/** @type {(url: string, clients: number) => Promise<number>} */
async function insertRate(url, clients) {
  writeFileSync(`${FOLDER}/insert.sql`, INSERT);
  const { stdout } = await promisify(execFile)(`${PROGRAMS}/pgbench`, ['-n', '-Mprepared', `-c${clients}`, `-j${clients}`, `-T${TURN_S}`, `-f${FOLDER}/insert.sql`, url]);
  return Number(/tps = ([\d.]+)/.exec(stdout)[1]);
}

/** @type {(sql: import('pg').Client, delayMs: number, work: () => Promise<void>) => Promise<void>} */
async function withStandby(sql, delayMs, work) {
  async function requireStandby(names) {
    await sql.query(`ALTER SYSTEM SET synchronous_standby_names = '${names}'`);
    await sql.query('SELECT pg_reload_conf()');
  }
  appendFileSync(`${FOLDER}/data/pg_hba.conf`, 'host replication all 127.0.0.1/32 scram-sha-256\n');
  await requireStandby('*');
  const link = await openLink(SERVER);
  const receiver = spawn(`${PROGRAMS}/pg_receivewal`, ['--synchronous', '-D', mkdtempSync(`${FOLDER}/wal-`), '-d', link.url],
    { env: { HOME: FOLDER, LD_PRELOAD: `${FOLDER}/slow_flush.so` }, stdio: 'inherit' });
  process.on('exit', () => receiver.kill());
  while ((await sql.query("SELECT FROM pg_stat_replication WHERE sync_state = 'sync'")).rowCount === 0) await sleep(20);
  link.trips.delay(delayMs);
  await work();
  await requireStandby('');
  receiver.kill('SIGKILL');
  await once(receiver, 'exit');
  link.close();
}

/** @type {import('./report.mjs').Part} */
export const standby = ({ stretch, rounds }) => withDatabase(stretch, async ({ sql, application, slowDown }) => {
  await sql.query(TABLE);
  const publishers = await Promise.all(range(Math.max(...PROCESSES)).map(() => startPublisher(application.url)));
  await Promise.all(publishers.map((each) => each.publish(300)));
  async function compare(server) {
    for (const count of PROCESSES) {
      const ours = [], plain = [];
      while (ours.length < rounds) {
        const rates = await Promise.all(publishers.slice(0, count).map((each) => each.publish(TURN_S * 1000)));
        ours.push(rates.reduce((sum, rate) => sum + rate));
        plain.push(await insertRate(application.url, count));
      }
      report(`publishers x${count}, ${server}`, ours.map((rate, i) => rate / plain[i]), undefined, `${median(ours).toFixed(0)} against ${median(plain).toFixed(0)} rows/s`);
    }
  }
  slowDown();
  await compare('slow disk');
  flushes.delay(0);
  await withStandby(sql, COMMIT_MS * stretch, () => compare('synchronous standby'));
  await Promise.all(publishers.map((each) => each.close()));
});

/**
 * A default relay moves a backlog into the log. The clock runs from the relay's start until the last event is visible.
 * @param {{stretch: number, tenants: number, count: number}} options
 * @returns {Promise<{rate: number, plain: number, perCommit: number, trips: number}>}
 */
const moveBacklog = ({ stretch, tenants, count }) => withDatabase(stretch, async ({ sql, worker, application, slowDown }) => {
  const number = async (query) => Number((await sql.query({ text: query, rowMode: 'array' })).rows[0][0]);
  const bus = await open(worker.url), turn = { rate: 0, plain: 0, perCommit: 0, trips: 0 };
  await sql.query(TABLE);
  await bus.installOutbox({ schema: 'shop', routes: { 'bench.t0': 'log' } });
  for (let first = 0; first < count; first += ENQUEUED_AT_ONCE)
    await sql.query(ENQUEUE_EVENTS, [first, Math.min(first + ENQUEUED_AT_ONCE, count) - 1, tenants]);
  slowDown();
  flushes.delay(0);
  await withStandby(sql, COMMIT_MS * stretch, async () => {
    const begin = performance.now(), tripsBefore = worker.trips.count;
    bus.startRelay({ schema: 'shop', busDestination: 'log' });
    while (await number('SELECT max(sequence_number) FROM core.event_log') < count) await sleep(20);
    turn.rate = count / (performance.now() - begin) * 1000;
    turn.trips = (worker.trips.count - tripsBefore) / count;
    await bus.close();
    turn.plain = await insertRate(application.url, Math.max(...PROCESSES));
  });
  assert.equal(await number('SELECT count(*) FROM core.event_log'), count);
  turn.perCommit = count / await number('SELECT count(DISTINCT xmin::text) FROM core.event_log');
  return turn;
});

/** @type {import('./report.mjs').Part} */
export async function backlog({ stretch, rounds, seconds }) {
  for (const tenants of [1, 50]) {
    const turns = [];
    while (turns.length < rounds) turns.push(await moveBacklog({ stretch, tenants, count: Math.ceil(BACKLOG_PER_S * seconds / stretch) }));
    const all = (name) => turns.map((turn) => turn[name]);
    report(`outbox to log, tenants x${tenants}`, turns.map(({ rate, plain }) => rate / plain), ['>=', 1.5],
      `${median(all('rate')).toFixed(0)} against ${median(all('plain')).toFixed(0)} rows/s`);
    report(`outbox to log, tenants x${tenants}, events a commit`, all('perCommit'), ['>=', 32], `${median(all('trips')).toFixed(2)} round trips an event`);
  }
}
