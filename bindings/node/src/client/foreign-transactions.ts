// Keeps a transaction that an ORM began from reporting a commit after one of Trilha's statements has failed.
import { type TrilhaError, invalidArgument } from '../foundation/errors.js';
import { rootOf } from './ambient.js';
import {
  type Connection,
  type Library,
  type PrismaEngine,
  type Shapes,
  connectionOf,
  dataSourceOf,
  fullAdapterOf,
  isQueryFunction,
  sharesConnection,
} from './adapters.js';
import { wrapOwnTransactions } from '../orm/own-transactions.js';
import { guardConnection, guardDrivers, guardPool, guardsRollbacks, unguardedTimeoutError } from '../driver/pg/guard.js';
import { hookEngine } from '../orm/prisma/engine.js';
import { frameOn } from '../transaction/scope.js';
import { runOutermost } from './transaction.js';
import { checkBeforeCommit, enlist, newWatch, type Watch, watches } from '../transaction/watch.js';

const CHECKED_LIBRARIES: (Library | undefined)[] = ['prisma', 'typeorm', 'knex', 'kysely', 'sequelize', 'mikro-orm'];
const ignore = (): void => undefined;

type PrismaWatches = Map<string | undefined, { watch: Watch; connection: Connection }>;
const prismaWatches = new WeakMap<PrismaEngine, PrismaWatches>();

/**
 * Prisma's own $transaction() commits without waiting for a running statement, and takes the ROLLBACK with which
 * PostgreSQL answers the COMMIT of a failed transaction for success. It has no hook, so its engine's method is wrapped.
 * A transaction in which Trilha has no running or failed statement passes straight through.
 */
function guardCommits(engine: PrismaEngine): PrismaWatches {
  const watched: PrismaWatches = new Map();
  hookEngine(engine); // first, since it answers for the transactions that have joined another
  const original = engine.transaction.bind(engine);
  async function settle(
    action: 'commit' | 'rollback',
    id: string | undefined,
    watch: Watch,
    connection: Connection,
  ): Promise<void> {
    while (watch.pending !== undefined) await watch.pending;
    watched.delete(id);
    if (action === 'commit' && watch.failure !== undefined) await checkBeforeCommit(connection, watch);
  }
  engine.transaction = (action, headers, info) => {
    const found = watched.get(info?.id);
    if (action === 'start' || found === undefined) return original(action, headers, info);
    return settle(action, info?.id, found.watch, found.connection).then(() => original(action, headers, info));
  };
  prismaWatches.set(engine, watched);
  return watched;
}

/** @internal */
export function enlistInPrisma<T>(
  connection: Connection,
  engine: PrismaEngine,
  id: string,
  step: () => Promise<T>,
): Promise<T> {
  const watched = prismaWatches.get(engine) ?? guardCommits(engine);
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

/** @internal The queues of transactions that nobody watches, while a statement of theirs waits for its values, and all of those whose commit has a hook. */
export const queues = new WeakMap<object, Watch>();

/**
 * TypeORM's own transaction has the same faults as Prisma's, but a public hook. On SQLite, a COMMIT that fails would
 * also break all later transactions of TypeORM 0.3.20.
 */
const TYPEORM_SUBSCRIBER = {
  beforeTransactionCommit: ({ queryRunner }: { queryRunner: object }): Promise<void> =>
    checkQueue(queryRunner, () => connectionOf(queryRunner)),
};

async function checkQueue(key: object, connection: () => Connection): Promise<void> {
  const queue = queues.get(key);
  while (queue?.pending !== undefined) await queue.pending;
  if (queue?.failure === undefined) return;
  await checkBeforeCommit(connection(), queue);
  queue.failure = undefined; // it was rolled back
}

/** @internal Makes the commit wait for the transaction's queue, and check it. False if the library has no hook for that. */
export function guardCommit(tx: object, connection: Connection): boolean {
  const own = fullAdapterOf(tx)?.own;
  if (own !== undefined) {
    if (queues.has(connection.key)) return true;
    own.beforeCommit(tx, () => checkQueue(connection.key, () => connection));
    return true;
  }
  if (connection.library !== 'typeorm') return false;
  const subscribers = dataSourceOf(tx)?.subscribers;
  if (subscribers?.includes(TYPEORM_SUBSCRIBER) === false) subscribers.push(TYPEORM_SUBSCRIBER);
  return true;
}

/** @internal For an own transaction of Prisma or TypeORM that lacks what its guard needs. */
export function refusalOfUnguarded(tx: object, { library, prisma }: Connection): TrilhaError | undefined {
  if (library === 'prisma' && !guardsRollbacks(tx)) return unguardedTimeoutError();
  const lacksHook = library === 'prisma' ? !prisma : library === 'typeorm' && !dataSourceOf(tx)?.subscribers;
  if (!lacksHook) return undefined;
  return invalidArgument(
    'Trilha cannot check the commit of this transaction, so it could lose writes: pass the tx of a supported version of Prisma or TypeORM, without a wrapper',
  );
}

/** @internal Protects the transactions that the application begins itself on this client. Only one that `joins` needs their callbacks wrapped. */
export function guardClient(db: object, joins = false): void {
  guardPool(db);
  const full = fullAdapterOf(db);
  if (full !== undefined) full.guard?.(db);
  else if (joins || sharesConnection(db)) wrapOwnTransactions(db, (runner, work) => runOutermost(runner, work, {}));
}

/** @internal For a transaction that Trilha did not begin. */
export function guardForeign(tx: object, { client, key, dialect }: Connection): void {
  if (isQueryFunction(tx)) return guardDrivers();
  guardClient(tx);
  guardConnection(client);
  const own = dialect === 'postgres' && !queues.has(key) && !frameOn(rootOf(tx)) ? fullAdapterOf(tx)?.own : undefined;
  own?.connectionOf(tx).then(guardConnection, ignore);
}

/** @internal Whether the commit of this transaction fails after one of Trilha's statements has. */
export function commitIsChecked({ key, library, client, dialect }: Connection): boolean {
  if (watches.has(key) || CHECKED_LIBRARIES.includes(library)) return true;
  // Postgres.js rolls back by itself after any failed statement.
  if (typeof client === 'function' && 'savepoint' in client) return true;
  return dialect === 'sqlite' || (client as Shapes | undefined)?.connectionParameters !== undefined;
}
