// An Observable does nothing until it is subscribed, so a handler that returns one has not done its work yet.
import type { Delivery } from './delivery.js';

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

/** @internal A handler's result, with an Observable replaced by a promise of its completion, also inside a promise. */
export function completionOf(result: unknown, delivery: Delivery): unknown {
  if (typeof (result as PromiseLike<unknown> | undefined)?.then === 'function') {
    return Promise.resolve(result).then((value) => completionOf(value, delivery));
  }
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
