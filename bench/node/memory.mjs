// node --expose-gc memory.mjs EVENTS: resident memory while 256 promises publish to three handlers, first with handlers that
// keep up, then with one that cannot. Prints one JSON line.
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { open, withStore } from './store.mjs';

const events = Number(process.argv[2]), text = 'x'.repeat(400);
const residentMb = () => (globalThis.gc(), process.memoryUsage.rss() / 2 ** 20);

await withStore(async (store) => {
  const bus = await open(store);
  let handled = 0, slow = false, refused = 0;
  for (const colonia of ['D-2', 'D-3', 'D-4']) {
    bus.inscrever('bench', colonia, async () => {
      if (slow && colonia === 'D-4') await sleep(1);
      handled++;
    });
  }
  async function attempt(count) {
    await Promise.all(Array.from({ length: 256 }, async () => {
      while (count-- > 0) {
        await bus.publicar({ tipo: 'bench', origem: 'bench', payload: { text } }).catch((error) => {
          assert.equal(error.code, 'DELIVERY_BACKLOG_FULL');
          refused++;
          return sleep(1);
        });
      }
    }));
    return residentMb();
  }
  const early = await attempt(events / 5), late = await attempt(events * 4 / 5);
  await bus.waitForDeliveries();
  assert.equal(handled, 3 * events);
  slow = true;
  const full = await attempt(50_000), later = await attempt(200_000);
  assert.ok(refused > 0);
  slow = false;
  await bus.close();
  console.log(JSON.stringify({ early, late, full, later, refused }));
});
