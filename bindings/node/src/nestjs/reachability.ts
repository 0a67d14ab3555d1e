// Finds out at the start whether the application's database clients can write to its outbox.
import type { Session } from '../session/session.js';
import { sqliteFileOf } from '../foundation/sqlite-lock.js';
import { type Shapes, dialectOf, fullAdapterOf, queriesOf } from '../client/adapters.js';
import { guardClient } from '../client/foreign-transactions.js';
import { fileOf, keepDurable } from '../driver/sqlite/transaction.js';

const HAS_OUTBOX = `SELECT 'yes' AS found FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace
  WHERE n.nspname = $1::text AND p.proname = 'outbox_enqueue'`;

/** @internal Stricter than for a transaction, since `value` is any provider: a repository, a mock, or a proxy that throws. */
export function isClient(value: unknown): value is object {
  try {
    const db = value as Shapes & { isInitialized?: unknown; $client?: unknown };
    const full = fullAdapterOf(db);
    if (full !== undefined) return !full.isTransaction(db) && /postgres|sqlite/.test(full.driverOf(db));
    const kind = db._activeProvider ?? (db.isInitialized === true ? db.options?.type : undefined);
    if (typeof kind === 'string') return /postgres|sqlite/.test(kind);
    const isPool = typeof db.totalCount === 'number' && typeof db.connect === 'function';
    const isDrizzle = typeof db.session === 'object' && db.$client !== undefined;
    return isPool || isDrizzle || (typeof db.raw?.sql === 'function' && typeof db.orm === 'object');
  } catch {
    return false;
  }
}

/** Returns where the client writes instead, or undefined if it reaches the outbox. One on SQLite is then protected. */
async function elsewhere(db: object, outboxFile: string | undefined, schema: string): Promise<string | undefined> {
  if (dialectOf(db) === 'sqlite') {
    const file = await fileOf(db);
    if (file !== outboxFile) return file || 'a database in memory';
    guardClient(db);
    await keepDurable(db);
    return undefined;
  }
  if (outboxFile !== undefined) return 'PostgreSQL';
  return (await queriesOf(db).query(HAS_OUTBOX, [schema])).length > 0 ? undefined : 'a database without that outbox';
}

/** @internal */
export function warnOfOtherDatabase(session: Session, schema: string, file: string | undefined, other: string): void {
  session.warnOnce(
    'outbox.database_differs',
    `the outbox ${schema} is in ${file ?? 'PostgreSQL'}, but the application's transactions write to ${other}: ` +
      "make the application's database the bus's store, the url of OutboxModule, or the outboxUrl of testBusOptions()",
  );
}

/** @internal Only a warning: the client that enqueues may be no provider. */
export async function warnIfUnreachable(
  session: Session,
  url: string,
  schema: string,
  providers: unknown[],
): Promise<void> {
  const file = sqliteFileOf(url);
  const clients = [...new Set(providers)].filter(isClient);
  const others = await Promise.all(clients.map((db) => elsewhere(db, file, schema).catch(() => undefined)));
  if (others.length > 0 && !others.includes(undefined))
    warnOfOtherDatabase(session, schema, file, [...new Set(others)].join(' and '));
}
