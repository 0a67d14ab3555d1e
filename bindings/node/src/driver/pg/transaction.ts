// A shared transaction on a connection of `pg`. Each of its statements passes through one function here.
import type { Row, Values } from '../../transaction/connection.js';
import type { Channel } from '../../transaction/savepoints.js';
import type { Scope, Sender } from '../../transaction/scope.js';
import { SharedTransaction } from '../../transaction/shared-transaction.js';
import { isOwn } from '../../transaction/sql-text.js';
import { type PgCall, type PgConnection, isSubmittable } from './lease.js';
import { type PgPipeline, pipelines } from './pipeline.js';

/** With `prependSearchPath`, Sequelize puts this before each statement. */
const SEARCH_PATH = /^SET search_path to [^;]*;(?=\s*\S)/;

/** A prepared statement's name belongs to its old text. */
function withText([query, ...rest]: unknown[], text: string): unknown[] {
  return [typeof query === 'string' ? text : { ...(query as object), name: undefined, text }, ...rest];
}

function channelOf(query: (text: string, values?: Values) => Promise<unknown>): Channel {
  return {
    dialect: 'postgres',
    execute: (statements) => query(statements.join('; ')),
    query: async (sql, values) => ((await query(sql, values)) as { rows: Row[] }).rows,
  };
}

/** @internal */
export class PgTransaction extends SharedTransaction<PgCall> {
  readonly #pipeline: PgPipeline | undefined;

  /** `query` is the connection's own method. */
  constructor(
    scope: Scope,
    readonly connection: PgConnection,
    query: (...given: unknown[]) => Promise<unknown>,
  ) {
    const pipeline = pipelines.get(scope);
    pipeline?.attach(scope, connection, query);
    const run = pipeline?.query ?? query;
    const direct = channelOf((text, values) => run(text, values));
    function sendStatement({ text, given, done }: PgCall, sender: Sender): Promise<unknown> {
      const send = async (otherText?: string): Promise<unknown> => {
        const sent = otherText === undefined ? given : withText(given, otherText);
        if (!isSubmittable(given[0])) return run(...sent);
        if (pipeline?.isOpen) await pipeline.flush();
        // `pg` itself keeps later statements behind a Submittable.
        void query(...sent);
        return done;
      };
      return scope.level?.send(text.replace(SEARCH_PATH, ''), sender, send, scope, direct) ?? send();
    }
    super(scope, {
      ...channelOf((text, values) => sendStatement({ text, values, given: [text, values] }, 'trilha')),
      piece: (text) => ({ text, given: [text] }),
      send: (call, inWork) => sendStatement(call, isOwn(call.text) ? 'trilha' : inWork ? 'application' : 'client'),
    });
    scope.owners.add(connection);
    this.#pipeline = pipeline;
  }

  override release(): void {
    this.#pipeline?.detach();
    super.release();
  }
}
