// The adapter of a library that the application describes itself.
import { guardPool } from '../driver/pg/guard.js';
import { type PgPool, asPool, joinPool } from '../driver/pg/join.js';
import type { PgConnection } from '../driver/pg/lease.js';
import { invalidArgument } from '../foundation/errors.js';
import { type OptionNames, refuseUnknownOptions } from '../foundation/options.js';
import { type Adapter, keepingCause, refuseForeignConnection, stateOfKey } from '../orm/adapter.js';
import { applicationAdapters } from './adapters.js';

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

const MEMBERS: OptionNames<ClientAdapter<object, object>> = { pool: true, begin: true, query: true, flush: true };

function completed(client: object, given: ClientAdapter<object, object>): Adapter {
  const open = new WeakSet<object>();
  function pool(): PgPool {
    const found = asPool(given.pool(client));
    if (found !== undefined) return found;
    throw invalidArgument(
      "an adapter's pool() must return the Pool of pg that its client uses; with another driver, give enqueue() a query function",
    );
  }
  const adapter: Adapter = {
    pool,
    rootOf: () => client,
    driverOf: () => 'postgres',
    isTransaction: (db) => db !== client,
    stateOf: (tx) => stateOfKey(open.has(tx) ? tx : undefined),
    join: (scope) => joinPool(scope, pool()),
    adopt: refuseForeignConnection,
    flush: given.flush?.bind(given),
    query: (db, sql, values) =>
      db === client ? (pool() as PgConnection).query(sql, values) : given.query(db, sql, values),
    begin: keepingCause((_client, work, { isolationLevel }) =>
      given.begin(client, async (tx) => {
        if (Object(tx) !== tx || tx === client)
          throw invalidArgument("an adapter's begin() must pass the transaction's own object to its work");
        applicationAdapters.set(tx, adapter);
        open.add(tx);
        try {
          if (isolationLevel) await given.query(tx, `SET TRANSACTION ISOLATION LEVEL ${isolationLevel}`, []);
          return await work(tx);
        } finally {
          open.delete(tx);
        }
      }),
    ),
  };
  guardPool(pool());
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
  applicationAdapters.set(client, completed(client, adapter));
  return client as AdaptedClient<Client, Tx>;
}
