// The one function through which every statement of a transaction on `pg` reaches its connection.
import type { Channel } from './savepoints.js';
import type { Scope } from './scope.js';

/** @internal */
export interface PgStatement {
  text: string;
  values: readonly unknown[] | undefined;
  /**
   * 'application': the work sent it, through `tx` or joined. 'trilha': an enqueue, the inbox or a check of the commit.
   * 'client': the ORM's or driver's code around the work, such as BEGIN, SET TRANSACTION and COMMIT.
   */
  sender: 'application' | 'trilha' | 'client';
}

/** @internal It is called for one statement at a time, in the order in which the server gets them. */
export type SendStatement = <T>(statement: PgStatement, send: () => Promise<T>) => Promise<T>;

/**
 * @internal Called once for each transaction. The function may throw to fail a statement, set `scope.doom` to fail the
 * transaction, and use `channel` to run another statement first. A joined transaction's BEGIN and COMMIT do not get here.
 */
export function statementSender(_scope: Scope, _channel: Channel): SendStatement {
  return (_statement, send) => send();
}
