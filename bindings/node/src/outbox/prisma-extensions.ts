// A Prisma extension can move each query into a batch transaction of its own, as the usual one for row security does.
// The statements of a `tx` then commit one by one. Each outbox and inbox tests an extended client once.
import { TrilhaError } from '../errors.js';
import { type HostFault, reportToAll } from '../host-faults.js';
import type { Connection, PrismaExtensions } from './database.js';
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
  message: `a Prisma query extension calls $transaction(), so rows may commit without their message: ${FIX}`,
};

/** Whether the statement stayed in its transaction. */
const results = new WeakMap<PrismaExtensions, WeakMap<Statement, boolean>>();

/** Judges by the source of the query callbacks, so it misses a transaction that another function begins. */
function mayBeginTransactions(extensions: PrismaExtensions): boolean {
  const callbacks = extensions.getAllQueryCallbacks?.('any model', 'create');
  return Array.isArray(callbacks) && callbacks.some((callback) => String(callback).includes('.$transaction('));
}

/** @internal Call it before `statement` runs. It refuses an inbox's, and reports the others. */
export async function checkExtensions(connection: Connection, statement: Statement): Promise<void> {
  const extensions = connection.extensions as PrismaExtensions;
  const tested = results.get(extensions) ?? new WeakMap<Statement, boolean>();
  results.set(extensions, tested);
  let stays = tested.get(statement);
  if (stays === undefined) {
    stays = await staysInTransaction(connection);
    // It may act only on models, or only while a tenant is set. Then an inbox tests it for every message.
    const suspect = mayBeginTransactions(extensions);
    if (stays && suspect) reportToAll(MAY_SPLIT);
    if (!statement.mustRollBack || (stays && !suspect)) tested.set(statement, stays);
  }
  if (stays) return;
  reportToAll(SPLIT);
  if (statement.mustRollBack)
    throw new TrilhaError({ code: 'NOT_IN_TRANSACTION', kind: 'usage', message: SPLIT.message });
}

/** @internal An extension may act only on some calls, so a failed effect's retry must not trust the first test. */
export function checkExtensionsAgain({ extensions }: Connection, statement: Statement): void {
  if (extensions !== undefined) results.get(extensions)?.delete(statement);
}
