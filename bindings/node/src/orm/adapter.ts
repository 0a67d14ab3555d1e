// What Trilha needs of a database library. client/adapters.ts lists the adapters, and adaptClient() makes one more.
import type { PgPool } from '../driver/pg/join.js';
import type { SqliteClient } from '../driver/sqlite/transaction.js';
import { type TrilhaError, invalidArgument } from '../foundation/errors.js';
import {
  type Connection,
  type Querier,
  type TransactionState,
  notInTransaction,
  queriesThrough,
} from '../transaction/connection.js';
import type { BeginOptions, TransactionOptions, TransactionRunner, Work } from '../transaction/options.js';
import type { Scope } from '../transaction/scope.js';
import { markOwn } from '../transaction/sql-text.js';

/** @internal Runs a transaction() that is nested in none. */
export type RunOutermost = (runner: TransactionRunner, work: Work) => Promise<unknown>;

/** @internal `client` is a library's outer client, `tx` its object for a transaction, and `db` either of them. */
export interface Adapter extends Querier {
  /** The same for a client and its transactions. */
  rootOf(db: object): object;
  /** The library's name for its database or driver, such as 'postgres' or 'sqlite'. A mock may have none. */
  driverOf(db: object): unknown;
  /** A driver's connection can be both, and counts as outer. */
  isTransaction(db: object): boolean;
  /** Refuses an outer client, whose statements would commit on their own. */
  stateOf(tx: object): TransactionState;
  /** Runs `work` in a new top-level transaction. */
  begin(client: object, work: Work, options: BeginOptions): PromiseLike<unknown>;
  /** The Pool of `pg`, or what stands for the library's own pool. */
  pool?(db: object): PgPool | undefined;
  /** Required if driverOf() can name SQLite. */
  sqlite?(client: object): SqliteClient;
  /** Writes the changes that a unit of work still holds in memory. */
  flush?(tx: object): PromiseLike<unknown>;

  // Joining: the client's other statements run in the transaction of `scope`.

  /** Called before each transaction begins. It may return another object to begin that on. */
  join?(scope: Scope, client: object, options: TransactionOptions): object | void | Promise<object | void>;
  /** Called once `tx` has begun, if join() has not caught its connection, or somebody else began it. */
  adopt?(scope: Scope, tx: object, db: object): void | Promise<void>;
  /** Joining relies on private members, so each client on PostgreSQL is tried once. */
  needsTrial?: boolean;
  /** Whether a client on PostgreSQL has one connection, and no pool. */
  isSingle?(client: object): boolean;
  /** Whether `tx` would give a query another schema, tenant or mapping than `client` does. */
  hasOtherPlugins?(client: object, tx: object): boolean;

  // The transactions that the application begins through the library.

  /** Protects them, at each use of `db`. Only a client that `joins` needs their callbacks wrapped. */
  guard?(db: object, joins: boolean, run: RunOutermost): void;
  /** Takes the place of guardPool() on the result of pool(). */
  guardPool?(db: object): void;
  /** Absent if the library has no hook before its commit. */
  own?: OwnTransactions;
  /** Whether other callers' statements join one while it awaits. */
  sharesConnection?(db: object): boolean;
  /** The same object at each call, if the library keeps its transaction in the asynchronous context. */
  ambientOf?(db: object): AmbientSource | undefined;

  // What transaction() accepts.

  /** Its transaction is its connection, which no runner can keep. */
  isDriver?: boolean;
  isSynchronous?(db: object): boolean;
  /** It takes `timeoutMs` and `maxWaitMs`. */
  hasTimeLimits?: boolean;
  /** Refuses what only this library cannot do. */
  checkBegin?(client: object, options: TransactionOptions): void;

  // The application's providers.

  /** False for an object that only looks like a client, such as a repository. Default: true, unless it `isDriver`. */
  isClient?(db: object): boolean;
  /** Called before a handler or a transaction's work may use `db`. */
  observe?(db: object): void;
  /** Refuses a client whose schema tools would drop Trilha's `schemas`. */
  checkSchemaTools?(client: object, schemas: string[]): void;
}

/** @internal Keeps a library's own transaction from reporting a commit after one of Trilha's statements has failed. */
export interface OwnTransactions {
  /** Awaits `check` before the commit, and rolls back if that rejects. It is called once for each key. */
  beforeCommit?(tx: object, check: () => Promise<void>): void;
  /** In its place: runs `step` in a queue that the commit awaits and checks. */
  enlist?<T>(tx: object, connection: Connection, step: () => Promise<T>): Promise<T>;
  /** Why Trilha must not write in it. `isJoined`: it is inside a transaction(). */
  refusalOf?(tx: object, isJoined: boolean): TrilhaError | undefined;
  /** A refusal that takes a query, before each statement outside a transaction(). */
  check?(tx: object): Promise<void> | undefined;
}

/** @internal Has the transaction around the running code in `tx`, as the TransactionHost of nestjs-cls does. */
export interface AmbientSource {
  readonly tx: object;
  isTransactionActive(): boolean;
  withoutTransaction?(work: () => Promise<unknown>): Promise<unknown>;
}

/** @internal */
export function dialectThrough(adapter: Adapter, db: object): Connection['dialect'] {
  const driver = adapter.driverOf(db);
  if (driver === 'sqlite' || driver === 'better-sqlite3') return 'sqlite';
  if (driver === 'unknown') return driver;
  if (typeof driver !== 'string' || /postgres|cockroach/.test(driver)) return 'postgres';
  throw invalidArgument(`this client's driver is ${driver}: an outbox needs PostgreSQL or an SQLite file`);
}

/** @internal A joined connection tells Trilha's statements from the application's by a mark in their text. */
export function connectionThrough(adapter: Adapter, tx: object): Connection {
  const { query, execute } = queriesThrough(adapter, tx);
  return {
    ...adapter.stateOf(tx),
    dialect: dialectThrough(adapter, tx),
    query: (sql, values) => query(markOwn(sql), values),
    execute: (sql) => execute(markOwn(sql)),
  };
}

/** @internal `key` is undefined for an outer client, and for a transaction that has ended. */
export function stateOfKey(key: object | undefined, what = 'this client'): TransactionState {
  if (key === undefined) throw notInTransaction(what);
  return { key };
}

/**
 * @internal The work's failure is the outcome. If its ROLLBACK fails too, a library such as Drizzle, Knex or Kysely throws that
 * error instead. Knex also settles as soon as the work ends its `tx`, and takes a rollback without an error for success.
 */
export function keepingCause(begin: Adapter['begin']): Adapter['begin'] {
  return async (client, work, options) => {
    let result: Promise<unknown> | undefined;
    try {
      return await begin(client, (tx) => (result = work(tx)), options);
    } finally {
      await result;
    }
  };
}

/** @internal */
export function refuseForeignConnection(): never {
  throw invalidArgument(
    "this transaction's connection is not from the client's pool, so the client's other statements would commit separately: an adapter's pool() must return the Pool that its begin() uses",
  );
}

/** @internal */
export function uncheckedCommitError(): TrilhaError {
  return invalidArgument(
    'Trilha cannot check the commit of this transaction, so it could lose writes: pass the tx of a supported version of Prisma or TypeORM, without a wrapper',
  );
}

/** @internal */
export function unknownLibrary(): TrilhaError {
  return invalidArgument(
    'expected a client or transaction of pg, Prisma, TypeORM, Drizzle, MikroORM, Kysely, Knex, Sequelize or better-sqlite3; with another library, call adaptClient(), or give enqueue() or accept() a function (sql, values) => result that runs in its transaction',
  );
}
