// The adapter of MikroORM. Its statements pass through Knex, or since version 7 through Kysely, whose adapters join them.
// This file looks after its unit of work, and after the EntityManager that the global one stands for.
import { AsyncLocalStorage } from 'node:async_hooks';
import { isDeepStrictEqual } from 'node:util';
import { TrilhaError, invalidArgument } from '../foundation/errors.js';
import type { AmbientSource, BeginOptions, FullAdapter, OwnTransactions } from './adapter.js';
import type { Work } from './database.js';
import { isKnex, knexAdapter } from './knex.js';
import { kyselyAdapter } from './kysely.js';
import { inSavepoint } from './nested.js';
import { joinPool } from './pg-join.js';
import { type Scope, currentContext, frameOn, leaveTransactions } from './scope.js';
import { isFirstVisit, wrapMethod } from './wrap-method.js';

interface Connection {
  getKnex?(): object;
  getClient?(): object;
}

interface Entity {
  __helper: { __initialized: boolean };
}

interface Collection {
  isInitialized(): boolean;
  isDirty(): boolean;
  getItems(check: false): object[];
}

interface Manager {
  global: boolean;
  driver: { replicas: Connection[] };
  getConnection(type: 'write'): Connection;
  getContext(validate: false): Manager;
  getTransactionContext(): object | undefined;
  getUnitOfWork(useContext: false): { getIdentityMap(): Iterable<Entity> };
  getComparator(): { prepareEntity(entity: Entity): object };
  fork(options?: object): Manager;
  flush(): Promise<void>;
  transactional(work: Work, options: object): Promise<unknown>;
}

/** MikroORM itself, or an EntityManager. */
type Db = Manager | { em: Manager };

/** The propagation modes that ask for a commit of their own. */
const SEPARATE_MODES: unknown[] = ['requires_new', 'not_supported'];

const sources = new WeakMap<object, AmbientSource>();
/** The forks that transaction() was called with, each with an EntityManager that follows the context. */
const followers = new WeakMap<Manager, Manager>();
/** The fork that a transaction was begun on. */
const begunOn = new WeakMap<Scope, Manager>();
/** For the EntityManager of a transaction that has ended: makes the one that its late work gets. */
const successors = new WeakMap<Manager, () => Manager>();
/** Inside allowSeparateCommit(): what takes the place of the transactions' EntityManagers. */
const replacements = new AsyncLocalStorage<ReadonlyMap<Manager, Manager>>();

const managerOf = (db: Db): Manager => ('fork' in db ? db : db.em);
const clientOf = (connection: Connection): object =>
  (connection.getKnex ?? connection.getClient)?.call(connection) ?? {};
/** The client of Knex or Kysely. */
const lowerClient = (db: Db): object => clientOf(managerOf(db).getConnection('write'));
const adapterFor = (lower: object): FullAdapter => (isKnex(lower) ? knexAdapter : kyselyAdapter);
const lowerAdapter = (db: Db): FullAdapter => adapterFor(lowerClient(db));
const lowerOwn = (db: Db): OwnTransactions => lowerAdapter(db).own as OwnTransactions;
/** The transaction of Knex or Kysely that a call of `db` would use, or else their client. */
const lower = (db: Db): object => managerOf(db).getTransactionContext() ?? lowerClient(db);
const rootOf = (db: Db): object => lowerAdapter(db).rootOf(lowerClient(db));
const keyOf = (db: Db): object | undefined => lowerAdapter(db).keyOf(lower(db));

/** @internal MikroORM or an EntityManager, of an SQL database. */
export function isMikroOrm(value: object): boolean {
  const { fork, em } = value as Partial<Manager> & { em?: Partial<Manager> };
  // A repository has an `em` too.
  const manager = (fork ? value : 'discoverEntity' in value ? em : undefined) as Partial<Manager> | undefined;
  if (typeof manager?.getUnitOfWork !== 'function') return false;
  const { getKnex, getClient } = (manager as Manager).getConnection('write');
  return getKnex !== undefined || (getClient !== undefined && 'createQueryBuilder' in manager);
}

const isCollection = (value: unknown): value is Collection =>
  typeof (value as Partial<Collection> | null | undefined)?.isDirty === 'function';

/** Returns whether an entity that `em` has now is changed or removed at the time of that call. */
function watchEntities(em: Manager): () => boolean {
  const identities = (): Entity[] => [...em.getUnitOfWork(false).getIdentityMap()];
  const tests = identities().map((entity) => {
    const before = Object.entries(em.getComparator().prepareEntity(entity));
    const collections = Object.values(entity).filter(isCollection);
    const items = collections.map((each) => (each.isInitialized() ? [...each.getItems(false)] : undefined));
    const differs = (each: Collection, i: number): boolean =>
      each.isDirty() ||
      (items[i] !== undefined &&
        (each.getItems(false).length !== items[i].length ||
          each.getItems(false).some((item, n) => item !== items[i]?.[n])));
    return (present: Set<Entity>): boolean => {
      const now = em.getComparator().prepareEntity(entity) as Record<string, unknown>;
      const gained = !entity.__helper.__initialized && Object.keys(now).length > before.length;
      const changed = before.some(([name, value]) => !isDeepStrictEqual(value, now[name]));
      return gained || changed || !present.has(entity) || collections.some(differs);
    };
  });
  return () => {
    const present = new Set(identities());
    return tests.some((test) => test(present));
  };
}

