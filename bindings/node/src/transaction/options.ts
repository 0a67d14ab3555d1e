// The types in which an application describes a transaction, whatever its library.

/** Runs the application's ambient transactions. The TransactionHost of nestjs-cls is one. */
export interface TransactionRunner<Tx extends object = object> {
  /** A getter: the ORM's transaction around the running code, and its outer client outside one. */
  readonly tx: Tx;
  /** Runs `work` in a transaction, which it commits if `work` resolves. */
  withTransaction(work: () => Promise<unknown>): Promise<unknown>;
}

/**
 * Runs one statement in your open transaction, and returns the driver's result.
 *
 * `sql` has each of `$1`, `$2`… once and in order, so a driver that wants `?` takes `sql.replace(/\$\d+/g, '?')`.
 * On SQLite it has `?` already, and must pass on the driver's errors.
 */
export type QueryFunction = (sql: string, values: (string | null)[]) => PromiseLike<unknown>;

export interface TransactionOptions {
  /** The transaction's isolation level. Default: the client's; in a handler, REPEATABLE READ without locks. SQLite is always serializable. */
  isolationLevel?: 'read committed' | 'repeatable read' | 'serializable';
  /**
   * Prisma only: its `timeout`. Default: the client's, or in a handler that handler's time limit if it is longer.
   * Prisma 8 keeps its client's setting, and has no limit by default.
   */
  timeoutMs?: number;
  /** Only before Prisma 8: its `maxWait`. */
  maxWaitMs?: number;
  /**
   * False: only `tx` belongs to the transaction, so every write and enqueue must use it. What the work runs on the client
   * commits separately. Default: true.
   */
  join?: boolean;
}

/** @internal */
export interface BeginOptions extends TransactionOptions {
  /** The work may be repeated, so it must not see what earlier work has left in memory. */
  fresh?: boolean;
}

/** @internal */
export type Work = (tx: object) => Promise<unknown>;
