// The adapter of Prisma 8, which takes query plans made from template literals instead of text and values.
import { joinPool } from '../../driver/pg/join.js';
import { invalidArgument } from '../../foundation/errors.js';
import type { Row, Values } from '../../transaction/connection.js';
import { aroundOwnTransaction } from '../../transaction/nested.js';
import type { Work } from '../../transaction/options.js';
import { levelAsOneWord } from '../../transaction/sql-text.js';
import { hookOnce, wrapToJoin } from '../../transaction/wrap-method.js';
import { type Adapter, stateOfKey } from '../adapter.js';
import { refuseIfWrite } from '../bypassed-writes.js';

interface Builder {
  returnsRow(columns: Record<string, string>): { build(): object };
  affectedCount(): { build(): object };
}

/** A client or a transaction. */
interface Prisma8 {
  /** Only of a transaction. */
  invalidated?: boolean;
  runtime?(): { middleware?: unknown };
  connect(): Promise<Runtime>;
  transaction(work: Work, options: object): Promise<unknown>;
  raw: { sql(strings: string[], ...values: string[]): Builder };
  query(plan: object): PromiseLike<{ json: string }[]>;
  execute(plan: object): PromiseLike<unknown>;
}

/** A null goes into the text, because Prisma infers a parameter's codec from its value. */
function builderOf(db: Prisma8, sql: string, values: Values): Builder {
  const valueOf = (number: string): string | null => values[Number(number) - 1];
  const parts = sql.replace(/\$(\d+)/g, (mark, number) => (valueOf(number) === null ? 'NULL' : mark)).split(/\$(\d+)/);
  const strings = parts.filter((_, i) => i % 2 === 0);
  const parameters = parts.filter((_, i) => i % 2 === 1).map(valueOf) as string[];
  return db.raw.sql(Object.assign(strings, { raw: strings }), ...parameters);
}

/** A plan must declare its columns, so each row travels as one JSON text. */
async function query(db: Prisma8, sql: string, values: Values): Promise<Row[]> {
  const builder = builderOf(db, `SELECT pg_catalog.to_json(q)::text AS json FROM (${sql}) q`, values);
  const rows = await db.query(builder.returnsRow({ json: 'pg/text@1' }).build());
  return rows.map(({ json }) => JSON.parse(json) as Row);
}

interface Queryable {
  pool?: object;
  query(request: object): unknown;
}

interface Runtime {
  driver?: Queryable & {
    acquireConnection(): Promise<{
      beginTransaction(): Promise<{ rollback(): Promise<void> }>;
      release(): Promise<void>;
    }>;
  };
}

const poolDrivers = new WeakMap<object, Promise<object | undefined>>();

/** That driver is private, but shares a base class with transactions. A query does not run until it is iterated. */
async function findPoolDriver(db: Prisma8): Promise<object | undefined> {
  const { driver } = await db.connect();
  if (typeof driver?.acquireConnection !== 'function') return undefined;
  const connection = await driver.acquireConnection();
  let base: Queryable;
  try {
    const transaction = await connection.beginTransaction();
    await transaction.rollback();
    base = Object.getPrototypeOf(Object.getPrototypeOf(transaction)) as Queryable;
  } finally {
    await connection.release();
  }
  if (!Object.hasOwn(base, 'query')) return undefined;
  const { query } = base;
  const found: Queryable[] = [];
  try {
    base.query = function () {
      found.push(this);
    };
    driver.query({});
  } finally {
    base.query = query;
  }
  return found.find((each) => each.pool !== undefined && 'acquireClient' in each);
}

/** The object whose acquireClient() takes a client's connections from its pool of `pg`, if it has one. */
function poolDriverOf(db: Prisma8): Promise<object | undefined> {
  const runtime = db.runtime?.() as object;
  const found = poolDrivers.getOrInsertComputed(runtime, () => findPoolDriver(db));
  found.catch(() => poolDrivers.delete(runtime));
  return found;
}

/** A middleware learns only whether a statement is in some transaction, so a second one goes unnoticed. */
function observeWrites(runtime: { middleware?: unknown }): void {
  if (!Array.isArray(runtime.middleware) || Object.isFrozen(runtime.middleware)) return;
  runtime.middleware.push({
    name: 'trilha',
    beforeEncode({ sql }: { sql?: string }, { scope }: { scope?: string }): void {
      if (scope !== 'transaction') refuseIfWrite(runtime, sql);
    },
  });
}

const isTransaction = (db: Prisma8): boolean => db.invalidated === false;

/** @internal */
export const prisma8Adapter: Adapter = {
  query,
  isTransaction,
  hasTimeLimits: true,
  rootOf: (db: Prisma8) => db.raw,
  driverOf: () => 'postgres',
  execute: (db: Prisma8, sql) => db.execute(builderOf(db, sql, []).affectedCount().build()),
  stateOf: (tx: Prisma8) => stateOfKey(isTransaction(tx) ? tx : undefined, 'this Prisma client'),
  begin: (db: Prisma8, work, { isolationLevel, timeoutMs }) =>
    db.transaction(work, { isolationLevel: levelAsOneWord(isolationLevel), timeout: timeoutMs }),
  checkBegin(_db, { maxWaitMs }) {
    if (maxWaitMs !== undefined) throw invalidArgument("Prisma 8 has no maxWaitMs: set its pool's connection timeout");
  },
  join: async (scope, db: Prisma8) => joinPool(scope, await poolDriverOf(db), 'acquireClient'),
  adopt(scope, _tx, db: Prisma8) {
    const runtime = db.runtime?.();
    if (runtime === undefined) return;
    scope.owners.add(runtime);
    hookOnce(runtime, () => observeWrites(runtime));
  },
  guard(db: Prisma8, joins) {
    if (!joins || isTransaction(db)) return;
    hookOnce(db, () => wrapToJoin(db, 'transaction', (call) => aroundOwnTransaction(db.raw, call)));
  },
};
