// One turn of bench/consumers, with the npm package in the folder PACKAGE. Prints one line of JSON.
//
//   node consume.mjs PACKAGE URL drain KEYS EVENTS_OF_A_KEY CONCURRENCY WAIT_MS
//   node consume.mjs PACKAGE URL cpu EVENTS
//   node consume.mjs PACKAGE URL snapshot EVENTS
//   node consume.mjs PACKAGE URL publish      for each line `CALLERS MS` of its input, one such line
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { laneWatch } from '../peers/lanes.mjs';

const [folder, url, turn, ...numbers] = process.argv.slice(2);
const require = createRequire(resolve(folder, 'package.json'));
const { openBus } = require('./dist/src/index.js'), { Client } = require('pg');

const SAMPLE = 1000, PUBLISHED_AT_ONCE = 500, TICKS_PER_S = 100, TEXT = 'x'.repeat(250);
const keep = (type) => ({ type, 'x-redacao': 'manter' });
const schema = { type: 'object', properties: { lane: keep('integer'), place: keep('integer'), text: keep('string') } };
const bus = await openBus({ store: url, migrate: true, types: [{ tipo: 'bench', versao: '1.0.0', schema }], logLevel: 'error' });
const sql = new Client(url);
await sql.connect();

const publishOne = (lane, place) =>
  bus.publicar({ tipo: 'bench', origem: 'bench', aggregate_type: 'order', aggregate_key: `order-${lane}`, payload: { lane, place, text: TEXT } });

async function fill(keys, total) {
  for (let first = 0; first < total; first += PUBLISHED_AT_ONCE) {
    const length = Math.min(PUBLISHED_AT_ONCE, total - first);
    await Promise.all(Array.from({ length }, (_, i) => publishOne(((first + i) % keys) + 1, Math.floor((first + i) / keys) + 1)));
  }
  await sql.query('VACUUM ANALYZE');
}

async function consumeAll(options) {
  await (await bus.consume({ colonia: 'bench', tipos: ['bench'], from: 'start', once: true, ...options })).done;
}

/** The CPU time of all the server's processes so far, except the one that answers this script's queries. */
async function serverMicroseconds() {
  const stat = (pid) => readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').pop().split(' ');
  const { rows } = await sql.query('SELECT pid, pid = pg_backend_pid() AS own FROM pg_stat_activity');
  const postmaster = stat(stat(rows.find(({ own }) => own).pid)[1]);
  let total = ((Number(postmaster[13]) + Number(postmaster[14])) / TICKS_PER_S) * 1e6; // of those that have ended
  for (const { pid } of rows.filter(({ own }) => !own)) {
    try {
      total += Number(readFileSync(`/proc/${pid}/schedstat`, 'utf8').split(' ')[0]) / 1000;
    } catch (error) {
      if (error.code !== 'ENOENT' && error.code !== 'ESRCH') throw error;
    }
  }
  return total;
}

/** Runs a default consumer. After a warm-up it calls `begin`, and returns the server's CPU time at each of the event counts. */
async function cpuAt(counts, begin) {
  await fill(SAMPLE, SAMPLE + counts.at(-1) + 1);
  const times = [];
  let seen = -SAMPLE;
  async function handler() {
    if (seen === 0) await begin?.();
    if (counts.includes(seen++)) times.push(await serverMicroseconds());
  }
  await consumeAll({ handler });
  return times;
}

const turns = {
  /** The time includes the consumer's start and its last cursor commit. */
  async drain(keys, each, concurrency, waitMs) {
    await fill(keys, keys * each);
    const watch = laneWatch(keys), begin = performance.now();
    let done = 0;
    async function handler({ payload }) {
      if (waitMs > 0) await sleep(waitMs);
      watch.see(payload);
      done++;
    }
    await consumeAll({ handler, concurrency });
    return { rate: (done / (performance.now() - begin)) * 1000, done, total: keys * each, disordered: watch.disordered };
  },

  async cpu(events) {
    const [before, after] = await cpuAt([0, events]);
    return { us: (after - before) / events };
  },

  async snapshot(events) {
    const holder = new Client(url);
    await holder.connect();
    const at = await cpuAt([0, SAMPLE, events, events + SAMPLE], () => holder.query('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1'));
    await holder.end();
    return { first_us: (at[1] - at[0]) / SAMPLE, last_us: (at[3] - at[2]) / SAMPLE };
  },

  async publish() {
    for await (const line of createInterface({ input: process.stdin })) {
      const [callers, ms] = line.split(' ').map(Number);
      const server = await serverMicroseconds(), own = process.cpuUsage(), begin = performance.now();
      let events = 0;
      async function caller(_, lane) {
        while (performance.now() < begin + ms) await publishOne(lane, ++events);
      }
      await Promise.all(Array.from({ length: callers }, caller));
      const rate = (events / (performance.now() - begin)) * 1000, { user, system } = process.cpuUsage(own);
      console.log(JSON.stringify({ rate, own_us: (user + system) / events, server_us: ((await serverMicroseconds()) - server) / events }));
    }
    return {};
  },
};

console.log(JSON.stringify(await turns[turn](...numbers.map(Number))));
await Promise.all([sql.end(), bus.close()]);
