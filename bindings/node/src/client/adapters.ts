// Finds the adapter of a client or transaction, and has those of pg, Prisma, TypeORM, Drizzle and SQLite's drivers.
// Libraries are recognised by shape, so none of them has to be installed.
import { createRequire } from 'node:module';
import { TrilhaError, invalidArgument } from '../foundation/errors.js';
import { type Adapter, type BeginOptions, type FullAdapter, applicationAdapterOf, rowsOf } from '../orm/adapter.js';
import { databaseError } from '../foundation/database-errors.js';
import { isKnex, knexAdapter } from '../orm/knex/adapter.js';
import { hasSamePlugins, isKysely, kyselyAdapter } from '../orm/kysely/adapter.js';
import { isMikroOrm, mikroOrmAdapter } from '../orm/mikro-orm/adapter.js';
import { transactionStatusOf } from '../driver/pg/lease.js';
import { type Prisma8, prisma8Queries } from '../orm/prisma8/adapter.js';
import { isSequelize, sequelizeAdapter } from '../orm/sequelize/adapter.js';
import { markOwn } from '../transaction/sql-text.js';
import { WITHOUT_JOINING } from '../transaction/wrap-method.js';

/** Runs the application's ambient transactions. The TransactionHost of nestjs-cls is one. */
export interface TransactionRunner<Tx extends object = object> {
  /** A getter: the ORM's transaction around the running code, and its outer client outside one. */
  readonly tx: Tx;
  /** Runs `work` in a transaction, which it commits if `work` resolves. */
  withTransaction(work: () => Promise<unknown>): Promise<unknown>;
}

/** The transaction object of a client that transaction() takes, or of a runner. */
export type TransactionOf<D> = D extends { '~transaction': infer Tx }
  ? Tx
  : D extends { discoverEntity: unknown; em: infer Manager }
    ? Manager
    : D extends { fork: unknown; getUnitOfWork: unknown }
      ? D
      : D extends { transactionProvider(): () => Promise<infer Tx> }
        ? Tx
        : D extends { getExecutor: unknown; transaction(): { execute(work: (tx: infer Tx) => never): unknown } }
          ? Tx
          : D extends { getQueryInterface: unknown; transaction(): Promise<infer Tx> }
            ? Tx
            : TransactionOfOther<D>;

type TransactionOfOther<D> = D extends { $connect: unknown }
  ? Omit<D, '$connect' | '$disconnect' | '$on' | '$use' | '$extends'>
  : D extends { withTransaction: unknown; tx: infer Tx }
    ? Tx
    : D extends { createQueryRunner: unknown; manager: infer Manager }
      ? Manager
      : D extends { prepare: unknown; exec: unknown }
        ? Pick<D, 'prepare' | 'exec'>
        : D extends { transaction(work: (tx: infer Tx) => never): unknown }
          ? Tx
          : D extends { query: unknown }
            ? Pick<D, 'query'>
            : object;

/**
 * Runs one statement in your open transaction, and returns the driver's result.
 *
 * `sql` has each of `$1`, `$2`… once and in order, so a driver that wants `?` takes `sql.replace(/\$\d+/g, '?')`.
 * On SQLite it has `?` already, and must pass on the driver's errors.
 */
export type QueryFunction = (sql: string, values: (string | null)[]) => PromiseLike<unknown>;

export interface TransactionOptions {
  /** The transaction's isolation level. Default: the client's; in a handler, REPEATABLE READ without locks. SQLite is always serializable. */
  isolationLevel?: 'read committed' | 'repeatable read' | 'serializable';
  /**
   * Prisma only: its `timeout`. Default: the client's, or in a handler that handler's time limit if it is longer.
   * Prisma 8 keeps its client's setting, and has no limit by default.
   */
  timeoutMs?: number;
  /** Only before Prisma 8: its `maxWait`. */
  maxWaitMs?: number;
  /**
   * False: only `tx` belongs to the transaction, so every write and enqueue must use it. What the work runs on the client
   * commits separately. Default: true.
   */
  join?: boolean;
}

/** @internal */
export type Row = Record<string, string | null>;
/** @internal */
export type Values = (string | null)[];

