// Starts each side's shop on a database of its own, and lets the sides take turns.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { COMMIT_MS, ROUND_TRIP_MS, createDatabase, flushes, openLink, range } from '../hosted/server.mjs';

const SHOPS = process.env.TRILHA_BENCH_SHOPS;
const SCHEMA = readFileSync(new URL('schema.sql', import.meta.url), 'utf8');

/** @typedef {{name: string, outbox: import('./shop.mjs').Shop['outbox'], folder: string}} Side */
/** @typedef {[command: 'save' | 'both' | 'lone', count: number, callers?: number]} Work */
/** @typedef {{rate: number, median?: number, trips: number, cpu: number, serverCpu: number, mib: number}} Turn Costs are for each message. */
/** @typedef {Record<string, Turn>[]} Rounds By side. */

/** @type {(path: string) => string | undefined} */
function versionIn(path) {
  const file = `${SHOPS}/${path}/package.json`;
  return existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')).version : undefined;
}

export const [TRILHA, NONE, PEER] = ['Trilha', 'no outbox', '@nestjs/outbox'];
export const RELEASE = versionIn('release/node_modules/trilha');
export const versionOf = (name) => versionIn(`node_modules/${name}`);

/** @type {Side[]} */
export const SIDES = [
  { name: TRILHA, outbox: 'trilha', folder: 'current' },
  { name: NONE, outbox: 'none', folder: 'current' },
  ...(versionOf(PEER) ? [{ name: PEER, outbox: 'peer', folder: 'current' }] : []),
  ...(RELEASE ? [{ name: RELEASE, outbox: 'trilha', folder: 'release' }] : []),
];

/** The ms of CPU time of the database's other server processes, by process. @type {(sql: import('pg').Client) => Promise<Map<number, number>>} */
async function serverTimes(sql) {
  const { rows } = await sql.query("SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND backend_type = 'client backend' AND pid <> pg_backend_pid()");
  const read = (pid) => { try { return parseInt(readFileSync(`/proc/${pid}/schedstat`, 'utf8')) / 1e6; } catch { return undefined; } }; // it may have ended
  return new Map(rows.map(({ pid }) => [pid, read(pid)]).filter(([, ms]) => ms !== undefined));
}

/** @type {(side: Side, settings: object) => Promise<{run: (work: Work) => Promise<Turn>, close: () => Promise<void>}>} */
async function start({ name, outbox, folder }, settings) {
  const { url, sql, drop } = await createDatabase();
  await sql.query(SCHEMA);
  const link = await openLink(url), shop = JSON.stringify({ ...settings, outbox, url: link.url, directUrl: url });
  const child = fork(`${SHOPS}/${folder}/shop.mjs`, [shop], { env: { ...process.env, TRILHA_NODE_ADDON: `${SHOPS}/${folder}/trilha.node` } });
  const ended = once(child, 'exit');
  const answer = () => Promise.race([once(child, 'message'), ended.then(() => Promise.reject(new Error(`the shop with ${name} has ended`)))]);
  await answer();
  link.trips.delay(ROUND_TRIP_MS);
  return {
    async run(work) {
      const before = await serverTimes(sql), trips = link.trips.count;
      child.send(work);
      const [turn] = await answer();
      turn.trips = (link.trips.count - trips) / work[1];
      turn.serverCpu = [...await serverTimes(sql)].reduce((sum, [pid, ms]) => sum + ms - (before.get(pid) ?? 0), 0) / work[1];
      return turn;
    },
    async close() {
      child.kill('SIGKILL');
      await ended;
      link.close();
      await drop();
    },
  };
}

/**
 * Returns the rounds of each work. A tenth of the work precedes each turn, since a pool closes its idle connections.
 * @type {(sides: Side[], settings: {library: string, bytes: number, delivers: boolean}, rounds: number, warmUp: Work, works: Work[]) => Promise<Rounds[]>}
 */
export async function takeTurns(sides, settings, rounds, warmUp, works) {
  const shops = [], results = works.map(() => range(rounds).map(() => ({})));
  flushes.delay(0);
  for (const side of sides) shops.push(await start(side, settings));
  for (const shop of shops) await shop.run(warmUp);
  flushes.delay(COMMIT_MS);
  for (const [index, [command, count, callers = 1]] of works.entries())
    for (const round of range(rounds))
      for (const at of range(sides.length).map((i) => (i + round) % sides.length)) {
        await shops[at].run([command, Math.max(callers, Math.ceil(count / 10)), callers]);
        results[index][round][sides[at].name] = await shops[at].run([command, count, callers]);
      }
  flushes.delay(0);
  for (const shop of shops) await shop.close();
  return results;
}
