// Raw SQL in Prisma 8, which takes query plans made from template literals instead of text and values.
import type { Queries, Row, Values } from './database.js';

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
