// node lag.mjs TRILHA ROUNDS MS: a durable consumer with default settings behind one publisher at full speed, in turns with
// a follower that has no cursor (`trilha events tail`). The publisher is another process. Prints one JSON line for each turn.
import { fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { open, withStore } from './store.mjs';

const now = () => Number(process.hrtime.bigint() / 1000n) / 1000; // the same clock in every process
const median = (numbers) => numbers.toSorted((a, b) => a - b)[numbers.length >> 1];

async function publisher(store) {
  const bus = await open(store);
  process.on('disconnect', () => bus.close());
  process.on('message', async (ms) => {
    let count = 0;
    for (const end = now() + ms; now() < end; count++) await bus.publicar({ tipo: 'bench', origem: 'bench', payload: { at: now() } });
    process.send(count);
  });
  process.send(0);
}

async function referee(store, [trilha, rounds, ms]) {
  const bus = await open(store), child = fork(new URL(import.meta.url), ['--publisher', store]);
  await once(child, 'message');
  const readers = {
    async follower(seen) {
      const tail = spawn(trilha, ['events', 'tail', '--json', '--store', store, '--after', String(await bus.obterMaiorSequence())], { stdio: ['ignore', 'pipe', 'inherit'] });
      createInterface(tail.stdout).on('line', (line) => seen(JSON.parse(line)));
      return () => (tail.kill(), once(tail, 'exit'));
    },
    async consumer(seen, round) {
      const consumer = await bus.consume({ colonia: `lag-${round}`, tipos: ['bench'], handler: async (event) => seen(event) });
      return () => consumer.stop();
    },
  };
  for (let round = 0; round < Number(rounds); round++) {
    for (const [reader, start] of Object.entries(readers)) {
      const lags = [], stop = await start((event) => lags.push(now() - event.payload.at), round);
      let count;
      for (const duration of [300, Number(ms)]) { // the first is a warm-up
        lags.length = 0;
        child.send(duration);
        [count] = await once(child, 'message');
        while (lags.length < count) await sleep(5);
      }
      await stop();
      console.log(JSON.stringify({ reader, per_s: count / ms * 1000, p50_ms: median(lags), end_p50_ms: median(lags.slice(-Math.ceil(count / 10))) }));
    }
  }
  child.disconnect();
  await Promise.all([once(child, 'exit'), bus.close()]);
}

if (process.argv[2] === '--publisher') await publisher(process.argv[3]);
else await withStore((store) => referee(store, process.argv.slice(2)));
