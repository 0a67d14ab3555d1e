// What differs between pg, Prisma, TypeORM and Drizzle. They are recognised by shape, so none of them has to be installed.
import { createRequire } from 'node:module';
import { TrilhaError, invalidArgument } from '../errors.js';

/** The transaction object of a pg Pool or Client, a PrismaClient, a TypeORM DataSource or a Drizzle database. */
export type TransactionOf<D> = D extends { $connect: unknown }
  ? Omit<D, '$connect' | '$disconnect' | '$on' | '$use' | '$extends'>
  : D extends { createQueryRunner: unknown; manager: infer Manager }
    ? Manager
    : D extends { transaction(work: (tx: infer Tx) => never): unknown }
      ? Tx
      : D extends { query: unknown }
        ? Pick<D, 'query'>
        : object;

/**
 * Runs one statement in your open transaction, and returns the driver's result.
 *
 * `sql` has each of `$1`, `$2`… once and in order, so a driver that wants `?` takes `sql.replace(/\$\d+/g, '?')`.
 */
export type QueryFunction = (sql: string, values: (string | null)[]) => PromiseLike<unknown>;

export interface TransactionOptions {
  isolationLevel?: 'read committed' | 'repeatable read' | 'serializable';
  /** Prisma only: its `timeout` and `maxWait`. */
  timeoutMs?: number;
  maxWaitMs?: number;
}

/** @internal */
export type Row = Record<string, string | null>;
/** @internal */
export type Values = (string | null)[];

/** @internal */
export interface Connection {
  /** The same for a transaction and its savepoints. */
  key: object;
  /** False if only the server knows whether a transaction is open. */
  knownOpen: boolean;
  /** Starts the statement at once, even if nobody awaits it. */
  query(sql: string, values: Values): Promise<Row[]>;
  /** Prisma only: who commits the transaction, and its id there. */
  prisma?: { engine: PrismaEngine; id: string };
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
  transaction(action: 'start' | 'commit' | 'rollback', headers: unknown, info?: { id?: string }): Promise<unknown>;
}

