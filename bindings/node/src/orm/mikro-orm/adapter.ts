// The adapter of MikroORM. Its statements pass through Knex, or since version 7 through Kysely, whose adapters join them.
// This file looks after its unit of work, and after the EntityManager that the global one stands for.
import { AsyncLocalStorage } from 'node:async_hooks';
import { TrilhaError, invalidArgument } from '../../foundation/errors.js';
import { queriesThrough } from '../../transaction/connection.js';
import { partsAround } from '../../transaction/guest.js';
import { requireLevel } from '../../transaction/isolation.js';
import { inSavepoint } from '../../transaction/nested.js';
import type { BeginOptions, Work } from '../../transaction/options.js';
import { type Scope, currentContext, frameOn, leaveTransactions, workingScope } from '../../transaction/scope.js';
import { hookOnce, observeCalls, ownerOf, wrapMethod } from '../../transaction/wrap-method.js';
import { type Adapter, type AmbientSource, connectionThrough } from '../adapter.js';
import { type LeasingAdapter, leasingAdapter } from '../leasing.js';
import {
  type Changes,
  type Entities,
  countFlushes,
  markStale,
  refuseEntitiesOf,
  refuseStale,
  sharedEntityError,
  takePending,
  watchEntities,
} from './entities.js';
import { refuseDroppingOrm } from './schema.js';

interface Connection {
  getKnex?(): object;
  getClient?(): object;
}

interface Manager extends Entities {
  global: boolean;
  driver: { replicas: Connection[] };
  getConnection(type: 'write'): Connection;
  getContext(validate: false): Manager;
  getTransactionContext(): object | undefined;
  setTransactionContext(context: object): void;
  fork(options?: object): Manager;
  flush(): Promise<void>;
  transactional(work: Work, options: object): Promise<unknown>;
}

interface Options {
  propagation?: unknown;
  isolationLevel?: string;
}

/** A savepoint of em.begin(). */
interface Begun {
  scope: Scope;
  outer: object;
  changes: Changes;
}

/** MikroORM itself, or an EntityManager. */
type Db = Manager | { em: Manager };

/** The propagation modes that ask for a commit of their own. */
const SEPARATE_MODES: unknown[] = ['requires_new', 'not_supported'];

const sources = new WeakMap<object, AmbientSource>();
/** The forks that transaction() was called with, each with an EntityManager that follows the context. */
const followers = new WeakMap<Manager, Manager>();
/** The fork that a transaction was begun on, by its scope, or by its part if it is nested. */
const begunOn = new WeakMap<object, Manager>();
const begunByHand = new WeakMap<Manager, Begun[]>();
/** For the EntityManager of a transaction that has ended: makes the one that its late work gets. */
const successors = new WeakMap<Manager, () => Manager>();
/** Inside allowSeparateCommit(): what takes the place of the transactions' EntityManagers. */
const replacements = new AsyncLocalStorage<ReadonlyMap<Manager, Manager>>();

/** Knex and Kysely are loaded through the list of adapters, so that only the one in use is. */
let findAdapter: (db: object) => Adapter | undefined;

const managerOf = (db: Db): Manager => ('fork' in db ? db : db.em);
const clientOf = (connection: Connection): object =>
  (connection.getKnex ?? connection.getClient)?.call(connection) ?? {};
/** The client of Knex or Kysely. */
const lowerClient = (db: Db): object => clientOf(managerOf(db).getConnection('write'));
const lowerAdapter = (db: Db): LeasingAdapter => findAdapter(lowerClient(db)) as LeasingAdapter;
/** The transaction of Knex or Kysely that a call of `db` would use, or else their client. */
const lower = (db: Db): object => managerOf(db).getTransactionContext() ?? lowerClient(db);
const rootOf = (db: Db): object => lowerAdapter(db).rootOf(lowerClient(db));
const keyOf = (db: Db): object | undefined => lowerAdapter(db).keyOf(lower(db));

/** The open transaction whose work is calling `em`. Its class also serves MongoDB. */
function scopeAround(em: Manager): Scope | undefined {
  const scope = currentContext() !== undefined && findAdapter(em) === adapter ? workingScope(rootOf(em)) : undefined;
  return scope?.savepoints && scope;
}

/** A nested transaction shares the outer one's entities, and its rollback does not restore them. */
function doomIfChanged(scope: Scope, changes: Changes, cause?: unknown): void {
  if (changes.all().length === 0) return;
  const message =
    'a nested transaction failed after it had changed an entity of the outer one, whose flush would store that change: let the error end the outer transaction, or load the entity inside the nested one';
  scope.doom ??= new TrilhaError({ code: 'TRANSACTION_DOOMED', kind: 'conflict', message }, { cause });
}

