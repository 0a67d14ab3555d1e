// Prisma's own $transaction() commits without waiting for a running statement, and takes the ROLLBACK with which
// PostgreSQL answers the COMMIT of a failed transaction for success. It has no hook, so its engine's method is wrapped.
import type { Connection } from '../../transaction/connection.js';
import { type Watch, checkBeforeCommit, enlist, newWatch } from '../../transaction/watch.js';
import { wrapMethod } from '../../transaction/wrap-method.js';
import { hookEngine } from './engine.js';
import type { PrismaEngine } from './objects.js';

/** By a transaction's id. */
type Watched = Map<string | undefined, { watch: Watch; connection: Connection }>;

const watchedOn = new WeakMap<PrismaEngine, Watched>();

/** A transaction in which Trilha has no running or failed statement passes straight through. */
function guardCommits(engine: PrismaEngine): Watched {
  const watched: Watched = new Map();
  hookEngine(engine); // first, since it answers for the transactions that have joined another
  wrapMethod(engine, 'transaction', (call, [action, , info]) => {
    const { id } = Object(info) as { id?: string };
    const found = watched.get(id);
    if (action === 'start' || found === undefined) return call();
    const { watch, connection } = found;
    return (async () => {
      while (watch.pending !== undefined) await watch.pending;
      watched.delete(id);
      if (action === 'commit' && watch.failure !== undefined) await checkBeforeCommit(connection, watch);
      return await call();
    })();
  });
  return watched;
}

/** @internal */
export function enlistInPrisma<T>(
  { engine, id }: { engine: PrismaEngine; id: string },
  connection: Connection,
  step: () => Promise<T>,
): Promise<T> {
  const watched = watchedOn.getOrInsertComputed(engine, guardCommits);
  const watch = watched.get(id)?.watch ?? newWatch();
  watched.set(id, { watch, connection });
  const result = enlist(watch, step);
  void watch.pending?.then(() => {
    // Nothing will commit or roll back a transaction that has ended.
    const needed =
      watch.pending !== undefined || (watch.failure !== undefined && watch.failure.code !== 'NOT_IN_TRANSACTION');
    if (!needed && watched.get(id)?.watch === watch) watched.delete(id);
  });
  return result;
}
