// Runs a handler's transaction until it has the level that it needs, and has lost no race.
import { withCauseOf } from '../handlers/cause.js';
import { completionOf } from '../handlers/completion.js';
import { type Delivery, currentDelivery } from '../handlers/delivery.js';
import { DeliveryError } from '../handlers/delivery-error.js';
import type { RunningDelivery } from '../handlers/running-delivery.js';
import { ambientTransaction, rootOf } from './ambient.js';
import { ConflictQueue } from './conflict-queue.js';
import { type TransactionOf, isRunner, isTransaction } from './database.js';
import { databaseError, isDatabaseError, isProvenRace } from './database-errors.js';
import { HandlerHabit, type HandlerLevel } from './handler-level.js';
import type { StandbyFunction } from './standby.js';
import { statement } from './run-statement.js';
import { type WatchedTransactionOptions, outerScope, runTransaction } from './transaction.js';

const LOG_STANDBY: StandbyFunction = { schema: 'core', name: 'require_standby' };
const ALWAYS_LOSES =
  "; if a row changes during every call, lock it first, or give the handler isolationLevel: 'read committed' if it has that row changed itself";

/** @internal The transactions of one handler. */
export class HandlerTransactions {
  readonly #conflicts = new ConflictQueue();
  /** By message type, since one function may handle several in different ways. */
  readonly #habits = new Map<string, HandlerHabit>();

  /** `tryOnce` begins a transaction on `db`. It gets no `level` if the application has chosen one. */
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
    const habit = this.#habits.get(type) ?? new HandlerHabit();
    this.#habits.set(type, habit);
    return this.#conflicts.run(delivery, () => (isolationLevel ? tryOnce() : habit.run(tryOnce)));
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
 * If the effect loses a race for a row, it runs again at once.
 */
export function atomicHandler<D extends object, E>(
  db: D,
  effect: (tx: TransactionOf<D>, evento: E, delivery: Delivery) => unknown,
  options: WatchedTransactionOptions = {},
): (evento: E, delivery: Delivery) => Promise<void> {
  const transactions = new HandlerTransactions();
  const handler = async (evento: E, delivery: Delivery): Promise<void> => {
    const tryOnce = (level?: HandlerLevel): Promise<void> => {
      const work = async (tx: TransactionOf<D>): Promise<void> => {
        level?.start();
        await completionOf(effect(tx, evento, delivery), delivery);
        await delivery.confirm((sql, values) =>
          statement('moving the cursor', tx as object, { postgres: sql, standby: LOG_STANDBY }, { values }),
        );
      };
      return runTransaction(db, work, options, { level });
    };
    const type = (evento as { tipo?: string } | undefined)?.tipo;
    await withoutData(transactions.run(db, options, { delivery, type }, tryOnce));
  };
  return Object.defineProperty(handler, 'name', { value: effect.name });
}
