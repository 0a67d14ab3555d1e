// Finds the work that a handler's result stands for. An Observable, for one, does nothing until it is subscribed.
import { types } from 'node:util';
import type { AroundDelivery, Delivery } from './delivery.js';
import { invalidArgument } from '../foundation/errors.js';

interface Observable {
  subscribe(observer: { error(error: unknown): void; complete(): void }): { unsubscribe(): void };
}

function isObservable(value: unknown): value is Observable {
  const members = value as Record<string | symbol, unknown> | null | undefined;
  return (
    typeof members?.subscribe === 'function' &&
    typeof members[(Symbol as { observable?: symbol }).observable ?? '@@observable'] === 'function'
  );
}

const isThenable = (value: unknown): boolean => typeof (value as PromiseLike<unknown> | undefined)?.then === 'function';

/** Waits for all, also after a failure, so that the colony's next delivery does not overlap this one. */
async function completeAll(results: unknown[], delivery: Delivery): Promise<void> {
  const outcomes = await Promise.allSettled(results.map((result) => completionOf(result, delivery)));
  for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
}

/** @internal A handler's result, or a promise of its completion if it is or holds a promise or an Observable. */
export function completionOf(result: unknown, delivery: Delivery): unknown {
  if (result === undefined) return result;
  if (isThenable(result)) return Promise.resolve(result).then((value) => completionOf(value, delivery));
  if (Array.isArray(result) && result.some((item) => isThenable(item) || isObservable(item)))
    return completeAll(result, delivery);
  if (types.isGeneratorObject(result))
    throw invalidArgument('the handler returned a generator, whose body never runs: make it an async function');
  if (!isObservable(result)) return result;
  return new Promise<void>((complete, error) => {
    const { signal } = delivery;
    signal.throwIfAborted();
    const subscription = result.subscribe({ error, complete });
    signal.addEventListener('abort', () => {
      subscription.unsubscribe();
      error(signal.reason as Error);
    });
  });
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