type Work = (tx: object) => Promise<unknown>;
interface Shapes {
  /** Of MikroORM's EntityManager and of Sequelize, which otherwise look like TypeORM's and like pg. */
  fork?: unknown;
  getQueryInterface?: unknown;
  $connect?: unknown;
  _engine?: PrismaEngine;
  $queryRawUnsafe?(sql: string, ...values: Values): PromiseLike<Row[]>;
  $transaction?(work: Work, options: object): Promise<unknown>;
  createQueryBuilder?: unknown;
  queryRunner?: Shapes;
  isTransactionActive?: boolean;
  session?: { client?: object };
  databaseConnection?: object;
  rollback?: unknown;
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

/** @internal */
export function notInTransaction(what: string): TrilhaError {
  const message = `${what} is not an open transaction: pass the tx of the transaction's callback, while that callback runs`;
  return new TrilhaError({ code: 'NOT_IN_TRANSACTION', kind: 'usage', message });
}

function unknownLibrary(): TrilhaError {
  return invalidArgument(
    'expected a client or transaction of pg, Prisma, TypeORM or Drizzle; with another library, give enqueue() or accept() a function (sql, values) => result that runs in its transaction',
  );
}

function libraryOf(value: Shapes): 'prisma' | 'typeorm' | 'drizzle' | 'pg' {
  if (
    typeof value === 'function' ||
    [value?.fork, value?.getQueryInterface].some((method) => typeof method === 'function')
  )
    throw unknownLibrary();
  if (typeof value?.$queryRawUnsafe === 'function') return 'prisma';
  if ((value?.createQueryBuilder ?? value?.isTransactionActive) !== undefined) return 'typeorm';
  if (typeof value?.execute === 'function' && value.session !== undefined) return 'drizzle';
  if (typeof value?.query === 'function') return 'pg';
  throw unknownLibrary();
}

interface DrizzleSql {
  raw(text: string): unknown;
  param(value: unknown): unknown;
  join(chunks: unknown[]): unknown;
}
let drizzleSql: DrizzleSql | undefined;

function drizzleStatement(text: string, values: Values): unknown {
  const sql = (drizzleSql ??= (createRequire(__filename)('drizzle-orm') as { sql: DrizzleSql }).sql);
  return sql.join(
    text.split(/\$(\d+)/).map((part, i) => (i % 2 === 0 ? sql.raw(part) : sql.param(values[Number(part) - 1]))),
  );
}

/** The queries of Prisma and Drizzle are lazy: they start when then() is called. */
const start = <T>(lazy: PromiseLike<T>): Promise<T> =>
  new Promise((resolve, reject) => void lazy.then(resolve, reject));

/** Drivers return the rows, an object with `rows`, or a pair of the rows and metadata. */
function rowsOf(result: unknown): Row[] {
  const rows = Array.isArray(result) ? result : (result as { rows?: unknown } | undefined)?.rows;
  if (!Array.isArray(rows)) throw invalidArgument("the query function must return the driver's result, with its rows");
  return (Array.isArray(rows[0]) ? rows[0] : rows) as Row[];
}

/** The transactions of Knex and postgres.js are functions too. */
function isQueryFunction(value: object): value is QueryFunction {
  return typeof value === 'function' && !('raw' in value) && !('unsafe' in value);
}

/** @internal Refuses an outer client or a pool, whose statements would commit on their own. */
export function connectionOf(transaction: object): Connection {
  if (isQueryFunction(transaction)) {
    const query = async (sql: string, values: Values): Promise<Row[]> => rowsOf(await transaction(sql, values));
    return { key: transaction, knownOpen: false, query };
  }
  const tx = transaction as Required<Shapes>;
  switch (libraryOf(tx)) {
    case 'prisma': {
      if (tx.$connect !== undefined) throw notInTransaction('the outer PrismaClient');
      const { scopeState, txId: id } =
        (transaction as Record<symbol, { scopeState?: object; txId?: string } | undefined>)[PRISMA_SCOPE] ?? {};
      const known = id !== undefined && typeof tx._engine?.transaction === 'function';
      return {
        key: scopeState ?? tx,
        knownOpen: true,
        prisma: known ? { engine: tx._engine, id } : undefined,
        query: (sql, values) => start(tx.$queryRawUnsafe(sql, ...values)),
      };
    }
    case 'typeorm': {
      const runner = tx.queryRunner ?? tx;
      if (runner.isTransactionActive !== true) throw notInTransaction('this DataSource, EntityManager or QueryRunner');
      return {
        key: runner,
        knownOpen: true,
        client: runner.databaseConnection,
        query: (sql, values) => tx.query(sql, values) as Promise<Row[]>,
      };
    }
    case 'drizzle':
      if (tx.rollback === undefined) throw notInTransaction('the outer Drizzle database');
      return {
        key: tx.session,
        knownOpen: false,
        client: tx.session.client,
        query: (sql, values) =>
          start(tx.execute(drizzleStatement(sql, values))).then((result) => ('rows' in result ? result.rows : result)),
      };
    case 'pg':
      if (tx.totalCount !== undefined) throw notInTransaction('a Pool');
      return {
        key: tx,
        knownOpen: tx.getTransactionStatus?.() === 'T',
        client: transaction,
        query: async (sql, values) => ((await tx.query(sql, values)) as { rows: Row[] }).rows,
      };
  }
}

const busyClients = new WeakSet<object>();

async function pgTransaction(db: Required<Shapes>, work: Work, level: string | undefined): Promise<unknown> {
  const pooled = db.totalCount !== undefined;
  if (!pooled && (busyClients.has(db) || ['T', 'E'].includes(db.getTransactionStatus?.() ?? ''))) {
    throw invalidArgument(
      'this pg Client is already in a transaction: use a Pool for concurrent transactions, and SAVEPOINT to nest',
    );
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

const PRISMA_LEVELS = {
  'read committed': 'ReadCommitted',
  'repeatable read': 'RepeatableRead',
  serializable: 'Serializable',
};

/** @internal Runs `work` in a new top-level transaction of the library that `database` belongs to. */
export function begin(
  database: object,
  work: Work,
  { isolationLevel, timeoutMs, maxWaitMs }: TransactionOptions,
): Promise<unknown> {
  const db = database as Required<Shapes>;
  const library = libraryOf(db);
  if (isolationLevel !== undefined && !Object.hasOwn(PRISMA_LEVELS, isolationLevel)) {
    throw invalidArgument(`isolationLevel must be one of: ${Object.keys(PRISMA_LEVELS).join(', ')}`);
  }
  if (library !== 'prisma' && (timeoutMs ?? maxWaitMs) !== undefined)
    throw invalidArgument('timeoutMs and maxWaitMs apply to Prisma only');
  const nested = {
    prisma: db.$connect === undefined,
    typeorm: (db.queryRunner ?? db).isTransactionActive,
    drizzle: db.rollback,
    pg: false,
  };
  if (nested[library])
    throw invalidArgument(
      "transaction() takes the outer client; to nest, use the ORM's own nested transaction or SAVEPOINT",
    );
  switch (library) {
    case 'prisma':
      return db.$transaction(work, {
        isolationLevel: isolationLevel && PRISMA_LEVELS[isolationLevel],
        timeout: timeoutMs,
        maxWait: maxWaitMs,
      });
    case 'typeorm':
      if (db.transaction === undefined)
        throw invalidArgument('transaction() takes a DataSource or an EntityManager, not a QueryRunner');
      return isolationLevel === undefined ? db.transaction(work) : db.transaction(isolationLevel.toUpperCase(), work);
    case 'drizzle':
      return db.transaction(work, isolationLevel && { isolationLevel });
    case 'pg':
      return pgTransaction(db, work, isolationLevel);
  }
}
