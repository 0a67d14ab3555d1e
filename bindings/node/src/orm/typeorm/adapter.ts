// The adapter of TypeORM.
import { type PgPool, asPool, joinPool } from '../../driver/pg/join.js';
import type { Gate } from '../../driver/sqlite/gate.js';
import { SqliteClient } from '../../driver/sqlite/transaction.js';
import { invalidArgument } from '../../foundation/errors.js';
import { notInTransaction } from '../../transaction/connection.js';
import type { Work } from '../../transaction/options.js';
import { type Scope, workingScope } from '../../transaction/scope.js';
import { atRealCommit } from '../../transaction/watch.js';
import { hookOnce, missingMember, wrapToJoin } from '../../transaction/wrap-method.js';
import { type Adapter, dialectThrough, uncheckedCommitError } from '../adapter.js';
import { aroundCallback, serialisers } from '../own-transactions.js';
import { type DataSource, type QueryRunner, type TypeOrm, dataSourceOf } from './objects.js';
import { claimSharedRunner, guardSharedRunner, nest } from './shared-runner.js';
import { transactionalSourceOf } from './transactional.js';

const checks = new WeakMap<object, () => Promise<void>>();

/**
 * TypeORM commits without waiting for a running statement, and takes PostgreSQL's ROLLBACK of a failed transaction for
 * success. On SQLite, a COMMIT that fails would also break all later transactions of TypeORM 0.3.20.
 */
const SUBSCRIBER = {
  beforeTransactionCommit: ({ queryRunner }: { queryRunner: object }): unknown => checks.get(queryRunner)?.(),
};

const runnerOf = (db: TypeOrm): QueryRunner => db.queryRunner ?? (db as QueryRunner);
const rootOf = (db: TypeOrm): object => dataSourceOf(db).driver ?? db;
const poolOf = (db: TypeOrm): PgPool | undefined => asPool(dataSourceOf(db).driver?.master);
const onSqlite = (db: object): boolean => dialectThrough(typeOrmAdapter, db) === 'sqlite';

/** TypeORM refuses a repository's pessimistic lock, since its new query runner knows of no transaction. */
function allowJoinedLocks(builders: object): void {
  wrapToJoin(builders, 'executeEntitiesAndRawResults', (call, values, self) => {
    const [[runner], builder] = [values as [QueryRunner], self as TypeOrm & { expressionMap?: { lockMode?: string } }];
    if (builder.queryRunner || runner.isTransactionActive || builder.expressionMap?.lockMode === undefined)
      return call();
    if (!workingScope(rootOf(builder))?.savepoints) return call();
    runner.isTransactionActive = true; // only for the check, which precedes the first await
    try {
      return call();
    } finally {
      runner.isTransactionActive = false;
    }
  });
}

/** A subscriber may know the runner from earlier events, and run queries on it. So a released one connects again. */
async function broadcastOn(runner: QueryRunner, data: unknown, broadcast: () => unknown): Promise<void> {
  const { isReleased, data: latest } = runner;
  if (isReleased)
    Object.assign(runner, { isReleased: false, databaseConnection: undefined, databaseConnectionPromise: undefined });
  runner.data = data;
  try {
    await broadcast();
  } finally {
    runner.data = latest;
    if (isReleased) await runner.release();
  }
}

/** A runner that is still in a transaction has only released a savepoint of its own, which its subscribers can tell. */
function holdCommitEvents(broadcasters: object): void {
  wrapToJoin(broadcasters, 'broadcast', (call, [event], self) => {
    const runner = (self as TypeOrm).queryRunner as QueryRunner;
    if (event !== 'AfterTransactionCommit' || runner.isTransactionActive) return call();
    const { data } = runner;
    const isHeard = dataSourceOf(runner).subscribers?.some((each) => 'afterTransactionCommit' in each);
    return isHeard ? atRealCommit(rootOf(runner), () => broadcastOn(runner, data, call)) : call();
  });
}

