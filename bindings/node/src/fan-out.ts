// One consumer's handler that serves several handlers.
import { completionOf } from './completion.js';
import type { Delivery } from './delivery.js';
import type { Handler } from './dispatcher.js';
import { withToJson } from './dto.js';
import { copyJson } from './payload.js';

const UNFINISHED_LEAST = 1000;

const isPermanent = (thrown: unknown): boolean => (thrown as { permanent?: unknown } | undefined)?.permanent === true;

/**
 * @internal Returns a handler that calls those of the event's type, one after another.
 *
 * One that fails does not keep the event from the others, and a retry in this process skips those that succeeded.
 * `window` is how many events can wait for a retry at once.
 */
export function fanOut(handlers: ReadonlyMap<string, readonly Handler[]>, window = 1): Handler {
  const unfinished = new Map<string, Set<Handler>>();
  const handler = async (event: { tipo: string; event_id: string }, delivery: Delivery): Promise<void> => {
    const all = handlers.get(event.tipo) ?? [];
    if (all.length === 1) return void (await completionOf(all[0](event as never, delivery), delivery));
    const { event_id: id } = event;
    const succeeded = (delivery.attempt > 1 ? unfinished.get(id) : undefined) ?? new Set();
    unfinished.set(id, succeeded);
    if (unfinished.size > UNFINISHED_LEAST + window) unfinished.delete(unfinished.keys().next().value as string);
    const failures: unknown[] = [];
    for (const each of all.filter((one) => !succeeded.has(one))) {
      delivery.signal.throwIfAborted();
      try {
        await completionOf(each(withToJson(copyJson(event) as object) as never, delivery), delivery);
        succeeded.add(each);
      } catch (thrown) {
        failures.push(thrown);
      }
    }
    // A permanent failure of one handler must not end the retries of another.
    if (failures.length > 0) throw failures.find((thrown) => !isPermanent(thrown)) ?? failures[0];
    unfinished.delete(id);
  };
  const names = new Set([...handlers.values()].flatMap((each) => each.map(({ name }) => name)).filter(Boolean));
  return Object.defineProperty(handler, 'name', { value: [...names].join(', ') });
}
