// Asks a client or a transaction of any library, through its adapter.
import { guardPool } from '../driver/pg/guard.js';
import type { PgPool } from '../driver/pg/join.js';
import type { SqliteClient } from '../driver/sqlite/transaction.js';
import { invalidArgument } from '../foundation/errors.js';
import { type Adapter, connectionThrough, dialectThrough, unknownLibrary } from '../orm/adapter.js';
import { type Connection, type Queries, queriesThrough } from '../transaction/connection.js';
import { findAdapter, isRunner } from './adapters.js';

/** @internal */
export function adapterOf(db: object): Adapter {
  const adapter = findAdapter(db);
  if (adapter !== undefined) return adapter;
  throw isRunner(db) ? invalidArgument("this call takes the runner's tx, not the runner") : unknownLibrary();
}

/** @internal A runner stands for the client or transaction that it has now. */
export const behindRunner = (db: object): object => (isRunner(db) ? db.tx : db);

/** @internal The same for a client and its transactions. */
export const rootOf = (db: object): object => adapterOf(db).rootOf(db);

/** @internal */
export const isTransaction = (db: object): boolean => adapterOf(db).isTransaction(db);

/** @internal */
export const dialectOf = (db: object): Connection['dialect'] => dialectThrough(adapterOf(db), db);

/** @internal */
export const queriesOf = (db: object): Queries => queriesThrough(adapterOf(db), db);

/** @internal Refuses an outer client or a pool, whose statements would commit on their own. */
export const connectionOf = (tx: object): Connection => connectionThrough(adapterOf(tx), tx);

/** @internal `db` may be any object. */
export const poolOf = (db: object): PgPool | undefined => findAdapter(db)?.pool?.(db);

/** @internal Undefined on PostgreSQL. */
export const sqliteOf = (client: object): SqliteClient | undefined =>
  dialectOf(client) === 'sqlite' ? adapterOf(client).sqlite?.(client) : undefined;

/** @internal Guards all connections of a client's or transaction's pool. */
export function guardPoolOf(db: object): void {
  const adapter = adapterOf(db);
  if (adapter.guardPool) adapter.guardPool(db);
  else guardPool(adapter.pool?.(db));
}
