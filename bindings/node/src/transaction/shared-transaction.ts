// One database transaction, shared between `tx` and the application's client. It works on statements as text.
import { abortedError } from '../foundation/database-errors.js';
import { TrilhaError, ignore, invalidArgument } from '../foundation/errors.js';
import { Guest, isBoundary, partsAround } from './guest.js';
import { type Channel, Savepoints } from './savepoints.js';
import { type Scope, endedError, findFrame } from './scope.js';
import { type Control, controlsIn, onlyReads } from './sql-text.js';

/** @internal One call of a driver. */
export interface Call {
  text: string;
  values?: readonly unknown[];
  /** It gets no savepoint of its own: its failure comes too late, or undoes nothing else. */
  bare?: boolean;
}

/** @internal */
export type Run<C> = (call: C) => Promise<unknown>;

/** @internal */
export interface Driver<C> extends Channel {
  /** Sends the call on the transaction's connection. */
  send(call: C, inWork: boolean): Promise<unknown>;
  /** A call for one statement of the text of `call`. Absent if a text has only one. */
  piece?(text: string): C;
}

/** @internal What the client takes for a connection of its own. */
export interface GuestConnection<C> {
  run: Run<C>;
  guest: Guest;
}

/** @internal What `pg` would return for the statement. */
export const resultOf = ({ verb }: Control): object => ({
  command: verb.toUpperCase(),
  rowCount: null,
  rows: [],
  fields: [],
});

/** After a COMMIT by the work, its later messages and the rest of a unit of work would be missing. */
function noteEarlyEnd(scope: Scope, commits: boolean): void {
  if (commits)
    scope.refusal = invalidArgument(
      'the work of a transaction() or handler must not commit its tx, so nothing was stored: remove that call, since Trilha commits when the work ends',
    );
  const message = 'the work rolled back its transaction, so nothing was stored: use a savepoint, or throw';
  scope.doom ??= scope.refusal ?? new TrilhaError({ code: 'TRANSACTION_ABORTED', kind: 'conflict', message });
}

/** @internal */
export class SharedTransaction<C extends Call> {
  readonly #savepoints: Savepoints;
  #released = false;

  constructor(
    private readonly scope: Scope,
    private readonly driver: Driver<C>,
  ) {
    this.#savepoints = scope.savepoints = new Savepoints(scope, driver);
  }

  /** The connection may belong to another transaction from now on. */
  release(): void {
    this.#released = this.scope.fenced = true;
  }

  /** Runs a statement of `tx`. After COMMIT or ROLLBACK, only the code around the work may send any. */
  readonly runOwn: Run<C> = (call) => {
    const { scope } = this;
    const inWork = findFrame((frame) => frame.scope === scope)?.inWork ?? true;
    const parts = partsAround(scope);
    const verbs = controlsIn(call.text).map(({ control }) => control?.verb);
    const endsEarly = inWork && scope.state === 'open' && !scope.adopted;
    const send = (): Promise<unknown> => this.driver.send(call, inWork);
    const sent = this.#savepoints.inTurn(async () => {
      if (this.#released || (scope.fenced && inWork)) throw endedError();
      if (scope.fenced) return send();
      if (!verbs.includes('commit') && !verbs.includes('rollback'))
        return this.#savepoints.run({ text: call.text, values: call.values, parts, send });
      scope.fenced = true;
      if (endsEarly) noteEarlyEnd(scope, verbs.includes('commit'));
      if (verbs.includes('commit') && scope.doom !== undefined) {
        await this.driver.execute(['ROLLBACK']).catch(ignore);
        throw scope.doom;
      }
      const result = (await send()) as { command?: string } | undefined;
      if (verbs[0] === 'commit' && result?.command === 'ROLLBACK') throw abortedError('the commit');
      return result;
    });
    return inWork ? scope.track(sent) : sent;
  };

  /** `separate` runs what comes after the transaction's work. */
  guest(separate: Run<C>): GuestConnection<C> {
    const guest = new Guest(this.scope, this.#savepoints);
    const run: Run<C> = async (call) => {
      const statements = controlsIn(call.text);
      const [first] = statements;
      if (!guest.joins) {
        await guest.afterEnd(!onlyReads(call.text) && first?.control?.verb !== 'rollback');
        return separate(call);
      }
      if (!statements.some(({ control }) => isBoundary(control)))
        return guest.run(call.text, call.values, !call.bare, () => this.driver.send(call, true));
      if (statements.length === 1 && first.control) {
        await guest.control(first.control);
        return resultOf(first.control);
      }
      const results = [];
      for (const { text } of statements) results.push(await run(this.driver.piece?.(text) ?? refuseSeveral()));
      return results;
    };
    return { run, guest };
  }
}

function refuseSeveral(): never {
  throw new RangeError('this driver takes one statement at a time');
}
