// Runs the Node side here and the .NET side as a child, in turns. Its arguments are the command of the .NET side.
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { DatabaseSync } from 'node:sqlite';
import { openBus } from '../../bindings/node/dist/src/index.js';
import { Inbox, Outbox, transaction } from '../../bindings/node/dist/src/outbox/index.js';
import { median, report } from '../hosted/report.mjs';

const ROUNDS = Number(process.env.BENCH_ROUNDS ?? 3), MESSAGES = Number(process.env.BENCH_MESSAGES ?? 1500);
const SAVES = Math.ceil(MESSAGES / 3), PLAIN_WRITES = Math.ceil(MESSAGES / 10), LONG_WAIT_MS = 140;
const TEXT = 'x'.repeat(250);

const folder = mkdtempSync(join(tmpdir(), 'trilha-bench-'));
let files = 0;
const newFile = () => join(folder, `${++files}.db`);

const child = spawn(process.argv[2], process.argv.slice(3), { stdio: ['pipe', 'pipe', 'inherit'] });
const answers = createInterface(child.stdout)[Symbol.asyncIterator]();

/** @type {(work: string, count: number) => Promise<number[]>} */
async function inDotnet(work, count) {
  child.stdin.write(`${work} ${count} ${newFile()}\n`);
  const { value, done } = await answers.next();
  if (done) throw new Error('the .NET side has ended');
  return JSON.parse(value);
}

/** Returns the milliseconds of the enqueue, and those from the first handler's start to the last one's. @type {() => Promise<number[]>} */
async function backlogInNode() {
  const file = newFile();
  const bus = await openBus({ store: `sqlite:${file}`, migrate: true, logLevel: 'error' });
  await bus.installOutbox({ schema: 'shop', routes: { 'shop.charge': 'shop' } });
  const db = new DatabaseSync(file), outbox = new Outbox({ schema: 'shop', origin: 'shop' });
  db.exec('PRAGMA busy_timeout = 5000; CREATE TABLE effect (id INTEGER PRIMARY KEY AUTOINCREMENT, account INTEGER)');
  const begin = performance.now();
  await transaction(db, async (tx) => {
    for (let account = 1; account <= MESSAGES; account++)
      await outbox.enqueue(tx, { message_type: 'shop.charge', aggregate_type: 'account', aggregate_key: `${account}`, payload: { account, text: TEXT } });
  });
  const enqueue = performance.now() - begin, starts = [], drained = Promise.withResolvers();
  const shop = new Inbox(db, { schema: 'shop', consumer: 'shop' }).handler((tx, { payload }) => {
    if (starts.push(performance.now()) === MESSAGES) drained.resolve();
    tx.prepare('INSERT INTO effect (account) VALUES (?)').run(payload.account);
  });
  outbox.startRelay(bus, { handlers: { shop } });
  await drained.promise;
  await bus.close();
  db.close();
  return [enqueue, starts.at(-1) - starts[0]];
}

async function compareBacklogs() {
  const [node, dotnet] = [[], []];
  for (let round = 0; round <= ROUNDS; round++) {
    node.push(await backlogInNode());
    dotnet.push([...await inDotnet('backlog', MESSAGES), ...await inDotnet('without-trilha', MESSAGES)]);
  }
  for (const side of [node, dotnet]) side.shift(); // the warm-up
  const ratios = (at, against = at) => node.map((times, round) => times[at] / dotnet[round][against]);
  const ms = (side, at) => median(side.map((times) => times[at]));
  const rate = (side, at = 1) => (MESSAGES / ms(side, at) * 1000).toFixed(0);
  report('a backlog in .NET, beside Node', ratios(1), ['>=', 0.5], `${rate(dotnet)} against ${rate(node)} messages/s`);
  report('EF Core without Trilha, beside Node', ratios(1, 2), undefined, `${rate(dotnet, 2)} transactions/s`);
  report('an enqueue in Node, beside .NET', ratios(0), ['<=', 2], `${ms(node, 0).toFixed(0)} against ${ms(dotnet, 0).toFixed(0)} ms`);
}

/** @type {(measure: string, work: string) => Promise<void>} */
async function countLongWaits(measure, work) {
  const times = await inDotnet(work, SAVES);
  const percent = times.filter((ms) => ms > LONG_WAIT_MS).length / SAVES * 100;
  report(measure, [percent], ['<=', 1], `% over ${LONG_WAIT_MS} ms; median ${median(times).toFixed(1)} ms, longest ${Math.max(...times).toFixed(0)}`);
}

async function timePlainWrites() {
  const times = await inDotnet('plain-in-backlog', PLAIN_WRITES);
  const mean = times.reduce((sum, ms) => sum + ms) / PLAIN_WRITES;
  report('writes of a plain connection during a backlog', [mean], undefined, `ms on average, longest ${Math.max(...times).toFixed(0)}`);
}

try {
  await compareBacklogs();
  await inDotnet('saves', 25); // the warm-up
  await countLongWaits('long waits of saves', 'saves');
  await countLongWaits('long waits of saves during a backlog', 'saves-in-backlog');
  await timePlainWrites();
} finally {
  child.stdin.end();
  rmSync(folder, { recursive: true });
}
