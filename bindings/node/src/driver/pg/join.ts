// Makes a pool or a single Client of `pg` join the transaction around its caller. Every library gets
// its connections there. Only the objects of a client that Trilha was given are changed.
import type { EventEmitter } from 'node:events';
import { type TrilhaError, ignore, invalidArgument } from '../../foundation/errors.js';
import { awaitEndOfLeft, unlessDeadlocked } from '../../transaction/deadlock.js';
import {
  type Scope,
  currentContext,
  endedError,
  frameOn,
  outsideTransactions,
  scopeLeftOn,
} from '../../transaction/scope.js';
import { hookOnce, wrapMethod } from '../../transaction/wrap-method.js';
import { guardConnection, noteWrapper } from './guard.js';
import { type PgConnection, type RunCall, answer, leaseOf, replaceQuery, textOf } from './lease.js';
import { type Borrower, SharedSession } from './session.js';
import { PgTransaction } from './transaction.js';

type Connected = (error: unknown, connection?: PgConnection, release?: unknown) => void;

/** @internal A Pool, or an object that stands for one. */
export interface PgPool extends Partial<Pick<EventEmitter, 'on'>> {
  options?: { max?: number };
  /** Of a library's object that takes its connections from a Pool. */
  pool?: PgPool;
  _clients?: PgConnection[];
  /** What the library assigns to a connection, and each lease must keep for itself. */
  leaseMembers?: object;
}

const transactions = new WeakMap<Scope, PgTransaction>();
const sessions = new WeakMap<PgTransaction, SharedSession>();

/** @internal Undefined unless it is a Pool. */
export const asPool = (value: unknown): PgPool | undefined =>
  typeof (value as { totalCount?: unknown } | undefined)?.totalCount === 'number' ? (value as PgPool) : undefined;

function ownerLease(scope: Scope, pool: PgPool, connection: PgConnection): PgConnection {
  guardConnection(connection, true);
  const transaction = new PgTransaction(scope, connection, (...given) => connection.query(...given));
  const session = new SharedSession(connection);
  const run: RunCall = (call) => session.watchUnlock(call, transaction.runOwn);
  const lease = leaseOf(connection, run, {
    ...pool.leaseMembers,
    release(error: unknown) {
      transaction.release();
      // The library has used it for something else before its BEGIN, as MikroORM does when it connects.
      if (scope.state === 'beginning' && transactions.get(scope) === transaction) {
        transactions.delete(scope);
        [scope.fenced, scope.savepoints] = [false, undefined];
      }
      // The pool may call the next caller's callback.
      session.end(error, (reason) => outsideTransactions(() => connection.release?.(reason)));
    },
  });
  transactions.set(scope, transaction);
  sessions.set(transaction, session);
  return lease;
}

/** A cursor cannot go on without the transaction that has its portal. */
const unlessCursor =
  (run: RunCall): RunCall =>
  (call) =>
    call.done ? Promise.reject(endedError()) : run(call);

function guestLease(transaction: PgTransaction, pool: PgPool, connect: () => Promise<PgConnection>): PgConnection {
  const { connection } = transaction;
  const session = sessions.get(transaction);
  let separate: Promise<PgConnection> | undefined;
  let inherited = false;
  const whenInherited: (() => void)[] = [];
  const borrower: Borrower = {
    inherit() {
      inherited = true;
      for (const step of whenInherited) step();
    },
  };
  const { run, guest } = transaction.guest(
    unlessCursor(async ({ given }) => (inherited ? connection : await (separate ??= connect())).query(...given)),
  );
  // The connection's errors are its owner's to handle, and each statement gets its own.
  const listen = (method: 'on' | 'once') => (event: string, listener: () => void) => {
    if (event !== 'error' || inherited) connection[method](event, listener);
    else whenInherited.push(() => connection[method](event, listener));
    return lease;
  };
  const members = {
    ...pool.leaseMembers,
    on: listen('on'),
    once: listen('once'),
    getTransactionStatus: () => (guest.inTransaction ? 'T' : 'I'),
    release(error: unknown) {
      guest.release();
      session?.release(borrower, error);
      separate?.then((own) => outsideTransactions(() => own.release?.(error)), ignore);
    },
  };
  const inSession: RunCall = (call) => (session ? session.run(borrower, call, guest.joins, run) : run(call));
  const lease: PgConnection = leaseOf(connection, inSession, members, () => guest.joins);
  return lease;
}

/** Until its release, the connection runs work that a handler commits separately. */
function reportStatements(connection: PgConnection, scope: Scope): void {
  const { query, release } = connection;
  const restore = replaceQuery(connection, (...given) => {
    if (!scope.fenced) scope.level?.noteSeparate(textOf(given[0]));
    return query.apply(connection, given);
  });
  connection.release = (error) => (restore(), release?.(error));
}