/** @internal */
export interface Queries {
  /** Starts the statement at once, even if nobody awaits it. */
  query: (sql: string, values: Values) => Promise<Row[]>;
  /** For a statement that returns no rows, which SQLite's drivers run with another method. */
  execute: (sql: string) => Promise<unknown>;
}

/** @internal */
export interface Connection extends Queries {
  /** Absent for a query function. */
  library?: Library;
  dialect: 'postgres' | 'sqlite' | 'unknown';
  /** The same for a transaction and its savepoints. */
  key: object;
  /** False if only the server knows whether a transaction is open. */
  knownOpen: boolean;
  /** Prisma only: who commits the transaction, and its id there. */
  prisma?: { engine: PrismaEngine; id: string };
  /** Only of a Prisma client that has extensions. All its transactions share this object. */
  extensions?: PrismaExtensions;
  /** The driver's connection. Prisma hides it, and only that of `pg` emits notices. */
  client?: Partial<NoticeSource>;
}

/** @internal */
export interface NoticeSource {
  on(event: 'notice', listener: (notice: { routine?: string }) => void): unknown;
  off(event: 'notice', listener: (notice: { routine?: string }) => void): unknown;
}

/** @internal The private object through which a PrismaClient begins and ends transactions and savepoints. */
export interface PrismaEngine {
  name?: string;
  transaction(
    action: 'start' | 'commit' | 'rollback',
    headers: unknown,
    info?: { id?: string; newTxId?: string; timeout?: number },
  ): Promise<unknown>;
}

/** @internal */
export interface PrismaExtensions {
  isEmpty?(): boolean;
  getAllQueryCallbacks?(model: string, operation: string): unknown;
}

/** @internal 'like pg': any other object with query(), such as an application's wrapper of a client. */
export type Library = PlainLibrary | FullLibrary;
type PlainLibrary = 'prisma' | 'prisma 8' | 'typeorm' | 'drizzle' | 'pg' | 'like pg' | 'sqlite';
/** Those with a FullAdapter. 'adapted': the application has given one. */
type FullLibrary = 'knex' | 'kysely' | 'sequelize' | 'mikro-orm' | 'adapted';

/** @internal */
export type Work = (tx: object) => Promise<unknown>;
/** @internal */
export interface Shapes {
  /** Of unsupported versions and drivers of MikroORM and Sequelize, which otherwise look like TypeORM and like pg. */
  fork?: unknown;
  getQueryInterface?: unknown;
  $connect?: unknown;
  _engine?: PrismaEngine;
  _requestHandler?: object;
  _engineConfig?: { adapter?: { adapterName?: string; externalPool?: object | null } };
  _activeProvider?: unknown;
  _extensions?: PrismaExtensions;
  _appliedParent?: Shapes;
  $client?: Shapes;
  /** Of Prisma's readReplicas() and Drizzle's withReplicas(). */
  $primary?: unknown;
  slaves?: object[];
  master?: object;
  orm?: unknown;
  runtime?(): object;
  raw?: { sql?: unknown };
  invalidated?: boolean;
  dialect?: unknown;
  connectionParameters?: unknown;
  $executeRawUnsafe?(sql: string): PromiseLike<unknown>;
  $queryRawUnsafe?(sql: string, ...values: Values): PromiseLike<Row[]>;
  $transaction?(work: Work, options: object): Promise<unknown>;
  createQueryBuilder?: unknown;
  queryRunner?: Shapes;
  createQueryRunner?(): Shapes;
  dataSource?: Shapes;
  connection?: Shapes;
  options?: { type?: unknown };
  driver?: Shapes;
  subscribers?: object[];
  isTransactionActive?: boolean;
  session?: { client?: object };
  databaseConnection?: object;
  rollback?: unknown;
  resultKind?: 'sync' | 'async';
  all?(statement: unknown): Row[] | PromiseLike<Row[]>;
  run?(statement: unknown): unknown;
  prepare?(sql: string): { all(...values: Values): Row[] };
  exec?(sql: string): unknown;
  execute?(statement: unknown): PromiseLike<Row[] | { rows: Row[] }>;
  transaction?(...parts: unknown[]): Promise<unknown>;
  query?(sql: string, values?: Values): Promise<unknown>;
  totalCount?: number;
  connect?(): Promise<Shapes>;
  release?(destroy: boolean): void;
  on?(event: 'error', listener: () => void): void;
  off?(event: 'error', listener: () => void): void;
  getTransactionStatus?(): string | null;
}

