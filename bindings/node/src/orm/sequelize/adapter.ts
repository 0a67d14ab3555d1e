// The adapter of Sequelize 6. Trilha's statements go straight to the connection, past the application's hooks and log.
import type { PgPool } from '../../driver/pg/join.js';
import type { PgConnection } from '../../driver/pg/lease.js';
import { type Borrowed, borrow, handleOf } from '../../driver/pg/own-pools.js';
import { pipelines } from '../../driver/pg/pipeline.js';
import { type Route, type SqliteDriver, borrowSqlite, releaseOf } from '../../driver/sqlite/lease.js';
import { ignore } from '../../foundation/errors.js';
import type { Row, Values } from '../../transaction/connection.js';
import { aroundOwnTransaction } from '../../transaction/nested.js';
import type { Work } from '../../transaction/options.js';
import { frameOn } from '../../transaction/scope.js';
import { atRealCommit } from '../../transaction/watch.js';
import { hookOnce, wrapMethod } from '../../transaction/wrap-method.js';
import type { AmbientSource } from '../adapter.js';
import { leasingAdapter } from '../leasing.js';

interface Pool {
  release(connection: object): unknown;
  destroy(connection: object): unknown;
}

interface ConnectionManager {
  pool: Pool;
  config: { pool: { max?: number } };
  getConnection(options: object): Promise<object>;
  releaseConnection(connection: object): unknown;
}

/** The store of Sequelize.useCLS(). */
interface Namespace {
  get(name: 'transaction'): Transaction | null | undefined;
  set(name: 'transaction', value: null): unknown;
  run(work: () => void): unknown;
}

interface Sequelize {
  constructor: { _cls?: Namespace; Transaction: { prototype: object } };
  connectionManager: ConnectionManager;
  getDialect(): string;
  transaction(options: object, work: Work): Promise<unknown>;
}

interface Transaction {
  sequelize: Sequelize;
  savepoints: unknown[];
  parent?: Transaction;
  finished?: string;
  connection: object;
  rollback(): Promise<unknown>;
}

type Db = Sequelize | Transaction;
type Callback = (this: object, error: unknown, rows?: unknown) => void;
type Method = 'run' | 'all';

/** A connection of node-sqlite3. */
type Database = Record<Method, (sql: string, values: unknown, done: Callback) => void> & {
  serialize(work: () => void): void;
};

const sources = new WeakMap<Sequelize, AmbientSource>();

const isTransaction = (db: object): db is Transaction =>
  Array.isArray((db as Partial<Transaction>).savepoints) && (db as Partial<Transaction>).sequelize !== undefined;
const clientOf = (db: Db): Sequelize => (isTransaction(db) ? db.sequelize : db);
const outermost = (tx: Transaction): Transaction => (tx.parent ? outermost(tx.parent) : tx);
const onSqlite = (db: Db): boolean => clientOf(db).getDialect() === 'sqlite';
const keyOf = (db: Db): object | undefined =>
  isTransaction(db) && !db.finished && !outermost(db).finished ? outermost(db) : undefined;

/** The statement has the id of a new row, and the number of changed ones. */
function send(
  connection: object,
  method: Method,
  sql: string,
  values: unknown,
): Promise<{ statement: object; rows: unknown }> {
  const database = connection as Database;
  return new Promise((resolve, reject) =>
    database.serialize(() =>
      database[method](sql, values, function (error, rows) {
        if (error) reject(error as Error);
        else resolve({ statement: this, rows });
      }),
    ),
  );
}

const routed =
  (route: Route, method: Method) =>
  (sql: string, ...rest: unknown[]): void => {
    const done = rest.pop() as Callback;
    route(sql, (connection) => send(connection, method, sql, rest[0] ?? [])).then(
      (result) => {
        const { statement = {}, rows } = result as { statement?: object; rows: unknown };
        done.call(statement, null, rows);
      },
      (error) => done.call({}, error),
    );
  };

const sqlite: SqliteDriver = {
  query: async (connection, sql, values) => (await send(connection, 'all', sql, values)).rows as Row[],
  execute: (connection, sql) => send(connection, 'run', sql, []),
  members: (route) => ({
    run: routed(route, 'run'),
    all: routed(route, 'all'),
    serialize: (work: () => void) => work(),
  }),
};

