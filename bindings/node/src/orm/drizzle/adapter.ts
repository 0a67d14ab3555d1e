// The adapter of Drizzle. It joins on `pg` and on SQLite. On another driver, the client's writes are refused instead.
import { createRequire } from 'node:module';
import { asPool, joinPool, joinSingle } from '../../driver/pg/join.js';
import { type PgConnection, isPgClient } from '../../driver/pg/lease.js';
import { gates, wrapForGate } from '../../driver/sqlite/gate.js';
import { type SynchronousConnection, awaitable, synchronously } from '../../driver/sqlite/synchronous.js';
import { SqliteClient, type SqliteParts } from '../../driver/sqlite/transaction.js';
import { type Values, notInTransaction } from '../../transaction/connection.js';
import { aroundOwnTransaction } from '../../transaction/nested.js';
import type { Work } from '../../transaction/options.js';
import { type Scope, endedError, findFrame } from '../../transaction/scope.js';
import { type Around, hookOnce, ownerOf, wrapIfPresent, wrapToJoin } from '../../transaction/wrap-method.js';
import { type Adapter, keepingCause } from '../adapter.js';
import { refuseIfWrite, refuseInWork } from '../bypassed-writes.js';
import { type Builders, SAMPLE_WRITES, observeQueries } from './lazy-queries.js';
import { joinLibsql, takingWriteLock } from './libsql.js';

interface Session {
  client: object;
  transaction(work: (tx: Drizzle) => unknown): unknown;
}

/** A database or a transaction. */
interface Drizzle extends Builders {
  session: Session;
  dialect?: object;
  $client?: object;
  /** Only of a transaction. */
  rollback?: unknown;
  /** These three are SQLite's, which has no execute(). */
  resultKind?: 'sync' | 'async';
  all(statement: unknown): unknown;
  run(statement: unknown): unknown;
  transaction(work: Work, options?: object): Promise<unknown>;
}

interface DrizzleSql {
  raw(text: string): unknown;
  param(value: unknown): unknown;
  join(chunks: unknown[]): unknown;
}
let drizzleSql: DrizzleSql | undefined;

function statementOf(text: string, values: Values): unknown {
  const sql = (drizzleSql ??= (createRequire(__filename)('drizzle-orm') as { sql: DrizzleSql }).sql);
  return sql.join(
    text.split(/(\$\d+|\?)/).map((part, i) => (i % 2 === 0 ? sql.raw(part) : sql.param(values[(i - 1) / 2]))),
  );
}

const isTransaction = (db: Drizzle): boolean => db.rollback !== undefined;
const isSynchronous = (db: Drizzle): boolean => db.resultKind === 'sync';
const rootOf = (db: Drizzle): object => db.dialect ?? db;
const sessionOn = ({ session }: Drizzle, client: object): Session =>
  Object.create(session, { client: { value: client } }) as Session;

/** On a synchronous driver, an awaited insert, update or delete can still wait for another caller's transaction. */
function letWritesWait(db: Drizzle): void {
  const waiting: Around = (call, callbacks, query) => {
    const gate = gates.get((query as Partial<Drizzle>).session?.client as object);
    return gate?.blocksCaller && !gate.refusesCaller ? gate.pass(() => call([])).then(...(callbacks as [])) : call();
  };
  // The builders inherit then() from one class, and since Drizzle 1.0 each has a copy.
  for (const base of SAMPLE_WRITES.map((sample) => ownerOf(sample(db), 'then')))
    hookOnce(base, () => wrapForGate(base, 'then', waiting));
}

function sqlitePartsOf(db: Drizzle): SqliteParts {
  const client = db.session.client ?? db;
  hookOnce(db.constructor, () => letWritesWait(db), 'gate');
  if (isSynchronous(db))
    return synchronously(client as SynchronousConnection, (shared) => {
      const tx = sessionOn(db, shared).transaction((own) => own) as Drizzle;
      return { tx, key: tx.session };
    });
  const begin: SqliteParts['begin'] = async (_scope, work) =>
    await sessionOn(db, takingWriteLock(client)).transaction(work);
  return { owner: client, guard: (gate) => joinLibsql(client, (call) => gate.pass(call)), begin };
}

/** The driver would run a late statement of `tx` by itself, or in the connection's next transaction. */
function refuseLateStatements(scope: Scope, tx: Drizzle): void {
  const refuse = (call: () => unknown): unknown => {
    const inWork = findFrame((frame) => frame.scope === scope)?.inWork ?? true;
    if (inWork && scope.state !== 'open') throw endedError();
    return call();
  };
  wrapIfPresent(tx.session, 'prepareQuery', refuse);
  wrapIfPresent(tx, 'transaction', refuse);
}

function observeWrites(session: object): void {
  wrapIfPresent(session, 'prepareQuery', (call, [query]) => {
    refuseIfWrite(session, (query as { sql?: unknown } | undefined)?.sql);
    return call();
  });
  wrapIfPresent(session, 'transaction', (call) => {
    refuseInWork(session, 'a second transaction');
    return call();
  });
}

/** @internal */
export const drizzleAdapter: Adapter = {
  rootOf,
  isTransaction,
  isSynchronous,
  observe: observeQueries,
  pool: (db: Drizzle) => asPool(db.$client),
  driverOf: (db: Drizzle) => (db.execute === undefined ? 'sqlite' : 'postgres'),
  isClient: (db: Drizzle) => typeof db.session === 'object' && db.$client !== undefined,
  isSingle: (db: Drizzle) => isPgClient(db.session.client),
  query: (db: Drizzle, sql, values) => (db.execute ?? db.all).call(db, statementOf(sql, values)),
  execute: (db: Drizzle, sql) => (db.execute ?? db.run).call(db, statementOf(sql, [])),
  begin: keepingCause((db: Drizzle, work, { isolationLevel }) =>
    db.transaction(work, isolationLevel && { isolationLevel }),
  ),
  sqlite: (db: Drizzle) => new SqliteClient(drizzleAdapter, db, sqlitePartsOf(db)),
  stateOf(tx: Drizzle) {
    if (!isTransaction(tx)) throw notInTransaction('the outer Drizzle database');
    const { client } = tx.session;
    const ofPostgresJs = typeof client === 'function' && 'savepoint' in client;
    const key = isSynchronous(tx) ? awaitable(tx.session) : tx.session;
    return { key, client, mayBeClosed: true, abortsByItself: ofPostgresJs };
  },
  join(scope, db: Drizzle) {
    const { client } = db.session;
    if (!isPgClient(client)) return joinPool(scope, asPool(db.$client));
    return Object.create(db, {
      session: { value: sessionOn(db, joinSingle(scope, client as PgConnection)) },
    }) as object;
  },
  adopt(scope, tx: Drizzle, { session }: Drizzle) {
    if (scope.savepoints !== undefined || session === tx.session) return;
    if (!scope.adopted) refuseLateStatements(scope, tx);
    scope.owners.add(session);
    hookOnce(session, () => observeWrites(session), 'writes');
  },
  guard(db: Drizzle, joins) {
    if (!joins || isTransaction(db)) return;
    hookOnce(db.session, () => wrapToJoin(db.session, 'transaction', (call) => aroundOwnTransaction(rootOf(db), call)));
  },
};
