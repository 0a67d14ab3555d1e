// Refuses a write that goes around the open transaction, on a client that cannot join it: Drizzle on another driver than
// `pg`, or Prisma 8 in its own transaction. The write would commit on its own, so a rollback would keep it and a retry repeat it.
import { TrilhaError } from '../foundation/errors.js';
import { type Shapes, libraryOf } from '../client/adapters.js';
import { type Scope, endedError, findFrame, frameOn } from '../transaction/scope.js';
import { codeOf } from '../transaction/sql-text.js';
import { wrapIfPresent } from '../transaction/wrap-method.js';

const WRITE =
  /^[\s(]*(?:insert|replace|update|delete|merge|truncate)\b|^[\s(]*with\b[^]*\(\s*(?:insert|update|delete)\b|^[\s(]*with\b[^]*\)\s*(?:insert|update|delete|merge)\b/;

const observed = new WeakSet<object>();

function refuseInWork(owner: object, what: string): void {
  const frame = frameOn(owner);
  if (!frame?.inWork || frame.scope.savepoints !== undefined) return;
  const message = `${what} would commit outside the open transaction, which this client's driver cannot join: write through tx, or put it in allowSeparateCommit() if it must survive a rollback`;
  throw new TrilhaError({ code: 'NOT_IN_TRANSACTION', kind: 'usage', message });
}

/** A function that a SELECT calls counts as a read. */
function checkStatement(owner: object, text: unknown): void {
  if (frameOn(owner) !== undefined && WRITE.test(codeOf(String(text)))) refuseInWork(owner, 'this write');
}

/** A middleware learns only whether a statement is in some transaction, so a second one goes unnoticed. */
function observePrisma8(runtime: { middleware?: unknown }): void {
  if (!Array.isArray(runtime.middleware) || Object.isFrozen(runtime.middleware)) return;
  runtime.middleware.push({
    name: 'trilha',
    beforeEncode({ sql }: { sql?: string }, { scope }: { scope?: string }): void {
      if (scope !== 'transaction') checkStatement(runtime, sql);
    },
  });
}

function observeDrizzle(session: object): void {
  wrapIfPresent(session, 'prepareQuery', (call, [query]) => {
    checkStatement(session, (query as { sql?: unknown } | undefined)?.sql);
    return call();
  });
  wrapIfPresent(session, 'transaction', (call) => {
    refuseInWork(session, 'a second transaction');
    return call();
  });
}

/** @internal The driver would run a late statement of `tx` by itself, or in the connection's next transaction. */
export function refuseLateStatements(scope: Scope, db: Shapes, tx: Shapes): void {
  if (scope.savepoints !== undefined || libraryOf(tx) !== 'drizzle' || db.session === tx.session) return;
  const refuse = (call: () => unknown): unknown => {
    const inWork = findFrame((frame) => frame.scope === scope)?.inWork ?? true;
    if (inWork && scope.state !== 'open') throw endedError();
    return call();
  };
  wrapIfPresent(tx.session as object, 'prepareQuery', refuse);
  wrapIfPresent(tx, 'transaction', refuse);
}

/** @internal Call it once `tx` has begun, if the client `db` has not joined it. */
export function refuseBypassedWrites(scope: Scope, db: Shapes, tx: Shapes): void {
  const library = libraryOf(tx);
  const sharesSession = library !== 'drizzle' || db.session === tx.session;
  const owner = library === 'prisma 8' ? db.runtime?.() : sharesSession ? undefined : db.session;
  if (owner === undefined) return;
  scope.owners.add(owner);
  if (observed.has(owner)) return;
  observed.add(owner);
  (library === 'drizzle' ? observeDrizzle : observePrisma8)(owner);
}
