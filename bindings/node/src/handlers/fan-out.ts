// One consumer's handler that serves several handlers.
import { completionOf } from './completion.js';
import type { Delivery } from './delivery.js';
import type { Handler, LimitedHandler, RunningDelivery } from './running-delivery.js';
import { withToJson } from '../foundation/dto.js';
import { copyJson } from '../foundation/payload.js';

const UNFINISHED_LEAST = 1000;

const isPermanent = (thrown: unknown): boolean => (thrown as { permanent?: unknown } | undefined)?.permanent === true;

/**
 * @internal Returns a handler that calls those of the event's type, one after another, each with its own time limit.
 *
 * One that fails does not keep the event from the others, and a retry in this process skips those that succeeded.
 * `window` is how many events can wait for a retry at once.
 */
export function fanOut(handlers: ReadonlyMap<string, readonly LimitedHandler[]>, window = 1): Handler {
  const unfinished = new Map<string, Set<LimitedHandler>>();
  const handler = async (event: { tipo: string; event_id: string }, given: Delivery): Promise<void> => {
    const delivery = given as RunningDelivery;
    const all = handlers.get(event.tipo) ?? [];
    if (all.length === 1) {
      delivery.beginOrThrow(all[0]);
      return void (await completionOf(all[0].handler(event as never, delivery), delivery));
    }
    const { event_id: id } = event;
    const succeeded = (delivery.attempt > 1 ? unfinished.get(id) : undefined) ?? new Set();
    unfinished.set(id, succeeded);
    if (unfinished.size > UNFINISHED_LEAST + window) unfinished.delete(unfinished.keys().next().value as string);
    const failures: unknown[] = [];
    for (const each of all.filter((one) => !succeeded.has(one))) {
      delivery.beginOrThrow(each);
      try {
        await completionOf(each.handler(withToJson(copyJson(event) as object) as never, delivery), delivery);
        if (delivery.lateResultCounts) succeeded.add(each);
      } catch (thrown) {
        delivery.reportFailure(thrown);
        failures.push(thrown);
      }
    }
    // A permanent failure of one handler must not end the retries of another.
    if (failures.length > 0) throw failures.find((thrown) => !isPermanent(thrown)) ?? failures[0];
    if (delivery.lateResultCounts) unfinished.delete(id);
  };
  const names = new Set([...handlers.values()].flatMap((each) => each.map((one) => one.handler.name)).filter(Boolean));
  return Object.defineProperty(handler, 'name', { value: [...names].join(', ') });
}
