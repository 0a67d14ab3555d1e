// The adapter of Kysely. Its driver, dialect and pool are private fields, so each is observed once during a synchronous call.
// It has no public way to them. A version in which an observation finds nothing is refused.
import { createRequire } from 'node:module';
import { type PgPool, asPool, lend } from '../../driver/pg/join.js';
import { type PgConnection, replaceQuery } from '../../driver/pg/lease.js';
import { type SqliteDriver, borrowSqlite, releaseOf } from '../../driver/sqlite/lease.js';
import { type TrilhaError, ignore, invalidArgument } from '../../foundation/errors.js';
import { type Row, type Values, notInTransaction } from '../../transaction/connection.js';
import { aroundOwnTransaction } from '../../transaction/nested.js';
import type { Work } from '../../transaction/options.js';
import { type Scope, currentContext, outsideTransactions } from '../../transaction/scope.js';
import { hookOnce, observeCalls, ownerOf, wrapIfPresent, wrapMethod } from '../../transaction/wrap-method.js';
import { leasingAdapter } from '../leasing.js';

interface Result {
  rows: Row[];
}

interface Connection {
  executeQuery(query: object, options?: object): Promise<Result>;
}

interface Driver {
  init(): Promise<void>;
  acquireConnection(): Promise<Connection>;
  releaseConnection(connection: object): Promise<void>;
}

interface Builder {
  setIsolationLevel(level: string): Builder;
  execute(work: Work): Promise<unknown>;
}

interface Kysely {
  isTransaction: boolean;
  /** Only of a transaction of startTransaction(). */
  isCommitted?: boolean;
  isRolledBack?: boolean;
  getExecutor(): {
    adapter: object;
    plugins: readonly object[];
    provideConnection<R>(use: (connection: Connection) => Promise<R>): Promise<R>;
  };
  withoutPlugins(): unknown;
  transaction(): Builder;
}

/** What a client or transaction is made of. */
interface Props {
  driver: Driver;
  dialect: { createDriver(): object };
  /** Only of a transaction of startTransaction(). Its savepoints have the same. */
  connection?: { connection: Connection };
}

type Pool = PgPool & { totalCount?: number; Client?: unknown; _clients: PgConnection[] };

interface Config {
  pool?: Pool | (() => unknown);
  database?: unknown;
  cursor?: unknown;
  controlClient?: unknown;
  onCreateConnection?: unknown;
  onReserveConnection?: unknown;
}

/** What is known of one client. */
interface Parts extends Props {
  root: object;
  config: Config;
  kind: string;
  pool?: Pool;
  /** Settles when `pool` is known, and hooked. */
  joined?: Promise<void>;
  /** Resolves with the first connection that a transaction has shown. */
  shown: PromiseWithResolvers<Connection>;
}

const DRIVER_METHODS = ['init', 'acquireConnection', 'releaseConnection', 'commitTransaction', 'rollbackTransaction'];
/** They return another object for the same transaction. */
const COPYING_METHODS = [
  'withPlugin',
  'withoutPlugins',
  'withSchema',
  'withTables',
  '$extendTables',
  '$omitTables',
  '$pickTables',
];

const clients = new WeakMap<object, Parts>();
const keys = new WeakMap<object, object>();
/** By a transaction's key. */
const connections = new WeakMap<object, Promise<Connection>>();
const ended = new WeakSet<object>();
const checks = new WeakMap<object, () => Promise<void>>();
/** The keys of the transaction that is open on a connection. */
const opens = new WeakMap<Connection, object[]>();

/** withSchema() is a plugin too. */
function hasOtherPlugins(client: Kysely, tx: Kysely): boolean {
  const [own, other] = [client, tx].map((db) => db.getExecutor().plugins);
  return own.length !== other.length || own.some((plugin, i) => plugin !== other[i]);
}

function unsupported(part: string): TrilhaError {
  return invalidArgument(
    `Trilha cannot reach the ${part} of this Kysely: use version 0.28 or 0.29 without a wrapper, or give enqueue() or accept() a function (sql, values) => result that runs in its transaction`,
  );
}

const rootOf = (db: Kysely): object => db.getExecutor().adapter;

/** Kysely freezes the settings of each object that it makes. */
function frozenIn(make: () => unknown): Record<string, unknown>[] {
  return observeCalls(Object, 'freeze', make).map(({ values }) => Object(values[0]) as Record<string, unknown>);
}

function propsOf(db: Kysely): Props {
  const props = frozenIn(() => db.withoutPlugins()).findLast(({ driver, dialect }) => driver && dialect);
  if (DRIVER_METHODS.some((name) => typeof Object(props?.driver)[name] !== 'function')) throw unsupported('driver');
  return props as unknown as Props;
}

