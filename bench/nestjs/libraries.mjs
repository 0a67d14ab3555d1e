// The shop's client in each library, with default settings. Only the one in use is loaded.

/**
 * @typedef {object} Library
 * @property {object} db
 * @property {(work: (tx: object) => Promise<unknown>) => Promise<unknown>} own The library's own transaction.
 * @property {(tx: object, table: 'orders' | 'invoices', row: Record<string, string>) => PromiseLike<unknown>} insert
 */

const TABLES = { orders: 'note', invoices: 'order_id' };
/** @type {<T>(make: (table: string, column: string) => T) => Record<string, T>} */
const byTable = (make) => Object.fromEntries(Object.entries(TABLES).map(([table, column]) => [table, make(table, column)]));
/** @type {(url: string) => Promise<import('pg').Pool>} */
const poolOn = async (url) => new (await import('pg')).Pool({ connectionString: url });

/** @type {Record<string, (url: string) => Promise<Library>>} */
export const LIBRARIES = {
  async TypeORM(url) {
    const { DataSource, EntitySchema } = await import('typeorm');
    const entities = byTable((name, column) => new EntitySchema({ name, columns: { id: { type: 'uuid', primary: true }, [column]: { type: 'text' } } }));
    const db = await new DataSource({ type: 'postgres', url, entities: Object.values(entities) }).initialize();
    return { db, own: (work) => db.transaction(work), insert: (tx, table, row) => tx.insert(entities[table], row) };
  },
  async Prisma(url) {
    const [{ PrismaClient }, { PrismaPg }] = [await import('../generated/client.ts'), await import('@prisma/adapter-pg')];
    // Without an outbox, the handlers queue for the pool without a limit.
    const db = new PrismaClient({ adapter: new PrismaPg({ connectionString: url }), transactionOptions: { maxWait: 60_000 } });
    return { db, own: (work) => db.$transaction(work), insert: (tx, table, data) => tx[table].create({ data }) };
  },
  async Drizzle(url) {
    const [{ drizzle }, { pgTable, text, uuid }] = [await import('drizzle-orm/node-postgres'), await import('drizzle-orm/pg-core')];
    const tables = byTable((name, column) => pgTable(name, { id: uuid(), [column]: text() })), db = drizzle({ client: await poolOn(url) });
    return { db, own: (work) => db.transaction(work), insert: (tx, table, row) => tx.insert(tables[table]).values(row) };
  },
  async MikroORM(url) {
    const { EntitySchema, MikroORM } = await import('@mikro-orm/postgresql');
    const entities = byTable((name, column) => new EntitySchema({ name, properties: { id: { type: 'uuid', primary: true }, [column]: { type: 'text' } } }));
    const { em } = await MikroORM.init({ clientUrl: url, entities: Object.values(entities), schemaGenerator: { ignoreSchema: ['outbox'] } });
    return { db: em, own: (work) => em.fork().transactional(work), insert: (tx, table, row) => tx.insert(entities[table], row) };
  },
  async Kysely(url) {
    const { Kysely, PostgresDialect } = await import('kysely');
    const db = new Kysely({ dialect: new PostgresDialect({ pool: await poolOn(url) }) });
    return { db, own: (work) => db.transaction().execute(work), insert: (tx, table, row) => tx.insertInto(table).values(row).execute() };
  },
  async Knex(url) {
    const db = (await import('knex')).default({ client: 'pg', connection: url });
    return { db, own: (work) => db.transaction(work), insert: (tx, table, row) => tx(table).insert(row) };
  },
  async Sequelize(url) {
    const { DataTypes, Sequelize } = await import('sequelize');
    const db = new Sequelize(url, { logging: false, define: { timestamps: false } });
    const models = byTable((name, column) => db.define(name, { id: { type: DataTypes.UUID, primaryKey: true }, [column]: DataTypes.TEXT }));
    return { db, own: (work) => db.transaction(work), insert: (transaction, table, row) => models[table].create(row, { transaction }) };
  },
  async pg(url) {
    const db = await poolOn(url);
    async function own(work) {
      const client = await db.connect();
      await client.query('BEGIN');
      await work(client);
      await client.query('COMMIT');
      client.release();
    }
    return { db, own, insert: (tx, table, row) => tx.query(`INSERT INTO ${table} VALUES ($1, $2)`, Object.values(row)) };
  },
};