function wrapTransactions(source: DataSource): void {
  // typeorm-transactional hides the DataSource's own manager.
  const managers = Object.getPrototypeOf(source.createEntityManager?.() ?? {}) as object;
  if (managers === Object.prototype) throw missingMember('createEntityManager()', true);
  hookOnce(managers, () => {
    allowJoinedLocks(Object.getPrototypeOf(source.createQueryBuilder()) as object);
    holdCommitEvents(Object.getPrototypeOf(source.createQueryRunner().broadcaster) as object);
    wrapToJoin(managers, 'transaction', (call, values, manager) => {
      const { queryRunner } = manager as TypeOrm;
      if (queryRunner) return queryRunner.isTransactionActive ? nest(queryRunner, call) : call();
      const work = values.find((each) => typeof each === 'function') as Work | undefined;
      const begin = (other: Work): unknown => call(values.map((each) => (each === work ? other : each)));
      return aroundCallback(rootOf(manager as TypeOrm), manager, work, begin);
    });
  });
}

/** A replica would not have what the transaction wrote. */
function joinPools(scope: Scope, db: TypeOrm): void {
  const pool = poolOf(db);
  if (pool !== undefined) for (const each of [pool, ...(dataSourceOf(db).driver.slaves ?? [])]) joinPool(scope, each);
}

/** @internal */
export const typeOrmAdapter: Adapter = {
  rootOf,
  pool: poolOf,
  needsTrial: true,
  sharesConnection: onSqlite,
  join: joinPools,
  adopt: (scope, tx: TypeOrm) => scope.savepoints && joinPools(scope, tx),
  ambientOf: (db: TypeOrm) => transactionalSourceOf(dataSourceOf(db)),
  driverOf: (db: TypeOrm) => dataSourceOf(db).options?.type,
  isClient: (db: DataSource) => db.isInitialized === true,
  isTransaction: (db: TypeOrm) => runnerOf(db).isTransactionActive === true,
  query: (db: TypeOrm, sql, values) => db.query(sql, values),
  execute: (db: TypeOrm, sql) => db.query(sql),
  stateOf(tx: TypeOrm) {
    const runner = runnerOf(tx);
    if (runner.isTransactionActive !== true) throw notInTransaction('this DataSource, EntityManager or QueryRunner');
    return { key: runner, client: runner.databaseConnection };
  },
  begin(db: TypeOrm, work, { isolationLevel }) {
    if (db.transaction === undefined)
      throw invalidArgument('transaction() takes a DataSource or an EntityManager, not a QueryRunner');
    return isolationLevel === undefined ? db.transaction(work) : db.transaction(isolationLevel.toUpperCase(), work);
  },
  sqlite(db: TypeOrm) {
    const { driver } = dataSourceOf(db);
    const guard = (gate: Gate): void => guardSharedRunner(driver, gate);
    return new SqliteClient(typeOrmAdapter, dataSourceOf(db), {
      owner: driver,
      connection: driver.databaseConnection,
      guard,
    });
  },
  guard(db: TypeOrm, joins, run) {
    const source = dataSourceOf(db);
    if (source.driver === undefined || !(joins || onSqlite(db))) return;
    hookOnce(source.driver, () => {
      if (onSqlite(db)) serialisers.set(source.driver, run);
      wrapTransactions(source);
    });
  },
  own: {
    refusalOf(tx: TypeOrm, isJoined) {
      if (!dataSourceOf(tx).subscribers) return uncheckedCommitError();
      return !isJoined && onSqlite(tx) ? claimSharedRunner(runnerOf(tx)) : undefined;
    },
    beforeCommit(tx: TypeOrm, check) {
      const { subscribers } = dataSourceOf(tx);
      checks.set(runnerOf(tx), check);
      if (subscribers?.includes(SUBSCRIBER) === false) subscribers.push(SUBSCRIBER);
    },
  },
};
