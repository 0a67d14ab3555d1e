// The four libraries behind one interface. The callbacks' types are inferred, so compiling this checks TransactionOf.
import { PrismaPg } from '@prisma/adapter-pg';
import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { Pool } from 'pg';
import type { TransactionOf } from 'trilha/outbox';
import { DataSource } from 'typeorm';
import { PrismaClient } from '../generated/client.js';

type Work = (tx: object) => Promise<unknown>;

export interface Library {
  db: object;
  insert(tx: object, note: string, n?: string): Promise<unknown>;
  /** The column `value` of a query's first row. */
  value(tx: object, query: string): Promise<unknown>;
  /** The library's own transaction and savepoint. */
  own(work: Work): Promise<unknown>;
  nested(tx: object, work: Work): Promise<unknown>;
  close(): Promise<unknown>;
}

const INSERT = 'INSERT INTO effect VALUES ($1, $2::text::integer)';

function library<D extends object>(
  db: D,
  calls: {
    insert(tx: TransactionOf<D>, note: string, n: string): PromiseLike<unknown>;
    rows(tx: TransactionOf<D>, query: string): Promise<unknown>;
    own(work: Work): Promise<unknown>;
    nested(tx: TransactionOf<D>, work: Work): Promise<unknown>;
    close(): Promise<unknown>;
  },
): Library {
  return {
    ...calls,
    db,
    insert: async (tx, note, n = '1') => calls.insert(tx as TransactionOf<D>, note, n),
    value: async (tx, query) => ((await calls.rows(tx as TransactionOf<D>, query)) as { value: unknown }[])[0].value,
  } as Library;
}

async function between(client: Pick<Pool, 'query'>, [begin, commit, rollback]: string[], work: Work): Promise<void> {
  await client.query(begin);
  try {
    await work(client);
  } catch (error) {
    await client.query(rollback);
    throw error;
  }
  await client.query(commit);
}

/** Dropping the database may end a connection that is still closing. */
export const quietPool = (url: string): Pool => new Pool({ connectionString: url }).on('error', () => undefined);

export const LIBRARIES: Record<string, (url: string) => Promise<Library>> = {
  async pg(url) {
    const pool = quietPool(url);
    return library(pool, {
      insert: (tx, note, n) => tx.query(INSERT, [note, n]),
      rows: async (tx, query) => (await tx.query(query)).rows,
      async own(work) {
        const client = await pool.connect();
        await between(client, ['BEGIN', 'COMMIT', 'ROLLBACK'], work).finally(() => client.release());
      },
      nested: (tx, work) => between(tx, ['SAVEPOINT s', 'RELEASE s', 'ROLLBACK TO s; RELEASE s'], work),
      close: () => pool.end(),
    });
  },
  async prisma(url) {
    const prisma = new PrismaClient({
      adapter: new PrismaPg({ connectionString: url }),
      transactionOptions: { maxWait: 60_000, timeout: 60_000 },
    });
    return library(prisma, {
      insert: (tx, note, n) => tx.$executeRawUnsafe(INSERT, note, n),
      rows: (tx, query) => tx.$queryRawUnsafe(query),
      own: (work) => prisma.$transaction(work),
      nested: (tx, work) => tx.$transaction(work),
      close: () => prisma.$disconnect(),
    });
  },
  async typeorm(url) {
    const source = await new DataSource({ type: 'postgres', url }).initialize();
    return library(source, {
      insert: (tx, note, n) => tx.query(INSERT, [note, n]),
      rows: (tx, query) => tx.query(query),
      own: (work) => source.transaction(work),
      nested: (tx, work) => tx.transaction(work),
      close: () => source.destroy(),
    });
  },
  async drizzle(url) {
    const db = drizzle(quietPool(url));
    return library(db, {
      insert: (tx, note, n) => tx.execute(sql`INSERT INTO effect VALUES (${note}, ${n}::text::integer)`),
      rows: async (tx, query) => (await tx.execute(query)).rows,
      own: (work) => db.transaction(work),
      nested: (tx, work) => tx.transaction(work),
      close: () => db.$client.end(),
    });
  },
};