const PRISMA_SCOPE = Symbol.for('prisma.client.transaction.scope_context');
/** In its place, before Prisma had nested transactions. */
const PRISMA_ID = Symbol.for('prisma.client.transaction.id');

/** @internal */
export function notInTransaction(what: string): TrilhaError {
  const message = `${what} is not an open transaction: pass the tx of the transaction's callback, while that callback runs`;
  return new TrilhaError({ code: 'NOT_IN_TRANSACTION', kind: 'usage', message });
}

function unknownLibrary(): TrilhaError {
  return invalidArgument(
    'expected a client or transaction of pg, Prisma, TypeORM, Drizzle, MikroORM, Kysely, Knex, Sequelize or better-sqlite3; with another library, call adaptClient(), or give enqueue() or accept() a function (sql, values) => result that runs in its transaction',
  );
}

/** @internal A failure that comes from neither the server nor the network shows that query() is not that of pg. */
export function refuseIfUnlikePg(library: Library | undefined, { code, kind, sqlstate }: TrilhaError): void {
  if (library === 'like pg' && code === 'DATABASE_ERROR' && kind === 'internal' && !sqlstate) throw unknownLibrary();
}

/** @internal A client that an application gave these members, such as its PrismaService, remains a client. */
export function isRunner(value: object): value is TransactionRunner {
  const { withTransaction, query, transaction, $transaction } = (value ?? {}) as Shapes & Partial<TransactionRunner>;
  return typeof withTransaction === 'function' && 'tx' in value && !(query ?? transaction ?? $transaction);
}

function fullLibraryOf(value: object): FullLibrary | undefined {
  if (Object(value) !== value) return undefined;
  if (applicationAdapterOf(value)) return 'adapted';
  if (typeof value === 'function') return isKnex(value) ? 'knex' : undefined;
  if (typeof (value as Shapes).$queryRawUnsafe === 'function') return undefined;
  if (isKysely(value)) return 'kysely';
  if (isSequelize(value)) return 'sequelize';
  return isMikroOrm(value) ? 'mikro-orm' : undefined;
}

/** @internal Undefined for the libraries whose details are spread over this folder, and for any other object. */
export function fullAdapterOf(db: object): FullAdapter | undefined {
  switch (fullLibraryOf(db)) {
    case 'knex':
      return knexAdapter;
    case 'kysely':
      return kyselyAdapter;
    case 'sequelize':
      return sequelizeAdapter;
    case 'mikro-orm':
      return mikroOrmAdapter;
    default:
      return applicationAdapterOf(db);
  }
}

function findLibrary(value: Shapes): Library | undefined {
  const full = fullLibraryOf(value);
  if (full !== undefined) return full;
  if (
    typeof value === 'function' ||
    [value?.fork, value?.getQueryInterface].some((method) => typeof method === 'function')
  )
    return undefined;
  if (typeof value?.$queryRawUnsafe === 'function') return 'prisma';
  if (isRunner(value as object)) return undefined;
  if ((value?.createQueryBuilder ?? value?.isTransactionActive) !== undefined) return 'typeorm';
  if (typeof (value?.execute ?? value?.all) === 'function' && value.session !== undefined) return 'drizzle';
  if (typeof value?.raw?.sql === 'function' && value.orm !== undefined) return 'prisma 8';
  if (typeof value?.query === 'function')
    return (value.connectionParameters ?? value.totalCount) === undefined ? 'like pg' : 'pg';
  // node-sqlite3 has these methods too, with callbacks.
  if (typeof value?.prepare === 'function' && typeof value.exec === 'function' && !value.all) return 'sqlite';
  return undefined;
}

/** @internal */
export function libraryOf(value: Shapes): Library {
  const library = findLibrary(value);
  if (library !== undefined) return library;
  throw isRunner(value) ? invalidArgument("this call takes the runner's tx, not the runner") : unknownLibrary();
}

