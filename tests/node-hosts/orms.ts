// Each library's client on a shop's database. On SQLite, better-sqlite3 takes the place of pg.
import Database from 'better-sqlite3';
import { drizzle as drizzleSqlite } from 'drizzle-orm/better-sqlite3';
import { drizzle } from 'drizzle-orm/node-postgres';
import { pgTable, text as pgText } from 'drizzle-orm/pg-core';
import { sqliteTable, text } from 'drizzle-orm/sqlite-core';
import { transaction } from 'trilha/outbox';
import type { Shop } from './shop.ts';

const reads = (sql: string): boolean => sql.startsWith('SELECT');

/** `write` and `run` take the outer client or a transaction. */
export const CLIENTS = {
  async TypeORM(shop: Shop) {
    const db = await shop.typeorm();
    const write = (on, note) => on.getRepository('effect').insert({ note });
    return { db, write, run: (on, sql) => on.query(sql), own: (work) => db.transaction(work) };
  },
  Prisma(shop: Shop) {
    const db = shop.prisma();
    const write = (on, note) => on.effect.create({ data: { note } });
    const run = (on, sql) => (reads(sql) ? on.$queryRawUnsafe(sql) : on.$executeRawUnsafe(sql));
    return { db, write, run, own: (work) => db.$transaction(work) };
  },
  Drizzle(shop: Shop) {
    const db = shop.file ? drizzleSqlite({ client: new Database(shop.file) }) : drizzle({ client: shop.pool });
    const table = shop.file ? sqliteTable('effect', { note: text() }) : pgTable('effect', { note: pgText() });
    const write = (on, note) => on.insert(table).values({ note });
    const run = async (on, sql) => (shop.file ? on[reads(sql) ? 'all' : 'run'](sql) : (await on.execute(sql)).rows);
    return { db, write, run, own: (work) => db.transaction(work) };
  },
  pg(shop: Shop) {
    const db = shop.file ? new Database(shop.file) : shop.pool;
    const sql = (note) => `WITH n AS (SELECT '${note}' AS note) INSERT INTO effect (note) SELECT note FROM n`;
    const write = async (on, note) => void (await (shop.file ? on.exec(sql(note)) : on.query(sql(note))));
    const run = async (on, text) =>
      shop.file ? on.prepare(text)[reads(text) ? 'all' : 'run']() : (await on.query(text)).rows;
    return { db, write, run, own: (work) => transaction(db, work) };
  },
};
