// Refuses a write that goes around the open transaction, on a client that cannot join it. The write would commit on its
// own, so a rollback would keep it and a retry repeat it.
import { TrilhaError } from '../foundation/errors.js';
import { frameOn } from '../transaction/scope.js';
import { codeOf } from '../transaction/sql-text.js';

const WRITE =
  /^[\s(]*(?:insert|replace|update|delete|merge|truncate)\b|^[\s(]*with\b[^]*\(\s*(?:insert|update|delete)\b|^[\s(]*with\b[^]*\)\s*(?:insert|update|delete|merge)\b/;

/** @internal `owner` is among those of the transaction. */
export function refuseInWork(owner: object, what: string): void {
  const frame = frameOn(owner);
  if (!frame?.inWork || frame.scope.savepoints !== undefined) return;
  const message = `${what} would commit outside the open transaction, which this client's driver cannot join: write through tx, or put it in allowSeparateCommit() if it must survive a rollback`;
  throw new TrilhaError({ code: 'NOT_IN_TRANSACTION', kind: 'usage', message });
}

/** @internal A function that a SELECT calls counts as a read. */
export function refuseIfWrite(owner: object, text: unknown): void {
  if (frameOn(owner) !== undefined && WRITE.test(codeOf(String(text)))) refuseInWork(owner, 'this write');
}
