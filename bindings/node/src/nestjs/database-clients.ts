// Checks the application's database clients at the start: they must reach its outbox, and their schema tools must spare it.
import type { ModulesContainer } from '@nestjs/core';
import { findAdapter } from '../client/adapters.js';
import { unlessItThrows } from '../client/ambient.js';
import { adapterOf, dialectOf, queriesOf, sqliteOf } from '../client/database.js';
import { guardClient } from '../client/run-statement.js';
import { sqliteFileOf } from '../foundation/sqlite-lock.js';
import type { Session } from '../session/session.js';
import { providersOf } from './discovery.js';

const HAS_OUTBOX = `SELECT 'yes' AS found FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace
  WHERE n.nspname = $1::text AND p.proname = 'outbox_enqueue'`;

/** Stricter than for a transaction, since `db` is any provider: a repository, a mock, or a proxy that throws. */
function isClient(db: object): boolean {
  const adapter = findAdapter(db);
  if (adapter === undefined || adapter.isTransaction(db) || !(adapter.isClient?.(db) ?? !adapter.isDriver))
    return false;
  const driver = adapter.driverOf(db);
  return typeof driver === 'string' && /postgres|sqlite/.test(driver);
}

/** @internal Call it once all providers exist. */
export function clientsOf(modules: ModulesContainer): object[] {
  const instances = new Set(providersOf(modules).map(({ instance }) => instance as object));
  return [...instances].filter((each) => unlessItThrows(() => isClient(each)));
}

/** @internal Throws if a client's schema tools would drop Trilha's tables in the database at `url`. */
export function checkSchemaTools(modules: ModulesContainer, session: Session, url: string, schema: string): void {
  const schemas = session.hasLog && session.store === url ? ['core', schema] : [schema];
  const dialect = sqliteFileOf(url) === undefined ? 'postgres' : 'sqlite';
  for (const client of clientsOf(modules)) {
    const { checkSchemaTools: check } = adapterOf(client);
    if (check !== undefined && dialectOf(client) === dialect) check(client, schemas);
  }
}

/** Returns where the client writes instead, or undefined if it reaches the outbox. One on SQLite is then protected. */
async function elsewhere(db: object, outboxFile: string | undefined, schema: string): Promise<string | undefined> {
  const sqlite = sqliteOf(db);
  if (sqlite !== undefined) {
    const file = await sqlite.file();
    if (file !== outboxFile) return file || 'a database in memory';
    guardClient(db);
    await sqlite.keepDurable();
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
  clients: object[],
): Promise<void> {
  const file = sqliteFileOf(url);
  const others = await Promise.all(clients.map((db) => elsewhere(db, file, schema).catch(() => undefined)));
  if (others.length > 0 && !others.includes(undefined))
    warnOfOtherDatabase(session, schema, file, [...new Set(others)].join(' and '));
}
