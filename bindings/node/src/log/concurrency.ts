// The options that let a durable consumer handle several events at once. The scheduling is done in C.
import { invalidArgument } from '../foundation/errors.js';

export interface ConcurrencyOptions {
  /**
   * Calls of the handler at once, from 1 to 1,024. Events with the same key keep their order, and a slow or retried
   * event delays only its own key. Default: one at a time, in sequence order.
   */
  concurrency?: number;
  /**
   * The key of `concurrency`. 'aggregate' (default) is the event's aggregate, or else its `correlacao_id`. A JSON Pointer
   * such as '/order/id' names a member of the stored payload. All events that lack the chosen value share one key.
   */
  orderBy?: 'aggregate' | 'correlacao_id' | 'tenant_id' | 'none' | `/${string}`;
  /** How many events the other keys may get ahead of a slow one, and the most that a crash repeats. Default: 10,000. */
  window?: number;
}

/** @internal */
export const DEFAULT_WINDOW = 10_000;
const CONCURRENCY_MAX = 1024;
const WINDOW_MAX = 100_000;

function checkRange(name: string, value: number | undefined, least: number, most: number): void {
  if (value !== undefined && !(Number.isInteger(value) && value >= least && value <= most))
    throw invalidArgument(`${name} must be a whole number from ${least} to ${most}`);
}

/** @internal C checks the value of `orderBy`. */
export function checkConcurrency(options: ConcurrencyOptions & { batchSize?: number; batchHandler?: unknown }): void {
  const { concurrency, orderBy, window, batchSize, batchHandler } = options;
  checkRange('concurrency', concurrency, 1, CONCURRENCY_MAX);
  if (concurrency === undefined && (orderBy !== undefined || window !== undefined))
    throw invalidArgument('orderBy and window have no effect alone: set concurrency too');
  checkRange('window', window, concurrency ?? 1, WINDOW_MAX);
  if (orderBy !== undefined && (typeof orderBy !== 'string' || !orderBy))
    throw invalidArgument("orderBy must be the name of a key, or a JSON Pointer into the payload such as '/order/id'");
  if ((concurrency ?? 1) > 1 && (batchHandler !== undefined || (batchSize ?? 1) > 1))
    throw invalidArgument('a consumer cannot have both concurrency and batches: remove batchHandler and batchSize');
}