/** @internal Of a client or a transaction. */
export function adapterOf(db: object): Adapter {
  return fullAdapterOf(db) ?? ADAPTERS[libraryOf(db) as PlainLibrary];
}

/** @internal The Pool of `pg` that a client shows. `db` may be any object. */
export function pgPoolOf(db: object): object | undefined {
  const pool = findLibrary(db) && (adapterOf(db).pool(db) as Shapes | undefined);
  return typeof pool?.totalCount === 'number' ? pool : undefined;
}

/** @internal Of any object of TypeORM; undefined for another library. */
export function dataSourceOf(db: Shapes): Shapes | undefined {
  return libraryOf(db) === 'typeorm' ? (db.dataSource ?? db.connection ?? db) : undefined;
}

/** @internal */
export function dialectOf(db: Shapes): 'postgres' | 'sqlite' {
  const library = libraryOf(db);
  const kind =
    library === 'prisma'
      ? db._activeProvider
      : (fullAdapterOf(db)?.driverOf(db) ?? dataSourceOf(db)?.options?.type ?? library);
  const onSqlite = kind === 'sqlite' || kind === 'better-sqlite3' || (kind === 'drizzle' && db.execute === undefined);
  if (typeof kind === 'string' && !onSqlite && kind !== library && !/postgres|cockroach/.test(kind))
    throw invalidArgument(`this client's driver is ${kind}: an outbox needs PostgreSQL or an SQLite file`);
  return onSqlite ? 'sqlite' : 'postgres';
}

/** @internal Whether `tx`, of the same library, would give a query another schema, tenant or mapping than `client` does. */
export function hasOtherPlugins(client: Shapes, tx: Shapes): boolean {
  const library = libraryOf(client);
  if (library === 'kysely') return !hasSamePlugins(client, tx);
  const extensionsOf = ({ _extensions }: Shapes): unknown => _extensions?.isEmpty?.() === false && _extensions;
  return library === 'prisma' && extensionsOf(client) !== extensionsOf(tx);
}

/** @internal Of a client on SQLite. */
export function isSynchronous(db: Shapes): boolean {
  return libraryOf(db) === 'sqlite' || db.resultKind === 'sync';
}

/** @internal Whether other callers' statements join this ORM's own transaction while it awaits. */
export function sharesConnection(tx: Shapes): boolean {
  if (typeof tx === 'function' || dialectOf(tx) !== 'sqlite') return false;
  return libraryOf(tx) === 'typeorm' || /better-sqlite3/.test(tx._engineConfig?.adapter?.adapterName ?? '');
}

/** @internal The keys of the open transactions that transaction() began on a synchronous driver. */
export const synchronousTransactions = new WeakSet<object>();

interface DrizzleSql {
  raw(text: string): unknown;
  param(value: unknown): unknown;
  join(chunks: unknown[]): unknown;
}
let drizzleSql: DrizzleSql | undefined;

function drizzleStatement(text: string, values: Values): unknown {
  const sql = (drizzleSql ??= (createRequire(__filename)('drizzle-orm') as { sql: DrizzleSql }).sql);
  return sql.join(
    text.split(/(\$\d+|\?)/).map((part, i) => (i % 2 === 0 ? sql.raw(part) : sql.param(values[(i - 1) / 2]))),
  );
}

/** The queries of Prisma and Drizzle are lazy: they start when then() is called. */
const start = <T>(call: () => T | PromiseLike<T>): Promise<T> =>
  new Promise((resolve, reject) => {
    const result = call() as PromiseLike<T> | undefined;
    if (typeof result?.then === 'function') void result.then(resolve, reject);
    else resolve(result as T);
  });

/** @internal The transactions of Knex and postgres.js are functions too. */
export function isQueryFunction(value: object): value is QueryFunction {
  return typeof value === 'function' && !('raw' in value) && !('unsafe' in value) && !applicationAdapterOf(value);
}

/** @internal Of a client or a transaction. */
export function queriesOf(client: object): Queries {
  const adapter = adapterOf(client);
  return {
    query: (sql, values) => start(() => adapter.query(client, sql, values)).then(rowsOf),
    execute: (sql) => start(() => (adapter.execute ? adapter.execute(client, sql) : adapter.query(client, sql, []))),
  };
}