/** A nested transaction shares the outer one's entities, and its rollback does not restore them. */
function nest(scope: Scope, outer: Manager, begin: () => unknown): Promise<unknown> {
  const work = async (): Promise<unknown> => {
    const hasChanged = watchEntities(outer);
    try {
      return await begin();
    } catch (cause) {
      const message =
        'a nested transaction failed after it had changed an entity of the outer one, whose flush would store that change: let the error end the outer transaction, or load the entity inside the nested one';
      if (hasChanged())
        scope.doom ??= new TrilhaError({ code: 'TRANSACTION_DOOMED', kind: 'conflict', message }, { cause });
      throw cause;
    }
  };
  return inSavepoint(scope, work, { flush: () => outer.flush() });
}

function aroundTransactional(em: Manager, propagation: unknown, begin: () => unknown): unknown {
  const frame = frameOn(rootOf(em));
  if (!frame?.inWork || frame.scope.state !== 'open' || frame.scope.savepoints === undefined) return begin();
  if (SEPARATE_MODES.includes(propagation)) return leaveTransactions(begin, rootOf(em));
  if (em.getTransactionContext() === undefined)
    return inSavepoint(frame.scope, async () => await begin(), { ofOrm: true });
  return (propagation ?? 'nested') === 'nested' ? nest(frame.scope, em.getContext(false), begin) : begin();
}

/** A fork as the client stands for the transaction's EntityManager inside its work, as the global one does. */
function contextOf(em: Manager, resolve: () => Manager): Manager {
  const follower = followers.get(em);
  const frame = follower && frameOn(rootOf(em));
  if (frame?.inWork && begunOn.get(frame.scope) === em) return (follower as Manager).getContext(false);
  const resolved = resolve();
  if (resolved === em) return em;
  return replacements.getStore()?.get(resolved) ?? successors.get(resolved)?.() ?? resolved;
}

function guard(db: Db): void {
  lowerAdapter(db).guard?.(lowerClient(db));
  let managers: object = managerOf(db);
  while (!Object.hasOwn(managers, 'getContext')) managers = Object.getPrototypeOf(managers) as object;
  if (!isFirstVisit(managers)) return;
  wrapMethod(managers, 'getContext', (call, _values, em) => contextOf(em as Manager, call as () => Manager));
  wrapMethod(managers, 'transactional', (call, [, options], em) =>
    currentContext() === undefined || !isMikroOrm(em)
      ? call()
      : aroundTransactional(em as Manager, (options as { propagation?: unknown } | undefined)?.propagation, call),
  );
}

const newFollower = (em: Manager): Manager => em.fork({ useContext: true, disableContextResolution: true });

/** Without `fresh`, the work also has the entities of its request, as with transactional(). */
function begin(db: Db, work: Work, { isolationLevel, fresh }: BeginOptions = {}): Promise<unknown> {
  const given = managerOf(db);
  const scope = frameOn(rootOf(db))?.scope;
  const context = given.getContext(false);
  if (scope?.state !== 'beginning') return context.transactional(work, {});
  scope.clientIsTx = true;
  if (!given.global) {
    if (!followers.has(given)) followers.set(given, newFollower(given));
    begunOn.set(scope, given);
  }
  const parent = fresh || context.global ? context.fork() : context;
  const inContext: Work = (tx) => {
    const em = tx as Manager;
    if (em.getTransactionContext() === undefined)
      throw invalidArgument('this EntityManager has disableTransactions, so a message could not commit with its rows');
    let successor: Manager | undefined;
    scope.atEnd(() => successors.set(em, () => (successor ??= parent.fork({ disableContextResolution: true }))));
    return work(tx);
  };
  return parent.transactional(inContext, isolationLevel ? { isolationLevel } : {});
}

function ambientOf(db: Db): AmbientSource {
  const { driver } = managerOf(db);
  const known = sources.get(driver);
  if (known !== undefined) return known;
  guard(db);
  const follower = newFollower(managerOf(db));
  const source: AmbientSource = {
    get tx() {
      const em = follower.getContext(false);
      return em.driver === driver ? em : db;
    },
    isTransactionActive: () => follower.getContext(false).driver === driver && keyOf(follower) !== undefined,
    withoutTransaction(work) {
      const left = follower.getContext(false);
      const separate = left.fork();
      const all = new Map(replacements.getStore()).set(left, separate);
      return replacements.run(all, () => work().then((result) => separate.flush().then(() => result)));
    },
  };
  sources.set(driver, source);
  return source;
}

/** @internal */
export const mikroOrmAdapter: FullAdapter = {
  begin,
  guard,
  rootOf,
  keyOf,
  ambientOf,
  flush: (tx: Db) => managerOf(tx).flush(),
  pool: (db: Db) => lowerAdapter(db).pool(lowerClient(db)),
  ownPool: (db: Db) => lowerAdapter(db).ownPool?.(lowerClient(db)),
  driverOf: (db: Db) => lowerAdapter(db).driverOf(lowerClient(db)),
  query: (db: Db, sql, values) => lowerAdapter(db).query(lower(db), sql, values),
  execute: (db: Db, sql) => lowerAdapter(db).execute?.(lower(db), sql) ?? lowerAdapter(db).query(lower(db), sql, []),
  isTransaction: (db: Db) => managerOf(db).getContext(false) === db && lower(db) !== lowerClient(db),
  async join(db: Db, scope) {
    guard(db);
    const adapter = lowerAdapter(db);
    await adapter.join(lowerClient(db), scope);
    // A replica would not have what the transaction wrote.
    for (const replica of managerOf(db).driver.replicas.map(clientOf)) {
      await adapter.join(replica, scope);
      const pool = adapter.pool(replica) ?? adapter.ownPool?.(replica);
      if (pool !== undefined) joinPool(scope, pool);
    }
  },
  own: {
    connectionOf: (tx: Db) => lowerOwn(tx).connectionOf(lower(tx)),
    sqlite: (tx: Db) => lowerOwn(tx).sqlite(lower(tx)),
    beforeCommit: (tx: Db, check) => lowerOwn(tx).beforeCommit(lower(tx), check),
  },
};
