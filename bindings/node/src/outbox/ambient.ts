// Notices work that is meant for an ambient transaction, that of nestjs-cls or typeorm-transactional, and runs outside it.
import { type HostFault, reportToAll } from '../health/host-faults.js';
import { type Shapes, dataSourceOf, isRunner, isTransaction } from './database.js';

/** @internal */
export const PASS_RUNNER =
  'pass the TransactionHost of nestjs-cls in place of the client, or for typeorm-transactional { get tx() { return dataSource.manager; }, withTransaction: runInTransaction }';

const NOT_JOINED: HostFault = {
  level: 'error',
  name: 'transaction.not_joined',
  message: `a second transaction was begun inside an ambient one. It commits even if that one rolls back, and can exhaust the pool: ${PASS_RUNNER}`,
};
const NOT_AMBIENT: HostFault = {
  level: 'warn',
  name: 'transaction.not_ambient',
  message: `repositories and @Transactional() methods do not take part in a transaction that Trilha begins on their client, so their writes can outlive its rollback: ${PASS_RUNNER}`,
};

interface Source {
  tx?: Shapes;
  manager?: Shapes;
  isTransactionActive?(): boolean;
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
  if (typeof value !== 'object' || value === null || known.has(value) || !holds(() => isSource(value))) return;
  known.add(value);
  sources.add(new WeakRef(value));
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
export const rootOf = (db: Shapes): unknown => dataSourceOf(db)?.driver ?? db._engine ?? db.dialect ?? db.raw ?? db;

/** @internal */
export function inAmbientTransaction(): boolean {
  return findSource(isActive) !== undefined;
}

/** @internal The open ambient transaction on the client `db`. */
export function ambientTransactionOn(db: Shapes): object | undefined {
  const source = findSource((each) => isActive(each) && rootOf(clientOf(each)) === rootOf(db));
  return source && clientOf(source);
}

/** @internal Call it before a transaction begins on the client itself. Joining instead would change what released programs commit. */
export function reportBypassedRunner(db: Shapes): void {
  noteAmbientSource(dataSourceOf(db));
  const source = findSource((each) => rootOf(clientOf(each)) === rootOf(db));
  if (source !== undefined) reportToAll(holds(() => isActive(source)) ? NOT_JOINED : NOT_AMBIENT);
}
