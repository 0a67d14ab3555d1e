// Processes that publish single events, beside as many pgbench clients that insert the same row. A commit's 3 ms are spent
// either on the disk or on the way to a synchronous standby, which is pg_receivewal behind a delaying proxy.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { startPublisher } from './publisher.mjs';
import { median, report } from './report.mjs';
import { COMMIT_MS, FOLDER, SERVER, flushes, openLink, range, withDatabase } from './server.mjs';

const PROCESSES = [1, 4, 16], TURN_S = 1;
const PROGRAMS = dirname(readFileSync(`${FOLDER}/data/postmaster.opts`, 'utf8').split(' "')[0]);
const TABLE = `CREATE TABLE plain (LIKE core.event_log INCLUDING ALL); CREATE SEQUENCE plain_seq;
  ALTER TABLE plain ALTER COLUMN sequence_number SET DEFAULT nextval('plain_seq')`;
const INSERT = `INSERT INTO plain (event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload, digest)
  VALUES (gen_random_uuid(), 'bench.t0', '1.0.0', now(), 'bench', gen_random_uuid(), '{"text": "${'x'.repeat(250)}"}', 'k1:${'0'.repeat(43)}');`;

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