/** MikroORM ignores the level of a savepoint. */
async function prepareSavepoint(scope: Scope, outer: Manager, { isolationLevel }: Options): Promise<void> {
  if (isolationLevel) await requireLevel(scope, connectionThrough(adapter, outer), isolationLevel);
  countFlushes(outer);
  await outer.flush();
}

function nest(scope: Scope, outer: Manager, options: Options, begin: () => unknown): Promise<unknown> {
  const work = async (): Promise<unknown> => {
    const changes = watchEntities(outer);
    try {
      return await begin();
    } catch (cause) {
      doomIfChanged(scope, changes, cause);
      throw cause;
    }
  };
  return inSavepoint(scope, work, { flush: () => prepareSavepoint(scope, outer, options) });
}

/** Gives `work` an EntityManager that takes the place of `left`, and flushes it. */
function separately(left: Manager, work: (em: Manager) => Promise<unknown>): Promise<unknown> {
  const separate = left.fork({ cloneEventManager: true, disableContextResolution: true });
  refuseEntitiesOf(left, separate);
  const all = new Map(replacements.getStore()).set(left, separate);
  return replacements.run(all, () => work(separate).then((result) => separate.flush().then(() => result)));
}

/** MikroORM would give the work the open transaction's entities, and commit their changes with it. */
function transactSeparately(left: Manager, work: Work, options: Options): Promise<unknown> {
  const changes = watchEntities(left);
  const checked: Work = async (tx) => {
    const result = await work(tx);
    const [changed] = changes.ofProperties();
    if (changed !== undefined) throw sharedEntityError(changed);
    return result;
  };
  return leaveTransactions(() => separately(left, (em) => em.transactional(checked, options)), rootOf(left));
}

async function aroundTransactional(em: Manager, work: Work, options: Options, begin: () => unknown): Promise<unknown> {
  const [scope, context] = [scopeAround(em), em.getContext(false)];
  refuseStale(context);
  if (scope === undefined) return await begin();
  const { propagation = 'nested' } = options;
  const isOpen = context.getTransactionContext() !== undefined;
  if (SEPARATE_MODES.includes(propagation))
    return await (isOpen ? transactSeparately(context, work, options) : leaveTransactions(begin, rootOf(em)));
  if (!isOpen) return await inSavepoint(scope, async () => await begin(), { ofOrm: true });
  return await (propagation === 'nested' ? nest(scope, context, options, begin) : begin());
}

/** On the transaction's EntityManager, begin() would replace the transaction, and commit() would forget it. */
function nestByHand(managers: object): void {
  wrapMethod(managers, 'begin', async (call, [options = {}], self) => {
    const em = (self as Manager).getContext(false);
    const [scope, outer] = [scopeAround(em), em.getTransactionContext()];
    if (scope === undefined || outer === undefined) return await call();
    await prepareSavepoint(scope, em, options as Options);
    await call([{ ...(options as Options), ctx: outer }]);
    begunByHand.getOrInsert(em, []).push({ scope, outer, changes: watchEntities(em) });
    return undefined;
  });
  for (const name of ['commit', 'rollback'])
    wrapMethod(managers, name, async (call, _values, self) => {
      const em = (self as Manager).getContext(false);
      const begun = begunByHand.get(em)?.at(-1);
      if (begun === undefined) return await call();
      if (name === 'rollback') {
        doomIfChanged(begun.scope, begun.changes);
        begun.changes.dropNew();
      }
      await call();
      begunByHand.get(em)?.pop();
      return em.setTransactionContext(begun.outer);
    });
}

/** In a transaction, @CreateRequestContext() and @EnsureRequestContext() make the global EntityManager stand for a fork. */
function flushRequestContexts(follower: Manager): void {
  const [contexts] = observeCalls(AsyncLocalStorage.prototype, 'getStore', () => follower.getContext(false));
  if (contexts === undefined) return;
  hookOnce(contexts.self, () => {
    wrapMethod(contexts.self, 'run', (call, values) => {
      const [context, next] = values as [{ em?: Manager } | undefined, () => unknown];
      const em = context?.em;
      // The fork of a transaction does not follow the context.
      if (em === undefined || scopeAround(em) === undefined || em.getContext(false) === em) return call();
      const flushing = (): unknown => {
        const result = next();
        const flushed = async (value: unknown): Promise<unknown> => (scopeAround(em) && (await em.flush()), value);
        return result instanceof Promise ? result.then(flushed) : result;
      };
      return call([context, flushing]);
    });
  });
}

