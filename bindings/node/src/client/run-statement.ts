// Runs Trilha's statements in the application's transaction, whoever began it.
import { TrilhaError, invalidArgument } from '../foundation/errors.js';
import { ambientTransaction, rootOf } from './ambient.js';
import { type Connection, type Row, connectionOf, isQueryFunction, sharesConnection } from './adapters.js';
import { type Call, inDialect } from '../transaction/dialects.js';
import {
  commitIsChecked,
  enlistInPrisma,
  guardCommit,
  guardForeign,
  queues,
  refusalOfUnguarded,
} from './foreign-transactions.js';
import { failAbortedCommit } from '../driver/pg/guard.js';
import { refuseSplitting } from '../orm/prisma/extensions.js';
import { Scope, findFrame, frameOn, openScope } from '../transaction/scope.js';
import { claimSharedRunner } from '../orm/typeorm/shared-runner.js';
import type { Statement } from '../outbox/statements.js';
import { enlist, newWatch, scopeWatches, watches } from '../transaction/watch.js';

/** It fails, with this text in the server's log. */
const ABORT: Statement = { postgres: "SELECT 'Trilha aborts a transaction in which work failed'::integer" };

const ignore = (): void => undefined;

/** The transaction that the other statements of this client or transaction join. */
function joinedScope(db: object): Scope | undefined {
  const scope = isQueryFunction(db) ? undefined : frameOn(rootOf(db))?.scope;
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
  return scope?.state === 'open' && 'connectionParameters' in given ? scope.tx : given;
}

/** @internal Runs a statement in the caller's open transaction, in call order. A promise of `call` must not reject. */
export function statement(what: string, tx: object, sql: Statement, call: Call | Promise<Call>): Promise<Row> {
  const connection = connectionOf(tx);
  const watch = watches.get(connection.key);
  const unguarded = watch === undefined ? refusalOfUnguarded(tx, connection) : undefined;
  if (unguarded !== undefined) [sql, call] = [ABORT, { values: [], refusal: unguarded }];
  if (watch?.standby && sql.standby) watch.standby.function = sql.standby;
  const run = (current: Connection, ready: Call): Promise<Row> =>
    inDialect(what, current, async (dialect) => {
      if (current.extensions !== undefined && watch === undefined && !scope) await refuseSplitting(tx, current);
      const open = current.knownOpen || watch !== undefined;
      const first = await dialect.run(current, open, sql, ready);
      const row = sql.complete ? await sql.complete(first, current, ready.values) : first;
      const refusal = sql.refusalOf?.(row);
      if (refusal === undefined) return row;
      await dialect.run(current, true, ABORT, { values: [], refusal }).catch(ignore);
      throw refusal;
    }).catch((error: TrilhaError) => {
      const failure =
        error.code === 'NOT_IN_TRANSACTION' ? error : (ready.refusal ?? sql.explain?.(error, ready.values) ?? error);
      // The commit of the transaction that this one has joined must look for the failure too.
      const outer = scope && scopeWatches.get(scope);
      if (outer !== undefined) outer.failure ??= failure;
      if (watch === undefined && failure.code !== 'NOT_IN_TRANSACTION' && connection.library !== 'typeorm')
        failAbortedCommit(connection.client, failure);
      throw failure;
    });
  const scope = watch === undefined ? joinedScope(tx) : undefined;
  if (watch === undefined && !scope && connection.library === 'typeorm' && connection.dialect === 'sqlite') {
    const refusal = claimSharedRunner(connection.key);
    if (refusal !== undefined) call = { values: [], refusal };
  }
  const step = (): Promise<Row> =>
    'values' in call ? run(connection, call) : call.then((ready) => run(connection, ready));
  if (watch !== undefined) return enlist(watch, step);
  guardForeign(tx, connection);
  if (connection.prisma !== undefined)
    return enlistInPrisma(connection, connection.prisma.engine, connection.prisma.id, step);
  const runsNow = 'values' in call && queues.get(connection.key)?.pending === undefined;
  if (!guardCommit(tx, connection) && runsNow) return step();
  const queue = queues.get(connection.key) ?? newWatch();
  queues.set(connection.key, queue);
  if (runsNow) return enlist(queue, step);
  // The transaction may end meanwhile.
  return enlist(queue, () =>
    Promise.resolve(call).then((ready) => run({ ...connectionOf(tx), knownOpen: false }, ready)),
  );
}

/** @internal Refuses a call that lets other requests run, in a transaction that their writes would join. */
export function refuseSharedTransaction(what: string, tx: object): void {
  if (sharesConnection(tx) && !watches.has(connectionOf(tx).key) && !joinedScope(tx))
    throw invalidArgument(
      `on SQLite, ${what} needs the tx of transaction() as the outermost transaction, because other requests' writes would join this one, and be lost in its rollback: begin it with transaction(), or call outbox.enqueue() instead`,
    );
}

/**
 * @internal Keeps a caller that catches the error from committing half of the work. A savepoint would also undo, without
 * an error, what the caller wrote concurrently. It does nothing if the client would take the aborted commit for a success.
 */
export async function preventCommit(tx: object, message: string, cause: unknown): Promise<void> {
  const connection = connectionOf(tx);
  if (!commitIsChecked(connection)) return;
  const refusal = new TrilhaError({ code: 'TRANSACTION_DOOMED', kind: 'conflict', message }, { cause });
  await statement('the transaction', tx, ABORT, { values: [], refusal }).catch(ignore);
}
