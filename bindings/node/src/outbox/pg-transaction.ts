// One transaction on a connection of `pg`, shared between `tx` and the application's client.
import type { Row, Values } from './database.js';
import { abortedError } from './database-errors.js';
import { Guest, isBoundary, partsAround } from './guest.js';
import type { PgStatement } from './handler-level.js';
import { type PgCall, type PgConnection, type RunCall, isSubmittable } from './pg-lease.js';
import { type Channel, Savepoints } from './savepoints.js';
import { type Scope, endedError, findFrame } from './scope.js';
import { controlsIn, isOwn, onlyReads } from './sql-text.js';

const ignore = (): void => undefined;
const emptyResult = (verb: string): object => ({ command: verb.toUpperCase(), rowCount: null, rows: [], fields: [] });

function channelOf(query: (text: string, values?: Values) => Promise<unknown>): Channel {
  return {
    dialect: 'postgres',
    execute: (statements) => query(statements.join('; ')),
    query: async (sql, values) => ((await query(sql, values)) as { rows: Row[] }).rows,
  };
}

/** @internal */
export class PgTransaction {
  readonly #savepoints: Savepoints;
  readonly #direct: Channel;
  #released = false;

  constructor(
    private readonly scope: Scope,
    readonly connection: PgConnection,
    /** The connection's own method. */
    private readonly query: (...given: unknown[]) => Promise<unknown>,
  ) {
    this.#direct = channelOf((text, values) => query(text, values));
    const own = channelOf((text, values) => this.#send({ text, values, given: [text, values] }, 'trilha'));
    scope.owners.add(connection);
    this.#savepoints = scope.savepoints = new Savepoints(scope, own);
  }

  /** The connection may belong to another transaction from now on. */
  release(): void {
    this.#released = this.scope.fenced = true;
  }

  /** Runs a statement of `tx`. After COMMIT or ROLLBACK, only the code around the work may send any. */
  readonly runOwn: RunCall = (call) => {
    const { scope } = this;
    const inWork = findFrame((frame) => frame.scope === scope)?.inWork ?? true;
    const parts = partsAround(scope);
    const sender = isOwn(call.text) ? 'trilha' : inWork ? 'application' : 'client';
    const verbs = controlsIn(call.text).map(({ control }) => control?.verb);
    const send = (): Promise<unknown> => this.#send(call, sender);
    return this.#savepoints.inTurn(async () => {
      if (this.#released || (scope.fenced && inWork)) throw endedError();
      if (scope.fenced) return send();
      if (!verbs.includes('commit') && !verbs.includes('rollback'))
        return this.#savepoints.run({ ...call, parts, send });
      if (verbs.includes('commit') && scope.doom !== undefined) {
        scope.fenced = true;
        await this.query('ROLLBACK').catch(ignore);
        throw scope.doom;
      }
      scope.fenced = true;
      const result = (await send()) as { command?: string } | undefined;
      if (verbs[0] === 'commit' && result?.command === 'ROLLBACK') throw abortedError('the commit');
      return result;
    });
  };

  /** For one connection that the client asks for. `separate` runs what comes after the transaction's work. */
  guest(separate: RunCall): { run: RunCall; release(): void; inTransaction(): boolean } {
    const guest = new Guest(this.scope, this.#savepoints);
    const run: RunCall = async (call) => {
      const { text, values, given } = call;
      const statements = controlsIn(text);
      if (!guest.joins) {
        await guest.afterEnd(!onlyReads(text) && statements[0]?.control?.verb !== 'rollback');
        return separate(call);
      }
      if (!statements.some(({ control }) => isBoundary(control))) {
        const sender = isOwn(text) ? 'trilha' : 'application';
        return guest.run(text, values, !isSubmittable(given[0]), () => this.#send(call, sender));
      }
      const [{ control }] = statements;
      if (statements.length === 1 && control) return guest.control(control).then(() => emptyResult(control.verb));
      const results = [];
      for (const each of statements) results.push(await run({ text: each.text, values: [], given: [each.text] }));
      return results;
    };
    return { run, release: () => guest.release(), inTransaction: () => guest.inTransaction };
  }

  #send({ text, values, given }: PgCall, sender: PgStatement['sender']): Promise<unknown> {
    const send = async (otherText?: string): Promise<unknown> => {
      const result = otherText === undefined ? this.query(...given) : this.query(otherText);
      // `pg` itself keeps later statements behind a Submittable.
      return isSubmittable(given[0]) ? undefined : result;
    };
    return this.scope.level?.send({ text, values, sender }, send, this.scope, this.#direct) ?? send();
  }
}