function kindOf(root: object, { pool }: Config): string {
  if (typeof pool === 'function' ? /postgres/i.test(root.constructor.name) : pool?.totalCount !== undefined)
    return 'postgres';
  for (let type: object | null = root; type !== null; type = Object.getPrototypeOf(type) as object | null)
    if (/sqlite/i.test(type.constructor.name)) return 'sqlite';
  throw invalidArgument(
    'Kysely needs its PostgresDialect with a Pool of pg, or a dialect of SQLite; with another driver, give enqueue() or accept() a function (sql, values) => result that runs in its transaction',
  );
}

function partsOf(db: Kysely): Parts {
  return clients.getOrInsertComputed(rootOf(db), (root) => {
    const { driver, dialect } = propsOf(db);
    const config: Config = frozenIn(() => dialect.createDriver()).at(-1) ?? {};
    if (dialect.constructor.name === 'PostgresDialect' && config.pool === undefined) throw unsupported('pool');
    const pool = typeof config.pool === 'object' ? config.pool : undefined;
    const parts = {
      root,
      driver,
      dialect,
      config,
      kind: kindOf(root, config),
      pool,
      shown: Promise.withResolvers<Connection>(),
    };
    hookDriver(parts);
    return parts;
  });
}

const send = async (connection: object, sql: string, parameters: Values): Promise<Row[]> => {
  const query = { kind: 'RawNode', sqlFragments: [sql], parameters: [] };
  return (await (connection as Connection).executeQuery({ sql, parameters, query, queryId: { queryId: 'trilha' } }))
    .rows;
};

const sqlite: SqliteDriver = {
  query: send,
  execute: (connection, sql) => send(connection, sql, []),
  members(route) {
    const executeQuery = (query: { sql: string }, options?: object): Promise<unknown> =>
      route(query.sql, (connection) => (connection as Connection).executeQuery(query, options));
    return {
      executeQuery,
      // An open iterator would keep the connection from all other statements.
      async *streamQuery(query: { sql: string }) {
        yield await executeQuery(query);
      },
    };
  },
};

function hookDriver({ root, driver, kind }: Parts): void {
  for (const name of ['commitTransaction', 'rollbackTransaction'])
    wrapMethod(driver, name, (call, values) => {
      const [connection] = values as [Connection];
      const open = opens.get(connection);
      if (open === undefined) return call();
      return (async () => {
        if (name === 'commitTransaction') for (const key of open) await checks.get(key)?.();
        opens.delete(connection);
        for (const key of open) ended.add(key);
        return await call();
      })();
    });
  if (kind !== 'sqlite') return;
  const release = driver.releaseConnection.bind(driver);
  wrapMethod(driver, 'acquireConnection', (call) =>
    borrowSqlite(root, { ...sqlite, acquire: () => call() as Promise<object>, release }),
  );
  wrapMethod(driver, 'releaseConnection', async (call, [own]) => await (releaseOf(own as object) ?? call)());
}

/** Kysely would take each lease for a new connection, and call the application's hooks in the open transaction. */
function keepHooksOffLeases(driver: object, pool: Pool, config: Config, Made: Connection['constructor']): void {
  const options = { cursor: config.cursor ?? null, controlClient: config.controlClient ?? pool.Client };
  wrapMethod(driver, 'acquireConnection', async (call) => {
    if (currentContext() === undefined) return await call();
    const lent = await lend(pool, async () => {
      let prepared: unknown;
      const [connected] = observeCalls(pool, 'connect', () => (prepared = call()));
      await prepared;
      return await connected.result;
    });
    return Reflect.construct(Made, [lent, { ...options, poolOptions: pool.options }]) as Connection;
  });
}

/** Takes one connection, to see which pool a function has returned, and which driver uses it. */
async function revealPool(parts: Parts): Promise<void> {
  const { driver, dialect, config } = parts;
  await driver.init();
  const pools = parts.pool ?? (createRequire(__filename)('pg') as { Pool: { prototype: object } }).Pool.prototype;
  let acquired!: Promise<Connection>;
  let inner: object | undefined;
  const [connected] = observeCalls(pools, 'connect', () => {
    const drivers = Object.getPrototypeOf(dialect.createDriver()) as object;
    inner = observeCalls(drivers, 'acquireConnection', () => (acquired = driver.acquireConnection()))[0]?.self;
  });
  // The caller may be in a transaction that has the pool's last connection.
  const connection = await Promise.race([
    acquired.then((own) => driver.releaseConnection(own).then(() => own)),
    parts.shown.promise,
  ]);
  if (connected === undefined || inner === undefined)
    throw invalidArgument(
      "Trilha cannot find this Kysely's pool: give PostgresDialect the Pool itself, not a function",
    );
  parts.pool = connected.self as Pool;
  if (config.onCreateConnection ?? config.onReserveConnection)
    keepHooksOffLeases(inner, parts.pool, config, connection.constructor);
}

