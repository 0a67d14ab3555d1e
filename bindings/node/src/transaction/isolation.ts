// The isolation level of work that joins an open transaction.
import { invalidArgument } from '../foundation/errors.js';
import type { Scope } from './scope.js';
import { isStricter } from './sql-text.js';
import type { Channel } from './savepoints.js';

const CURRENT_LEVEL = "SELECT pg_catalog.current_setting('transaction_isolation') AS level";

/** @internal Refuses a level that is stricter than the transaction's own, which the server is asked for: a role may set it. */
export async function requireLevel(
  scope: Scope | undefined,
  { dialect, query }: Pick<Channel, 'query'> & { dialect: string },
  wanted: string | undefined,
): Promise<void> {
  if (wanted === undefined || dialect === 'sqlite') return;
  scope?.level?.refuseOther(wanted);
  if (!isStricter(wanted, 'read committed')) return;
  const [{ level }] = await query(CURRENT_LEVEL, []);
  if (!isStricter(wanted, level as string)) return;
  throw invalidArgument(
    `a ${wanted} transaction cannot join one that is ${level}: give the outermost transaction that isolationLevel, or put this one in allowSeparateCommit()`,
  );
}
