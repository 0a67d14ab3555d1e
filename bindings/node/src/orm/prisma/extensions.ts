// A Prisma extension can move each query into a batch transaction of its own, as the usual one for row security does.
// Inside transaction() those join. Inside Prisma's own transaction, the rows would commit without their message.
import { TrilhaError } from '../../foundation/errors.js';
import { type Connection, type PrismaExtensions, queriesOf } from '../../client/adapters.js';
import { staysInTransaction } from '../../transaction/dialects.js';

const SPLIT =
  "a Prisma extension runs the queries of this transaction in transactions of their own, so a rollback would not undo them: use transaction() in place of Prisma's $transaction()";

const harmless = new WeakSet<PrismaExtensions>();

function interceptsRawQueries(extensions: PrismaExtensions): boolean {
  const callbacks = extensions.getAllQueryCallbacks?.('$none', '$queryRawUnsafe');
  return !Array.isArray(callbacks) || callbacks.length > 0;
}

/** Judges by the source of the query callbacks, so it misses a transaction that another function begins. */
function beginsTransactions(extensions: PrismaExtensions): boolean {
  const callbacks = extensions.getAllQueryCallbacks?.('any model', 'create');
  return Array.isArray(callbacks) && callbacks.some((callback) => String(callback).includes('.$transaction('));
}

/** @internal Call it before a statement in a transaction that the client's other queries do not join. */
export async function refuseSplitting(tx: object, { extensions, dialect }: Connection): Promise<void> {
  if (extensions === undefined || dialect !== 'postgres' || harmless.has(extensions)) return;
  // Two statements of a raw query show what such an extension does now.
  const splits = interceptsRawQueries(extensions)
    ? !(await staysInTransaction(queriesOf(tx)))
    : beginsTransactions(extensions);
  if (splits) throw new TrilhaError({ code: 'NOT_IN_TRANSACTION', kind: 'usage', message: SPLIT });
  // The usual extension acts only while a tenant is set, so one result says nothing of the next.
  if (!beginsTransactions(extensions)) harmless.add(extensions);
}
