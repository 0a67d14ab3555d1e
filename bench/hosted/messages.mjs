// Fresh outbox messages that plain SQL enqueues: their round trips, and the time from their commit to the handler.
import { setTimeout as sleep } from 'node:timers/promises';
import { median, report } from './report.mjs';
import { DESTINATIONS, ENQUEUE, open, range, withDatabase } from './server.mjs';

const IDLE_MS = 9000, MESSAGES = 15;
const GAP_MS = 1067; // out of step with polls every 100 and 1,000 ms
const LIVE_PER_S = 1500, LIVE_MS = 8000;

/**
 * Runs `produce` beside a relay, and returns each message's delay in ms and the relay's round trips for a message.
 * @param {{stretch: number, destinations: number, idleMs: number}} options
 * @param {(enqueue: (destination: number, count: number) => Promise<void>, sql: import('pg').Client) => Promise<void>} produce
 * @returns {Promise<{delays: number[], trips: number}>}
 */
const measure = ({ stretch, destinations, idleMs }, produce) => withDatabase(stretch, async ({ sql, worker, slowDown }) => {
  const bus = await open(worker.url), committed = [], handled = new Map();
  const handle = async ({ payload }) => void handled.set(payload.n, performance.now());
  bus.startRelay({ schema: 'shop', handlers: Object.fromEntries(range(destinations).map((i) => [`d${i}`, handle])) });
  slowDown();
  await sleep(idleMs);
  const before = worker.trips.count;
  await produce(async (destination, count) => {
    await sql.query(ENQUEUE, [`m${destination}`, committed.length, committed.length + count - 1]);
    committed.push(...Array(count).fill(performance.now()));
  }, sql);
  while (handled.size < committed.length) await sleep(10);
  const trips = (worker.trips.count - before) / committed.length;
  await bus.close();
  return { delays: committed.map((at, n) => handled.get(n) - at), trips };
});

/** About one message a second, to each destination in turn. @param {number} stretch @param {boolean} notify */
const trickle = (stretch, notify) => measure({ stretch, destinations: DESTINATIONS, idleMs: IDLE_MS }, async (enqueue, sql) => {
  for (const i of range(MESSAGES)) {
    const gap = sleep(GAP_MS);
    await enqueue(i % DESTINATIONS, 1);
    if (notify) await sql.query("NOTIFY trilha_outbox, 'shop'");
    await gap;
  }
});

/** @type {import('./report.mjs').Part} */
export async function notified({ stretch }) {
  const { delays, trips } = await trickle(stretch, true);
  report('a notified message, round trips', [trips], ['<=', 20], `with a second's polls; ${median(delays).toFixed(1)} ms to the handler`);
}

/** @type {import('./report.mjs').Part} */
export async function polled({ stretch }) {
  const { delays, trips } = await trickle(stretch, false);
  report('commit to handler, idle outbox, ms', delays, stretch === 1 ? ['<=', 100] : undefined, `${trips.toFixed(1)} round trips a message`);
}

/** @type {import('./report.mjs').Part} */
export async function live({ stretch }) {
  const { delays, trips } = await measure({ stretch, destinations: 1, idleMs: 1000 }, async (enqueue) => {
    const begin = performance.now();
    for (let sent = 0; performance.now() - begin < LIVE_MS;) {
      const due = Math.ceil((performance.now() - begin) / 1000 * LIVE_PER_S / stretch);
      await enqueue(0, due - sent);
      sent = due;
    }
  });
  report('commit to handler at 1,500/s, ms', delays, undefined, `${trips.toFixed(2)} round trips a message`);
}