async function lendTo(_scope: Scope, db: Kysely): Promise<void> {
  guard(db);
  const parts = partsOf(db);
  const { pool, onCreateConnection, onReserveConnection } = parts.config;
  if (parts.kind !== 'postgres' || !(typeof pool === 'function' || onCreateConnection || onReserveConnection)) return;
  parts.joined ??= outsideTransactions(() => revealPool(parts)).catch((error: unknown) => {
    parts.joined = undefined;
    throw error;
  });
  await parts.joined;
}

function withContext(builder: Builder, root: object): Builder {
  for (const name of ['setIsolationLevel', 'setAccessMode'])
    wrapMethod(builder, name, (call) => withContext(call() as Builder, root));
  wrapMethod(builder, 'execute', async (call, [work]) => {
    let begun: object | undefined;
    const noted: Work = (tx) => (followCopies(tx as Kysely), (work as Work)((begun = tx)));
    try {
      return await aroundOwnTransaction(root, () => call([noted]));
    } finally {
      // Early versions of 0.28 would go on to use its connection.
      if (begun !== undefined) ended.add(begun);
    }
  });
  return builder;
}

/** withSchema() and withPlugin() return further clients, so the class is wrapped. */
function guard(db: Kysely): void {
  partsOf(db);
  const base = ownerOf(db, 'getExecutor');
  hookOnce(base, () => {
    wrapMethod(base, 'transaction', (call, _values, self) => {
      const root = rootOf(self as Kysely);
      return clients.has(root) ? withContext(call() as Builder, root) : call();
    });
  });
}

function identityOf(tx: Kysely): object {
  if (tx.isCommitted === undefined) return keys.get(tx) ?? tx;
  return keys.getOrInsertComputed(tx, () => {
    const own = frozenIn(() => tx.withoutPlugins()).findLast(({ connection }) => connection);
    if (own === undefined) throw unsupported('connection');
    return own.connection as object;
  });
}

function followCopies(tx: Kysely): void {
  const transactions = Object.getPrototypeOf(tx) as object;
  if (tx.isCommitted !== undefined) return;
  hookOnce(transactions, () => {
    for (const name of COPYING_METHODS)
      wrapIfPresent(transactions, name, (call, _values, self) => {
        const copy = call() as object;
        keys.set(copy, keys.get(self) ?? self);
        return copy;
      });
  });
}

/** Asks only once, since a transaction gives its connection to one caller at a time, and holds it during its commit. */
function connectionOf(tx: Kysely): Promise<Connection> {
  return connections.getOrInsertComputed(identityOf(tx), (key) => {
    const { shown } = partsOf(tx);
    followCopies(tx);
    const noted = (connection: Connection): Promise<Connection> => {
      opens.getOrInsert(connection, []).push(key);
      shown.resolve(connection);
      return Promise.resolve(connection);
    };
    const provided = (async () => await tx.getExecutor().provideConnection(noted))();
    return provided.catch(() => Promise.reject(notInTransaction('this object of Kysely')));
  });
}

/** The connection of `pg` that would get a statement of `connection`. That statement is not sent. */
function pgConnectionOf(connection: Connection, pool: Pool): object {
  let found: object | undefined;
  const restores = pool._clients.map((client) =>
    replaceQuery(client, () => ((found = client), Promise.resolve({ rows: [] }))),
  );
  try {
    // That of the class, which Kysely does not log.
    const { executeQuery } = Object.getPrototypeOf(connection) as Connection;
    executeQuery.call(connection, { sql: 'SELECT', parameters: [] }).catch(ignore);
  } finally {
    for (const restore of restores) restore();
  }
  if (found === undefined) throw unsupported('connection');
  return found;
}

/** @internal */
export const kyselyAdapter = leasingAdapter({
  pool: (db: Kysely) => asPool(partsOf(db).pool),
  guard,
  lendTo,
  hasOtherPlugins,
  rootOf,
  driverOf: (db: Kysely) => partsOf(db).kind,
  isTransaction: (db: Kysely) => db.isTransaction,
  keyOf(db: Kysely) {
    const key = db.isTransaction && !db.isCommitted && !db.isRolledBack ? identityOf(db) : undefined;
    return key && !ended.has(key) ? key : undefined;
  },
  query: (db: Kysely, sql, values) =>
    db.isTransaction
      ? connectionOf(db).then((connection) => send(connection, sql, values))
      : db.getExecutor().provideConnection((connection) => send(connection, sql, values)),
  begin(db: Kysely, work, { isolationLevel }) {
    const builder = isolationLevel ? db.transaction().setIsolationLevel(isolationLevel) : db.transaction();
    return builder.execute((tx) => connectionOf(tx as Kysely).then(() => work(tx)));
  },
  async connectionOf(tx: Kysely) {
    const [connection, { kind, pool }] = [await connectionOf(tx), partsOf(tx)];
    return kind === 'sqlite' ? connection : pool && pgConnectionOf(connection, pool);
  },
  sqliteDriver: () => sqlite,
  beforeCommit(tx: Kysely, check) {
    checks.set(identityOf(tx), check);
    connectionOf(tx).catch(ignore);
  },
});
