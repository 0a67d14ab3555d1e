// Keeps a failed transaction from staying open on a connection of `pg`.
//
// With `query_timeout`, a ROLLBACK that waits behind a slow statement times out too, and `pg` never sends it. Most
// libraries then return the connection to the pool, where the next COMMIT stores the failed work. None of them has a
// hook between the two steps, so query() is wrapped on the connections that have that setting.
import type { EventEmitter } from 'node:events';
import { createRequire } from 'node:module';
import { abortedError } from '../../foundation/database-errors.js';
import { TrilhaError, ignore } from '../../foundation/errors.js';
import { TIMER_MAX_MS } from '../../foundation/timers.js';
import { controlsIn } from '../../transaction/sql-text.js';
import type { PgPool } from './join.js';
import { lateRollbacks, realConnection, textOf } from './lease.js';

type Statement = string | { text?: string; query_timeout?: number };

interface PgClient extends EventEmitter {
  connectionParameters?: { query_timeout?: unknown };
  query(statement: Statement, ...rest: unknown[]): Promise<unknown> | undefined;
  end(): Promise<void>;
  /** A pool sets it after its 'acquire' event. */
  release?(error: unknown): void;
  /** Knex has a pool of its own, which sets the first and drops a connection that has the second. */
  __knexUid?: string;
  __knex__disposed?: string;
}

const PG_CLIENT_FILE = /[\\/]pg[\\/]lib[\\/]client\.js$/;
const ENDS_TRANSACTION = /^\s*(rollback|commit)\b/i;

const guarded = new WeakSet<object>();
const checked = new WeakSet<object>();
const originals = new WeakMap<object, object>();
let hasGuardedDrivers = false;

function isFirstVisit(value: object): boolean {
  if (guarded.has(value)) return false;
  guarded.add(value);
  return true;
}

/** @internal Returns the method that the guard has replaced with `query`, or else `query`. */
export function withoutGuard(query: object): object {
  const original = originals.get(query);
  return original === undefined ? query : withoutGuard(original);
}

/** @internal Records that Trilha has replaced `original` with `wrapper`. */
export function noteWrapper(wrapper: object, original: object): void {
  originals.set(wrapper, original);
}

function guardTransactionEnds(client: PgClient): void {
  const { query } = client;
  /** A pool replaces a closed connection. Nothing replaces a single Client, so its rollback is queued again. */
  function abort(failed: string): Promise<unknown> | undefined {
    const ofKnex = client.__knexUid !== undefined;
    if (ofKnex) client.__knex__disposed = 'the end of its transaction timed out';
    if (ofKnex || client.release !== undefined) return client.end();
    const text = /^\s*rollback/i.test(failed) ? failed : 'ROLLBACK';
    // With 0, `pg` would use the connection's limit.
    const rollback = query.call(client, { text, query_timeout: TIMER_MAX_MS });
    lateRollbacks.set(client, rollback);
    return rollback?.finally(() => lateRollbacks.get(client) === rollback && lateRollbacks.delete(client));
  }
  function abortUnlessAnswered(text: string, error: { severity?: string }): void {
    if (error?.severity === undefined) abort(text)?.catch(ignore);
  }
  client.query = (statement, ...rest) => {
    const text = textOf(statement);
    if (!ENDS_TRANSACTION.test(text)) return query.call(client, statement, ...rest);
    const callback = rest.at(-1);
    if (typeof callback === 'function') {
      return query.call(client, statement, ...rest.slice(0, -1), (error: object | null, result: unknown) => {
        if (error) abortUnlessAnswered(text, error);
        callback(error, result);
      });
    }
    const result = query.call(client, statement, ...rest);
    if (typeof result?.catch !== 'function') return result;
    return result.catch((error) => {
      abortUnlessAnswered(text, error);
      throw error;
    });
  };
  originals.set(client.query, query);
}

/**
 * Neither a pool nor Drizzle listens to a connection in use, and an 'error' event without a listener ends the process.
 * The connection is released here, because Drizzle does not do so if its BEGIN fails.
 */
function surviveDisconnect(client: PgClient): void {
  client.prependListener('error', (error) => {
    if (client.listenerCount('error') > 1) return;
    client.release?.(error);
    client.release = ignore; // a second release would throw
  });
}

/** @internal Ignores the connections of other drivers. */
export function guardConnection(connection: object | undefined, pooled = false): void {
  const client = (connection && realConnection(connection)) as PgClient | undefined;
  if (client?.connectionParameters === undefined || !isFirstVisit(client)) return;
  if (client.connectionParameters?.query_timeout) guardTransactionEnds(client);
  if (pooled || client.release !== undefined) surviveDisconnect(client);
}

/**
 * @internal PostgreSQL answers the COMMIT of a failed transaction with ROLLBACK, which `pg` and Drizzle take for success.
 * Until this connection's transaction ends, that answer is an error.
 */
export function failAbortedCommit(connection: object | undefined, cause: TrilhaError): void {
  const client = connection as PgClient | undefined;
  if (client?.connectionParameters === undefined || checked.has(client)) return;
  const [{ query }, hadOwn] = [client, Object.hasOwn(client, 'query') || realConnection(client) !== client];
  const checking: PgClient['query'] = (statement, ...rest) => {
    const verb = checked.has(client) ? controlsIn(textOf(statement))[0]?.control?.verb : undefined;
    const result = query.call(client, statement, ...rest);
    if (verb !== 'commit' && verb !== 'rollback') return result;
    checked.delete(client);
    if (client.query === checking && hadOwn) client.query = query;
    else if (client.query === checking) Reflect.deleteProperty(client, 'query');
    if (verb === 'rollback' || typeof result?.then !== 'function') return result;
    return result.then((answer) => {
      if ((answer as { command?: string }).command !== 'ROLLBACK') return answer;
      const { code, kind, message } = abortedError('the commit');
      throw new TrilhaError({ code, kind, message: `${message}; ${cause.message}` }, { cause });
    });
  };
  checked.add(client);
  client.query = checking;
}

/** @internal A query function hides its connection, so every loaded copy of `pg` guards those that have the setting. */
export function guardDrivers(): void {
  if (hasGuardedDrivers) return;
  hasGuardedDrivers = true;
  // The cache is the process's, and a bundle may lack __filename.
  const loaded = createRequire(process.execPath).cache ?? {};
  for (const [file, module] of Object.entries(loaded)) {
    const prototype = PG_CLIENT_FILE.test(file) ? (module?.exports?.prototype as PgClient | undefined) : undefined;
    if (typeof prototype?.query !== 'function') continue;
    const { query } = prototype;
    prototype.query = function (...values) {
      if (this.connectionParameters?.query_timeout) guardConnection(this);
      return query.apply(this, values);
    };
    originals.set(prototype.query, query);
  }
}

/** @internal Guards all connections of a pool, since work can fail before its first enqueue. */
export function guardPool(pool: PgPool | undefined): void {
  if (pool !== undefined && isFirstVisit(pool)) pool.on?.('acquire', (client) => guardConnection(client, true));
}