/** @internal Returns a lease on the connection of the transaction around the caller, or else the result of `connectReally`. */
export async function lend(pool: PgPool, connectReally: () => unknown): Promise<PgConnection> {
  // A new socket would keep the context, and pass it on to the callbacks of other callers.
  const connect = (): Promise<PgConnection> =>
    unlessDeadlocked(
      pool,
      (pool.pool ?? pool).options?.max,
      () => outsideTransactions(connectReally) as Promise<PgConnection>,
    );
  const { scope, inWork } = frameOn(pool) ?? {};
  const transaction = scope && transactions.get(scope);
  // An ORM's hooks around the work would wait for the end of the transaction that waits for them.
  if (inWork && transaction !== undefined) return guestLease(transaction, pool, connect);
  const connection = await connect();
  const left = scopeLeftOn(pool);
  if (left?.level !== undefined) reportStatements(connection, left);
  return scope?.state === 'beginning' && !transactions.has(scope) ? ownerLease(scope, pool, connection) : connection;
}

/** @internal The first connection that `method` gives inside `scope` is the transaction's, and later callers share it. */
export function joinPool(scope: Scope, pool: PgPool | undefined, method = 'connect'): void {
  if (pool === undefined) return;
  scope.owners.add(pool);
  if (pool.leaseMembers !== undefined) return; // it stands for a library's own pool, whose adapter calls lend()
  hookOnce(pool, () => {
    wrapMethod(pool, method, (call, values) => {
      if (currentContext() === undefined) return call();
      const [callback] = values as [Connected?];
      const lent = lend(pool, () => call([]));
      if (callback === undefined) return lent;
      lent.then(
        (connection) => process.nextTick(callback, undefined, connection, connection.release),
        (error) => process.nextTick(callback, error, undefined, ignore),
      );
      return undefined;
    });
  });
}

/** @internal The real connection of a transaction on `pg`. */
export const connectionIn = (scope: Scope): PgConnection | undefined => transactions.get(scope)?.connection;

/** A connection that the application uses directly. */
interface Single {
  query: (...given: unknown[]) => Promise<unknown>;
  /** The transaction that has it. */
  holder?: Scope;
  /** For each transaction, where a statement from inside it goes. */
  routes: WeakMap<Scope, { own: RunCall; joined: RunCall }>;
}

const singles = new WeakMap<object, Single>();

/** Another caller's statement waits for the transaction's end, or it would be lost in its rollback. */
function hookSingle(client: PgConnection): Single {
  guardConnection(client);
  const original = client.query;
  const single: Single = { query: (...given) => original.apply(client, given), routes: new WeakMap() };
  client.query = (...given) => {
    const frame = frameOn(client);
    const route = frame && single.routes.get(frame.scope);
    if (frame && route)
      return answer(
        frame.inWork ? route.joined : route.own,
        given,
        frame.scope.fenced ? undefined : client,
      ) as Promise<unknown>;
    if (single.holder === undefined) return single.query(...given);
    return answer(whenFree(client, single), given) as Promise<unknown>;
  };
  noteWrapper(client.query, original);
  return single;
}

function whenFree(client: object, single: Single): RunCall {
  return async ({ given }) => {
    await awaitEndOfLeft(client);
    while (single.holder !== undefined) await single.holder.ended;
    return single.query(...given);
  };
}

/** @internal */
export const busyClientError = (): TrilhaError =>
  invalidArgument('this pg Client is already in a transaction: use a Pool for concurrent transactions');

/** @internal Returns the connection on which `scope` must begin its transaction. */
export function joinSingle(scope: Scope, client: PgConnection): PgConnection {
  const single = singles.getOrInsertComputed(client, () => hookSingle(client));
  if (single.holder !== undefined) throw busyClientError();
  const transaction = new PgTransaction(scope, client, single.query);
  single.holder = scope;
  single.routes.set(scope, {
    own: transaction.runOwn,
    joined: transaction.guest(unlessCursor(whenFree(client, single))).run,
  });
  scope.atEnd(() => {
    transaction.release();
    single.holder = undefined;
  });
  return leaseOf(client, transaction.runOwn, {});
}

/** @internal Lets the pool's callers join a transaction that somebody else began on `connection`, until `scope` ends. */
export function adoptConnection(scope: Scope, pool: PgPool, connection: PgConnection): void {
  const original = connection.query;
  const transaction = new PgTransaction(scope, connection, (...given) => original.apply(connection, given));
  // The transaction's owner may end it, or run statements, beside the work.
  const query = (...given: unknown[]): unknown =>
    scope.state === 'open' && !scope.fenced
      ? answer(transaction.runOwn, given, connection)
      : original.apply(connection, given);
  scope.atEnd(replaceQuery(connection, query));
  transactions.set(scope, transaction);
  joinPool(scope, pool);
}
