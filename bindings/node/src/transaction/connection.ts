// An open transaction of any library, as Trilha's own statements see it.
import type { EventEmitter } from 'node:events';
import { TrilhaError, invalidArgument } from '../foundation/errors.js';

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
export interface TransactionState {
  /** The same for a transaction and its savepoints. */
  key: object;
  /** Only the server knows whether a transaction is open. */
  mayBeClosed?: boolean;
  /** The driver's connection, if the library shows it. Only that of `pg` emits notices. */
  client?: Partial<Pick<EventEmitter, 'on' | 'off'>>;
  /** The driver rolls back by itself after any failed statement. */
  abortsByItself?: boolean;
}

/** @internal */
export interface Connection extends Queries, TransactionState {
  dialect: 'postgres' | 'sqlite' | 'unknown';
}

/** @internal How a library runs a statement. `db` is a client or a transaction. */
export interface Querier {
  /** Returns the driver's result, with its rows. */
  query(db: object, sql: string, values: Values): unknown;
  /** Default: query(). */
  execute?(db: object, sql: string): unknown;
}

/** @internal It must be thrown and not returned as a rejection, which a synchronous transaction cannot await. */
export class SynchronousRefusal extends TrilhaError {}

/** @internal */
export function notInTransaction(what: string): TrilhaError {
  const message = `${what} is not an open transaction: pass the tx of the transaction's callback, while that callback runs`;
  return new TrilhaError({ code: 'NOT_IN_TRANSACTION', kind: 'usage', message });
}

/** @internal */
export function noRows(): Error {
  return invalidArgument("the query function must return the driver's result, with its rows");
}

/** Drivers return the rows, an object with `rows`, or a pair of the rows and metadata. */
function rowsOf(result: unknown): Row[] {
  const rows = Array.isArray(result) ? result : (result as { rows?: unknown } | undefined)?.rows;
  if (!Array.isArray(rows)) throw noRows();
  return (Array.isArray(rows[0]) ? rows[0] : rows) as Row[];
}

/** A library's queries may be lazy, and start only when then() is called. */
const start = <T>(call: () => T | PromiseLike<T>): Promise<T> =>
  new Promise((resolve, reject) => {
    const result = call() as PromiseLike<T> | undefined;
    if (typeof result?.then === 'function') void result.then(resolve, reject);
    else resolve(result as T);
  });

/** @internal */
export function queriesThrough(library: Querier, db: object): Queries {
  return {
    query: (sql, values) => start(() => library.query(db, sql, values)).then(rowsOf),
    execute: (sql) => start(() => (library.execute ? library.execute(db, sql) : library.query(db, sql, []))),
  };
}
