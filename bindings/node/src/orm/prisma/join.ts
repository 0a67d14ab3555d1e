// Makes a PrismaClient join the transaction around its caller. Prisma has no hook for that, so private methods are wrapped.
import { type Shapes, dialectOf } from '../../client/adapters.js';
import { type PrismaFactory, adapterClassWith } from '../../driver/pg/guard.js';
import { type PgPool, joinPool } from '../../driver/pg/join.js';
import { type Scope, currentContext, findFrame } from '../../transaction/scope.js';
import { hookOnce, missingMember } from '../../transaction/wrap-method.js';

interface Loader {
  options: object;
  request(request: object): unknown;
}

/** The transactions whose pool is not known yet. */
const hiding = new WeakSet<Scope>();
const hooked = new WeakSet<object>();
/** By adapter factory: settles when its class reveals its pool. */
const revealing = new WeakMap<object, Promise<void>>();

/** Prisma sends all batches of one tick in the context of the first, so each context gets a loader of its own. */
function separateBatches(loader: Loader): void {
  const loaders = new WeakMap<object, Loader>();
  const { request } = loader;
  loader.request = (given) => {
    const context = currentContext();
    if (context === undefined) return request.call(loader, given);
    if (!loaders.has(context)) loaders.set(context, Reflect.construct(loader.constructor, [loader.options]) as Loader);
    return request.call(loaders.get(context), given);
  };
}

/** The adapter that has the pool is private. It shows itself when it begins a transaction of Trilha. */
async function revealPools(factory: PrismaFactory): Promise<void> {
  const adapters = await adapterClassWith(factory, 'startTransaction');
  if (hooked.has(adapters)) return;
  hooked.add(adapters);
  const { startTransaction } = adapters;
  adapters.startTransaction = function (...values) {
    const scope = findFrame(() => true)?.scope;
    if (scope?.state === 'beginning' && hiding.delete(scope)) joinPool(scope, this.client as PgPool);
    return startTransaction.apply(this, values);
  };
}

/** @internal Call it before any query of the client joins. */
export function keepContexts(db: Shapes): void {
  const loader = (db._requestHandler as { dataloader?: Loader } | undefined)?.dataloader;
  if (typeof loader?.request !== 'function') throw missingMember('dataloader', true);
  hookOnce(loader, () => separateBatches(loader));
}

/** @internal Prisma 6's Rust engine calls its adapter outside the caller's context. */
export async function joinPrismaPool(scope: Scope, db: Shapes): Promise<void> {
  if (scope.joins && db._engine === undefined && dialectOf(db) === 'postgres') throw missingMember('_engine', true);
  const factory = db._engineConfig?.adapter as PrismaFactory | undefined;
  if (factory?.adapterName !== '@prisma/adapter-pg' || db._engine?.name !== 'ClientEngine') return;
  if (!revealing.has(factory)) revealing.set(factory, revealPools(factory));
  await revealing.get(factory);
  hiding.add(scope);
}
