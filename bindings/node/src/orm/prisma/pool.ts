// Reaches the Pool of `pg` inside `@prisma/adapter-pg`, to guard its connections and to join it.
import { guardConnection, guardPool } from '../../driver/pg/guard.js';
import { type PgPool, asPool, joinPool } from '../../driver/pg/join.js';
import { type TrilhaError, invalidArgument } from '../../foundation/errors.js';
import { type Scope, findFrame } from '../../transaction/scope.js';
import { type Around, hookOnce, ownerOf, wrapMethod } from '../../transaction/wrap-method.js';
import { type Prisma, type PrismaFactory, type PrismaQueryable, pgFactoryOf } from './objects.js';

const PG_DEFAULT_SIZE = 10;

/** The transactions whose pool is not known yet. */
const hiding = new WeakSet<Scope>();
/** By adapter factory: settles when its class reveals its pool. */
const revealing = new WeakMap<object, Promise<void>>();
/** By adapter factory: settles when it has its guard, or is among the `unguarded`. */
const guarding = new WeakMap<object, Promise<unknown>>();
const unguarded = new WeakSet<object>();
const standIns = new WeakMap<PrismaFactory, PgPool>();

/** Prisma hides its adapter. A second one, which never connects, leads to the class. `step` precedes each call of `method`. */
async function beforeEach(factory: PrismaFactory, method: string, step: (client: object) => void): Promise<void> {
  const unconfigured = Object.create(factory, {
    externalPool: { value: null },
    config: { value: {} },
  }) as PrismaFactory;
  const adapter = await unconfigured.connect();
  await adapter.dispose();
  const adapters = ownerOf(adapter, method);
  const before: Around = (call, _values, self) => (step((self as PrismaQueryable).client), call());
  hookOnce(adapters, () => wrapMethod(adapters, method, before), method);
}

/** @internal A pool that the adapter creates itself is private, so another object has its size. */
export function prismaPoolOf(db: Prisma): PgPool | undefined {
  const [given, factory] = [asPool(db._engineConfig?.adapter?.externalPool), pgFactoryOf(db)];
  if (given !== undefined || factory === undefined) return given;
  return standIns.getOrInsertComputed(factory, () => ({ options: { max: factory.config?.max || PG_DEFAULT_SIZE } }));
}

async function guardRollbacks(factory: PrismaFactory): Promise<void> {
  const config = factory.externalPool?.options ?? factory.config;
  if (config?.query_timeout || config?.connectionString?.includes('query_timeout'))
    await beforeEach(factory, 'executeRaw', guardConnection);
}

/** @internal */
export function guardPrismaPool(db: Prisma): void {
  const factory = pgFactoryOf(db);
  if (factory === undefined) return guardPool(prismaPoolOf(db));
  void guarding.getOrInsertComputed(factory, () => guardRollbacks(factory).catch(() => unguarded.add(factory)));
}

/** @internal Undefined until guardPrismaPool() has failed. */
export function unguardedTimeoutError(db: Prisma): TrilhaError | undefined {
  if (!unguarded.has(pgFactoryOf(db) as object)) return undefined;
  return invalidArgument(
    "Trilha cannot check this Prisma adapter's rollbacks, so after a query_timeout a failed transaction could commit with the next one: set statement_timeout instead",
  );
}

/** The adapter shows its pool when it begins a transaction of Trilha. */
function revealPool(pool: object): void {
  const scope = findFrame(() => true)?.scope;
  if (scope?.state === 'beginning' && hiding.delete(scope)) joinPool(scope, pool);
}

/** @internal Call it after guardPrismaPool(). Prisma 6's Rust engine calls its adapter outside the caller's context. */
export async function joinPrismaPool(scope: Scope, db: Prisma): Promise<void> {
  const factory = pgFactoryOf(db);
  if (factory === undefined) return;
  await guarding.get(factory);
  const refusal = unguardedTimeoutError(db);
  if (refusal !== undefined) throw refusal;
  if (db._engine?.name !== 'ClientEngine') return;
  await revealing.getOrInsertComputed(factory, () => beforeEach(factory, 'startTransaction', revealPool));
  hiding.add(scope);
}
