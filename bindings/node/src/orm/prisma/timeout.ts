// Lets a handler's transaction on Prisma last as long as the handler may. Prisma's own default is 5 s.
//
// A runner passes no options on, and may have a longer limit of its own. So the limit is raised where the client has
// combined all settings: in its engine's method that begins a transaction.
import { AsyncLocalStorage } from 'node:async_hooks';
import { currentDelivery } from '../../handlers/delivery.js';
import type { RunningDelivery } from '../../handlers/running-delivery.js';
import type { PrismaEngine, Shapes, Work } from '../../client/adapters.js';

/** The longest timer, for a handler without a limit. */
const UNLIMITED_MS = 2 ** 31 - 1;

/** The limit is 0 once the transaction has begun, so that others inside it keep theirs. */
const beginning = new AsyncLocalStorage<{ limitMs: number }>();
const wrapped = new WeakSet<PrismaEngine>();

function raiseTimeouts(engine: PrismaEngine): void {
  const original = engine.transaction.bind(engine);
  engine.transaction = (action, headers, info) => {
    const limitMs = action === 'start' ? beginning.getStore()?.limitMs : undefined;
    return original(action, headers, limitMs ? { ...info, timeout: Math.max(limitMs, info?.timeout ?? 0) } : info);
  };
  wrapped.add(engine);
}

/** @internal Calls `begin(work)`. Outside a handler, and with another library, it changes nothing. */
export function withHandlerLimit(
  client: Shapes,
  work: Work,
  begin: (work: Work) => Promise<unknown>,
): Promise<unknown> {
  const delivery = currentDelivery() as RunningDelivery | undefined;
  const engine = client._engine;
  if (delivery === undefined || typeof engine?.transaction !== 'function') return begin(work);
  if (!wrapped.has(engine)) raiseTimeouts(engine);
  const state = { limitMs: delivery.limitMs || UNLIMITED_MS };
  return beginning.run(state, begin, (tx) => {
    state.limitMs = 0;
    return work(tx);
  });
}
