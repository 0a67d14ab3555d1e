// Raw SQL in Prisma 8, which takes query plans made from template literals instead of text and values.
import type { Queries, Row, Values } from '../../client/adapters.js';

interface Builder {
  returnsRow(columns: Record<string, string>): { build(): object };
  affectedCount(): { build(): object };
}

/** @internal A client or a transaction. */
export interface Prisma8 {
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

/** @internal A plan must declare its columns, so each row travels as one JSON text. */
export function prisma8Queries(db: Prisma8): Queries {
  return {
    async query(sql, values) {
      const builder = builderOf(db, `SELECT pg_catalog.to_json(q)::text AS json FROM (${sql}) q`, values);
      const rows = await db.query(builder.returnsRow({ json: 'pg/text@1' }).build());
      return rows.map(({ json }) => JSON.parse(json) as Row);
    },
    execute: async (sql) => await db.execute(builderOf(db, sql, []).affectedCount().build()),
  };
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
async function findPoolDriver(db: { connect(): Promise<Runtime> }): Promise<object | undefined> {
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

/** @internal The object whose acquireClient() takes a client's connections from its pool of `pg`, if it has one. */
export function poolDriverOf(db: { runtime(): object; connect(): Promise<Runtime> }): Promise<object | undefined> {
  const runtime = db.runtime();
  const found = poolDrivers.get(runtime) ?? findPoolDriver(db);
  poolDrivers.set(runtime, found);
  found.catch(() => poolDrivers.delete(runtime));
  return found;
}
