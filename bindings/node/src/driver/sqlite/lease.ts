// Joins the libraries that ask for a connection to SQLite before each statement. They get a lease on that of the open transaction.
import { ignore } from '../../foundation/errors.js';
import type { Row, Values } from '../../transaction/connection.js';
import { type Scope, frameOn, outsideTransactions } from '../../transaction/scope.js';
import { gates } from './gate.js';
import { newGuest, share } from './join.js';
import { keepDurableOn } from './transaction.js';

/** @internal Decides when a statement runs, and calls `send` with the connection for it. */
export type Route = (text: string, send: (connection: object) => Promise<unknown>) => Promise<unknown>;

/** @internal How a library uses its connections to SQLite. */
export interface SqliteDriver {
  query(connection: object, sql: string, values: Values): Promise<Row[]>;
  execute(connection: object, sql: string): Promise<unknown>;
  /** The members of a connection whose statements all pass `route`. */
  members(route: Route): object;
}

/** @internal */
export interface SqlitePool extends SqliteDriver {
  acquire(): Promise<object>;
  release(connection: object): unknown;
}

const releases = new WeakMap<object, () => unknown>();
/** Runs a statement on the connection of a transaction. */
const senders = new WeakMap<Scope, (send: Parameters<Route>[1]) => Promise<unknown>>();

function leaseOf(pool: SqlitePool, route: Route, release: () => unknown): object {
  const lease = pool.members(route);
  releases.set(lease, () => (releases.set(lease, ignore), release()));
  return lease;
}

async function ownerLease(scope: Scope, pool: SqlitePool): Promise<object> {
  const connection = await pool.acquire();
  const execute = (sql: string): Promise<unknown> => pool.execute(connection, sql);
  // A library may replace its connection. If the file is locked, the next transaction tries again.
  await keepDurableOn(connection, { query: (sql) => pool.query(connection, sql, []), execute }).catch(ignore);
  const transaction = share(scope, execute);
  senders.set(scope, (send) => send(connection));
  [scope.fenced, scope.othersWait] = [false, true];
  // SQLite keeps the transaction open after a failed COMMIT, and Knex would return its connection to the pool.
  const rollBack = async (error: unknown): Promise<never> => {
    if (scope.fenced) await execute('ROLLBACK').catch(ignore);
    throw error;
  };
  const route: Route = (text, send) => transaction.runOwn({ text, send: () => send(connection).catch(rollBack) });
  return leaseOf(pool, route, () => (transaction.release(), pool.release(connection)));
}

/** @internal Takes the place of `pool.acquire`. `root` is that of the client. */
export function borrowSqlite(root: object, pool: SqlitePool): Promise<object> {
  const [gate, scope, joined] = [gates.get(root), frameOn(root)?.scope, newGuest(root)];
  const acquire = (): Promise<object> => (gate ? (gate.pass(() => pool.acquire()) as Promise<object>) : pool.acquire());
  const sender = scope && senders.get(scope);
  if (joined === undefined || sender === undefined)
    return scope?.state === 'beginning' && gate?.holder === scope ? ownerLease(scope, pool) : acquire();
  let separate: Promise<object> | undefined;
  const route: Route = (text, send) =>
    joined.run({
      text,
      bare: true,
      send: () => sender(send),
      separately: async () => await send(await (separate ??= outsideTransactions(acquire))),
    });
  const release = (): void => {
    joined.guest.release();
    separate?.then((own) => pool.release(own)).catch(ignore);
  };
  return Promise.resolve(leaseOf(pool, route, release));
}

/** @internal The function that ends a lease; undefined for a real connection. */
export const releaseOf = (connection: object): (() => unknown) | undefined => releases.get(connection);

/** @internal Lets the client's statements join a transaction that somebody else began on `connection`, until `scope` ends. */
export function adoptSqlite(scope: Scope, driver: SqliteDriver, connection: object): void {
  const members = driver.members((text, send) =>
    scope.state === 'open' && !scope.fenced ? transaction.runOwn({ text, send: () => direct(send) }) : direct(send),
  );
  const original = Object.getOwnPropertyDescriptors(connection);
  let adopted = true;
  function restore(): void {
    for (const name of Reflect.ownKeys(members) as string[])
      if (Object.hasOwn(original, name)) Object.defineProperty(connection, name, original[name]);
      else Reflect.deleteProperty(connection, name);
  }
  /** Each library calls its connection before the first await. */
  function direct(send: Parameters<Route>[1]): Promise<unknown> {
    if (!adopted) return send(connection);
    restore();
    try {
      return send(connection);
    } finally {
      Object.assign(connection, members);
    }
  }
  const transaction = share(scope, (sql) => direct((own) => driver.execute(own, sql)));
  senders.set(scope, direct);
  Object.assign(connection, members);
  scope.atEnd(() => ((adopted = false), restore()));
}