/** A fork as the client stands for the transaction's EntityManager inside its work, as the global one does. */
function contextOf(em: Manager, resolve: () => Manager): Manager {
  const follower = followers.get(em);
  const frame = follower && frameOn(rootOf(em));
  const transactions = frame?.inWork ? [frame.scope, ...(frame.parts ?? [])] : [];
  if (transactions.some((each) => begunOn.get(each) === em)) return (follower as Manager).getContext(false);
  const resolved = resolve();
  if (resolved === em) return em;
  return replacements.getStore()?.get(resolved) ?? successors.get(resolved)?.() ?? resolved;
}

function guard(db: Db): void {
  lowerAdapter(db).guard(lowerClient(db));
  const managers = ownerOf(managerOf(db), 'getContext') as object;
  hookOnce(managers, () => {
    flushRequestContexts(newFollower(managerOf(db)));
    nestByHand(managers);
    wrapMethod(managers, 'getContext', (call, _values, em) => contextOf(em as Manager, call as () => Manager));
    wrapMethod(
      managers,
      'flush',
      async (call, _values, em) => (refuseStale((em as Manager).getContext(false)), await call()),
    );
    wrapMethod(managers, 'transactional', (call, [work, options = {}], em) =>
      aroundTransactional(em as Manager, work as Work, options as Options, call),
    );
  });
}

const newFollower = (em: Manager): Manager => em.fork({ useContext: true, disableContextResolution: true });

/** Without `fresh`, the work also has the entities of its request, as with transactional(). */
async function begin(db: Db, work: Work, { isolationLevel, fresh }: BeginOptions): Promise<unknown> {
  const given = managerOf(db);
  const scope = frameOn(rootOf(db))?.scope;
  const context = given.getContext(false);
  const isOutermost = scope?.state === 'beginning';
  if (scope === undefined || (!isOutermost && context.getTransactionContext() !== undefined))
    return await context.transactional(work, {});
  if (!given.global && !followers.has(given)) followers.set(given, newFollower(given));
  const parent = fresh || context.global ? context.fork() : context;
  const changes = watchEntities(parent);
  let committed: (() => void) | undefined;
  const inContext: Work = (tx) => {
    const em = tx as Manager;
    if (em.getTransactionContext() === undefined)
      throw invalidArgument('this EntityManager has disableTransactions, so a message could not commit with its rows');
    if (!given.global) begunOn.set(partsAround(scope).at(-1) ?? scope, given);
    countFlushes(em);
    committed = takePending(parent, em);
    let successor: Manager | undefined;
    scope.atEnd(() => successors.set(em, () => (successor ??= parent.fork({ disableContextResolution: true }))));
    return work(tx);
  };
  try {
    const result = await parent.transactional(inContext, isolationLevel ? { isolationLevel } : {});
    committed?.();
    return result;
  } catch (error) {
    if (committed !== undefined) markStale(parent, changes);
    throw error;
  }
}

function sourceOf(db: Db): AmbientSource {
  const { driver } = managerOf(db);
  guard(db);
  const follower = newFollower(managerOf(db));
  return {
    get tx() {
      const em = follower.getContext(false);
      return em.driver === driver ? em : db;
    },
    isTransactionActive: () => follower.getContext(false).driver === driver && keyOf(follower) !== undefined,
    withoutTransaction: (work) => separately(follower.getContext(false), () => work()),
  };
}

const adapter: Adapter = leasingAdapter({
  begin,
  guard,
  rootOf,
  keyOf,
  ambientOf: (db: Db) => sources.getOrInsertComputed(managerOf(db).driver, () => sourceOf(db)),
  flush: (tx: Db) => managerOf(tx).flush(),
  pool: (db: Db) => lowerAdapter(db).pool?.(lowerClient(db)),
  driverOf: (db: Db) => lowerAdapter(db).driverOf(lowerClient(db)),
  query: (db: Db, sql, values) => lowerAdapter(db).query(lower(db), sql, values),
  execute: (db: Db, sql) => queriesThrough(lowerAdapter(db), lower(db)).execute(sql),
  isTransaction: (db: Db) => managerOf(db).getContext(false) === db && lower(db) !== lowerClient(db),
  async lendTo(scope, db: Db) {
    guard(db);
    // A replica would not have what the transaction wrote.
    for (const client of [lowerClient(db), ...managerOf(db).driver.replicas.map(clientOf)])
      await lowerAdapter(db).join?.(scope, client, {});
  },
  connectionOf: (tx: Db) => lowerAdapter(tx).connectionOf(lower(tx)),
  sqliteDriver: (tx: Db) => lowerAdapter(tx).sqliteDriver(lower(tx)),
  beforeCommit: (tx: Db, check) => lowerAdapter(tx).beforeCommit(lower(tx), check),
  checkSchemaTools: (db, schemas) => refuseDroppingOrm(db, adapter.driverOf(db) === 'sqlite', schemas),
});

/** @internal */
export function mikroOrmAdapter(find: typeof findAdapter): Adapter {
  findAdapter = find;
  return adapter;
}
