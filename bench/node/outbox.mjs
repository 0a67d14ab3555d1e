// node outbox.mjs URL LANES MESSAGES_OF_A_LANE: a relay with default settings drains an outbox to an async handler that does
// nothing. The work and the printed JSON are those of ../peers/graphile.mjs and ../peers/pgboss.mjs.
import { Outbox } from '../../bindings/node/dist/src/outbox/index.js';
import { laneWatch } from '../peers/lanes.mjs';
import { Client, open } from './store.mjs';

const ENQUEUED_AT_ONCE = 500;
const [url, lanes, each] = process.argv.slice(2).map((word, i) => (i === 0 ? word : Number(word)));
const total = lanes * each;

const bus = await open(url), sql = new Client(url);
await bus.installOutbox({ schema: 'shop', routes: { '*': 'note' } });
await sql.connect();
for (let place = 1; place <= each; place++) {
  for (let first = 1; first <= lanes; first += ENQUEUED_AT_ONCE) {
    await sql.query(
      `SELECT count(*) FROM generate_series($1::int, $2::int) lane, LATERAL shop.outbox_enqueue('default', 'order', 'lane-' || lane, 'note', '1.0.0',
         json_build_object('lane', lane, 'place', $3::int, 'text', repeat('x', 250))::text, 'bench', gen_random_uuid())`,
      [first, Math.min(first + ENQUEUED_AT_ONCE - 1, lanes), place]);
  }
}
await sql.query('VACUUM ANALYZE');
await sql.end();

let done = 0, relay;
const watch = laneWatch(lanes), begin = performance.now();
await new Promise((resolve, reject) => {
  async function note({ payload }) {
    watch.see(payload);
    if (++done === total) resolve();
  }
  relay = new Outbox({ schema: 'shop' }).startRelay(bus, { handlers: { note } });
  relay.done.catch(reject);
});
await relay.stop(); // the last messages are settled within the measured time
const seconds = (performance.now() - begin) / 1000;
await bus.close();
console.log(JSON.stringify({ rate: done / seconds, done, total, disordered: watch.disordered }));
