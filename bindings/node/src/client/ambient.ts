// Finds the ambient transaction of nestjs-cls, typeorm-transactional, MikroORM or Sequelize around the running code, and leaves it.
import { createRequire } from 'node:module';
import { invalidArgument } from '../foundation/errors.js';
import { withHooksAtEnd } from '../orm/typeorm/transactional.js';
import { type Shapes, dataSourceOf, fullAdapterOf, isRunner, isTransaction } from './adapters.js';
import { realConnection } from '../driver/pg/lease.js';
import { frameOn, leaveTransactions } from '../transaction/scope.js';
import { wrapIfPresent } from '../transaction/wrap-method.js';

/** The propagation modes of both libraries that ask for a commit of their own. */
const SEPARATE_MODES: unknown[] = ['REQUIRES_NEW', 'NOT_SUPPORTED'];

interface Source {
  tx?: Shapes;
  manager?: Shapes;
  isTransactionActive?(): boolean;
  withoutTransaction?(work: () => Promise<unknown>): Promise<unknown>;
}

const known = new WeakSet<object>();
const sources = new Set<WeakRef<Source>>();

/** Providers and their getters are foreign code: a mock, a proxy that throws, or the host of an unsupported client. */
function holds(test: () => boolean): boolean {
  try {
    return test() === true;
  } catch {
    return false;
  }
}

/** A TransactionHost, or a DataSource whose `manager` typeorm-transactional has turned into a getter. */
function isSource(value: object): boolean {
  if (isRunner(value)) return 'isTransactionActive' in value;
  return 'createQueryRunner' in value && Object.getOwnPropertyDescriptor(value, 'manager')?.get !== undefined;
}

/** @internal Remembers `value` if it tells the ambient transaction. */
export function noteAmbientSource(value: unknown): void {
  if (typeof value !== 'object' || value === null) return;
  let source: object | undefined;
  if (!holds(() => (source = isSource(value) ? value : fullAdapterOf(value)?.ambientOf?.(value)) !== undefined)) return;
  if (source === undefined || known.has(source)) return;
  known.add(source);
  sources.add(new WeakRef(source));
  keepSeparateModes(source);
}

/** A method that asks its library for a separate commit leaves Trilha's transaction too. */
function keepSeparateModes(source: Source): void {
  const leave = (call: () => unknown): unknown => leaveTransactions(call, rootOf(clientOf(source)));
  wrapIfPresent(source, 'withTransaction', (call, [mode]) => (SEPARATE_MODES.includes(mode) ? leave(call) : call()));
  wrapIfPresent(source, 'withoutTransaction', (call) => (isActive(source) ? leave(call) : call()));
  if (!('createQueryRunner' in source)) return;
  wrapIfPresent(source, 'transaction', (call, values) => {
    const frame = frameOn(rootOf(clientOf(source)));
    // This name is in the callback that typeorm-transactional passes.
    if (frame === undefined || !String(values.at(-1)).includes('setEntityManagerByDataSourceName')) return call();
    // It begins a second transaction only for such a mode.
    if (isActive(source)) return leave(call);
    return frame.inWork && frame.scope.state === 'open' ? withHooksAtEnd(frame, call) : call();
  });
}

function findSource(test: (source: Source) => boolean): Source | undefined {
  for (const reference of sources) {
    const source = reference.deref();
    if (source === undefined) sources.delete(reference);
    else if (holds(() => test(source))) return source;
  }
  return undefined;
}

const clientOf = (source: Source): Shapes => (source.tx ?? source.manager) as Shapes;
const isActive = (source: Source): boolean => source.isTransactionActive?.() ?? isTransaction(clientOf(source));
/** @internal The same for an ORM's client and its transactions. */
export const rootOf = (db: Shapes): unknown =>
  fullAdapterOf(db)?.rootOf(db) ?? dataSourceOf(db)?.driver ?? db._engine ?? db.dialect ?? db.raw ?? realConnection(db);

/** @internal */
export function inAmbientTransaction(): boolean {
  return findSource(isActive) !== undefined;
}

/** @internal The open ambient transaction on the client with this root, or on any client. */
export function ambientTransaction(root?: unknown): object | undefined {
  const source = findSource((each) => isActive(each) && (root ?? rootOf(clientOf(each))) === rootOf(clientOf(each)));
  return source && clientOf(source);
}

function withoutAmbient(source: Source, work: () => Promise<unknown>): Promise<unknown> {
  if (source.withoutTransaction) return source.withoutTransaction(work);
  const connectionName = Reflect.get(source, '@transactional/data-source') as string | undefined;
  let library: { runInTransaction(work: unknown, options: object): Promise<unknown> } | undefined;
  const isShared = holds(() => {
    const loaded = createRequire(__filename)('typeorm-transactional');
    library = loaded;
    return loaded.getDataSourceByName(connectionName) === dataSourceOf(clientOf(source));
  });
  if (isShared && library) return library.runInTransaction(work, { connectionName, propagation: 'NOT_SUPPORTED' });
  const message =
    'allowSeparateCommit() cannot leave this transaction, because typeorm-transactional is bundled: keep that package external, or use its Propagation.REQUIRES_NEW';
  return Promise.reject(invalidArgument(message));
}

/**
 * Runs `work` outside the open transaction, so that its writes commit by themselves and survive a rollback. Use it for a
 * record of each attempt, or for a batcher that writes for several requests.
 *
 * Such a write needs a second connection. On SQLite and on a single `pg` Client it waits for the transaction's end, and
 * fails with TRANSACTION_DEADLOCK if that takes over 2 s, as when the transaction awaits it.
 */
export function allowSeparateCommit<R>(work: () => R | PromiseLike<R>): Promise<R> {
  const source = findSource(isActive);
  if (source !== undefined) return withoutAmbient(source, () => allowSeparateCommit(work)) as Promise<R>;
  return leaveTransactions(async () => await work());
}
