// bench: pg-boss drains jobs of a handler that does nothing; bench/against-peers runs it beside our relay.
//
//   node pgboss.mjs URL LANES JOBS_OF_A_LANE SECONDS_MAX strict|free [LOOPS BATCH]
//
// Jobs are fetched and completed in batches, by several loops at once: its own polling worker waits half a second between looks. strict: the queue's policy
// is key_strict_fifo and each lane a key; free: the standard policy. Prints a line of JSON: jobs a second, how many were done, and how many of them out of their lane's
// order. Needs `npm ci` in this folder.
import { laneWatch } from './lanes.mjs';
import { PgBoss } from 'pg-boss';

const [url, lanesText, eachText, secondsText, way, ...tuning] = process.argv.slice(2);
const lanes = Number(lanesText), each = Number(eachText), secondsMax = Number(secondsText), total = lanes * each;
// The fastest of 1 to 8 loops and 500 to 5,000 jobs on two processors; in order, batches of 500 are less than half as fast.
const [LOOPS = way === 'strict' ? 2 : 4, BATCH = 2500] = tuning.map(Number), QUEUE = 'drained';
const INSERTED = Math.min(5000, lanes); // at once: of one lane a job each, since what is inserted together has no order

const boss = new PgBoss({ connectionString: url, max: LOOPS + 2, supervise: false, schedule: false });
boss.on('error', error => { console.error(String(error)); process.exit(1); });
await boss.start();
await boss.createQueue(QUEUE, { policy: way === 'strict' ? 'key_strict_fifo' : 'standard' });
let jobs = [];
for (let place = 1; place <= each; place++) {
  for (let lane = 1; lane <= lanes; lane++) {
    jobs.push({ data: { lane, place, text: 'x'.repeat(250) }, ...(way === 'strict' ? { singletonKey: `lane-${lane}` } : {}) });
    if (jobs.length === INSERTED || (place === each && lane === lanes)) {
      await boss.insert(QUEUE, jobs);
      jobs = [];
    }
  }
}
await boss.getDb().executeSql('VACUUM ANALYZE');

let done = 0;
const watch = laneWatch(lanes);
const begin = performance.now();
const late = () => performance.now() - begin > secondsMax * 1000;
async function loop() {
  while (done < total && !late()) {
    const taken = await boss.fetch(QUEUE, { batchSize: BATCH });
    if (taken.length === 0) continue;
    for (const job of taken) watch.see(job.data);
    await boss.complete(QUEUE, taken.map(job => job.id));
    done += taken.length;
  }
}
await Promise.all(Array.from({ length: LOOPS }, loop));
const seconds = (performance.now() - begin) / 1000;
console.log(JSON.stringify({ rate: done / seconds, done, total, disordered: watch.disordered }));
process.exit(0);
