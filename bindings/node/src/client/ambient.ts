// Finds the ambient transaction of nestjs-cls or of an ORM around the running code, and leaves it.
import { invalidArgument } from '../foundation/errors.js';
import type { AmbientSource } from '../orm/adapter.js';
import { leaveTransactions } from '../transaction/scope.js';
import { wrapIfPresent } from '../transaction/wrap-method.js';
import { findAdapter, isRunner } from './adapters.js';
import { rootOf } from './database.js';

/** The propagation modes of nestjs-cls that ask for a commit of their own. */
const SEPARATE_MODES: unknown[] = ['REQUIRES_NEW', 'NOT_SUPPORTED'];

const known = new WeakSet<object>();
const sources = new Set<WeakRef<AmbientSource>>();

/** @internal Providers and their getters are foreign code: a mock, a proxy that throws, or the host of an unsupported client. */
export function unlessItThrows<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

function sourceOf(value: object): AmbientSource | undefined {
  if (!isRunner(value)) return findAdapter(value)?.ambientOf?.(value);
  return 'isTransactionActive' in value ? (value as AmbientSource) : undefined;
}

/** @internal Remembers `value` if it tells the ambient transaction. */
export function noteAmbientSource(value: unknown): void {
  const source = typeof value === 'object' && value !== null ? unlessItThrows(() => sourceOf(value)) : undefined;
  if (source === undefined || known.has(source)) return;
  known.add(source);
  sources.add(new WeakRef(source));
  // A method that asks its library for a separate commit leaves Trilha's transaction too.
  const leave = (call: () => unknown): unknown => leaveTransactions(call, rootOf(source.tx));
  wrapIfPresent(source, 'withTransaction', (call, [mode]) => (SEPARATE_MODES.includes(mode) ? leave(call) : call()));
  wrapIfPresent(source, 'withoutTransaction', (call) => (source.isTransactionActive() ? leave(call) : call()));
}

function findActive(test: (source: AmbientSource) => boolean = () => true): AmbientSource | undefined {
  for (const reference of sources) {
    const source = reference.deref();
    if (source === undefined) sources.delete(reference);
    else if (unlessItThrows(() => source.isTransactionActive() === true && test(source))) return source;
  }
  return undefined;
}

/** @internal */
export const inAmbientTransaction = (): boolean => findActive() !== undefined;

/** @internal The open ambient transaction on the client with this root, or on any client. */
export const ambientTransaction = (root?: unknown): object | undefined =>
  findActive(({ tx }) => (root ?? rootOf(tx)) === rootOf(tx))?.tx;

/**
 * Runs `work` outside the open transaction, so that its writes commit by themselves and survive a rollback. Use it for a
 * record of each attempt, or for a batcher that writes for several requests.
 *
 * Such a write needs a second connection. On SQLite and on a single `pg` Client it waits for the transaction's end, and
 * fails with TRANSACTION_DEADLOCK if that takes over 2 s, as when the transaction awaits it.
 */
export function allowSeparateCommit<R>(work: () => R | PromiseLike<R>): Promise<R> {
  const source = findActive();
  if (source === undefined) return leaveTransactions(async () => await work());
  const message =
    'allowSeparateCommit() cannot leave this transaction: give its runner the method withoutTransaction()';
  return (source.withoutTransaction?.(() => allowSeparateCommit(work)) ??
    Promise.reject(invalidArgument(message))) as Promise<R>;
}
