// The adapter of Prisma 6 and 7. Prisma has no hooks for joining, so private methods are wrapped.
import { type Gate, wrapForGate } from '../../driver/sqlite/gate.js';
import { SqliteClient } from '../../driver/sqlite/transaction.js';
import { TIMER_MAX_MS } from '../../foundation/timers.js';
import type { RunningDelivery } from '../../handlers/running-delivery.js';
import type { TransactionOptions, Work } from '../../transaction/options.js';
import { type Scope, currentContext, findFrame, frameOn } from '../../transaction/scope.js';
import { levelAsOneWord } from '../../transaction/sql-text.js';
import { hookOnce, missingMember, ownerOf, wrapIfPresent, wrapToJoin } from '../../transaction/wrap-method.js';
import { type Adapter, dialectThrough, stateOfKey, uncheckedCommitError } from '../adapter.js';
import { aroundCallback, serialisers } from '../own-transactions.js';
import { enlistInPrisma } from './commits.js';
import { type RequestOptions, joinEngine } from './engine.js';
import { refuseSplitting, withoutExtensions } from './extensions.js';
import { type Prisma, type PrismaEngine, extensionsOf, pgFactoryOf } from './objects.js';
import { guardPrismaPool, joinPrismaPool, prismaPoolOf, unguardedTimeoutError } from './pool.js';

const SCOPE = Symbol.for('prisma.client.transaction.scope_context');
/** In its place, before Prisma had nested transactions. */
const ID = Symbol.for('prisma.client.transaction.id');

/** The time limits of the handlers' transactions. */
const limits = new WeakMap<Scope, number>();

const contextOf = (tx: Prisma): { scopeState?: object; txId?: string } | undefined => Reflect.get(tx, SCOPE) as never;
const isTransaction = (db: Prisma): boolean => db.$connect === undefined;
const onSqlite = (db: Prisma): boolean => dialectThrough(prismaAdapter, db) === 'sqlite';
const sharesConnection = (db: Prisma): boolean =>
  onSqlite(db) && /better-sqlite3/.test(db._engineConfig?.adapter?.adapterName ?? '');

/** Who commits the transaction, and its id there. */
function placeOf(tx: Prisma): { engine: PrismaEngine; id: string } | undefined {
  const id = contextOf(tx)?.txId ?? (Reflect.get(tx, ID) as string | undefined);
  return id !== undefined && typeof tx._engine?.transaction === 'function' ? { engine: tx._engine, id } : undefined;
}

/** Prisma sends all batches of one tick in the context of the first, so each context gets a loader of its own. */
function keepContexts(db: Prisma): void {
  const loader = db._requestHandler?.dataloader;
  if (typeof loader?.request !== 'function') throw missingMember('dataloader', true);
  hookOnce(loader, () => {
    const loaders = new WeakMap<object, object>();
    const another = (): object => Reflect.construct(loader.constructor, [loader.options]) as object;
    const { request } = loader;
    loader.request = (given) => {
      const context = currentContext();
      return request.call(context === undefined ? loader : loaders.getOrInsertComputed(context, another), given);
    };
  });
}

/**
 * Lets a handler's transaction last as long as the handler may. Prisma's own default is 5 s. A runner passes no options
 * on, and may have a longer limit of its own, so the limit is raised where the client has combined all settings.
 */
function raiseTimeouts(engine: PrismaEngine): void {
  wrapIfPresent(engine, 'transaction', (call, [action, headers, info]) => {
    const scope = action === 'start' ? findFrame(() => true)?.scope : undefined;
    const limitMs = scope?.state === 'beginning' ? limits.get(scope) : undefined;
    if (limitMs === undefined) return call();
    const { timeout = 0 } = Object(info) as { timeout?: number };
    return call([action, headers, { ...(info as object), timeout: Math.max(limitMs, timeout) }]);
  });
}

