// A shared transaction on a connection of `pg`. Each of its statements passes through one function here.
import type { Row, Values } from './database.js';
import type { PgStatement } from './handler-level.js';
import { type PgCall, type PgConnection, isSubmittable } from './pg-lease.js';
import type { Channel } from './savepoints.js';
import type { Scope } from './scope.js';
import { SharedTransaction } from './shared-transaction.js';
import { isOwn } from './sql-text.js';

function channelOf(query: (text: string, values?: Values) => Promise<unknown>): Channel {
  return {
    dialect: 'postgres',
    execute: (statements) => query(statements.join('; ')),
    query: async (sql, values) => ((await query(sql, values)) as { rows: Row[] }).rows,
  };
}

/** @internal */
export class PgTransaction extends SharedTransaction<PgCall> {
  /** `query` is the connection's own method. */
  constructor(
    scope: Scope,
    readonly connection: PgConnection,
    query: (...given: unknown[]) => Promise<unknown>,
  ) {
    const direct = channelOf((text, values) => query(text, values));
    function sendStatement({ text, values, given, done }: PgCall, sender: PgStatement['sender']): Promise<unknown> {
      const send = async (otherText?: string, otherValues = values): Promise<unknown> => {
        const other =
          typeof given[0] === 'string'
            ? [otherText, otherValues]
            : [{ ...(given[0] as object), name: undefined, text: otherText, values: otherValues }];
        const result = query(...(otherText === undefined ? given : other));
        // `pg` itself keeps later statements behind a Submittable.
        return isSubmittable(given[0]) ? done : result;
      };
      return scope.level?.send({ text, values, sender, ofCursor: done !== undefined }, send, scope, direct) ?? send();
    }
    super(scope, {
      ...channelOf((text, values) => sendStatement({ text, values, given: [text, values] }, 'trilha')),
      piece: (text) => ({ text, given: [text] }),
      send: (call, inWork) => sendStatement(call, isOwn(call.text) ? 'trilha' : inWork ? 'application' : 'client'),
    });
    scope.owners.add(connection);
  }
}
