// The first handler of a marked entry has the bug that the table public.bugs names. It then sends a mail, which is a log line that no transaction can undo.
const { setTimeout: sleep } = require('node:timers/promises');

const MARKED = 999999; // as an entry's workMs
const UNBOOKABLE = 999998; // likewise: its second handler has one of two bugs, by the entry's number

async function book(db, { number }) {
  const names = (await db.query('SELECT name FROM public.bugs')).map(({ name }) => name);
  if (number === 1 && names.includes('tax')) throw Object.assign(new Error('no tax id'), { permanent: true });
  if (number === 2 && names.includes('period')) throw Object.assign(new Error('period is closed'), { permanent: true });
}

async function mail(db, { account, number }) {
  const [{ name } = {}] = await db.query('SELECT name FROM public.bugs');
  console.log(`bug: ${name} in ${account}`);
  if (name === 'slow') await sleep(20_000);
  for (const kept = []; name === 'leak'; await sleep(20)) if (kept.length < 40) kept.push(Buffer.alloc(10e6, 1));
  console.log(`mailed: ${account} ${number} at ${Date.now()}`);
}

module.exports = { MARKED, UNBOOKABLE, book, mail };
