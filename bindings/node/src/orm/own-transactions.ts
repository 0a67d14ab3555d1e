// Gives the callback of an ORM's own transaction an asynchronous context, as the work of transaction() has.
//
// Inside a transaction(), what the callback runs on the client is then undone with its savepoint. Outside one, that is
// needed only on SQLite with one connection, where other requests' writes would join it and vanish in its rollback.
import { rootOf } from '../client/ambient.js';
import {
  type Shapes,
  type TransactionRunner,
  type Work,
  dataSourceOf,
  isTransaction,
  libraryOf,
  sharesConnection,
} from '../client/adapters.js';
import { inSavepoint } from '../transaction/nested.js';
import { frameOn } from '../transaction/scope.js';
import { nest } from './typeorm/shared-runner.js';
import { hookOnce, missingMember, wrapToJoin } from '../transaction/wrap-method.js';

/** @internal Runs a transaction() that is nested in none. */
export type RunOutermost = (runner: TransactionRunner, work: Work) => Promise<unknown>;

/** Calls the ORM's method with this callback. */
type Begin = (work: Work) => unknown;

/** By TypeORM's driver or Prisma's engine, for the clients whose own transactions run one at a time. */
const serialisers = new WeakMap<object, RunOutermost>();

async function asTransaction(run: RunOutermost, client: object, work: Work, begin: Begin): Promise<unknown> {
  const runner = {
    tx: client,
    withTransaction: async (inside: () => Promise<unknown>) => await begin((tx) => ((runner.tx = tx), inside())),
  };
  // In an object, the result stays as the ORM would return it.
  const boxed = await run(runner, async (tx) => ({ result: await work(tx) }));
  return (boxed as { result: unknown }).result;
}

/** The wrappers are on classes, so they pass the calls of all other clients through. */
function around(root: object, client: object, work: Work | undefined, begin: Begin): unknown {
  const [frame, run] = [frameOn(root), serialisers.get(root)];
  if (frame === undefined && run !== undefined && work !== undefined) return asTransaction(run, client, work, begin);
  const joins = frame?.inWork && frame.scope.state === 'open' && frame.scope.savepoints?.channel.synchronous !== true;
  if (!joins || frame.scope.savepoints === undefined) return begin(work as Work);
  return inSavepoint(frame.scope, async () => await begin(work as Work), { ofOrm: true });
}

/** @internal For a library that gives each transaction a connection of its own. `begin` calls its method. */
export function aroundOwnTransaction(root: object, begin: () => unknown): unknown {
  return around(root, root, undefined, begin);
}

/** TypeORM refuses a repository's pessimistic lock, since its new query runner knows of no transaction. */
function allowJoinedLocks(builders: object): void {
  wrapToJoin(builders, 'executeEntitiesAndRawResults', (call, values, builder: Shapes) => {
    const [runner] = values as [Shapes];
    if (builder.queryRunner || runner.isTransactionActive) return call();
    const frame = frameOn(dataSourceOf(builder)?.driver);
    const isLocking = (builder as { expressionMap?: { lockMode?: string } }).expressionMap?.lockMode !== undefined;
    if (!isLocking || !frame?.inWork || frame.scope.state !== 'open' || !frame.scope.savepoints) return call();
    runner.isTransactionActive = true; // only for the check, which precedes the first await
    try {
      return call();
    } finally {
      runner.isTransactionActive = false;
    }
  });
}

function wrapTypeOrm(source: Shapes & { createEntityManager?(): object }): void {
  // typeorm-transactional hides the DataSource's own manager.
  const managers = Object.getPrototypeOf(source.createEntityManager?.() ?? {}) as object;
  if (managers === Object.prototype) throw missingMember('createEntityManager()', true);
  hookOnce(managers, () => {
    allowJoinedLocks(Object.getPrototypeOf((source.createQueryBuilder as () => object)()) as object);
    wrapToJoin(managers, 'transaction', (call, values, manager: Shapes) => {
      if (manager.queryRunner)
        return manager.queryRunner.isTransactionActive ? nest(manager.queryRunner, call) : call();
      const work = values.find((each) => typeof each === 'function') as Work | undefined;
      const begin: Begin = (other) => call(values.map((each) => (each === work ? other : each)));
      return around(dataSourceOf(manager)?.driver as object, manager, work, begin);
    });
  });
}

function wrapPrisma(db: object): void {
  // The client is a proxy that hides its classes, such as the base of a PrismaService.
  let clients = (Reflect.get(db, '_originalClient') ?? db) as object | null;
  while (clients && !Object.hasOwn(clients, '_transactionWithCallback')) clients = Object.getPrototypeOf(clients);
  hookOnce(clients, () => {
    wrapToJoin(clients, '_transactionWithCallback', (call, [given], client: Shapes) => {
      if (client.$connect === undefined) return call();
      const begin: Begin = (callback) => call([{ ...(given as object), callback }]);
      return around(client._engine as object, client, (given as { callback: Work }).callback, begin);
    });
  });
}

/** @internal `db` is a client, or a transaction of TypeORM or Prisma. */
export function wrapOwnTransactions(db: Shapes, run: RunOutermost): void {
  const [library, source] = [libraryOf(db), dataSourceOf(db)];
  const root = source?.driver ?? db._engine;
  if (root !== undefined)
    hookOnce(root, () => {
      if (sharesConnection(db)) serialisers.set(root, run);
      if (source !== undefined) wrapTypeOrm(source);
      else wrapPrisma(db);
    });
  const owner = library === 'prisma 8' ? db : library === 'drizzle' ? db.session : undefined;
  if (owner === undefined || isTransaction(db)) return;
  hookOnce(owner, () =>
    wrapToJoin(owner, 'transaction', (call, [work]) => around(rootOf(db) as object, db, work as Work, () => call())),
  );
}
