// The rate of publicar with the self-contained addon, against the one that uses Debian's libraries.
//
//   bench/against-postgres node bench/node/builds.mjs DIST_PACKAGE.tgz DEBIAN_ADDON
//
// Two processes take short turns, each on a durable store of its own. Every round starts new ones.
import { execFileSync, fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { open, withStore } from './store.mjs';

const ROUNDS = 7, TURNS = 20, TURN_MS = 50, WARM_UP_MS = 500, CALLERS = [1, 64], TARGET = 0.9;
const median = (numbers) => numbers.toSorted((a, b) => a - b)[numbers.length >> 1];

async function serveTurns(store) {
  const bus = await open(store), event = { tipo: 'bench', origem: 'bench', payload: { at: 1, text: 'x'.repeat(250) } };
  process.once('disconnect', () => bus.close());
  process.on('message', async ({ callers, ms }) => {
    const begin = performance.now();
    let events = 0;
    async function caller() {
      for (; performance.now() < begin + ms; events++) await bus.publicar(event);
    }
    await Promise.all(Array.from({ length: callers }, caller));
    process.send((events / (performance.now() - begin)) * 1000);
  });
  process.send('ready');
}

async function turn(side, callers, ms) {
  side.send({ callers, ms });
  return (await once(side, 'message'))[0];
}

/** For each number of callers, the median ratio of the turns and the second side's median rate. */
async function round(addons, stores) {
  const sides = addons.map((addon, i) => fork(process.argv[1], [stores[i]], { env: { ...process.env, TRILHA_NODE_ADDON: addon } }));
  await Promise.all(sides.map((side) => once(side, 'message')));
  for (const side of sides) await turn(side, CALLERS.at(-1), WARM_UP_MS);
  const results = [];
  for (const callers of CALLERS) {
    const rates = [[], []];
    for (let i = 0; i < TURNS; i++)
      for (const side of [i % 2, 1 - (i % 2)]) rates[side].push(await turn(sides[side], callers, TURN_MS));
    results.push({ ratio: median(rates[0].map((rate, i) => rate / rates[1][i])), rate: median(rates[1]) });
  }
  for (const side of sides) side.disconnect();
  await Promise.all(sides.map((side) => once(side, 'exit')));
  return results;
}

async function compare(tarball, debian, folder) {
  execFileSync('tar', ['-xf', tarball, '-C', folder]);
  const addons = [join(folder, `package/prebuilds/linux-${process.arch}/trilha.node`), resolve(debian)];
  const stores = {
    SQLite: (i) => round(addons, ['a', 'b'].map((side) => `sqlite:${folder}/${side}${i}.db`)),
    PostgreSQL: () => withStore((a) => withStore((b) => round(addons, [a, b]))),
  };
  for (const [name, run] of Object.entries(stores)) {
    const rounds = [];
    for (let i = 0; i < ROUNDS; i++) rounds.push(await run(i));
    CALLERS.forEach((callers, at) => {
      const ratios = rounds.map((each) => each[at].ratio), ratio = median(ratios), rate = median(rounds.map((each) => each[at].rate));
      if (ratio < TARGET) process.exitCode = 1;
      console.log(`${`publicar x${callers}, ${name}`.padEnd(30)} ${ratio.toFixed(2)}  bar >= ${TARGET}  ${ratio < TARGET ? 'MISSED' : 'met'}  ` +
        `against ${rate.toFixed(0)} events/s; ${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)} in ${ROUNDS} rounds`);
    });
  }
}

if (process.send) {
  await serveTurns(process.argv[2]);
} else {
  const folder = mkdtempSync(join(tmpdir(), 'trilha-builds-'));
  await compare(process.argv[2], process.argv[3], folder).finally(() => rmSync(folder, { recursive: true }));
}
