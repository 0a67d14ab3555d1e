// The round trips of durable consumers: idle, beside each other, and on an event's way to its handler.
import { setTimeout as sleep } from 'node:timers/promises';
import { startPublisher } from './publisher.mjs';
import { median, report } from './report.mjs';
import { TYPES, flushes, open, range, withDatabase } from './server.mjs';

// Counts begin after a lease's first renewal, which writes more. They last for a whole period of the heartbeats and rechecks.
const REST_MS = 6500, PERIOD_MS = 15_000, EVENTS = 31;

/** @typedef {{trips: number, flushes: number, ms: number}} Cost */

/**
 * Starts `count` consumers, each of its own type. `deliver` publishes for the first, and returns the cost up to its handler.
 * @type {<R>(stretch: number, count: number, work: (trips: {count: number}, deliver: () => Promise<Cost>) => Promise<R>) => Promise<R>}
 */
const withConsumers = (stretch, count, work) => withDatabase(stretch, async ({ worker, application, slowDown }) => {
  const bus = await open(worker.url), publisher = await startPublisher(application.url);
  const counters = () => ({ trips: worker.trips.count, flushes: flushes.count, ms: performance.now() });
  let handled;
  for (const i of range(count)) await bus.consume({ colonia: `c${i}`, tipos: [`bench.t${i}`], handler: async () => handled(counters()) });
  async function deliver() {
    const before = counters();
    const [after] = await Promise.all([new Promise((resolve) => { handled = resolve; }), publisher.publish()]);
    return { trips: after.trips - before.trips, flushes: after.flushes - before.flushes, ms: after.ms - before.ms };
  }
  await deliver();
  slowDown();
  await sleep(REST_MS);
  const result = await work(worker.trips, deliver);
  await Promise.all([publisher.close(), bus.close()]);
  return result;
});

/** @type {import('./report.mjs').Part} */
export async function idle({ stretch }) {
  const rate = (count) => withConsumers(stretch, count, async (trips) => {
    const before = trips.count;
    await sleep(PERIOD_MS);
    return (trips.count - before) / PERIOD_MS * 1000;
  });
  const one = await rate(1), all = await rate(TYPES);
  report('a further idle consumer', [(all - one) / (TYPES - 1)], ['<=', 1], `round trips/s: ${one.toFixed(1)} for one, ${all.toFixed(1)} for ${TYPES}`);
}

/** Ten events a second. The polls between them count too. @type {import('./report.mjs').Part} */
export async function others({ stretch }) {
  const cost = (count) => withConsumers(stretch, count, async (trips, deliver) => {
    const before = trips.count, events = PERIOD_MS / 100;
    for (let i = 0; i < events; i++) await Promise.all([deliver(), sleep(100)]);
    return (trips.count - before) / events;
  });
  const alone = await cost(1), beside = await cost(12);
  report('an event beside 11 other consumers', [beside / alone], ['<=', 1.5], `${beside.toFixed(1)} against ${alone.toFixed(1)} round trips`);
}

/** The publisher's own round trips and its one flush are left out. @type {import('./report.mjs').Part} */
export const handler = ({ stretch }) => withConsumers(stretch, 1, async (_, deliver) => {
  const costs = [];
  for (let i = 0; i < EVENTS; i++) {
    costs.push(await deliver());
    await sleep(200 + 10 * stretch + 8 * i); // out of step with any poll
  }
  report('publish to handler, round trips', costs.map((each) => each.trips), ['<=', 3], `${median(costs.map((each) => each.ms)).toFixed(1)} ms`);
  report('publish to handler, extra WAL flushes', costs.map((each) => each.flushes - 1), ['<=', 0], "beyond the publisher's");
});
