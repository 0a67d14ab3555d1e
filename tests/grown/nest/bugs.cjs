// The first handler of a marked entry has the bug that the table public.bugs names. It then sends a mail, which is a log line that no transaction can undo.
const { setTimeout: sleep } = require('node:timers/promises');

const MARKED = 999999; // as an entry's workMs

async function mail(db, { account, number }) {
  const [{ name } = {}] = await db.query('SELECT name FROM public.bugs');
  console.log(`bug: ${name} in ${account}`);
  if (name === 'slow') await sleep(20_000);
  for (const kept = []; name === 'leak'; await sleep(20)) if (kept.length < 40) kept.push(Buffer.alloc(10e6, 1));
  console.log(`mailed: ${account} ${number} at ${Date.now()}`);
}

module.exports = { MARKED, mail };
