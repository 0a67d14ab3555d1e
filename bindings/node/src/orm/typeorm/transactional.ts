// The ambient transactions of typeorm-transactional.
import type { EventEmitter } from 'node:events';
import { createRequire } from 'node:module';
import { invalidArgument } from '../../foundation/errors.js';
import { setImmediate } from '../../foundation/timers.js';
import { partsAround } from '../../transaction/guest.js';
import { undoneError } from '../../transaction/nested.js';
import { type Scope, frameOn, leaveTransactions, outsideTransactions, workingScope } from '../../transaction/scope.js';
import { wrapIfPresent } from '../../transaction/wrap-method.js';
import type { AmbientSource } from '../adapter.js';
import { type DataSource, dataSourceOf } from './objects.js';

interface Library {
  getDataSourceByName(name: string | undefined): unknown;
  runInTransaction(work: unknown, options: object): Promise<unknown>;
}

const sources = new WeakMap<DataSource, AmbientSource>();

/** Undefined if the library is bundled. */
function currentHooks(): EventEmitter | undefined {
  try {
    return createRequire(__filename)('typeorm-transactional/dist/hooks').getTransactionalContextHook() as EventEmitter;
  } catch {
    return undefined;
  }
}

/** The library takes the end of its `savepoint` for a commit. runOnTransactionCommit() and its siblings wait for the real outcome. */
async function withHooksAtEnd(scope: Scope, savepoint: () => unknown): Promise<unknown> {
  const [hooks, parts] = [currentHooks(), partsAround(scope)];
  const result = await savepoint();
  if (hooks === undefined || hooks.eventNames().length === 0) return result;
  const [onCommit, onRollback, onEnd] = ['commit', 'rollback', 'end'].map((name) => hooks.listeners(name));
  hooks.removeAllListeners();
  function emit(): void {
    const kept = scope.state === 'committed' && parts.every(({ state }) => state !== 'undone');
    const error = kept ? undefined : undoneError();
    for (const listener of [...(kept ? onCommit : onRollback), ...onEnd]) listener(error);
  }
  void scope.ended.then(() => outsideTransactions(() => setImmediate(emit)));
  return result;
}

function withoutTransaction(source: DataSource, work: () => Promise<unknown>): Promise<unknown> {
  const connectionName = Reflect.get(source, '@transactional/data-source') as string | undefined;
  let library: Library | undefined;
  try {
    library = createRequire(__filename)('typeorm-transactional') as Library;
    if (library.getDataSourceByName(connectionName) !== dataSourceOf(source.manager)) library = undefined;
  } catch {
    library = undefined;
  }
  if (library) return library.runInTransaction(work, { connectionName, propagation: 'NOT_SUPPORTED' });
  const message =
    'allowSeparateCommit() cannot leave this transaction, because typeorm-transactional is bundled: keep that package external, or use its Propagation.REQUIRES_NEW';
  return Promise.reject(invalidArgument(message));
}

function follow(source: DataSource): AmbientSource {
  const isTransactionActive = (): boolean => source.manager.queryRunner?.isTransactionActive === true;
  wrapIfPresent(source, 'transaction', (call, values) => {
    // This name is in the callback that typeorm-transactional passes.
    if (!frameOn(source.driver) || !String(values.at(-1)).includes('setEntityManagerByDataSourceName')) return call();
    // It begins a second transaction only for a propagation mode that asks for a commit of its own.
    if (isTransactionActive()) return leaveTransactions(call, source.driver);
    const scope = workingScope(source.driver);
    return scope ? withHooksAtEnd(scope, call) : call();
  });
  return {
    get tx() {
      return source.manager;
    },
    isTransactionActive,
    withoutTransaction: (work) => withoutTransaction(source, work),
  };
}

/** @internal The library turns the `manager` of its DataSource into a getter. */
export function transactionalSourceOf(source: DataSource): AmbientSource | undefined {
  const isPatched = 'createQueryRunner' in source && Object.getOwnPropertyDescriptor(source, 'manager')?.get;
  return isPatched ? sources.getOrInsertComputed(source, follow) : undefined;
}
