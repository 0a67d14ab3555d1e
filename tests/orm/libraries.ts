// The libraries behind one interface. The callbacks' types are inferred, so compiling this checks TransactionOf.
import { randomUUID } from 'node:crypto';
import { MikroORM } from '@mikro-orm/postgresql';
import { PrismaPg } from '@prisma/adapter-pg';
import { sql } from 'drizzle-orm';
import { drizzle } from 'drizzle-orm/node-postgres';
import { knex } from 'knex';
import { CamelCasePlugin, CompiledQuery, Kysely, PostgresDialect } from 'kysely';
import { Pool } from 'pg';
import pgPromise from 'pg-promise';
import { QueryTypes, Sequelize, Transaction } from 'sequelize';
import type { TransactionOf } from 'trilha/outbox';
import { DataSource } from 'typeorm';
import { PrismaClient } from '../generated/client.js';
import { adapt } from './pg-promise.js';

type Work = (tx: object) => Promise<unknown>;

/** Trilha knows the transactions that the application begins itself, except on a client of adaptClient(). */
export const knowsOwn = (name: string): boolean => name !== 'adapted';

export interface Library {
  db: object;
  insert(tx: object, note: string, n?: string): Promise<unknown>;
  rows(tx: object, query: string): Promise<unknown>;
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

const SAVEPOINT = ['SAVEPOINT s', 'RELEASE s', 'ROLLBACK TO s; RELEASE s'];

async function between(
  run: (sql: string) => Promise<unknown>,
  [begin, commit, rollback]: string[],
  work: () => Promise<unknown>,
): Promise<void> {
  await run(begin);
  try {
    await work();
  } catch (error) {
    await run(rollback);
    throw error;
  }
  await run(commit);
}

/** Dropping the database may end a connection that is still closing. */
export const quietPool = (url: string): Pool => new Pool({ connectionString: url }).on('error', () => undefined);

/** For the libraries that ignore a URL's parameters. */
const parametersOf = (url: string): object => Object.fromEntries(new URL(url).searchParams);

export const LIBRARIES: Record<string, (url: string) => Promise<Library>> = {
  async pg(url) {
    const pool = quietPool(url);
    return library(pool, {
      insert: (tx, note, n) => tx.query(INSERT, [note, n]),
      rows: async (tx, query) => (await tx.query(query)).rows,
      async own(work) {
        const client = await pool.connect();
        await between(
          (sql) => client.query(sql),
          ['BEGIN', 'COMMIT', 'ROLLBACK'],
          () => work(client),
        ).finally(() => client.release());
      },
      nested: (tx, work) =>
        between(
          (sql) => tx.query(sql),
          SAVEPOINT,
          () => work(tx),
        ),
      close: () => pool.end(),
    });
  },
  async prisma(url) {
    // As in NestJS.
    class PrismaService extends PrismaClient {}
    const prisma = new PrismaService({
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
  async knex(url) {
    // A mapper of names, as Objection's, must not reach Trilha's rows.
    const postProcessResponse = (result: { rows: unknown }) => ({ mapped: result.rows });
    const db = knex({ client: 'pg', connection: url, postProcessResponse, log: { warn: () => undefined } });
    return library(db, {
      insert: (tx, note, n) => tx.raw(INSERT.replace(/\$\d/g, '?'), [note, n]),
      rows: async (tx, query) => (await tx.raw(query)).mapped,
      own: (work) => db.transaction(work),
      nested: (tx, work) => tx.transaction(work),
      close: () => db.destroy(),
    });
  },
  async kysely(url) {
    const db = new Kysely({ dialect: new PostgresDialect({ pool: quietPool(url) }), plugins: [new CamelCasePlugin()] });
    return library(db, {
      insert: (tx, note, n) => tx.executeQuery(CompiledQuery.raw(INSERT, [note, n])),
      rows: async (tx, query) => (await tx.executeQuery(CompiledQuery.raw(query))).rows,
      own: (work) => db.transaction().execute(work),
      nested: (tx, work) =>
        between(
          (sql) => tx.executeQuery(CompiledQuery.raw(sql)),
          SAVEPOINT,
          () => work(tx),
        ),
      close: () => db.destroy(),
    });
  },
  async sequelize(url) {
    const db = new Sequelize(url, { logging: false, pool: { max: 10 } });
    const transactionOf = (tx: object) => (tx instanceof Transaction ? tx : undefined);
    return library(db, {
      insert: (tx, note, n) => db.query(INSERT, { bind: [note, n], transaction: transactionOf(tx) }),
      rows: (tx, query) => db.query(query, { type: QueryTypes.SELECT, transaction: transactionOf(tx) }),
      own: (work) => db.transaction(work),
      nested: (transaction, work) => db.transaction({ transaction }, work),
      close: () => db.close(),
    });
  },
  async mikroorm(url) {
    const orm = await MikroORM.init({
      clientUrl: url,
      contextName: randomUUID(),
      driverOptions: { connection: parametersOf(url) },
      entities: [],
      schemaGenerator: { ignoreSchema: ['core', 'shop', 'far'] },
      discovery: { warnWhenNoEntities: false },
    });
    return library(orm.em, {
      // The global EntityManager is the transaction's own, so only a fork's failure leaves that open.
      insert: (em, note, n) =>
        (n === '-1' && em === orm.em ? em.fork() : em).execute(INSERT.replace(/\$\d/g, '?'), [note, n]),
      rows: (em, query) => em.execute(query),
      own: (work) => orm.em.transactional(work),
      nested: (em, work) => em.transactional(work),
      close: () => orm.close(),
    });
  },
  async adapted(url) {
    const db = adapt(pgPromise({ noWarnings: true })(url));
    return library(db, {
      insert: (tx, note, n) => tx.none(INSERT, [note, n]),
      rows: (tx, query) => tx.any(query),
      own: (work) => db.tx(work),
      nested: (tx, work) =>
        between(
          (sql) => tx.none(sql),
          SAVEPOINT,
          () => work(tx),
        ),
      close: () => db.$pool.end(),
    });
  },
};
