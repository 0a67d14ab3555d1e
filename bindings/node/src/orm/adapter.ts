// What Trilha needs of a database library. Each library that it knows has an adapter, and an application can add one.
import { invalidArgument } from '../foundation/errors.js';
import { type OptionNames, refuseUnknownOptions } from '../session/native.js';
import type { Row, Shapes, TransactionOptions, Values, Work } from '../client/adapters.js';
import { guardPool } from '../driver/pg/guard.js';
import type { PgPool } from '../driver/pg/join.js';
import type { Scope } from '../transaction/scope.js';
import type { SqliteDriver } from '../driver/sqlite/lease.js';

/** Describes a database library to Trilha. `Client` is its outer client, and `Tx` its object for a transaction. */
export interface ClientAdapter<Client extends object, Tx extends object> {
  /** Returns the Pool of `pg` from which the client takes its connections. */
  pool(client: Client): object | undefined;
  /** Runs `work` in a new transaction. It commits and returns the result if `work` resolves, and otherwise rolls back and rejects. */
  begin(client: Client, work: (tx: Tx) => Promise<unknown>): PromiseLike<unknown>;
  /** Runs one statement, which has each of `$1`, `$2`… once and in order. Returns its rows, or an object with `rows`. */
  query(tx: Tx, sql: string, values: (string | null)[]): PromiseLike<unknown>;
  /** Writes the changes that a unit of work still holds in memory. It is called before a savepoint and before the commit. */
  flush?(tx: Tx): PromiseLike<unknown>;
}

/** A client that adaptClient() has returned. */
export type AdaptedClient<Client, Tx> = Client & {
  /** It exists only in the type. */
  readonly '~transaction': Tx;
};

/** @internal */
export interface BeginOptions extends TransactionOptions {
  /** The work may be repeated, so it must not see what earlier work has left in memory. */
  fresh?: boolean;
}

/** @internal The adapter of a library that Trilha knows. Its query() also takes the outer client. */
export interface Adapter extends ClientAdapter<object, object> {
  begin(client: object, work: Work, options?: BeginOptions): PromiseLike<unknown>;
  /** For a statement that returns no rows, which SQLite's drivers run with another method. Default: query(). */
  execute?(db: object, sql: string): unknown;
}

/** @internal Has the transaction around the running code in `tx`, as a TransactionHost does. */
export interface AmbientSource {
  readonly tx: object;
  isTransactionActive(): boolean;
  withoutTransaction(work: () => Promise<unknown>): Promise<unknown>;
}

/** @internal An adapter that also tells a library's objects apart, and hooks its pool. `db` is a client or a transaction. */
export interface FullAdapter extends Adapter {
  query(db: object, sql: string, values: Values): PromiseLike<Row[]>;
  /** The same for a client and its transactions. */
  rootOf(db: object): object;
  /** 'postgres', 'sqlite', or the name of an unsupported driver. */
  driverOf(db: object): string;
  isTransaction(db: object): boolean;
  /** The same for a transaction and its savepoints. Undefined for a client, and for a transaction that has ended. */
  keyOf(db: object): object | undefined;
  /** Lets the client's connections be lent to `scope`. It may be called again. */
  join(client: object, scope: Scope): Promise<void> | void;
  /** Protects the client's own transactions, and gives their callbacks a context. It may be called again. */
  guard?(db: object): void;
  /** Stands for a pool of the library's own. */
  ownPool?(client: object): PgPool | undefined;
  /** Absent if Trilha takes none of the library's own transactions. */
  own?: OwnTransactions;
  /** The same object at each call. */
  ambientOf?(db: object): AmbientSource | undefined;
}

/** @internal For a transaction that the application has begun through its library. */
export interface OwnTransactions {
  /** That of `pg`, or on SQLite the one that `sqlite` takes. */
  connectionOf(tx: object): Promise<object | undefined>;
  /** Awaits `check` before the commit, and rolls back if that rejects. */
  beforeCommit(tx: object, check: () => Promise<void>): void;
  sqlite(tx: object): SqliteDriver;
}

const MEMBERS: OptionNames<ClientAdapter<object, object>> = { pool: true, begin: true, query: true, flush: true };

/** By client and by transaction. */
const adapted = new WeakMap<object, FullAdapter>();

/** @internal The adapter that the application has given to this client or its transaction. */
export const applicationAdapterOf = (db: object): FullAdapter | undefined => adapted.get(db);

/** @internal Drivers return the rows, an object with `rows`, or a pair of the rows and metadata. */
export function rowsOf(result: unknown): Row[] {
  const rows = Array.isArray(result) ? result : (result as { rows?: unknown } | undefined)?.rows;
  if (!Array.isArray(rows)) throw noRows();
  return (Array.isArray(rows[0]) ? rows[0] : rows) as Row[];
}

/** @internal */
export function noRows(): Error {
  return invalidArgument("the query function must return the driver's result, with its rows");
}

function completed(client: object, given: ClientAdapter<object, object>): FullAdapter {
  const open = new WeakSet<object>();
  function poolOf(): Required<Shapes> {
    const pool = given.pool(client) as Shapes | undefined;
    if (typeof pool?.totalCount === 'number') return pool as Required<Shapes>;
    throw invalidArgument(
      "an adapter's pool() must return the Pool of pg that its client uses; with another driver, give enqueue() a query function",
    );
  }
  const adapter: FullAdapter = {
    pool: poolOf,
    rootOf: () => client,
    driverOf: () => 'postgres',
    isTransaction: (db) => db !== client,
    keyOf: (db) => (open.has(db) ? db : undefined),
    join: () => undefined,
    flush: given.flush?.bind(given),
    query: async (db, sql, values) =>
      rowsOf(await (db === client ? poolOf().query(sql, values) : given.query(db, sql, values))),
    begin: (_client, work, { isolationLevel } = {}) =>
      given.begin(client, async (tx) => {
        if (Object(tx) !== tx || tx === client)
          throw invalidArgument("an adapter's begin() must pass the transaction's own object to its work");
        adapted.set(tx, adapter);
        open.add(tx);
        try {
          if (isolationLevel) await given.query(tx, `SET TRANSACTION ISOLATION LEVEL ${isolationLevel}`, []);
          return await work(tx);
        } finally {
          open.delete(tx);
        }
      }),
  };
  poolOf();
  return adapter;
}

/**
 * Makes the client of another library work with transaction(), Inbox and OutboxModule's `client`, and returns it.
 *
 * The library must run on a Pool of `pg`. Trilha joins the client's statements to the open transaction there.
 */
export function adaptClient<Client extends object, Tx extends object>(
  client: Client,
  adapter: ClientAdapter<Client, Tx>,
): AdaptedClient<Client, Tx> {
  refuseUnknownOptions('an adapter', adapter, MEMBERS);
  if (Object(client) !== client)
    throw invalidArgument("adaptClient() takes the library's client, and then its adapter");
  for (const name of ['pool', 'begin', 'query'] as const)
    if (typeof adapter[name] !== 'function') throw invalidArgument(`an adapter needs the method ${name}()`);
  adapted.set(client, completed(client, adapter));
  guardPool(client);
  return client as AdaptedClient<Client, Tx>;
}
