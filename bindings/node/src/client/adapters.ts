// The list of the database libraries: the type of each one's transaction, how its objects are recognised, and its adapter.
// Libraries are recognised by shape, so none has to be installed. An adapter is loaded when its library is first seen.
import type { Adapter } from '../orm/adapter.js';
import type { TransactionRunner } from '../transaction/options.js';

/* eslint-disable @typescript-eslint/no-require-imports */

/** The transaction object of a client that transaction() takes, or of a runner. */
export type TransactionOf<D> = D extends { '~transaction': infer Tx }
  ? Tx
  : D extends { discoverEntity: unknown; em: infer Manager }
    ? Manager
    : D extends { fork: unknown; getUnitOfWork: unknown }
      ? D
      : D extends { transactionProvider(): () => Promise<infer Tx> }
        ? Tx
        : D extends { getExecutor: unknown; transaction(): { execute(work: (tx: infer Tx) => never): unknown } }
          ? Tx
          : D extends { getQueryInterface: unknown; transaction(): Promise<infer Tx> }
            ? Tx
            : TransactionOfOther<D>;

type TransactionOfOther<D> = D extends { $connect: unknown }
  ? Omit<D, '$connect' | '$disconnect' | '$on' | '$use' | '$extends'>
  : D extends { withTransaction: unknown; tx: infer Tx }
    ? Tx
    : D extends { createQueryRunner: unknown; manager: infer Manager }
      ? Manager
      : D extends { prepare: unknown; exec: unknown }
        ? Pick<D, 'prepare' | 'exec'>
        : D extends { transaction(work: (tx: infer Tx) => never): unknown }
          ? Tx
          : D extends { query: unknown }
            ? Pick<D, 'query'>
            : object;

/** Any object of the application, whose members may be anything. */
type Shape = { [member: string]: Shape | undefined };

interface Library {
  /** For a client or a transaction. */
  recognises(db: Shape): boolean;
  /** Absent for objects that a later row would mistake. Its path is a literal, which bundlers can follow. */
  load?(): Adapter;
  adapter?: Adapter;
}

const isFunction = (value: unknown): boolean => typeof value === 'function';
const isOfUnsupportedOrm = (db: Shape): boolean => isFunction(db.fork) || isFunction(db.getQueryInterface);

/** MikroORM itself or an EntityManager, of an SQL database. A repository has an `em` too. */
function isMikroOrm(db: Shape): boolean {
  const manager = db.fork ? db : 'discoverEntity' in db ? db.em : undefined;
  if (manager === undefined || !isFunction(manager.getUnitOfWork)) return false;
  const { getKnex, getClient } = (manager as unknown as { getConnection(type: string): Shape }).getConnection('write');
  return getKnex !== undefined || (getClient !== undefined && 'createQueryBuilder' in manager);
}

function isSequelize(db: Shape): boolean {
  const client = (Array.isArray(db.savepoints) && db.sequelize) || db;
  return isFunction(client.getDialect) && client.connectionManager?.pool !== undefined;
}

/** The first row that recognises an object decides. */
const LIBRARIES: Library[] = [
  {
    recognises: (db) => isFunction(db) && isFunction(db.client?.acquireConnection),
    load: () => require('../orm/knex/adapter.js').knexAdapter,
  },
  {
    // The transactions of Knex and Postgres.js are functions too.
    recognises: (db) => isFunction(db) && !('raw' in db) && !('unsafe' in db),
    load: () => require('../orm/query-function/adapter.js').queryFunctionAdapter,
  },
  // A deep mock has every member.
  { recognises: (db) => isFunction(db) || (isFunction(db.$queryRawUnsafe) && isOfUnsupportedOrm(db)) },
  { recognises: (db) => isFunction(db.$queryRawUnsafe), load: () => require('../orm/prisma/adapter.js').prismaAdapter },
  {
    recognises: (db) => isFunction(db.getExecutor) && 'isTransaction' in db,
    load: () => require('../orm/kysely/adapter.js').kyselyAdapter,
  },
  { recognises: isSequelize, load: () => require('../orm/sequelize/adapter.js').sequelizeAdapter },
  { recognises: isMikroOrm, load: () => require('../orm/mikro-orm/adapter.js').mikroOrmAdapter(findAdapter) },
  // Other versions and drivers of MikroORM and Sequelize look like TypeORM and like pg.
  { recognises: (db) => isOfUnsupportedOrm(db) || isRunner(db) },
  {
    recognises: (db) => (db.createQueryBuilder ?? db.isTransactionActive) !== undefined,
    load: () => require('../orm/typeorm/adapter.js').typeOrmAdapter,
  },
  {
    recognises: (db) => isFunction(db.execute ?? db.all) && db.session !== undefined,
    load: () => require('../orm/drizzle/adapter.js').drizzleAdapter,
  },
  {
    recognises: (db) => isFunction(db.raw?.sql) && db.orm !== undefined,
    load: () => require('../orm/prisma8/adapter.js').prisma8Adapter,
  },
  {
    recognises: (db) => isFunction(db.query) && (db.connectionParameters ?? db.totalCount) !== undefined,
    load: () => require('../orm/pg/adapter.js').pgAdapter,
  },
  { recognises: (db) => isFunction(db.query), load: () => require('../orm/pg/adapter.js').likePgAdapter },
  {
    // node-sqlite3 has these methods too, with callbacks.
    recognises: (db) => isFunction(db.prepare) && isFunction(db.exec) && !db.all,
    load: () => require('../orm/sqlite/adapter.js').sqliteAdapter,
  },
];

const loaded = (library: Library | undefined): Adapter | undefined => library && (library.adapter ??= library.load?.());

// After Jest's resetModules(), a later require() would give an adapter its own copy of the transactions' context.
if (process.env.JEST_WORKER_ID !== undefined) LIBRARIES.forEach(loaded);

/** @internal Those of adaptClient(), by client and by transaction. */
export const applicationAdapters = new WeakMap<object, Adapter>();

/** @internal Undefined for any other value. */
export function findAdapter(db: unknown): Adapter | undefined {
  if (Object(db) !== db) return undefined;
  return applicationAdapters.get(db as object) ?? loaded(LIBRARIES.find((each) => each.recognises(db as Shape)));
}

/** @internal A client that an application gave these members, such as its PrismaService, remains a client. */
export function isRunner(value: object): value is TransactionRunner {
  const members = (value ?? {}) as Shape;
  return (
    isFunction(members.withTransaction) &&
    'tx' in value &&
    !(members.query ?? members.transaction ?? members.$transaction)
  );
}
