// Runs the parts that the command line names. Start it through ./run, which describes them.
import { parseArgs } from 'node:util';
import { median, report } from '../hosted/report.mjs';
import { LIBRARIES } from './libraries.mjs';
import { NONE, PEER, RELEASE, SIDES, TRILHA, takeTurns, versionOf } from './sides.mjs';

/** @typedef {import('./sides.mjs').Rounds} Rounds */
/** @typedef {import('../hosted/report.mjs').Target} Target */

const CALLERS = 16;
const SHOP = { library: 'TypeORM', bytes: 250, delivers: true };
const PACKAGES = { TypeORM: 'typeorm', Prisma: '@prisma/client', Drizzle: 'drizzle-orm', MikroORM: '@mikro-orm/core', Kysely: 'kysely', Knex: 'knex', Sequelize: 'sequelize', pg: 'pg' };
const { values, positionals } = parseArgs({
  options: { rounds: { type: 'string' }, scale: { type: 'string', default: '1' }, libraries: { type: 'string', default: Object.keys(LIBRARIES).join() } },
  allowPositionals: true,
});
const rounds = Number(values.rounds ?? 5), libraries = values.libraries.split(',');
const scaled = (count) => Math.ceil(count * values.scale);
const label = (name) => (name === PEER ? `${PEER} ${versionOf(PEER)}` : name);

/** One figure for each side. @type {(measure: string, results: Rounds, read: (turn: object) => number, target?: Target) => void} */
function each(measure, results, read, target) {
  for (const name of Object.keys(results[0]))
    report(`${measure}, ${name}`, results.map((round) => read(round[name])), name === TRILHA ? target : undefined, label(name));
}

/** Each outbox beside no outbox, and Trilha beside the others. @type {(measure: string, results: Rounds, figure: 'rate' | 'median', target?: Target) => void} */
function ratios(measure, results, figure, target) {
  const detail = (name) => {
    const middle = (key) => median(results.map((round) => round[name][key])).toFixed(key === 'rate' ? 0 : 2);
    return `${label(name)} ${middle(figure)}${figure === 'rate' ? '/s' : ' ms'} with ${middle('trips')} round trips and ${middle('cpu')} + ${middle('serverCpu')} ms of CPU time`;
  };
  const compare = (title, name, other, bar) =>
    report(title, results.map((round) => round[name][figure] / round[other][figure]), bar, `${detail(name)}, ${detail(other)}`);
  for (const name of Object.keys(results[0]).filter((side) => side !== NONE)) {
    compare(`${measure}, ${name}`, name, NONE, name === TRILHA ? target : undefined);
    if (name !== TRILHA) compare(`${measure}, beside ${name}`, TRILHA, name, undefined);
  }
}

const trips = (turn) => Math.round(turn.trips * 100) / 100;

/** @type {Record<string, () => Promise<void>>} */
const PARTS = {
  async requests() {
    const works = [['save', scaled(120), 1], ['save', scaled(800), CALLERS]];
    const [one, many] = await takeTurns(SIDES, { ...SHOP, delivers: false }, rounds, ['save', scaled(2000), CALLERS], works);
    each('round trips of a request', one, trips, ['<=', 3]);
    ratios('requests of one caller', one, 'rate', ['>=', 0.8]);
    ratios('requests of 16 callers', many, 'rate');
  },
  async lone() {
    const [results] = await takeTurns(SIDES, SHOP, rounds, ['both', scaled(2000), CALLERS], [['lone', scaled(40)]]);
    each('round trips of a lone message', results, trips, ['<=', 9]);
    ratios('request to effect', results, 'median', ['<=', 1.3]);
  },
  async both() {
    const [results] = await takeTurns(SIDES, SHOP, rounds, ['both', scaled(2000), CALLERS], [['both', scaled(1000), CALLERS]]);
    ratios('saving and handling', results, 'rate', ['>=', 0.68]);
    each('CPU time a message', results, (turn) => turn.cpu + turn.serverCpu);
    each('MiB resident', results, (turn) => turn.mib);
  },
  async large() {
    const works = [['lone', scaled(15)], ['both', scaled(150), CALLERS]];
    const [lone, both] = await takeTurns(SIDES, { ...SHOP, bytes: 100_000 }, rounds, ['both', scaled(300), CALLERS], works);
    ratios('request to effect, 100 KB', lone, 'median');
    ratios('saving and handling, 100 KB', both, 'rate');
  },
  async libraries() {
    const sides = SIDES.filter(({ name }) => name !== PEER), works = [['lone', scaled(10)], ['both', scaled(300), CALLERS]];
    for (const library of libraries) {
      console.log(`${library} ${versionOf(PACKAGES[library])}`);
      const [one] = await takeTurns(sides.slice(0, 1), { ...SHOP, library, delivers: false }, 1, ['save', 1, 1], [['save', 10, 1]]);
      const [lone, both] = await takeTurns(sides, { ...SHOP, library }, Number(values.rounds ?? 3), ['both', scaled(500), CALLERS], works);
      each(`${library}, round trips of a request`, one, trips, ['<=', 4]);
      each(`${library}, round trips of a lone message`, lone, trips, ['<=', 9]);
      ratios(`${library}, request to effect`, lone, 'median');
      ratios(`${library}, saving and handling`, both, 'rate');
    }
  },
};

/** @param {string} message */
function refuse(message) {
  console.error(`nestjs: ${message}`);
  process.exit(2);
}

const names = positionals.length > 0 ? positionals : Object.keys(PARTS);
if (!Number.isInteger(rounds) || rounds < 1) refuse('--rounds takes a whole number of 1 or more');
if (!(values.scale > 0)) refuse('--scale takes a number above 0');
if (!names.every((name) => Object.hasOwn(PARTS, name))) refuse(`the parts are ${Object.keys(PARTS).join(', ')}`);
if (!libraries.every((name) => Object.hasOwn(LIBRARIES, name))) refuse(`the libraries are ${Object.keys(LIBRARIES).join(', ')}`);

const beside = [versionOf(PEER) ? label(PEER) : `without ${PEER}`, ...(RELEASE ? [`beside Trilha ${RELEASE}`] : [])];
console.log(`versions: Node ${process.versions.node}, NestJS ${versionOf('@nestjs/core')}, TypeORM ${versionOf('typeorm')}, ${beside.join(', ')}`);
if (!versionOf(PEER)) console.log(`${PEER} is not installed, so it is left out: npm install --no-save --ignore-scripts --prefix tests/orm ${PEER}`);
for (const name of names) await PARTS[name]();
