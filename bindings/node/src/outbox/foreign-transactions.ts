// Keeps a transaction that an ORM began from reporting a commit after one of Trilha's statements has failed.
import { type TrilhaError, invalidArgument } from '../foundation/errors.js';
import type { HostFault } from '../health/host-faults.js';
import {
  type Connection,
  type PrismaEngine,
  type Shapes,
  connectionOf,
  dataSourceOf,
  isQueryFunction,
} from './database.js';
import { wrapOwnTransactions } from './own-transactions.js';
import { guardConnection, guardDrivers, guardPool } from './pg-guard.js';
import { hookEngine } from './prisma-engine.js';
import { runOutermost } from './transaction.js';
import { checkBeforeCommit, enlist, newWatch, type Watch, watches } from './watch.js';

/** @internal */
export const COMMIT_UNGUARDED: HostFault = {
  level: 'warn',
  name: 'client.unprotected',
  message:
    "a transaction() failed inside this client's own transaction, whose commit Trilha cannot check. If you catch that error, half of the work can commit: let it roll back, or begin the outermost transaction with transaction()",
};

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

/** @internal The queues of transactions that nobody watches, while a statement of theirs waits for its values, and all of TypeORM's. */
export const queues = new WeakMap<object, Watch>();

/**
 * TypeORM's own transaction has the same faults as Prisma's, but a public hook. On SQLite, a COMMIT that fails would
 * also break all later transactions of TypeORM 0.3.20.
 */
const TYPEORM_SUBSCRIBER = {
  async beforeTransactionCommit({ queryRunner }: { queryRunner: object }): Promise<void> {
    const queue = queues.get(queryRunner);
    while (queue?.pending !== undefined) await queue.pending;
    if (queue?.failure === undefined) return;
    await checkBeforeCommit(connectionOf(queryRunner), queue);
    queue.failure = undefined; // it was rolled back
  },
};

/** @internal */
export function guardTypeOrmCommits(tx: object): void {
  const subscribers = dataSourceOf(tx)?.subscribers;
  if (subscribers?.includes(TYPEORM_SUBSCRIBER) === false) subscribers.push(TYPEORM_SUBSCRIBER);
}

/** @internal For an own transaction of Prisma or TypeORM that lacks what its guard needs. */
export function refusalOfUnguarded(tx: object, { library, prisma }: Connection): TrilhaError | undefined {
  const lacksHook = library === 'prisma' ? !prisma : library === 'typeorm' && !dataSourceOf(tx)?.subscribers;
  if (!lacksHook) return undefined;
  return invalidArgument(
    'Trilha cannot check the commit of this transaction, so it could lose writes: pass the tx of a supported version of Prisma or TypeORM, without a wrapper',
  );
}

/** @internal Protects the transactions that the application begins itself on this client. */
export function guardClient(db: object): void {
  guardPool(db);
  wrapOwnTransactions(db, (runner, work) => runOutermost(runner, work, {}));
}

/** @internal For a transaction that Trilha did not begin. */
export function guardForeign(tx: object, { client }: Connection): void {
  if (isQueryFunction(tx)) return guardDrivers();
  guardClient(tx);
  guardConnection(client);
}

/** @internal Whether the commit of this transaction fails after one of Trilha's statements has. */
export function commitIsChecked({ key, library, client, dialect }: Connection): boolean {
  if (watches.has(key) || library === 'prisma' || library === 'typeorm') return true;
  // Postgres.js rolls back by itself after any failed statement.
  if (typeof client === 'function' && 'savepoint' in client) return true;
  return dialect === 'sqlite' || (client as Shapes | undefined)?.connectionParameters !== undefined;
}