type State = Pick<Connection, 'key' | 'knownOpen' | 'prisma' | 'extensions' | 'client'>;

function prismaStateOf(tx: Required<Shapes>): State {
  if (!isTransaction(tx)) throw notInTransaction('the outer PrismaClient');
  const scope = Reflect.get(tx, PRISMA_SCOPE) as { scopeState?: object; txId?: string } | undefined;
  const id = scope?.txId ?? (Reflect.get(tx, PRISMA_ID) as string | undefined);
  const known = id !== undefined && typeof tx._engine?.transaction === 'function';
  const extended = tx._extensions?.isEmpty?.() === false;
  return {
    key: scope?.scopeState ?? tx,
    knownOpen: true,
    prisma: known ? { engine: tx._engine, id } : undefined,
    extensions: extended ? tx._extensions : undefined,
  };
}

function stateOf(tx: Required<Shapes>): State {
  const full = fullAdapterOf(tx);
  if (full !== undefined) {
    const key = full.keyOf(tx);
    if (key === undefined) throw notInTransaction('this client');
    return { key, knownOpen: true };
  }
  switch (libraryOf(tx) as PlainLibrary) {
    case 'prisma':
      return prismaStateOf(tx);
    case 'prisma 8':
      if (!isTransaction(tx)) throw notInTransaction('this Prisma client');
      return { key: tx, knownOpen: true };
    case 'typeorm': {
      const runner = tx.queryRunner ?? tx;
      if (runner.isTransactionActive !== true) throw notInTransaction('this DataSource, EntityManager or QueryRunner');
      return { key: runner, knownOpen: true, client: runner.databaseConnection };
    }
    case 'drizzle':
      if (tx.rollback === undefined) throw notInTransaction('the outer Drizzle database');
      return { key: tx.session, knownOpen: false, client: tx.session.client };
    case 'pg':
    case 'like pg':
      if (tx.totalCount !== undefined) throw notInTransaction('a Pool');
      return { key: tx, knownOpen: transactionStatusOf(tx) === 'T', client: tx as object };
    case 'sqlite':
      return { key: tx, knownOpen: true };
  }
}

/** @internal An extension could move Trilha's statements into transactions of their own. */
export function withoutExtensions(tx: Shapes): Shapes {
  return tx._extensions?.isEmpty?.() === false && tx._appliedParent ? withoutExtensions(tx._appliedParent) : tx;
}

/** A joined connection tells Trilha's statements from the application's by their text. */
function marked({ query, execute }: Queries): Queries {
  return { query: (sql, values) => query(markOwn(sql), values), execute: (sql) => execute(markOwn(sql)) };
}

/** @internal It must be thrown and not returned as a rejection, which a synchronous transaction cannot await. */
export class SynchronousRefusal extends TrilhaError {}

/** @internal Refuses an outer client or a pool, whose statements would commit on their own. */
export function connectionOf(transaction: object): Connection {
  if (isQueryFunction(transaction)) {
    return {
      key: transaction,
      knownOpen: false,
      dialect: 'unknown',
      ...marked({
        query: async (sql, values) => rowsOf(await transaction(sql, values)),
        execute: (sql) => start(() => transaction(sql, [])),
      }),
    };
  }
  const tx = transaction as Required<Shapes>;
  const state = stateOf(tx);
  const queries = marked(queriesOf(state.extensions ? withoutExtensions(tx) : tx));
  const connection = { ...state, ...queries, dialect: dialectOf(tx), library: libraryOf(tx) };
  if (connection.dialect === 'sqlite' && isSynchronous(tx) && !synchronousTransactions.has(connection.key)) {
    const message =
      "a synchronous SQLite driver's own transaction cannot await: pass the tx of a running transaction(db, work)";
    throw new SynchronousRefusal({ code: 'NOT_IN_TRANSACTION', kind: 'usage', message });
  }
  return connection;
}

const busyClients = new WeakSet<object>();

const singleConnections = new WeakSet<object>();