/** On SQLite there is no pool: each transaction opens a connection, which is closed if it has that one's `uuid`. */
function hookSqlite(db: Sequelize, manager: ConnectionManager): void {
  const giveBack = manager.releaseConnection.bind(manager);
  wrapMethod(manager, 'getConnection', (call, [options]) => {
    const { uuid } = Object(options) as { uuid?: string };
    const release = (connection: object): unknown =>
      giveBack(uuid && uuid !== 'default' ? Object.assign(connection, { uuid }) : connection);
    return borrowSqlite(db, { ...sqlite, acquire: () => call() as Promise<object>, release });
  });
  for (const name of ['releaseConnection', 'destroyConnection'])
    wrapMethod(manager, name, (call, [connection]) => (releaseOf(connection as object) ?? call)());
}

function hookPool(pool: Pool, handle: PgPool): void {
  const [release, destroy] = [pool.release.bind(pool), pool.destroy.bind(pool)];
  function giveBack(connection: object, broken: unknown): void {
    if (broken) Promise.resolve(destroy(connection)).catch(ignore);
    else release(connection);
  }
  wrapMethod(pool, 'acquire', (call) => borrow(handle, () => call() as Promise<object>, giveBack));
  for (const name of ['release', 'destroy'])
    wrapMethod(pool, name, (call, values) => {
      const [connection] = values as [Borrowed];
      return connection.release ? connection.release(name === 'destroy') : call();
    });
}

function poolOf(db: Db): PgPool | undefined {
  const { pool, config } = clientOf(db).connectionManager;
  return onSqlite(db) ? undefined : handleOf(pool, config.pool.max, (handle) => hookPool(pool, handle));
}

function deferCommitHooks(transactions: object): void {
  wrapMethod(transactions, 'afterCommit', (call, [hook]) => {
    if (typeof hook !== 'function') return call();
    const deferred = (tx: Transaction): unknown => {
      const scope = frameOn(tx.sequelize)?.scope;
      // Sequelize also calls its hooks after a failed COMMIT, which an inbox's last statement can cause.
      if (scope && pipelines.get(scope)?.commitError !== undefined) return undefined;
      return atRealCommit(tx.sequelize, () => Reflect.apply(hook, tx, [tx]));
    };
    return call([deferred]);
  });
}

function guard(db: Db): void {
  const client = clientOf(db);
  poolOf(client);
  hookOnce(client, () => {
    const transactions = client.constructor.Transaction.prototype;
    hookOnce(transactions, () => deferCommitHooks(transactions));
    if (onSqlite(client)) hookSqlite(client, client.connectionManager);
    wrapMethod(client, 'transaction', (call, values) => {
      const isOwn = typeof values.at(-1) === 'function' && !(values[0] as { transaction?: object })?.transaction;
      return isOwn ? aroundOwnTransaction(client, () => call()) : call();
    });
  });
}

async function query(db: Db, sql: string, values: Values): Promise<unknown> {
  const run = (connection: object): Promise<unknown> =>
    onSqlite(db) ? sqlite.query(connection, sql, values) : (connection as PgConnection).query(sql, values);
  if (isTransaction(db)) return run(db.connection);
  const connection = await db.connectionManager.getConnection({});
  return run(connection).finally(() => db.connectionManager.releaseConnection(connection));
}

function sourceOf(client: Sequelize, namespace: Namespace): AmbientSource {
  function current(): Transaction | undefined {
    const tx = namespace.get('transaction');
    return tx?.sequelize === client && keyOf(tx) !== undefined ? tx : undefined;
  }
  return {
    get tx() {
      return current() ?? client;
    },
    isTransactionActive: () => current() !== undefined,
    withoutTransaction: (work) =>
      new Promise((resolve) => namespace.run(() => (namespace.set('transaction', null), resolve(work())))),
  };
}

/** @internal */
export const sequelizeAdapter = leasingAdapter({
  pool: poolOf,
  guard,
  lendTo: (_scope, db: Db) => guard(db),
  query,
  begin: (db: Sequelize, work, { isolationLevel }) =>
    db.transaction(isolationLevel ? { isolationLevel: isolationLevel.toUpperCase() } : {}, work),
  rootOf: clientOf,
  driverOf: (db: Db) => clientOf(db).getDialect(),
  isTransaction,
  keyOf,
  ambientOf(db: Db) {
    const namespace = clientOf(db).constructor._cls;
    return namespace && sources.getOrInsertComputed(clientOf(db), (client) => sourceOf(client, namespace));
  },
  connectionOf: (tx: Transaction) => Promise.resolve(tx.connection),
  sqliteDriver: () => sqlite,
  beforeCommit(tx: Transaction, check) {
    const root = outermost(tx);
    const failed = (error: Error): Promise<never> => root.rollback().then(() => Promise.reject(error));
    wrapMethod(root, 'commit', (call) => check().then(() => call(), failed));
  },
});
