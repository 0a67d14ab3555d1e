// Runs Trilha's statements in the application's transaction, whoever began it.
import { failAbortedCommit, guardConnection } from '../driver/pg/guard.js';
import { isPgClient } from '../driver/pg/lease.js';
import { TrilhaError, ignore, invalidArgument } from '../foundation/errors.js';
import type { Connection, Row } from '../transaction/connection.js';
import { type Call, type Statement, inDialect } from '../transaction/dialects.js';
import { type Scope, findFrame, frameOn, openScope } from '../transaction/scope.js';
import { type Watch, checkBeforeCommit, enlist, newWatch, watches } from '../transaction/watch.js';
import { ambientTransaction } from './ambient.js';
import { adapterOf, connectionOf, guardPoolOf, rootOf } from './database.js';
import { runOutermost } from './transaction.js';

/** It fails, with this text in the server's log. */
const ABORT: Statement = { postgres: "SELECT 'Trilha aborts a transaction in which work failed'::integer" };

/** @internal The queues of transactions that nobody watches, while a statement of theirs waits for its values, and all of those whose commit has a hook. */
export const queues = new WeakMap<object, Watch>();

/** @internal The commit waits for it and checks it, if the library has a hook for that. */
export function queueOf(tx: object, connection: Connection): Watch {
  return queues.getOrInsertComputed(connection.key, () => {
    const queue = newWatch();
    adapterOf(tx).own?.beforeCommit?.(tx, async () => {
      while (queue.pending !== undefined) await queue.pending;
      if (queue.failure === undefined) return;
      await checkBeforeCommit(connection, queue);
      queue.failure = undefined; // it was rolled back
    });
    return queue;
  });
}

/** @internal Whether the commit of this transaction fails after one of Trilha's statements has. */
export function commitIsChecked(tx: object): boolean {
  const { key, client, dialect, abortsByItself } = connectionOf(tx);
  return Boolean(watches.has(key) || adapterOf(tx).own || abortsByItself || dialect === 'sqlite' || isPgClient(client));
}

/** @internal Protects the transactions that the application begins itself on this client. Only one that `joins` needs their callbacks wrapped. */
export function guardClient(db: object, joins = false): void {
  guardPoolOf(db);
  adapterOf(db).guard?.(db, joins, (runner, work) => runOutermost(runner, work, {}));
}

/** The transaction that the other statements of this client or transaction join. */
function joinedScope(db: object): Scope | undefined {
  const scope = frameOn(rootOf(db))?.scope;
  return scope?.savepoints && scope;
}

/** @internal The transaction around the running code, for a call that was given none. */
export function currentTransaction(what: string): object {
  const scope = openScope();
  const tx = ambientTransaction(scope?.root) ?? scope?.tx;
  if (tx === undefined) {
    const message = `${what}() without a tx must be called inside transaction() or a handler's transaction, while that runs: wrap it in transaction(db, …) together with your writes. With join: false, pass the tx`;
    throw new TrilhaError({ code: 'NOT_IN_TRANSACTION', kind: 'usage', message });
  }
  // The caller may be inside a transaction that was begun by hand, whose rollback would then have to undo the message.
  if (tx === scope?.tx) for (const part of scope.savepoints?.guests ?? []) part.inseparable = true;
  return tx;
}

/** @internal A single `pg` Client stands for the transaction that it is in. */
export function transactionOf(given: object): object {
  const scope = findFrame((frame) => !frame.left && frame.scope.root === given)?.scope;
  return scope?.state === 'open' && isPgClient(given) ? scope.tx : given;
}

/** @internal Runs a statement in the caller's open transaction, in call order. A promise of `call` must not reject. */
export function statement(what: string, tx: object, sql: Statement, call: Call | Promise<Call>): Promise<Row> {
  const connection = connectionOf(tx);
  const watch = watches.get(connection.key);
  const [own, scope] = watch === undefined ? [adapterOf(tx).own, joinedScope(tx)] : [];
  const refused = own?.refusalOf?.(tx, scope !== undefined);
  if (refused !== undefined) [sql, call] = [ABORT, { values: [], refusal: refused }];
  const run = (current: Connection, ready: Call): Promise<Row> =>
    inDialect(what, current, async (dialect) => {
      const checking = scope === undefined ? own?.check?.(tx) : undefined;
      if (checking !== undefined) await checking;
      const first = await dialect.run(current, !current.mayBeClosed || watch !== undefined, sql, ready);
      const row = sql.complete ? await sql.complete(first, current, ready.values) : first;
      const refusal = sql.refusalOf?.(row);
      if (watch && sql.alwaysWrites) watch.hasWritten = true;
      if (refusal === undefined) return row;
      await dialect.run(current, true, ABORT, { values: [], refusal }).catch(ignore);
      throw refusal;
    }).catch((error: TrilhaError) => {
      const failure =
        error.code === 'NOT_IN_TRANSACTION' ? error : (ready.refusal ?? sql.explain?.(error, ready.values) ?? error);
      // The commit of the transaction that this one has joined must look for the failure too.
      if (scope?.watch !== undefined) scope.watch.failure ??= failure;
      if (watch === undefined && own === undefined && failure.code !== 'NOT_IN_TRANSACTION')
        failAbortedCommit(connection.client, failure);
      throw failure;
    });
  const step = (): Promise<Row> =>
    'values' in call ? run(connection, call) : call.then((ready) => run(connection, ready));
  if (watch !== undefined) return enlist(watch, step);
  guardClient(tx);
  guardConnection(connection.client);
  if (own?.enlist) return own.enlist(tx, connection, step);
  const runsNow = 'values' in call && queues.get(connection.key)?.pending === undefined;
  if (own === undefined && runsNow) return step();
  const queue = queueOf(tx, connection);
  if (runsNow) return enlist(queue, step);
  // The transaction may end meanwhile.
  return enlist(queue, () =>
    Promise.resolve(call).then((ready) => run({ ...connectionOf(tx), mayBeClosed: true }, ready)),
  );
}

/** @internal Refuses a call that lets other requests run, in a transaction that their writes would join. */
export function refuseSharedTransaction(what: string, tx: object): void {
  if (adapterOf(tx).sharesConnection?.(tx) && !watches.has(connectionOf(tx).key) && !joinedScope(tx))
    throw invalidArgument(
      `on SQLite, ${what} needs the tx of transaction() as the outermost transaction, because other requests' writes would join this one, and be lost in its rollback: begin it with transaction(), or call outbox.enqueue() instead`,
    );
}

/**
 * @internal Keeps a caller that catches the error from committing half of the work. A savepoint would also undo, without
 * an error, what the caller wrote concurrently. It does nothing if the client would take the aborted commit for a success.
 */
export async function preventCommit(tx: object, message: string, cause: unknown): Promise<void> {
  if (!commitIsChecked(tx)) return;
  const refusal = new TrilhaError({ code: 'TRANSACTION_DOOMED', kind: 'conflict', message }, { cause });
  await statement('the transaction', tx, ABORT, { values: [], refusal }).catch(ignore);
}

/** @internal Makes a transaction of inbox.process() fail if `xid` is rolled back before its end. It may replace another. */
export function expectCommit(tx: object, xid: string, replaces = false): void {
  const inbox = watches.get(connectionOf(tx).key)?.inbox;
  if (inbox && (replaces || inbox.xid === undefined)) inbox.xid = xid;
}
