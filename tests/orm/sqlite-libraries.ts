// The libraries on SQLite.
import assert from 'node:assert/strict';
import { existsSync, realpathSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { BetterSqliteDriver, MikroORM, EntitySchema as MikroSchema } from '@mikro-orm/better-sqlite';
import { PrismaBetterSqlite3 } from '@prisma/adapter-better-sqlite3';
import { PrismaLibSql } from '@prisma/adapter-libsql';
import { sql } from 'drizzle-orm';
import { drizzle as drizzleSynchronous } from 'drizzle-orm/better-sqlite3';
import { drizzle } from 'drizzle-orm/libsql';
import { sqliteTable, text } from 'drizzle-orm/sqlite-core';
import { knex } from 'knex';
import { CompiledQuery, Kysely, SqliteDialect } from 'kysely';
import type Libsql from 'libsql';
import { DataTypes, QueryTypes, Sequelize, Transaction } from 'sequelize';
import type { TransactionOf } from 'trilha/outbox';
import { DataSource, EntitySchema } from 'typeorm';
import { PrismaClient } from '../generated-sqlite/client.js';
import type { QueryLibrary } from './query-functions.js';

type Work = (tx: object) => Promise<unknown>;

export interface SqliteLibrary<Tx = object> {
  db: object;
  read(tx: Tx): unknown;
  insert(tx: Tx, note: string): unknown;
  run(tx: Tx, statement: string): unknown;
  /** The column `value` of a query's first row. */
  value(tx: Tx, query: string): Promise<unknown>;
  /** Writes a row in the ORM's usual way, outside a transaction. */
  save?: (note: string) => PromiseLike<unknown>;
  /** Absent if the library's own transaction cannot await. */
  own?: (work: Work) => Promise<unknown>;
  close(): unknown;
}

const load = createRequire(__filename);
const Driver = load('better-sqlite3') as typeof Libsql;
const INSERT = 'INSERT INTO effect (note) VALUES (?)';
const READ = 'SELECT count(*) FROM effect';
const TABLE = sqliteTable('effect', { note: text() });
const ENTITY = new EntitySchema<{ id: number; note: string }>({
  name: 'effect',
  columns: { id: { type: 'integer', primary: true, generated: true }, note: { type: 'text' } },
});

const first = async (rows: unknown): Promise<unknown> => ((await rows) as { value: unknown }[])[0].value;

export const connect = (file: string): Libsql.Database => new Driver(file, { timeout: 60_000 });

const library = <D extends object>(db: D, calls: Omit<SqliteLibrary<TransactionOf<D>>, 'db'>): SqliteLibrary =>
  ({ ...calls, db }) as SqliteLibrary;

function prisma(adapter: PrismaLibSql | PrismaBetterSqlite3): SqliteLibrary {
  const db = new PrismaClient({ adapter, transactionOptions: { maxWait: 60_000, timeout: 60_000 } });
  return library(db, {
    read: (tx) => tx.effect.count(),
    insert: (tx, note) => tx.effect.create({ data: { note } }),
    run: (tx, statement) => tx.$executeRawUnsafe(statement),
    value: (tx, query) => first(tx.$queryRawUnsafe(query)),
    save: (note) => db.effect.create({ data: { note } }),
    own: (work) => db.$transaction(work),
    close: () => db.$disconnect(),
  });
}

const driver = (db: Libsql.Database, prepared = db.prepare(INSERT)): SqliteLibrary =>
  library(db, {
    read: (tx) => tx.prepare(READ).all(),
    insert: (tx, note) => (tx === db ? prepared : tx.prepare(INSERT)).run(note),
    run: (tx, statement) => tx.exec(statement),
    value: (tx, query) => first(tx.prepare(query).all()),
    close: () => db.close(),
  });

function knexOn(filename: string, client: string): SqliteLibrary {
  const db = knex({ client, connection: { filename }, useNullAsDefault: true });
  return library(db, {
    read: (tx) => tx('effect').count(),
    insert: (tx, note) => tx('effect').insert({ note }),
    run: (tx, statement) => tx.raw(statement),
    value: (tx, query) => first(tx.raw(query)),
    save: (note) => db('effect').insert({ note }),
    own: (work) => db.transaction(work),
    close: () => db.destroy(),
  });
}

export const SQLITE_LIBRARIES: Record<string, (file: string) => SqliteLibrary | Promise<SqliteLibrary>> = {
  'Prisma with libsql': (file) => prisma(new PrismaLibSql({ url: `file:${file}` })),
  async TypeORM(database) {
    const db = await new DataSource({
      type: 'better-sqlite3',
      database,
      driver: Driver,
      entities: [ENTITY],
    }).initialize();
    return library(db, {
      read: (tx) => tx.query(READ),
      insert: (tx, note) => tx.query(INSERT, [note]),
      run: (tx, statement) => tx.query(statement),
      value: (tx, query) => first(tx.query(query)),
      save: (note) => db.getRepository(ENTITY).save({ note }),
      own: (work) => db.transaction(work),
      close: () => db.destroy(),
    });
  },
  'Drizzle with libsql'(file) {
    const db = drizzle(`file:${file}`);
    return library(db, {
      read: (tx) => tx.all(READ),
      insert: (tx, note) => tx.run(sql`INSERT INTO effect (note) VALUES (${note})`),
      run: (tx, statement) => tx.run(statement),
      value: (tx, query) => first(tx.all(query)),
      own: (work) => db.transaction(work),
      save: (note) => db.insert(TABLE).values({ note }),
      close: () => db.$client.close(),
    });
  },
  'synchronous Drizzle'(file) {
    const client = connect(file);
    const db = drizzleSynchronous({ client });
    return library(db, {
      read: (tx) => tx.all(READ),
      insert: (tx, note) => tx.run(sql`INSERT INTO effect (note) VALUES (${note})`),
      run: (tx, statement) => tx.run(statement),
      value: (tx, query) => first(tx.all(query)),
      save: (note) => db.insert(TABLE).values({ note }),
      close: () => client.close(),
    });
  },
  Knex: (filename) => knexOn(filename, 'better-sqlite3'),
  'Knex with node-sqlite3': (filename) => knexOn(filename, 'sqlite3'),
  Kysely(file) {
    const db = new Kysely<{ effect: { note: string } }>({ dialect: new SqliteDialect({ database: connect(file) }) });
    return library(db, {
      read: (tx) => tx.selectFrom('effect').selectAll().execute(),
      insert: (tx, note) => tx.insertInto('effect').values({ note }).execute(),
      run: (tx, statement) => tx.executeQuery(CompiledQuery.raw(statement)),
      value: async (tx, query) => first((await tx.executeQuery(CompiledQuery.raw(query))).rows),
      save: (note) => db.withSchema('main').insertInto('effect').values({ note }).execute(),
      own: (work) => db.transaction().execute(work),
      close: () => db.destroy(),
    });
  },
  Sequelize(storage) {
    const db = new Sequelize({ dialect: 'sqlite', storage, logging: false });
    const effects = db.define('effect', { note: DataTypes.TEXT }, { tableName: 'effect', timestamps: false });
    const on = (tx: object) => ({ transaction: tx instanceof Transaction ? tx : undefined });
    return library(db, {
      read: (tx) => effects.count(on(tx)),
      insert: async (tx, note) => assert.ok((await effects.create({ note }, on(tx))).get('id')),
      run: (tx, statement) => db.query(statement, on(tx)),
      value: (tx, query) => first(db.query(query, { type: QueryTypes.SELECT, ...on(tx) })),
      save: (note) => effects.create({ note }),
      own: (work) => db.transaction(work),
      close: () => db.close(),
    });
  },
  async MikroORM(dbName) {
    const properties = { id: { type: 'integer', primary: true }, note: { type: 'text' } } as const;
    const effect = new MikroSchema<{ id: number; note: string }>({ name: 'effect', properties });
    const orm = await MikroORM.init({
      driver: BetterSqliteDriver,
      dbName,
      entities: [effect],
      schemaGenerator: { skipTables: [/^(core|shop|far)_/] },
    });
    return library(orm.em, {
      read: (em) => em.execute(READ),
      insert: (em, note) => em.execute(INSERT, [note]),
      run: (em, statement) => em.execute(statement),
      value: (em, query) => first(em.execute(query)),
      save(note) {
        const em = orm.em.fork();
        return em.persist(em.create(effect, { note })).flush();
      },
      own: (work) => orm.em.transactional(work),
      close: () => orm.close(),
    });
  },
  'a synchronous driver': (file) => driver(connect(file)),
  'Prisma with better-sqlite3': (file) => prisma(new PrismaBetterSqlite3({ url: `file:${file}` })),
  'node:sqlite': (file) => driver(new (load('node:sqlite').DatabaseSync)(file)),
};

/** tools/install-tools compiles its addon only where Node's headers are. */
export const lacksDriver = (name: string): string | false =>
  /Sequelize|node-sqlite3/.test(name) &&
  !existsSync(join(dirname(realpathSync('node_modules/sequelize')), 'sqlite3/build/node_sqlite3.node')) &&
  'node-sqlite3 is not compiled';

export const SQLITE_QUERY_LIBRARIES: Record<string, (file: string) => QueryLibrary> = {
  Knex(filename) {
    const db = knex({ client: 'better-sqlite3', connection: { filename }, useNullAsDefault: true });
    return {
      transaction: (work) =>
        db.transaction((trx) => work((sql, values) => trx.raw(sql.replace(/\$\d+/g, '?'), values), trx)),
      outer: (sql, values) => db.raw(sql.replace(/\$\d+/g, '?'), values),
      close: () => db.destroy(),
    };
  },
  Kysely(file) {
    const db = new Kysely({ dialect: new SqliteDialect({ database: connect(file) }) });
    return {
      transaction: (work) =>
        db.transaction().execute((trx) => work((sql, values) => trx.executeQuery(CompiledQuery.raw(sql, values)), trx)),
      outer: (sql, values) => db.executeQuery(CompiledQuery.raw(sql, values)),
      close: () => db.destroy(),
    };
  },
};
