// A Prisma extension can move each query into a batch transaction of its own, as the usual one for row security does.
// The statements of a `tx` then commit one by one.
import { AsyncLocalStorage } from 'node:async_hooks';
import { TrilhaError } from '../foundation/errors.js';
import { type HostFault, reportToAll } from '../health/host-faults.js';
import type { Connection, PrismaEngine, PrismaExtensions } from './database.js';
import { staysInTransaction } from './dialects.js';
import type { Statement } from './statements.js';

const FIX = "use the client without that extension, and call set_config() as the transaction's first statement";
const SPLIT: HostFault = {
  level: 'error',
  name: 'transaction.split',
  message: `a Prisma extension commits each statement of a transaction separately, so a rollback undoes nothing: ${FIX}`,
};
const MAY_SPLIT: HostFault = {
  level: 'warn',
  name: 'transaction.split',
  message: `a Prisma extension seems to begin transactions inside yours, so rows may commit without their message, and a retried effect may write twice: ${FIX}`,
};

/** Whether the statement stayed in its transaction. */
const results = new WeakMap<PrismaExtensions, WeakMap<Statement, boolean>>();
const knownToSplit = new WeakSet<PrismaExtensions>();
const observed = new AsyncLocalStorage<{ engine: PrismaEngine; beganAnother: boolean }>();

/** Judges by the source of the query callbacks, so it misses a transaction that another function begins. */
function mayBeginTransactions(extensions: PrismaExtensions): boolean {
  const callbacks = extensions.getAllQueryCallbacks?.('any model', 'create');
  return Array.isArray(callbacks) && callbacks.some((callback) => String(callback).includes('.$transaction('));
}

function interceptsRawQueries(extensions: PrismaExtensions): boolean {
  const callbacks = extensions.getAllQueryCallbacks?.('$none', '$queryRawUnsafe');
  return !Array.isArray(callbacks) || callbacks.length > 0;
}

/** @internal Call it before `statement` runs. It refuses an inbox's, and reports the others. */
export async function checkExtensions(connection: Connection, statement: Statement): Promise<void> {
  const extensions = connection.extensions as PrismaExtensions;
  const tested = results.get(extensions) ?? new WeakMap<Statement, boolean>();
  results.set(extensions, tested);
  let stays = tested.get(statement);
  if (stays === undefined) {
    stays = await staysInTransaction(connection);
    if (stays && mayBeginTransactions(extensions)) reportToAll(MAY_SPLIT);
    // An extension may act only while a tenant is set, so one message's result says nothing of the next.
    if (!statement.mustRollBack || (stays && !interceptsRawQueries(extensions))) tested.set(statement, stays);
  }
  if (stays) return;
  knownToSplit.add(extensions);
  reportToAll(SPLIT);
  if (statement.mustRollBack)
    throw new TrilhaError({ code: 'NOT_IN_TRANSACTION', kind: 'usage', message: SPLIT.message });
}

/** @internal Call it when `engine` begins a top-level transaction. */
export function noteBegin(engine: PrismaEngine): void {
  const scope = observed.getStore();
  if (scope?.engine === engine) scope.beganAnother = true;
}

/** @internal Warns if `work` begins a transaction. That finds extensions of models, which no raw statement can test. */
export async function warnOfBegins<R>(
  engine: PrismaEngine,
  extensions: PrismaExtensions,
  work: () => R | PromiseLike<R>,
): Promise<R> {
  const scope = { engine, beganAnother: false };
  try {
    return await observed.run(scope, async () => await work());
  } finally {
    if (scope.beganAnother && !knownToSplit.has(extensions)) reportToAll(MAY_SPLIT);
  }
}
