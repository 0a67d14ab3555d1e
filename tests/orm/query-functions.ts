// The libraries that reach the outbox through a query function, each written as the guide shows.
import { MikroORM } from '@mikro-orm/postgresql';
import { knex } from 'knex';
import { CamelCasePlugin, CompiledQuery, Kysely, PostgresDialect } from 'kysely';
import { Sequelize } from 'sequelize';
import type { QueryFunction } from 'trilha/outbox';
import { quietPool } from './libraries.js';

export interface QueryLibrary {
  /** Calls `work` in a transaction, with its query function and the library's own object for it. */
  transaction(work: (query: QueryFunction, own: object) => Promise<unknown>): Promise<unknown>;
  /** Runs outside any transaction. */
  outer: QueryFunction;
  close(): Promise<unknown>;
}

export const QUERY_LIBRARIES: Record<string, (url: string) => Promise<QueryLibrary>> = {
  async knex(url) {
    const db = knex({ client: 'pg', connection: url });
    return {
      transaction: (work) =>
        db.transaction((trx) => work((sql, values) => trx.raw(sql.replace(/\$\d+/g, '?'), values), trx)),
      outer: (sql, values) => db.raw(sql.replace(/\$\d+/g, '?'), values),
      close: () => db.destroy(),
    };
  },
  async kysely(url) {
    const db = new Kysely({ dialect: new PostgresDialect({ pool: quietPool(url) }), plugins: [new CamelCasePlugin()] });
    return {
      transaction: (work) =>
        db.transaction().execute((trx) => work((sql, values) => trx.executeQuery(CompiledQuery.raw(sql, values)), trx)),
      outer: (sql, values) => db.executeQuery(CompiledQuery.raw(sql, values)),
      close: () => db.destroy(),
    };
  },
  async sequelize(url) {
    const sequelize = new Sequelize(url, { dialect: 'postgres', logging: false });
    return {
      transaction: (work) =>
        sequelize.transaction((transaction) =>
          work((sql, bind) => sequelize.query(sql, { bind, transaction }), transaction),
        ),
      outer: (sql, bind) => sequelize.query(sql, { bind }),
      close: () => sequelize.close(),
    };
  },
  async mikroorm(url) {
    // It ignores the URL's parameters.
    const driverOptions = { connection: { query_timeout: Number(new URL(url).searchParams.get('query_timeout')) } };
    const orm = await MikroORM.init({
      clientUrl: url,
      driverOptions,
      entities: [],
      discovery: { warnWhenNoEntities: false },
    });
    return {
      transaction: (work) =>
        orm.em.fork().transactional((em) => work((sql, values) => em.execute(sql.replace(/\$\d+/g, '?'), values), em)),
      outer: (sql, values) => orm.em.fork().execute(sql.replace(/\$\d+/g, '?'), values),
      close: () => orm.close(),
    };
  },
};