/** @internal An unknown client with query() must be one connection of `pg`. A pool gives two calls at once two connections. */
export async function refuseUnlessOneConnection(client: Shapes): Promise<void> {
  if (singleConnections.has(client)) return;
  const { query } = queriesOf(client);
  const backend = async (): Promise<unknown> => (await query('SELECT pg_catalog.pg_backend_pid() AS pid', []))[0].pid;
  const [first, second] = await Promise.all([backend(), backend()]).catch((error: unknown) => {
    refuseIfUnlikePg('like pg', databaseError('the transaction', error));
    throw error;
  });
  if (first !== second)
    throw invalidArgument(
      "this client's statements do not share a connection, so they would commit separately: pass the Pool of pg itself",
    );
  singleConnections.add(client);
}

async function pgTransaction(db: Required<Shapes>, work: Work, level: string | undefined): Promise<unknown> {
  const pooled = db.totalCount !== undefined;
  if (!pooled && (busyClients.has(db) || ['T', 'E'].includes(transactionStatusOf(db) ?? ''))) {
    throw invalidArgument('this pg Client is already in a transaction: use a Pool for concurrent transactions');
  }
  const client = (pooled ? await db.connect() : db) as Required<Shapes>;
  let broken = false;
  // A pool does not listen to a client that is checked out, and an 'error' event without a listener ends the process.
  const onError = (): void => void (broken = true);
  busyClients.add(client);
  client.on('error', onError);
  try {
    await client.query(level === undefined ? 'BEGIN' : `BEGIN ISOLATION LEVEL ${level}`);
    const result = await work(client);
    await client.query('COMMIT');
    return result;
  } catch (error) {
    await client.query('ROLLBACK').catch(onError);
    throw error;
  } finally {
    busyClients.delete(client);
    if (pooled) client.release(broken);
    client.off('error', onError);
  }
}

/**
 * The work's failure is the outcome. If its ROLLBACK fails too, a library such as Drizzle, Knex or Kysely throws that
 * error instead. Knex also settles as soon as the work ends its `tx`, and takes a rollback without an error for success.
 */
async function keepingCause(work: Work, start: (work: Work) => PromiseLike<unknown>): Promise<unknown> {
  let result: Promise<unknown> | undefined;
  try {
    return await start((tx) => (result = work(tx)));
  } finally {
    await result;
  }
}

const PRISMA_LEVELS = {
  'read committed': 'ReadCommitted',
  'repeatable read': 'RepeatableRead',
  serializable: 'Serializable',
};

/** @internal Tells an open transaction from an ORM's outer client. A client of pg can be both, and counts as outer. */
export function isTransaction(db: Shapes): boolean {
  switch (libraryOf(db)) {
    case 'prisma':
      return db.$connect === undefined;
    case 'prisma 8':
      return db.invalidated === false;
    case 'typeorm':
      return (db.queryRunner ?? db).isTransactionActive === true;
    case 'drizzle':
      return db.rollback !== undefined;
    default:
      return fullAdapterOf(db)?.isTransaction(db) ?? synchronousTransactions.has(db);
  }
}

/** @internal Refuses what begin() cannot do. */
export function checkBegin(
  database: object,
  { isolationLevel, timeoutMs, maxWaitMs, join = true }: TransactionOptions,
): void {
  if (typeof join !== 'boolean') throw invalidArgument('join must be true or false');
  if (join && ((isRunner(database) ? database.tx : database) as Shapes | undefined)?.$primary !== undefined)
    throw invalidArgument(
      `this client's reads go to a replica, outside the transaction: pass its primary, and use only that in a transaction; ${WITHOUT_JOINING}`,
    );
  if (isolationLevel !== undefined && !Object.hasOwn(PRISMA_LEVELS, isolationLevel)) {
    throw invalidArgument(`isolationLevel must be one of: ${Object.keys(PRISMA_LEVELS).join(', ')}`);
  }
  if (isRunner(database)) {
    if ((timeoutMs ?? maxWaitMs) !== undefined)
      throw invalidArgument('a runner begins the transaction itself: set the time limits there');
    if (isSynchronous(database.tx) || libraryOf(database.tx).endsWith('pg'))
      throw invalidArgument(
        "a runner's tx must be that of Prisma, TypeORM, Kysely, Knex or asynchronous Drizzle: pass the client itself",
      );
    return;
  }
  const db = database as Required<Shapes>;
  const library = libraryOf(db);
  if (!join && isSynchronous(db))
    throw invalidArgument("a synchronous SQLite driver's tx is its client, so joining cannot be off: remove join");
  if (!library.startsWith('prisma') && (timeoutMs ?? maxWaitMs) !== undefined)
    throw invalidArgument('timeoutMs and maxWaitMs apply to Prisma only');
  if (library === 'prisma 8' && maxWaitMs !== undefined)
    throw invalidArgument("Prisma 8 has no maxWaitMs: set its pool's connection timeout");
  if (library === 'like pg' && typeof db.on !== 'function') throw unknownLibrary();
  if (isTransaction(db)) throw invalidArgument('transaction() takes the outer client, also inside another transaction');
}

