// A publisher in a process of its own, so that consumers learn of its events only through the database.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { open } from './server.mjs';

/** @typedef {{publish: (ms?: number) => Promise<number>, close: () => Promise<unknown>}} Publisher */

/** `publish` sends single events for `ms`, at least one, and returns their rate. @type {(url: string) => Promise<Publisher>} */
export async function startPublisher(url) {
  const child = fork(new URL(import.meta.url), ['--publisher', url]);
  child.on('exit', (status) => status === 0 || process.exit(2));
  await once(child, 'message');
  return {
    async publish(ms = 0) {
      child.send(ms);
      return (await once(child, 'message'))[0];
    },
    close() {
      child.disconnect();
      return once(child, 'exit');
    },
  };
}

if (process.argv[2] === '--publisher') {
  const bus = await open(process.argv[3]);
  process.on('disconnect', () => bus.close());
  process.on('message', async (ms) => {
    const begin = performance.now();
    let count = 0;
    do {
      await bus.publicar({ tipo: 'bench.t0', origem: 'bench', payload: { text: 'x'.repeat(250) } });
      count++;
    } while (performance.now() - begin < ms);
    process.send(count / (performance.now() - begin) * 1000);
  });
  process.send(0);
}
