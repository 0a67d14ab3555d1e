// The adapter of better-sqlite3, libsql and node:sqlite.
import {
  type SynchronousConnection,
  awaitable,
  synchronousTransactions,
  synchronously,
} from '../../driver/sqlite/synchronous.js';
import { SqliteClient } from '../../driver/sqlite/transaction.js';
import { invalidArgument } from '../../foundation/errors.js';
import type { Adapter } from '../adapter.js';

function transactionOn({ prepare, exec }: SynchronousConnection): { tx: object; key: object } {
  const tx = { prepare, exec };
  return { tx, key: tx };
}

/** @internal */
export const sqliteAdapter: Adapter = {
  isDriver: true,
  rootOf: (db) => db,
  driverOf: () => 'sqlite',
  isSynchronous: () => true,
  isTransaction: (db) => synchronousTransactions.has(db),
  stateOf: (tx) => ({ key: awaitable(tx) }),
  query: (db: SynchronousConnection, sql, values) => db.prepare(sql).all(...values),
  execute: (db: SynchronousConnection, sql) => db.exec(sql),
  sqlite: (db: SynchronousConnection) => new SqliteClient(sqliteAdapter, db, synchronously(db, transactionOn)),
  begin() {
    throw invalidArgument("a synchronous SQLite driver's own transaction cannot await");
  },
};
