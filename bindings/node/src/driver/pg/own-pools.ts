// Joins the pools that Knex and Sequelize have in place of that of `pg`. They take a connection back through a method of
// the pool, so a lent connection gets the release() that one of `pg` has.
import { guardConnection } from './guard.js';
import { type PgPool, lend } from './join.js';
import type { PgConnection } from './lease.js';
import { currentContext } from '../../transaction/scope.js';
import { hookOnce } from '../../transaction/wrap-method.js';

/** @internal A connection or lease. Without `release`, it goes back in the library's usual way. */
export interface Borrowed {
  release?(broken?: unknown): void;
}

const handles = new WeakMap<object, PgPool>();

/** @internal Returns the object that stands for `pool`. `hook` is called with it once. */
export function handleOf(pool: object, max: number | undefined, hook: (handle: PgPool) => void): PgPool {
  // Sequelize keeps its transaction's id in `uuid`, and releases a connection only while it has one.
  const handle = handles.getOrInsertComputed(pool, () => ({ options: { max }, leaseMembers: { uuid: undefined } }));
  hookOnce(pool, () => hook(handle));
  return handle;
}

/** @internal Takes the place of `acquire`. `giveBack` returns a real connection to the pool. */
export function borrow(
  handle: PgPool,
  acquire: () => Promise<object>,
  giveBack: (connection: object, broken: unknown) => void,
): Promise<object> {
  const guarded = async (): Promise<PgConnection> => {
    const connection = (await acquire()) as PgConnection;
    guardConnection(connection);
    return connection;
  };
  if (currentContext() === undefined) return guarded();
  return lend(handle, async () => {
    const connection = await guarded();
    connection.release = (broken) => {
      connection.release = undefined;
      giveBack(connection, broken);
    };
    return connection;
  });
}
