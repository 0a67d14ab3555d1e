// Runs a handler's transaction until it has lost no race.
import { type TransactionOf, isRunner } from '../client/adapters.js';
import { ambientTransaction } from '../client/ambient.js';
import { behindRunner, dialectOf, isTransaction, rootOf } from '../client/database.js';
import { statement } from '../client/run-statement.js';
import { type WatchedTransactionOptions, outerScope, runTransaction } from '../client/transaction.js';
import { databaseError, isDatabaseError, isProvenRace } from '../foundation/database-errors.js';
import { withCauseOf } from '../handlers/cause.js';
import { completionOf } from '../handlers/completion.js';
import { DeliveryError } from '../handlers/delivery-error.js';
import { type Delivery, currentDelivery } from '../handlers/delivery.js';
import { isRefusal } from '../handlers/failure.js';
import { type RunningDelivery, UNNAMED_HANDLER } from '../handlers/running-delivery.js';
import { catalogColumns } from '../races/catalog.js';
import { ConflictQueue } from '../races/conflict-queue.js';
import { type HandlerAttempt, HandlerLevel, READ_COMMITTED_ADVICE } from '../races/handler-level.js';

const READ_CATALOG = { postgres: `SELECT ${catalogColumns('core.lock_pattern')}` };
const ALWAYS_LOSES = `; if a row changes during every call, give the handler ${READ_COMMITTED_ADVICE}`;

/** @internal The transactions of one handler. */
export class HandlerTransactions {
  readonly #conflicts = new ConflictQueue();
  /** By message type, since one function may handle several in different ways. */
  readonly #habits = new Map<string, HandlerAttempt['habit']>();

  /** A refusal has this `name`, unless a delivery has a better one. */
  constructor(private readonly name: string) {}

  /** `tryOnce` begins a transaction on `db`. It gets a `level` if that may have a snapshot. */
  run<R>(
    db: object,
    { isolationLevel }: WatchedTransactionOptions,
    { delivery, type = '' }: { delivery?: Delivery; type?: string },
    tryOnce: (level?: HandlerLevel) => Promise<R>,
  ): Promise<R> {
    // Only its owner can repeat an open transaction.
    const joins = isRunner(db)
      ? isTransaction(db.tx)
      : (outerScope(db) ?? ambientTransaction(rootOf(db))) !== undefined;
    if (joins) return tryOnce();
    if (isolationLevel === 'read committed' || dialectOf(behindRunner(db)) === 'sqlite')
      return this.#conflicts.run(delivery, tryOnce);
    const called = (delivery as RunningDelivery | undefined)?.handlerName;
    const attempt: HandlerAttempt = {
      name: called === undefined || called === UNNAMED_HANDLER ? this.name : called,
      level: isolationLevel,
      habit: this.#habits.getOrInsertComputed(type, () => ({})),
      duplicates: new Set(),
      callsWithNewKeys: 0,
    };
    return this.#conflicts.run(delivery, () => {
      const level = new HandlerLevel(attempt);
      return level.run(() => tryOnce(level));
    });
  }
}

/** @internal A handler's error is stored, so one of an ORM is replaced. onHandlerError gets the original. */
export async function withoutData<R>(running: Promise<R>): Promise<R> {
  try {
    return await running;
  } catch (error) {
    if (!isDatabaseError(error)) throw error;
    (currentDelivery() as RunningDelivery | undefined)?.reportFailure(error);
    const safe = withCauseOf(databaseError("the handler's transaction", error), error);
    if (safe.sqlstate === '40001' && isProvenRace(error)) safe.message += ALWAYS_LOSES;
    if (error instanceof DeliveryError)
      throw withCauseOf(
        new DeliveryError(safe.message, { outcome: error.outcome, retryAfterMs: error.retryAfterMs }),
        error,
      );
    throw (error as { permanent?: unknown }).permanent === true ? Object.assign(safe, { permanent: true }) : safe;
  }
}

/**
 * Returns a durable consumer's `handler` or `batchHandler` that commits the effect and the cursor in one transaction.
 *
 * `db` must be connected to the bus's PostgreSQL database. Start the consumer with `guarantee: 'atomic'`.
 * If the effect loses a race for a row, it runs again at once. One that takes a lock needs an `isolationLevel`.
 */
export function atomicHandler<D extends object, E>(
  db: D,
  effect: (tx: TransactionOf<D>, evento: E, delivery: Delivery) => unknown,
  options: WatchedTransactionOptions = {},
): (evento: E, delivery: Delivery) => Promise<void> {
  const transactions = new HandlerTransactions(effect.name || 'an atomic handler');
  const handler = async (evento: E, delivery: Delivery): Promise<void> => {
    const tryOnce = (level?: HandlerLevel): Promise<void> => {
      const work = async (tx: TransactionOf<D>): Promise<void> => {
        const run = async (): Promise<unknown> => await completionOf(effect(tx, evento, delivery), delivery);
        const readsCatalog = level?.takeCatalogRefresh();
        if (readsCatalog)
          level?.noteCatalog(await statement('the handler', tx as object, READ_CATALOG, { values: [] }));
        await (level ? level.start(run, readsCatalog ? async () => true : undefined) : run());
        await delivery.confirm((sql, values) =>
          statement('moving the cursor', tx as object, { postgres: sql }, { values }),
        );
      };
      return runTransaction(db, work, options, { level });
    };
    const type = (evento as { tipo?: string } | undefined)?.tipo;
    await withoutData(transactions.run(db, options, { delivery, type }, tryOnce)).catch((error: unknown) => {
      // A consumer cannot leave an event to the next build, and a retry would repeat what came before the lock.
      throw isRefusal(error) ? Object.assign(error, { permanent: true }) : error;
    });
  };
  return Object.defineProperty(handler, 'name', { value: effect.name });
}
