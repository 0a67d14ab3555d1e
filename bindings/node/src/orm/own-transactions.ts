// Makes an ORM's own transaction a transaction() on SQLite with one connection. Other requests' writes would otherwise
// join it, and vanish in its rollback.
import { aroundOwnTransaction } from '../transaction/nested.js';
import type { Work } from '../transaction/options.js';
import { frameOn } from '../transaction/scope.js';
import type { RunOutermost } from './adapter.js';

/** Calls the ORM's method with this callback. */
type Begin = (work: Work) => unknown;

/** @internal By root, for the clients whose own transactions run one at a time. */
export const serialisers = new WeakMap<object, RunOutermost>();

async function asTransaction(run: RunOutermost, client: object, work: Work, begin: Begin): Promise<unknown> {
  const runner = {
    tx: client,
    withTransaction: async (inside: () => Promise<unknown>) => await begin((tx) => ((runner.tx = tx), inside())),
  };
  // In an object, the result stays as the ORM would return it.
  const boxed = await run(runner, async (tx) => ({ result: await work(tx) }));
  return (boxed as { result: unknown }).result;
}

/** @internal The wrappers are on classes, so they pass the calls of all other clients through. */
export function aroundCallback(root: object, client: object, work: Work | undefined, begin: Begin): unknown {
  const run = serialisers.get(root);
  if (run !== undefined && work !== undefined && frameOn(root) === undefined)
    return asTransaction(run, client, work, begin);
  return aroundOwnTransaction(root, () => begin(work as Work));
}
