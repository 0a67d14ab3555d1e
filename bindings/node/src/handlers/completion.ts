// Finds the work that a handler's result stands for. An Observable, for one, does nothing until it is subscribed.
import { types } from 'node:util';
import { invalidArgument } from '../foundation/errors.js';
import type { AroundDelivery, Delivery } from './delivery.js';
import type { RunningDelivery } from './running-delivery.js';

interface Observable {
  subscribe(observer: { next(value: unknown): void; error(error: unknown): void; complete(): void }): {
    unsubscribe(): void;
  };
}

const ARRAY_DEPTH_MAX = 4;

/** @internal By prototype, for the queries that run again each time that they are awaited: awaits one without repeating it. */
export const queryRunners = new WeakMap<object, (query: object) => Promise<unknown>>();

const runOnce = (thenable: unknown): Promise<unknown> =>
  queryRunners.get(Object.getPrototypeOf(thenable) as object)?.(thenable as object) ?? Promise.resolve(thenable);

function isObservable(value: unknown): value is Observable {
  const members = value as Record<string | symbol, unknown> | null | undefined;
  return (
    typeof members?.subscribe === 'function' &&
    typeof members[(Symbol as { observable?: symbol }).observable ?? '@@observable'] === 'function'
  );
}

const isThenable = (value: unknown): boolean => typeof (value as PromiseLike<unknown> | undefined)?.then === 'function';

/** Looks into arrays, as nested calls of map() return them. */
function holds(value: unknown, test: (item: unknown) => boolean, depth = 0): boolean {
  if (!Array.isArray(value)) return test(value);
  return depth < ARRAY_DEPTH_MAX && value.some((item) => holds(item, test, depth + 1));
}

const isWork = (value: unknown): boolean => isThenable(value) || isObservable(value);

interface Builder {
  expressionMap?: { queryType?: unknown };
  toOperationNode?(): { kind: string; sqlFragments?: string[] };
  getFormattedQuery?: unknown;
  type?: unknown;
}

/** The library of a query builder that would write, and that is no thenable as those of Drizzle and Knex are. */
function writeBuilderOf(value: unknown): string | undefined {
  const builder = value as Builder | null | undefined;
  const type = builder?.expressionMap?.queryType;
  if (typeof type === 'string' && type !== 'select') return 'TypeORM';
  const node = typeof builder?.toOperationNode === 'function' ? builder.toOperationNode() : undefined;
  // A builder of `sql` has its text in fragments.
  if (node && /^\s*(insert|update|delete|merge)/i.test(node.sqlFragments?.[0] ?? node.kind)) return 'Kysely';
  const writes =
    typeof builder?.getFormattedQuery === 'function' &&
    /^(INSERT|UPSERT|UPDATE|DELETE|TRUNCATE)/.test(String(builder.type));
  return writes && !isThenable(value) ? 'MikroORM' : undefined;
}

function refuseBuilders(result: unknown, delivery: Delivery | undefined): void {
  let library: string | undefined;
  if (!holds(result, (item) => (library = writeBuilderOf(item)) !== undefined)) return;
  const who = (delivery as RunningDelivery | undefined)?.handlerName ?? "a transaction's work";
  throw invalidArgument(
    `${who} returned a query builder of ${library}, which writes nothing by itself: call its execute()`,
  );
}

/** Waits for all, also after a failure, so that the colony's next delivery does not overlap this one. */
async function completeAll(results: unknown[]): Promise<unknown[]> {
  return (await Promise.allSettled(results)).map((outcome) => {
    if (outcome.status === 'rejected') throw outcome.reason;
    return outcome.value;
  });
}

/** @internal A handler's result, or a promise of its value if it is or holds a promise or an Observable. */
export function completionOf(result: unknown, delivery: Delivery | undefined): unknown {
  if (result === undefined) return result;
  if (isThenable(result)) return runOnce(result).then((value) => completionOf(value, delivery));
  if (Array.isArray(result) && holds(result, isWork))
    return completeAll(result.map(async (item) => await completionOf(item, delivery)));
  if (types.isGeneratorObject(result))
    throw invalidArgument('the handler returned a generator, whose body never runs: make it an async function');
  refuseBuilders(result, delivery);
  if (!isObservable(result)) return result;
  return new Promise((resolve, error) => {
    const signal = delivery?.signal;
    signal?.throwIfAborted();
    let last: unknown;
    const subscription = result.subscribe({ next: (value) => (last = value), error, complete: () => resolve(last) });
    signal?.addEventListener('abort', () => {
      subscription.unsubscribe();
      error(signal.reason as Error);
    });
  });
}

/**
 * @internal Completes the queries in an array that a transaction's work returns. Each is replaced with its promise,
 * because Drizzle would run it again for the caller. An Observable belongs to the caller, and may never end.
 * So does a running promise beside other values, as in `[id, delivered]`, which may settle only after the commit.
 */
export async function completeQueries<R>(result: R, onObservable: () => void): Promise<R> {
  if (holds(result, isObservable)) onObservable();
  refuseBuilders(result, undefined);
  if (!holds(result, isThenable)) return result;
  const hasValues = holds(result, (item) => Boolean(item) && !isThenable(item));
  const isQuery = (item: unknown): boolean => isThenable(item) && !(hasValues && types.isPromise(item));
  const started: Promise<unknown>[] = [];
  const start = (item: unknown): unknown => {
    if (!holds(item, isQuery)) return item;
    if (Array.isArray(item)) return item.map(start);
    started.push(runOnce(item));
    return started.at(-1);
  };
  const promises = start(result) as R;
  await completeAll(started);
  return promises;
}

/** @internal Calls the hook. The delivery succeeds only if the hook does, and so does its last call of the handler. */
export async function completeAround(hook: AroundDelivery, delivery: Delivery, handle: () => unknown): Promise<void> {
  let handled: Promise<void> | undefined;
  let over = false;
  const next = (): Promise<void> => {
    handled = (async () => {
      if (over) throw invalidArgument('next() was called after aroundDelivery had ended');
      await handle();
    })();
    handled.catch(() => undefined); // reported below, also if the hook does not await it
    return handled;
  };
  try {
    await completionOf(hook(delivery, next), delivery);
  } finally {
    over = true;
    await handled?.catch(() => undefined);
  }
  if (handled === undefined) throw invalidArgument('aroundDelivery ended without calling next(), so no handler ran');
  await handled;
}
