// Runs the parts that the command line names. Start it through ./run, which describes them.
import { existsSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { handler, idle, others } from './consumers.mjs';
import { inbox, relay } from './drains.mjs';
import { live, notified, polled } from './messages.mjs';
import { report } from './report.mjs';
import { COMMIT_MS, ROUND_TRIP_MS, install } from './server.mjs';
import { backlog, standby } from './standby.mjs';

const PARTS = { idle, others, handler, notified, polled, inbox, relay, live, standby, backlog };
const { values, positionals } = parseArgs({
  options: { stretch: { type: 'string', default: '1' }, rounds: { type: 'string', default: '3' }, seconds: { type: 'string', default: '2' } },
  allowPositionals: true,
});
const stretch = Number(values.stretch), rounds = Number(values.rounds), seconds = Number(values.seconds);
const names = positionals.length > 0 ? positionals : Object.keys(PARTS);

/** @param {string} message */
function refuse(message) {
  console.error(`hosted: ${message}`);
  process.exit(2);
}

if (!(stretch >= 1 && stretch <= 30)) refuse('--stretch takes a number from 1 to 30');
if (!Number.isInteger(rounds) || rounds < 1) refuse('--rounds takes a whole number of 1 or more');
if (!(seconds >= 1 && seconds <= 600)) refuse('--seconds takes a number from 1 to 600');
if (!names.every((name) => Object.hasOwn(PARTS, name))) refuse(`the parts are ${Object.keys(PARTS).join(', ')}`);
if (names.some((name) => ['inbox', 'relay'].includes(name)) && !existsSync(new URL('../peers/node_modules', import.meta.url)))
  refuse('the parts inbox and relay need `npm ci` in bench/peers');

report('stretch', [stretch], undefined, `a round trip takes ${ROUND_TRIP_MS * stretch} ms and a commit ${COMMIT_MS * stretch} ms`);
await install();
for (const name of names) await PARTS[name]({ stretch, rounds, seconds });
