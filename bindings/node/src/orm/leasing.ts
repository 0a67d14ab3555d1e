// What the libraries have in common that ask for a connection before each statement, and keep one for each transaction.
import { guardConnection } from '../driver/pg/guard.js';
import { adoptConnection, joinPool } from '../driver/pg/join.js';
import type { PgConnection } from '../driver/pg/lease.js';
import { type SqliteDriver, adoptSqlite } from '../driver/sqlite/lease.js';
import { SqliteClient } from '../driver/sqlite/transaction.js';
import { ignore } from '../foundation/errors.js';
import { type Scope, frameOn } from '../transaction/scope.js';
import { type Adapter, keepingCause, refuseForeignConnection, stateOfKey } from './adapter.js';

/** @internal The members that such a library provides. */
export interface Leasing extends Omit<Adapter, 'stateOf' | 'join'> {
  /** The same for a transaction and its savepoints. Undefined for a client, and for a transaction that has ended. */
  keyOf(db: object): object | undefined;
  guard(db: object): void;
  /** Lets the client's connections be lent. It may be called again. */
  lendTo(scope: Scope, db: object): void | Promise<void>;
  /** That of `pg`, or on SQLite the one that sqliteDriver() takes. */
  connectionOf(tx: object): Promise<object | undefined>;
  sqliteDriver(tx: object): SqliteDriver;
  /** Awaits `check` before the commit, and rolls back if that rejects. */
  beforeCommit(tx: object, check: () => Promise<void>): void;
}

/** @internal */
export type LeasingAdapter = Leasing & Adapter;

/** @internal */
export function leasingAdapter(library: Leasing): LeasingAdapter {
  const onSqlite = (db: object): boolean => library.driverOf(db) === 'sqlite';
  async function join(scope: Scope, db: object): Promise<void> {
    await library.lendTo(scope, db);
    joinPool(scope, library.pool?.(db));
  }
  return {
    ...library,
    join,
    needsTrial: true,
    begin: keepingCause(library.begin),
    stateOf: (tx) => stateOfKey(library.keyOf(tx)),
    sqlite: (client) => new SqliteClient(library, client, { owner: library.rootOf(client) }),
    async adopt(scope, tx, db) {
      if (!scope.adopted) refuseForeignConnection();
      const client = library.rootOf(db) === library.rootOf(tx) ? db : tx;
      await join(scope, client);
      const [connection, pool] = [await library.connectionOf(tx), library.pool?.(client)];
      if (connection && onSqlite(tx)) adoptSqlite(scope, library.sqliteDriver(tx), connection);
      else if (connection && pool) adoptConnection(scope, pool, connection as PgConnection);
    },
    own: {
      beforeCommit(tx, check) {
        // Its connection may be older than the hook on the pool.
        if (!onSqlite(tx) && !frameOn(library.rootOf(tx))) library.connectionOf(tx).then(guardConnection, ignore);
        library.beforeCommit(tx, check);
      },
    },
  };
}
