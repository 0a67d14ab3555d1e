// The hosted server: its delays, its counters, and a database for each turn.
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { openSync, readSync, writeFileSync, writeSync } from 'node:fs';
import { openBus } from '../../bindings/node/dist/src/index.js';
import { Client } from '../node/store.mjs';

export const ROUND_TRIP_MS = 1.5, COMMIT_MS = 3, DESTINATIONS = 10, TYPES = 20;
export const { TRILHA_BENCH_FOLDER: FOLDER, TRILHA_TEST_POSTGRES_URL: SERVER } = process.env;

/** @type {(count: number) => number[]} */
export const range = (count) => [...Array(count).keys()];
const schema = { type: 'object', properties: { text: { type: 'string', 'x-redacao': 'manter' } } };
const types = range(TYPES).map((i) => ({ tipo: `bench.t${i}`, versao: '1.0.0', schema }));

/** @param {string} store */
export const open = (store, migrate = false) => openBus({ store, migrate, types, logLevel: 'error' });

/** The other side is gauge.h. */
class Gauge {
  #fd;

  /** @param {string} path */
  constructor(path) {
    this.#fd = openSync(path, 'r+');
  }

  /** @param {number} ms */
  delay(ms) {
    writeSync(this.#fd, BigInt64Array.of(BigInt(Math.round(ms * 1000))), 0, 8, 0);
  }

  /** @returns {number} */
  get count() {
    const value = new BigInt64Array(1);
    readSync(this.#fd, value, 0, 8, 8);
    return Number(value[0]);
  }
}

export const flushes = new Gauge(`${FOLDER}/flushes`);

/** @typedef {{url: string, trips: Gauge, close: () => void}} Link A proxy with its own counter. */

/** @type {(url: string) => Promise<Link>} */
export async function openLink(url) {
  const path = `${FOLDER}/${randomUUID()}`;
  writeFileSync(path, Buffer.alloc(16));
  const proxy = spawn(`${FOLDER}/hosted_proxy`, [new URL(url).port, path], { stdio: ['pipe', 'pipe', 'inherit'] });
  const port = String(await once(proxy.stdout, 'data')).trim();
  return { url: Object.assign(new URL(url), { port }).href, trips: new Gauge(path), close: () => proxy.stdin.end() };
}

/** @type {(url: string, sql: string) => Promise<void>} */
async function execute(url, sql) {
  const client = new Client(url);
  await client.connect();
  await client.query(sql).finally(() => client.end());
}

/** Installs the log and the outbox `shop` in template1, which every new database copies. */
export async function install() {
  const bus = await open(Object.assign(new URL(SERVER), { pathname: 'template1' }).href, true);
  await bus.installOutbox({ schema: 'shop', routes: Object.fromEntries(range(DESTINATIONS).map((i) => [`m${i}`, `d${i}`])) });
  await bus.close();
}

/**
 * @typedef {object} Database
 * @property {import('pg').Client} sql A direct connection.
 * @property {Link} worker For the measured consumer, relay or queue.
 * @property {Link} application For publishers and for the application's pool.
 * @property {() => void} slowDown Turns the delays on, after the set-up.
 */

/** A copy of template1, with a direct connection. @type {() => Promise<{url: string, sql: import('pg').Client, drop: () => Promise<void>}>} */
export async function createDatabase() {
  const name = `bench_${randomUUID().slice(0, 8)}`, url = Object.assign(new URL(SERVER), { pathname: name }).href;
  await execute(SERVER, `CREATE DATABASE ${name} STRATEGY FILE_COPY`);
  const sql = new Client(url);
  await sql.connect();
  return { url, sql, drop: () => sql.end().then(() => execute(SERVER, `DROP DATABASE ${name}`)) };
}

/** @type {<R>(stretch: number, work: (db: Database) => Promise<R>) => Promise<R>} */
export async function withDatabase(stretch, work) {
  const { url, sql, drop } = await createDatabase(), links = [await openLink(url), await openLink(url)];
  function slowDown() {
    for (const link of links) link.trips.delay(ROUND_TRIP_MS * stretch);
    flushes.delay(COMMIT_MS * stretch);
  }
  const result = await work({ sql, worker: links[0], application: links[1], slowDown });
  flushes.delay(0);
  await drop();
  for (const link of links) link.close();
  return result;
}

/** Enqueues messages of the type $1 for the aggregates $2 to $3, as a producer without the library does. */
export const ENQUEUE = `SELECT count(*) FROM generate_series($2::int, $3::int) n, LATERAL shop.outbox_enqueue('default', 'order', n::text, $1, '1.0.0',
  json_build_object('n', n, 'text', repeat('x', 250))::text, 'bench', gen_random_uuid())`;
