// Delays runOnTransactionCommit() and its siblings of typeorm-transactional, which takes the end of a savepoint for a commit.
import type { EventEmitter } from 'node:events';
import { createRequire } from 'node:module';
import { TrilhaError } from '../../foundation/errors.js';
import { setImmediate } from '../../foundation/timers.js';
import { type Frame, outsideTransactions } from '../../transaction/scope.js';

/** Undefined if the library is bundled. */
function currentHooks(): EventEmitter | undefined {
  try {
    return createRequire(__filename)('typeorm-transactional/dist/hooks').getTransactionalContextHook() as EventEmitter;
  } catch {
    return undefined;
  }
}

/** @internal `savepoint` is the library's transaction inside `frame`. If it succeeds, its hooks wait for the real outcome. */
export async function withHooksAtEnd({ scope, parts = [] }: Frame, savepoint: () => unknown): Promise<unknown> {
  const hooks = currentHooks();
  const result = await savepoint();
  if (hooks === undefined || hooks.eventNames().length === 0) return result;
  const [onCommit, onRollback, onEnd] = ['commit', 'rollback', 'end'].map((name) => hooks.listeners(name));
  hooks.removeAllListeners();
  function emit(): void {
    const kept = scope.state === 'committed' && parts.every(({ state }) => state !== 'undone');
    const message = 'the transaction around this one was rolled back';
    const error = kept ? undefined : new TrilhaError({ code: 'TRANSACTION_ABORTED', kind: 'conflict', message });
    for (const listener of [...(kept ? onCommit : onRollback), ...onEnd]) listener(error);
  }
  void scope.ended.then(() => outsideTransactions(() => setImmediate(emit)));
  return result;
}