async function join(scope: Scope, db: Prisma, { timeoutMs }: TransactionOptions): Promise<void> {
  const [engine, delivery] = [db._engine, scope.delivery as RunningDelivery | undefined];
  if (scope.joins) keepContexts(db);
  await joinPrismaPool(scope, db);
  if (scope.joins && engine === undefined && !onSqlite(db)) throw missingMember('_engine', true);
  if (engine === undefined || delivery === undefined || timeoutMs !== undefined) return;
  hookOnce(engine, () => raiseTimeouts(engine), 'timeouts');
  limits.set(scope, delivery.limitMs || TIMER_MAX_MS);
}

function wrapTransactions(db: Prisma): void {
  // The client is a proxy that hides its classes, such as the base of a PrismaService.
  const clients = ownerOf(db._originalClient ?? db, '_transactionWithCallback');
  hookOnce(clients, () => {
    wrapToJoin(clients, '_transactionWithCallback', (call, [given], self) => {
      const client = self as Prisma;
      if (isTransaction(client)) return call();
      const begin = (callback: Work): unknown => call([{ ...(given as object), callback }]);
      return aroundCallback(client._engine as object, client, (given as { callback: Work }).callback, begin);
    });
  });
}

/** On SQLite, Prisma's adapters already run its transactions one at a time. */
function guardRequests(engine: object, gate: Gate): void {
  for (const name of ['request', 'requestBatch'])
    wrapForGate(engine, name, (call, [, options]) => {
      const { interactiveTransaction, transaction } = Object(options) as RequestOptions;
      const isInside = interactiveTransaction !== undefined || transaction?.kind === 'itx' || frameOn(engine)?.inWork;
      return isInside ? call() : gate.pass(call);
    });
}

/** @internal */
export const prismaAdapter: Adapter = {
  join,
  isTransaction,
  sharesConnection,
  needsTrial: true,
  hasTimeLimits: true,
  pool: prismaPoolOf,
  guardPool: guardPrismaPool,
  rootOf: (db: Prisma) => db._engine ?? db,
  driverOf: (db: Prisma) => db._activeProvider,
  hasOtherPlugins: (client: Prisma, tx: Prisma) => extensionsOf(client) !== extensionsOf(tx),
  query: (db: Prisma, sql, values) => withoutExtensions(db).$queryRawUnsafe(sql, ...values),
  execute: (db: Prisma, sql) => withoutExtensions(db).$executeRawUnsafe(sql),
  stateOf: (tx: Prisma) =>
    stateOfKey(isTransaction(tx) ? (contextOf(tx)?.scopeState ?? tx) : undefined, 'the outer PrismaClient'),
  begin: (db: Prisma, work, { isolationLevel, timeoutMs, maxWaitMs }) =>
    db.$transaction(work, { isolationLevel: levelAsOneWord(isolationLevel), timeout: timeoutMs, maxWait: maxWaitMs }),
  sqlite(db: Prisma) {
    const owner = db._engine ?? db;
    return new SqliteClient(prismaAdapter, db, { owner, guard: (gate) => guardRequests(owner, gate) });
  },
  adopt(scope, tx: Prisma) {
    const place = placeOf(tx);
    if (place === undefined) return;
    if (scope.joins) keepContexts(tx);
    joinEngine(scope, place, onSqlite(tx) ? 'sqlite' : 'postgres', pgFactoryOf(tx) !== undefined);
  },
  guard(db: Prisma, joins, run) {
    const engine = db._engine;
    if (engine === undefined || !(joins || sharesConnection(db))) return;
    hookOnce(engine, () => {
      if (sharesConnection(db)) serialisers.set(engine, run);
      wrapTransactions(db);
    });
  },
  own: {
    refusalOf: (tx: Prisma) => unguardedTimeoutError(tx) ?? (placeOf(tx) ? undefined : uncheckedCommitError()),
    check: (tx: Prisma) => (onSqlite(tx) ? undefined : refuseSplitting(tx)),
    enlist(tx: Prisma, connection, step) {
      const place = placeOf(tx);
      return place ? enlistInPrisma(place, connection, step) : step();
    },
  },
};
