// Ends the deadlocks in which a transaction awaits work that needs the transaction's connection, or its end.
import { TrilhaError } from '../foundation/errors.js';
import { clearInterval, setInterval, within } from '../foundation/timers.js';
import { type Scope, scopeLeftOn } from './scope.js';

/** A transaction that does not await the separate work ends by itself, so a wait alone proves nothing. */
const STALL_MS = 10_000;
const CONNECTION_STALL_MS = 2000;

interface Waiter {
  holder: Scope;
  fail(error: TrilhaError): void;
}

interface Queue {
  waiters: Set<Waiter>;
  timer?: NodeJS.Timeout;
}

const queues = new WeakMap<object, Queue>();
const deadlock = (message: string): TrilhaError =>
  new TrilhaError({ code: 'TRANSACTION_DEADLOCK', kind: 'usage', message });

function failIfDeadlocked({ waiters }: Queue, size: number): void {
  const holding = [...waiters].filter(({ holder }) => !holder.fenced);
  if (new Set(holding.map(({ holder }) => holder)).size < size) return;
  const message = `all ${size} connections of the pool are in transactions that wait for a second one: give work that commits separately a client of its own`;
  for (const waiter of holding) waiter.fail(deadlock(message));
}

function restartTimer(queue: Queue, size: number): void {
  clearInterval(queue.timer);
  if (queue.waiters.size >= size) queue.timer = setInterval(() => failIfDeadlocked(queue, size), STALL_MS).unref();
}

/** @internal Calls `connect`, which waits for a connection of `pool`. */
export function unlessDeadlocked<C extends { release?(): void }>(
  pool: object,
  size: number | undefined,
  connect: () => Promise<C>,
): Promise<C> {
  const holder = scopeLeftOn(pool);
  if (holder === undefined || !size) return connect();
  const queue = queues.getOrInsertComputed(pool, () => ({ waiters: new Set() }));
  return new Promise((resolve, reject) => {
    const leave = (): boolean => {
      const waited = queue.waiters.delete(waiter);
      if (waited) restartTimer(queue, size);
      return waited;
    };
    const waiter: Waiter = { holder, fail: (error) => void (leave() && reject(error)) };
    queue.waiters.add(waiter);
    restartTimer(queue, size);
    connect().then((connection) => (leave() ? resolve(connection) : connection.release?.()), waiter.fail);
  });
}

/** @internal */
export function onlyConnectionError(): TrilhaError {
  return deadlock(
    "work in allowSeparateCommit() needs the client's only connection, or SQLite's write lock, which the transaction around it holds: run it before or after that transaction",
  );
}

/** @internal For a client that has one connection: waits for the transaction that the caller has left, if it ends soon. */
export async function awaitEndOfLeft(owner: unknown): Promise<void> {
  const ended = scopeLeftOn(owner)?.ended.then(() => true);
  if (ended !== undefined && !(await within(CONNECTION_STALL_MS, ended))) throw onlyConnectionError();
}
