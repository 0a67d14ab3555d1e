// A Prisma extension can move each query into a batch transaction of its own, as the usual one for row security does.
// Inside transaction() those join. Inside Prisma's own transaction, the rows would commit without their message.
import { TrilhaError } from '../../foundation/errors.js';
import { type Querier, queriesThrough } from '../../transaction/connection.js';
import { staysInTransaction } from '../../transaction/dialects.js';
import { type Prisma, type PrismaExtensions, extensionsOf } from './objects.js';

const SPLIT =
  "a Prisma extension runs the queries of this transaction in transactions of their own, so a rollback would not undo them: use transaction() in place of Prisma's $transaction()";

const EXTENDED: Querier = { query: (tx: Prisma, sql, values) => tx.$queryRawUnsafe(sql, ...values) };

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

async function refuseIfSplit(tx: Prisma, extensions: PrismaExtensions): Promise<void> {
  // Two statements of a raw query show what such an extension does now.
  const splits = interceptsRawQueries(extensions)
    ? !(await staysInTransaction(queriesThrough(EXTENDED, tx)))
    : beginsTransactions(extensions);
  if (splits) throw new TrilhaError({ code: 'NOT_IN_TRANSACTION', kind: 'usage', message: SPLIT });
  // The usual extension acts only while a tenant is set, so one result says nothing of the next.
  if (!beginsTransactions(extensions)) harmless.add(extensions);
}

/** @internal Call it on PostgreSQL, before a statement in a transaction that the client's other queries do not join. */
export function refuseSplitting(tx: Prisma): Promise<void> | undefined {
  const extensions = extensionsOf(tx);
  return extensions === undefined || harmless.has(extensions) ? undefined : refuseIfSplit(tx, extensions);
}

/** @internal An extension could move Trilha's statements into transactions of their own. */
export const withoutExtensions = (db: Prisma): Prisma =>
  extensionsOf(db) && db._appliedParent ? withoutExtensions(db._appliedParent) : db;
