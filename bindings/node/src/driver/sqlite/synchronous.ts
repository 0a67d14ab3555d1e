// Transactions on a connection of better-sqlite3, libsql or node:sqlite. Their calls cannot wait, so a write from outside is refused.
import { TrilhaError, ignore } from '../../foundation/errors.js';
import { type Row, SynchronousRefusal, type Values } from '../../transaction/connection.js';
import { onlyConnectionError } from '../../transaction/deadlock.js';
import { partsAround } from '../../transaction/guest.js';
import type { Work } from '../../transaction/options.js';
import { Savepoints } from '../../transaction/savepoints.js';
import { type Scope, currentContext, endedError, findFrame, scopeLeftOn } from '../../transaction/scope.js';
import { isOwn } from '../../transaction/sql-text.js';
import { hookOnce } from '../../transaction/wrap-method.js';
import { type Gate, closedGates, gates, wrapForGate } from './gate.js';
import type { SqliteParts } from './transaction.js';

/** @internal */
export interface SynchronousConnection {
  prepare(sql: string): { all(...values: Values): Row[] };
  exec(sql: string): unknown;
}

/** @internal The keys of the open transactions that transaction() began. */
export const synchronousTransactions = new WeakSet<object>();

/** @internal Returns the key of a transaction, unless the driver itself began that. */
export function awaitable(key: object): object {
  if (synchronousTransactions.has(key)) return key;
  const message =
    "a synchronous SQLite driver's own transaction cannot await: pass the tx of a running transaction(db, work)";
  throw new SynchronousRefusal({ code: 'NOT_IN_TRANSACTION', kind: 'usage', message });
}

function refusedWrite(): TrilhaError {
  const message =
    "this write would join another caller's open SQLite transaction, and be lost in its rollback: make it in transaction(db, work), or await Drizzle's query instead of calling run()";
  return new TrilhaError({ code: 'STORE_BUSY', kind: 'conflict', retriable: true, message });
}

/** Why the caller must not write on this synchronous connection now. */
function refusalOf(gate: Gate): TrilhaError | undefined {
  if (gate.refusesCaller) return endedError();
  if (!gate.blocksCaller) return undefined;
  return scopeLeftOn(gate.owner) ? onlyConnectionError() : refusedWrite();
}

function noteWrite({ holder }: Gate): void {
  holder?.savepoints?.noteWrite(partsAround(holder));
}

/** Makes the connections that the caller must not write on read-only for one call. A statement hides which is its own. */
function withoutJoining(call: () => unknown, _values: unknown[], statement: { readonly?: boolean }): unknown {
  if (preparedIn.get(statement)?.fenced) throw endedError();
  if (closedGates.size === 0 && currentContext() === undefined) return call();
  const failed = findFrame(({ scope }) => scope.state === 'failed')?.scope.owners ?? [];
  const all = [...new Set([...closedGates, ...[...failed].flatMap((owner) => gates.get(owner as object) ?? [])])];
  const blocking = all.filter((gate) => gate.setReadOnly !== undefined && refusalOf(gate) !== undefined);
  for (const gate of blocking) gate.setReadOnly?.(true);
  try {
    const result = call();
    if (statement.readonly !== true)
      all.filter((gate) => gate.setReadOnly && !blocking.includes(gate)).forEach(noteWrite);
    return result;
  } catch (error) {
    throw blocking.length > 0 && String(error).includes('readonly database') ? refusalOf(blocking[0]) : error;
  } finally {
    for (const gate of blocking) gate.setReadOnly?.(false);
  }
}

/** The statements that were prepared through a `tx`. */
const preparedIn = new WeakMap<object, Scope>();
const unguardedExec = new WeakMap<object, (sql: string) => unknown>();

/** It wraps the driver's class of statements, because an application prepares them before its first transaction. */
function guardSynchronous(connection: SynchronousConnection, gate: Gate): void {
  const statements = Object.getPrototypeOf(connection.prepare('SELECT 1')) as object;
  hookOnce(statements, () => ['run', 'get', 'all'].forEach((name) => wrapForGate(statements, name, withoutJoining)));
  const exec = connection.exec.bind(connection);
  unguardedExec.set(connection, exec);
  gate.setReadOnly = (on) => exec(`PRAGMA query_only = ${on}`);
  wrapForGate(connection, 'exec', (call) => {
    const refusal = refusalOf(gate); // also for a read, since it could end the transaction
    if (refusal !== undefined) throw refusal;
    noteWrite(gate);
    return call();
  });
}

/** Returns a connection for `tx`, which refuses statements after the end of `scope`. */
function shareSynchronous(scope: Scope, connection: SynchronousConnection): SynchronousConnection {
  const exec = unguardedExec.get(connection) as (sql: string) => unknown;
  scope.savepoints = new Savepoints(scope, {
    dialect: 'sqlite',
    synchronous: true,
    execute: async (statements) => await exec(statements.join('; ')),
    query: () => Promise.resolve([]),
  });
  // Compiling an enqueue's triggers costs many times more than running them.
  const own = new Map<string, object>();
  const prepare = (sql: unknown, compile: () => object): object =>
    typeof sql === 'string' && isOwn(sql) ? own.getOrInsertComputed(sql, compile) : compile();
  return new Proxy(connection, {
    get(target, name) {
      const member: unknown = Reflect.get(target, name);
      if (typeof member !== 'function') return member;
      return (...values: unknown[]): unknown => {
        if (scope.fenced) throw endedError();
        if (name !== 'prepare') return member.apply(target, values);
        const statement = prepare(values[0], () => member.apply(target, values) as object);
        preparedIn.set(statement, scope);
        return statement;
      };
    },
  });
}

/**
 * @internal The driver's transaction method commits when its callback returns, without awaiting the result.
 * `txOn` makes the library's transaction on the given connection.
 */
export function synchronously(
  connection: SynchronousConnection,
  txOn: (shared: SynchronousConnection) => { tx: object; key: object },
): SqliteParts {
  async function begin(scope: Scope, work: Work): Promise<unknown> {
    const { tx, key } = txOn(shareSynchronous(scope, connection));
    connection.exec('BEGIN IMMEDIATE');
    try {
      synchronousTransactions.add(key);
      const result = await work(tx);
      scope.fenced = true;
      connection.exec('COMMIT');
      return result;
    } catch (error) {
      // At once, since a synchronous write cannot wait for the outcome.
      [scope.fenced, scope.state] = [true, 'failed'];
      await (async () => await connection.exec('ROLLBACK'))().catch(ignore); // some errors end the transaction themselves
      throw error;
    } finally {
      synchronousTransactions.delete(key);
    }
  }
  return { owner: connection, guard: (gate) => guardSynchronous(connection, gate), begin };
}
