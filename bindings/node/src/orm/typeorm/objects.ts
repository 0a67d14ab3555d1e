// The members of TypeORM that its adapter uses.
import type { EventEmitter } from 'node:events';
import type { PgPool } from '../../driver/pg/join.js';
import type { Values } from '../../transaction/connection.js';

/** @internal */
export interface Driver {
  master?: object;
  slaves?: PgPool[];
  databaseConnection?: { exec?(sql: string): unknown };
  createQueryRunner(): QueryRunner;
}

/** @internal A DataSource, an EntityManager, a QueryRunner or a query builder. */
export interface TypeOrm {
  dataSource?: DataSource;
  /** Its name in earlier versions. */
  connection?: DataSource;
  queryRunner?: QueryRunner;
  isTransactionActive?: boolean;
  query(sql: string, values?: Values): Promise<unknown>;
  transaction?(...values: unknown[]): Promise<unknown>;
}

/** @internal */
export interface DataSource extends TypeOrm {
  driver: Driver;
  options?: { type?: unknown };
  isInitialized?: boolean;
  manager: TypeOrm;
  subscribers?: object[];
  createEntityManager?(): object;
  createQueryBuilder(): object;
  createQueryRunner(): QueryRunner;
}

/** @internal */
export interface QueryRunner extends TypeOrm {
  databaseConnection?: EventEmitter;
  transactionDepth?: number;
  isReleased: boolean;
  data: unknown;
  broadcaster: object;
  release(): Promise<void>;
}

/** @internal */
export const dataSourceOf = (db: TypeOrm): DataSource => db.dataSource ?? db.connection ?? (db as DataSource);
