// The adapter of Knex. Trilha's statements go straight to the connection, past the application's mappers of names.
import { type PgPool, asPool } from '../../driver/pg/join.js';
import type { PgConnection } from '../../driver/pg/lease.js';
import { type Borrowed, borrow, handleOf } from '../../driver/pg/own-pools.js';
import { type Route, type SqliteDriver, borrowSqlite, releaseOf } from '../../driver/sqlite/lease.js';
import { TrilhaError, ignore } from '../../foundation/errors.js';
import type { Row, Values } from '../../transaction/connection.js';
import { aroundOwnTransaction } from '../../transaction/nested.js';
import type { Work } from '../../transaction/options.js';
import type { Scope } from '../../transaction/scope.js';
import { hookOnce, wrapMethod, wrapToJoin } from '../../transaction/wrap-method.js';
import { leasingAdapter } from '../leasing.js';

interface Tarn {
  max?: number;
  release(connection: object): unknown;
}

interface Client {
  dialect: string;
  driverName: string;
  /** A client shares it with its transactions and its copies of withUserParams(). */
  logger: object;
  config: { connectionPool?: object };
  pool?: Tarn;
  acquireConnection(): Promise<object>;
  releaseConnection(connection: object): unknown;
  _query(connection: object, statement: object): Promise<{ response: unknown }>;
}

interface Knex {
  client: Client;
  context: object;
  isTransaction?: boolean;
  parentTransaction?: Knex;
  isCompleted(): boolean;
  transaction(work: Work, options: object): PromiseLike<unknown>;
  rollback(error: unknown): Promise<unknown>;
}

const ROUTE = Symbol('route');

const outermost = (tx: Knex): Knex => (tx.parentTransaction ? outermost(tx.parentTransaction) : tx);
const onSqlite = ({ client }: Knex): boolean => client.dialect === 'sqlite3';

/** Knex would put the statement with its values before the message, which Trilha stores and logs as its own. */
function keepMessage(error: unknown): never {
  if (error instanceof TrilhaError) {
    const { message } = error;
    Object.defineProperty(error, 'message', { get: () => message, set: ignore, configurable: true });
  }
  throw error;
}

/** A transaction has a client of its own, so the class is wrapped. */
function hookStatements(client: Client): void {
  const clients = Object.getPrototypeOf(client) as object;
  hookOnce(clients, () => {
    wrapMethod(clients, '_query', (call, values) => {
      const [{ [ROUTE]: route }, statement] = values as [{ [ROUTE]?: Route }, { sql: string }];
      const send = (own: object): Promise<unknown> => call([own, statement]) as Promise<unknown>;
      return (route ? route(statement.sql, send) : (call() as Promise<unknown>)).catch(keepMessage);
    });
  });
}

function sqliteOf({ client }: Knex): SqliteDriver {
  hookStatements(client);
  return {
    async query(connection, sql, bindings) {
      const { response } = await client._query(connection, { sql, bindings, method: 'select' });
      return Array.isArray(response) ? (response as Row[]) : [];
    },
    execute(connection, sql) {
      // libsql does not reset a prepared statement that found the file locked, and then fails every COMMIT.
      const send = async (own: object): Promise<unknown> =>
        client.driverName === 'sqlite3'
          ? await client._query(own, { sql, bindings: [], method: 'del' })
          : (own as { exec(sql: string): unknown }).exec(sql);
      const { [ROUTE]: route } = connection as { [ROUTE]?: Route };
      return route ? route(sql, send) : send(connection);
    },
    members: (route) => ({ [ROUTE]: route }),
  };
}

function hookPool(db: Knex, pool: Tarn, handle: PgPool): void {
  const release = pool.release.bind(pool);
  const sqlite = onSqlite(db) ? sqliteOf(db) : undefined;
  function giveBack(connection: object, broken: unknown): void {
    if (broken) Reflect.set(connection, '__knex__disposed', broken);
    release(connection);
  }
  wrapMethod(pool, 'acquire', (call) => {
    let pending: { promise: Promise<object>; abort(): void } | undefined;
    const acquire = (): Promise<object> => (pending = call() as NonNullable<typeof pending>).promise;
    return {
      promise: sqlite
        ? borrowSqlite(db.client.logger, { ...sqlite, acquire, release })
        : borrow(handle, acquire, giveBack),
      abort: () => pending?.abort(),
    };
  });
  wrapMethod(pool, 'release', (call, values) => {
    const [connection] = values as [Borrowed];
    const end = sqlite ? releaseOf(connection) : connection.release;
    return end ? (end(), true) : call();
  });
}

function poolOf(db: Knex): PgPool | undefined {
  const { pool, config } = db.client;
  // Knex takes a Pool of `pg` in place of its own.
  if (pool === undefined || asPool(config.connectionPool)) return asPool(config.connectionPool);
  const handle = handleOf(pool, pool.max, (each) => hookPool(db, pool, each));
  return onSqlite(db) ? undefined : handle;
}

function guard(db: Knex): void {
  hookStatements(db.client);
  poolOf(db);
}

function lendTo({ joins }: Scope, db: Knex): void {
  guard(db);
  if (!joins || db.isTransaction) return;
  hookOnce(db.context, () => {
    wrapToJoin(db.context, 'transaction', (call, [work]) =>
      typeof work === 'function' ? aroundOwnTransaction(db.client.logger, () => call()) : call(),
    );
  });
}

async function withConnection<R>({ client }: Knex, use: (connection: object) => Promise<R>): Promise<R> {
  const connection = await client.acquireConnection();
  return use(connection).finally(() => client.releaseConnection(connection));
}

function query(db: Knex, sql: string, values: Values): Promise<unknown> {
  return withConnection(db, (connection) =>
    onSqlite(db) ? sqliteOf(db).query(connection, sql, values) : (connection as PgConnection).query(sql, values),
  );
}

/** @internal */
export const knexAdapter = leasingAdapter({
  pool: poolOf,
  guard,
  lendTo,
  query,
  execute: (db: Knex, sql) =>
    onSqlite(db) ? withConnection(db, (connection) => sqliteOf(db).execute(connection, sql)) : query(db, sql, []),
  begin: (db: Knex, work, { isolationLevel }) => db.transaction(work, { isolationLevel }),
  rootOf: (db: Knex) => db.client.logger,
  driverOf: (db: Knex) => (onSqlite(db) ? 'sqlite' : db.client.dialect),
  isTransaction: (db: Knex) => db.isTransaction === true,
  keyOf: (db: Knex) => (db.isTransaction && !db.isCompleted() ? outermost(db) : undefined),
  connectionOf: (tx: Knex) => tx.client.acquireConnection(),
  sqliteDriver: sqliteOf,
  beforeCommit(tx: Knex, check) {
    const root = outermost(tx);
    wrapMethod(root, 'commit', (call) => {
      const failed = (error: Error): Promise<never> => root.rollback(error).then(() => Promise.reject(error));
      const ended = check().then(() => call(), failed);
      ended.catch(ignore); // a caller may await the transaction's own promise instead, as MikroORM does
      return ended;
    });
  },
});
