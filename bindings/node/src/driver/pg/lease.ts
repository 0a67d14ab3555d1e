// Objects that look like a connection of `pg`, and hand each statement to a function.
import type { EventEmitter } from 'node:events';
import { interleave, isCursor } from './cursors.js';
import type { Call } from '../../transaction/shared-transaction.js';

/** @internal A cursor, a stream or a Query object. */
export interface Submittable {
  name?: string;
  text?: string;
  values?: unknown[];
  cursor?: Submittable;
  submit(protocol: object): unknown;
  handleError(error: unknown, protocol?: object): void;
  destroy?(error: unknown): void;
}

/** @internal */
export interface PgConnection extends EventEmitter {
  connection?: object;
  query(...given: unknown[]): Promise<unknown>;
  release?(error?: unknown): void;
}

/** @internal One call of query(). */
export interface PgCall extends Call {
  /** Its arguments, without a callback. */
  given: unknown[];
  /** Only for one exchange of a cursor: settles at its end. */
  done?: Promise<void>;
}

/** @internal */
export type RunCall = (call: PgCall) => Promise<unknown>;

/** A lease's real connection. */
const connections = new WeakMap<object, object>();

/** @internal One connection of `pg`, or a lease on one. */
export const isPgClient = (client: object | undefined): boolean =>
  (client as { connectionParameters?: object } | undefined)?.connectionParameters !== undefined;

/** @internal Returns anything else unchanged. */
export const realConnection = (client: object): object => connections.get(client) ?? client;

/** @internal By connection: the ROLLBACK that was queued again after a timeout, until it has run. */
export const lateRollbacks = new WeakMap<object, unknown>();

/** @internal What the next statement will meet. Undefined in older versions of `pg`, and while a late rollback is queued. */
export function transactionStatusOf(client: { getTransactionStatus?(): string | null }): string | undefined {
  return lateRollbacks.has(realConnection(client)) ? undefined : (client.getTransactionStatus?.() ?? undefined);
}

/** @internal */
export const isSubmittable = (query: unknown): query is Submittable =>
  typeof (query as Partial<Submittable> | undefined)?.submit === 'function';

const configOf = (query: unknown): Partial<Submittable> =>
  typeof query === 'string' ? { text: query } : ((query as Submittable | undefined)?.cursor ?? Object(query));

/** @internal Of the first argument of query(). */
export const textOf = (query: unknown): string => configOf(query).text ?? '';

/** @internal Gives a real connection another query(), until the returned function is called. */
export function replaceQuery(connection: PgConnection, query: (...given: unknown[]) => unknown): () => void {
  const own = Object.getOwnPropertyDescriptor(connection, 'query');
  connection.query = query as PgConnection['query'];
  return () => {
    if (connection.query !== query) return;
    if (own) Object.defineProperty(connection, 'query', own);
    else Reflect.deleteProperty(connection, 'query');
  };
}

/** @internal Implements the forms of query(): with a promise, with a callback, and with a Submittable.
 * `inTransaction` is the connection, if the statement will run in its transaction. */
export function answer(run: RunCall, given: unknown[], inTransaction?: PgConnection): unknown {
  const [query] = given as [string | Partial<Submittable> | undefined];
  if (query === null || query === undefined) throw new TypeError('query() needs a statement');
  const config = configOf(query);
  const [text, values] = [config.text ?? '', Array.isArray(given[1]) ? given[1] : config.values];
  if (isSubmittable(query)) {
    const call = { text, values, given, bare: true };
    if (inTransaction && isCursor(query)) interleave(query, call, run, inTransaction.connection);
    else run(call).catch((error) => (query.destroy ? query.destroy(error) : query.handleError(error)));
    return query;
  }
  const callback = [...given.slice(1), (config as { callback?: unknown }).callback].find(
    (each) => typeof each === 'function',
  ) as ((error: unknown, result?: unknown) => void) | undefined;
  if (callback === undefined) return run({ text, values, given });
  const bare = typeof query === 'string' ? query : { ...config, callback: undefined };
  // Outside the promise, so that an exception of the callback is uncaught, as it is with `pg`.
  run({ text, values, given: [bare, values] }).then(
    (result) => process.nextTick(callback, null, result),
    (error) => process.nextTick(callback, error),
  );
  return undefined;
}

/** @internal `members` take the place of the connection's, and so does what the application assigns to them, or to a method. */
export function leaseOf(
  connection: PgConnection,
  run: RunCall,
  members: Record<string, unknown>,
  joins = (): boolean => true,
): PgConnection {
  const own: Record<string | symbol, unknown> = {
    query: (...given: unknown[]) => answer(run, given, joins() ? connection : undefined),
    ...members,
  };
  const lease = new Proxy(connection, {
    get(target, name) {
      if (Object.hasOwn(own, name)) return own[name];
      const value: unknown = Reflect.get(target, name);
      return typeof value === 'function' && name !== 'constructor' ? value.bind(target) : value;
    },
    set: (target, name, value) =>
      Reflect.set(Object.hasOwn(own, name) || typeof value === 'function' ? own : target, name, value),
  });
  connections.set(lease, connection);
  return lease;
}
