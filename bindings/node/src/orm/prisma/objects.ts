// The members of Prisma 6 and 7 that its adapter uses. Most are private.
import type { Row, Values } from '../../transaction/connection.js';
import type { Work } from '../../transaction/options.js';

/** @internal The private object through which a PrismaClient begins and ends transactions and savepoints. */
export interface PrismaEngine {
  name?: string;
  transaction(
    action: 'start' | 'commit' | 'rollback',
    headers: unknown,
    info?: { id?: string; newTxId?: string; timeout?: number },
  ): Promise<unknown>;
}

/** @internal */
export interface PrismaExtensions {
  isEmpty?(): boolean;
  getAllQueryCallbacks?(model: string, operation: string): unknown;
}

/** @internal Of `@prisma/adapter-pg`: its adapter, whose client is the pool, or a transaction. */
export interface PrismaQueryable {
  client: object;
  dispose(): Promise<void>;
}

/** @internal */
export interface PrismaFactory {
  adapterName?: string;
  externalPool?: { options: PrismaFactory['config'] } | null;
  config?: { max?: number; query_timeout?: unknown; connectionString?: string };
  connect(): Promise<PrismaQueryable>;
}

/** @internal A client or a transaction. */
export interface Prisma {
  /** A transaction lacks it. */
  $connect?: unknown;
  $executeRawUnsafe(sql: string): PromiseLike<unknown>;
  $queryRawUnsafe(sql: string, ...values: Values): PromiseLike<Row[]>;
  $transaction(work: Work, options: object): Promise<unknown>;
  _activeProvider?: unknown;
  _appliedParent?: Prisma;
  _engine?: PrismaEngine;
  _engineConfig?: { adapter?: PrismaFactory };
  _extensions?: PrismaExtensions;
  _originalClient?: object;
  _requestHandler?: { dataloader?: { options: object; request(request: object): unknown } };
}

/** @internal Undefined unless the client runs on `@prisma/adapter-pg`. */
export function pgFactoryOf({ _engineConfig }: Prisma): PrismaFactory | undefined {
  return _engineConfig?.adapter?.adapterName === '@prisma/adapter-pg' ? _engineConfig.adapter : undefined;
}

/** @internal Undefined if it has none. All transactions of a client share this object. */
export const extensionsOf = ({ _extensions }: Prisma): PrismaExtensions | undefined =>
  _extensions?.isEmpty?.() === false ? _extensions : undefined;
