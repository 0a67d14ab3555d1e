// Runs a transaction() or an ORM's own transaction that is called inside another, as a savepoint.
import { TrilhaError, ignore } from '../foundation/errors.js';
import { within } from '../foundation/timers.js';
import { partsAround } from './guest.js';
import { Part } from './savepoints.js';
import { type Scope, enter, workingScope } from './scope.js';

/** How long one holds up the next. It may be waiting for that one. */
const TURN_MS_MAX = 2000;

/** How long one that has ended waits for the commit, which may itself wait for that one's caller. */
const OUTCOME_MS_MAX = 10_000;

/** By enclosing part or scope: settles when its newest nested transaction has had its turn. */
const turns = new WeakMap<object, Promise<unknown>>();

/** Parallel ones run one after the other, so that each can be undone alone. */
function inTurn<R>(parent: object, work: () => Promise<R>): Promise<R> {
  const started = (turns.get(parent) ?? Promise.resolve()).then(() => ({ result: work() }));
  turns.set(
    parent,
    started.then(({ result }) => within(TURN_MS_MAX, result.catch(ignore))),
  );
  return started.then(({ result }) => result);
}

/** @internal If `work` fails, what it has written is undone. Where that is impossible, the whole transaction fails.
 * With `ofOrm`, the first BEGIN of `work` begins this savepoint, and no second one. `flush` writes what
 * belongs to the work around it, just before. */
export function inSavepoint<R>(
  scope: Scope,
  work: () => Promise<R>,
  { ofOrm = false, flush }: { ofOrm?: boolean; flush?: () => unknown } = {},
): Promise<R> {
  const { savepoints } = scope;
  const [outer, part] = [partsAround(scope), new Part()];
  part.awaitsBegin = ofOrm;
  const run = async (): Promise<R> => {
    if (flush !== undefined) await flush();
    try {
      if (savepoints?.channel.synchronous) await savepoints.inTurn(() => savepoints.mark([...outer, part]));
      const result = await enter({ scope, inWork: true, parts: [...outer, part] }, work);
      await savepoints?.inTurn(() => savepoints.keep(part));
      return result;
    } catch (cause) {
      const message = 'a transaction() that had joined this one failed, and this client cannot undo it alone';
      if (savepoints) await savepoints.inTurn(() => savepoints.undo(part));
      else scope.doom ??= new TrilhaError({ code: 'TRANSACTION_DOOMED', kind: 'conflict', message }, { cause });
      throw cause;
    }
  };
  return scope.track(inTurn(outer.at(-1) ?? scope, run));
}

/**
 * @internal Call it when a nested transaction() inside `outer` has succeeded. If the work around it has ended, its caller
 * may be another request that only shares a queue with that work, and must not take a savepoint for a commit.
 */
export async function requireParent(scope: Scope, outer: readonly Part[]): Promise<void> {
  // Several effects can share an adopted transaction, whose commit is somebody else's.
  const isAwaited =
    scope.adopted || outer.some(({ state }) => state !== 'kept') || Boolean(scope.savepoints?.guests.size);
  if (scope.hasWorkEnded && !isAwaited) {
    await within(OUTCOME_MS_MAX, scope.ended);
    if (scope.state !== 'open') await scope.ended; // its commit has begun
  }
  if (scope.state !== 'failed' && outer.every(({ state }) => state !== 'undone')) return;
  throw undoneError();
}

/** @internal */
export const undoneError = (): TrilhaError =>
  new TrilhaError({
    code: 'TRANSACTION_ABORTED',
    kind: 'conflict',
    message: 'the transaction around this one was rolled back',
  });

/** @internal Gives the callback of an ORM's own transaction a context, so that what it runs on the client is undone with its savepoint. */
export function aroundOwnTransaction(root: object, begin: () => unknown): unknown {
  const scope = workingScope(root);
  if (scope?.savepoints === undefined || scope.savepoints.channel.synchronous) return begin();
  return inSavepoint(scope, async () => await begin(), { ofOrm: true });
}