/** @internal Runs `work` in a new top-level transaction of the asynchronous library that `database` belongs to. */
export async function begin(database: object, work: Work, options: BeginOptions): Promise<unknown> {
  if (isRunner(database))
    return await database.withTransaction(async () => {
      const { tx } = database;
      if (options.isolationLevel)
        await queriesOf(withoutExtensions(tx)).execute(`SET TRANSACTION ISOLATION LEVEL ${options.isolationLevel}`);
      return await work(tx);
    });
  const start = (given: Work): PromiseLike<unknown> => adapterOf(database).begin(database, given, options);
  return await (fullAdapterOf(database) ? keepingCause(work, start) : start(work));
}

type Db = Required<Shapes>;

const PG: Adapter = {
  pool: (db) => db,
  begin: (db: Db, work, { isolationLevel } = {}) => pgTransaction(db, work, isolationLevel),
  query: (db: Db, sql, values) => db.query(sql, values),
  execute: (db: Db, sql) => db.query(sql),
};

const ADAPTERS: Record<PlainLibrary, Adapter> = {
  pg: PG,
  'like pg': PG,
  prisma: {
    pool: (db: Shapes) => db._engineConfig?.adapter?.externalPool ?? undefined,
    begin: (db: Db, work, { isolationLevel, timeoutMs, maxWaitMs } = {}) =>
      db.$transaction(work, {
        isolationLevel: isolationLevel && PRISMA_LEVELS[isolationLevel],
        timeout: timeoutMs,
        maxWait: maxWaitMs,
      }),
    query: (db: Db, sql, values) => db.$queryRawUnsafe(sql, ...values),
    execute: (db: Db, sql) => db.$executeRawUnsafe(sql),
  },
  'prisma 8': {
    pool: () => undefined,
    begin: (db: Db, work, { isolationLevel, timeoutMs } = {}) =>
      db.transaction(work, { isolationLevel: isolationLevel && PRISMA_LEVELS[isolationLevel], timeout: timeoutMs }),
    query: (db: Prisma8, sql, values) => prisma8Queries(db).query(sql, values),
    execute: (db: Prisma8, sql) => prisma8Queries(db).execute(sql),
  },
  typeorm: {
    ...PG,
    pool: (db) => dataSourceOf(db)?.driver?.master,
    begin(db: Db, work, { isolationLevel } = {}) {
      if (db.transaction === undefined)
        throw invalidArgument('transaction() takes a DataSource or an EntityManager, not a QueryRunner');
      return isolationLevel === undefined ? db.transaction(work) : db.transaction(isolationLevel.toUpperCase(), work);
    },
  },
  drizzle: {
    pool: (db: Shapes) => db.$client,
    begin: (db: Db, work, { isolationLevel } = {}) =>
      keepingCause(work, (noted) => db.transaction(noted, isolationLevel && { isolationLevel })),
    query: (db: Db, sql, values) =>
      (db.execute ?? db.all).call(db, drizzleStatement(sql, values)) as PromiseLike<unknown>,
    execute: (db: Db, sql) => (db.execute ?? db.run).call(db, drizzleStatement(sql, [])),
  },
  sqlite: {
    pool: () => undefined,
    begin() {
      throw invalidArgument("a synchronous SQLite driver's own transaction cannot await");
    },
    query: (db: Db, sql, values) => start(() => db.prepare(sql).all(...values)),
    execute: (db: Db, sql) => db.exec(sql),
  },
};
