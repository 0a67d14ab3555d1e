// bench: whether a queue keeps a lane's order when a job fails; bench/against-peers asks before it calls one strict.
//
//   node order.mjs URL graphile-worker|pg-boss
//
// One lane has the jobs 1, 2 and 3, and the first attempt at 1 fails. Prints the order in which they succeeded, as JSON. Needs `npm ci` in this folder.
import { setTimeout as sleep } from 'node:timers/promises';
import { run, Logger } from 'graphile-worker';
import { PgBoss } from 'pg-boss';

const [url, side] = process.argv.slice(2);
const PLACES = [1, 2, 3], LANE = 'lane', PATIENCE_MS = 60000;
const done = [];
let failed = false;

function handle({ place }) {
  if (place === 1 && !failed) {
    failed = true;
    throw new Error('not now');
  }
  if (done.push(place) < PLACES.length) return;
  console.log(JSON.stringify(done));
  process.exit(0);
}

if (side === 'pg-boss') {
  const boss = new PgBoss({ connectionString: url, supervise: false, schedule: false });
  await boss.start();
  await boss.createQueue(LANE, { policy: 'key_strict_fifo', retryDelay: 3 }); // about the other's first pause
  for (const place of PLACES) await boss.send(LANE, { place }, { singletonKey: LANE });
  await boss.work(LANE, { pollingIntervalSeconds: 0.5 }, async ([job]) => handle(job.data));
} else {
  const runner = await run({ connectionString: url, pollInterval: 100, logger: new Logger(() => () => {}), taskList: { handle } });
  for (const place of PLACES) await runner.addJob('handle', { place }, { queueName: LANE });
}
await sleep(PATIENCE_MS);
console.error(`only ${JSON.stringify(done)} came`);
process.exit(1);
