// Tries once whether a client on PostgreSQL really joins. Its library may have changed in a way that no member shows.
import { AsyncLocalStorage } from 'node:async_hooks';
import { invalidArgument } from '../foundation/errors.js';
import type { Work } from '../transaction/options.js';
import { openScope } from '../transaction/scope.js';
import { WITHOUT_JOINING } from '../transaction/wrap-method.js';
import { begin } from './begin.js';
import { adapterOf, dialectOf, queriesOf, rootOf } from './database.js';

const MARK = "SELECT pg_catalog.set_config('trilha.trial', $1::text, false) AS mark";
const READ = "SELECT pg_catalog.current_setting('trilha.trial', true) AS mark";
const UNDO = new Error('the trial is over');

const verdicts = new WeakMap<object, Promise<boolean>>();
/** A trial waits for the ORM's hooks, so their transactions must not wait for a trial. */
const trials = new AsyncLocalStorage<{ isRunning: boolean }>();

/** A setting follows its transaction as a row does. Each one here is rolled back. */
async function joins(client: object, tx: object): Promise<boolean> {
  const [own, joined] = [queriesOf(tx), queriesOf(client)];
  await own.query(MARK, ['outer']);
  if (openScope()?.savepoints === undefined || (await joined.query(READ, []))[0].mark !== 'outer') return false;
  const nested: Work = () => joined.query(MARK, ['nested']).then(() => Promise.reject(UNDO));
  await begin(client, nested, {}).catch(unlessUndo);
  return (await own.query(READ, []))[0].mark === 'outer';
}

function unlessUndo(error: unknown): void {
  if (error !== UNDO) throw error;
}

async function attempt(client: object, transact: (work: Work) => Promise<unknown>): Promise<boolean> {
  let verdict = false;
  const trial = { isRunning: true };
  await trials
    .run(trial, transact, async (tx) => {
      verdict = await joins(client, tx);
      throw UNDO;
    })
    .catch(unlessUndo)
    .finally(() => (trial.isRunning = false));
  return verdict;
}

/** @internal Refuses a client that does not join. `transact` runs its work in a transaction of that client. */
export async function requireJoining(client: object, transact: (work: Work) => Promise<unknown>): Promise<void> {
  if (!adapterOf(client).needsTrial || dialectOf(client) !== 'postgres' || trials.getStore()?.isRunning) return;
  const root = rootOf(client);
  // Another caller's trial may have failed by its own time limit or context.
  let hasJoined = verdicts.has(root) ? await verdicts.get(root)?.catch(() => undefined) : undefined;
  if (hasJoined === undefined) {
    const verdict = attempt(client, transact);
    verdicts.set(root, verdict);
    hasJoined = await verdict;
  }
  if (!hasJoined)
    throw invalidArgument(
      `this client's statements do not join a transaction, so a write could outlive its rollback: pass the client of a supported version, without a wrapper; ${WITHOUT_JOINING}`,
    );
}
