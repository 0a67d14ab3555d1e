// Saves two round trips of a transaction that Trilha began, below whichever library sends its statements through `pg`.
//
// 'unused' until the library's BEGIN, and for good on a connection that takes no steps.
// 'open': BEGIN was answered here, and travels with the next statement. Trilha's last statement travels with COMMIT.
// 'ended' from COMMIT, ROLLBACK or the connection's release on. Statements pass unchanged.
import { databaseError, sqlStateOf } from '../../foundation/database-errors.js';
import { TrilhaError, ignore, invalidArgument } from '../../foundation/errors.js';
import type { Row, Values } from '../../transaction/connection.js';
import { LAST_STATEMENT, refuseRolledBack } from '../../transaction/dialects.js';
import type { Scope } from '../../transaction/scope.js';
import { resultOf } from '../../transaction/shared-transaction.js';
import { controlsIn, markOwn } from '../../transaction/sql-text.js';
import { type Send, type Step, beforeQueuing, canFollowSteps, sendAfter, takesSteps } from './exchange.js';
import { noteWrapper } from './guard.js';
import { type PgConnection, replaceQuery, textOf } from './lease.js';
import { type Prepared, noteBackend, preparedOn, stopPreparing } from './prepared.js';

/** @internal The end of the transaction's last statement. */
export interface Ending {
  column?: string;
  values?: Values;
  /** It writes the inbox's row, so the work must not end the transaction in any other way. */
  writesRow?: boolean;
}

/** The statement that took BEGIN along has failed without an answer to that, as after a timeout of the driver. */
interface Unanswered {
  held: Step[];
  error: Error;
}

const STATEMENT_LOST = '26000';
/** Steps can precede it on any connection, because it has a value. */
const CARRIER = ['SELECT $1::text', [null]];
const lacksAnswer = (steps: Step[]): boolean => steps.some(({ row }) => row === undefined);

/** @internal */
export const pipelines = new WeakMap<Scope, PgPipeline>();

/** @internal For one transaction. */
export class PgPipeline {
  /** The transaction that has the inbox's new row. */
  xid: string | undefined;
  /** After the commit: the last callback that was not rolled back, and the ending's column. */
  outcome: { lastCallback: number; column: string | null } | undefined;
  /** Called next to the COMMIT, whatever hooks the library runs around it. `before` may return a statement, which may fail. */
  atCommit: { before(): string | undefined; after(lease: string | null): void } | undefined;
  /** Why the last statement or the COMMIT failed, as the driver reported it. */
  commitError: unknown;
  /** Its SQLSTATE, if the last statement failed, and so the server skipped the COMMIT. */
  endingFailure: string | undefined;
  /** A prepared statement was gone. Nothing was stored, and a repeat runs unprepared. */
  lostStatement = false;
  #state: 'unused' | 'open' | 'ended' = 'unused';
  #scope!: Scope;
  #connection!: PgConnection;
  #query!: Send;
  /** BEGIN and SET TRANSACTION, until they are sent. */
  #held: Step[] = [];
  /** Why they may not have run. A later statement would commit on its own. */
  #beginError: Error | undefined;
  #unanswered: Unanswered | undefined;
  #ending: Ending | undefined;
  #lastFailed = false;
  #sending = false;
  #restoreQuery = ignore;
  #restoreQueue = ignore;
  #rollback: Promise<unknown> | undefined;

  /** `isRepeated` tells the statements that are worth preparing. Give it only if the transaction can run again. */
  constructor(private readonly isRepeated?: (text: string) => boolean) {}

  /** `query` is the connection's own method. */
  attach(scope: Scope, connection: PgConnection, query: Send): void {
    [this.#scope, this.#connection, this.#query, this.#state] = [scope, connection, query, 'unused'];
  }

  /** Call it before the connection is released. */
  detach(): void {
    this.#state = 'ended';
    this.#restoreQuery();
    this.#restoreQueue();
    this.#restoreQueue = ignore;
  }

  get isOpen(): boolean {
    return this.#state === 'open';
  }

  /**
   * Call it if the transaction has written, or if `ending` will. Only such a commit waits for a
   * standby unaided. Only the first call counts, and only if the pipeline is open.
   */
  endWith(ending: Ending): void {
    if (this.isOpen) this.#ending ??= ending;
  }

  /** False after a failed statement too: a library takes a failed COMMIT harder than failed work. */
  get checksAtCommit(): boolean {
    return this.isOpen && this.#ending !== undefined && !this.#lastFailed;
  }

  /** Takes the place of the connection's query(), for one statement at a time. Call flush() before a Submittable. */
  readonly query: Send = async (...given) => {
    const text = textOf(given[0]);
    const controls = controlsIn(text).map(({ control }) => control);
    const only = controls.length === 1 && !/\bchain\b/i.test(text) ? controls[0] : undefined;
    const begins = this.#scope.state === 'beginning';
    if (begins && only?.verb === 'begin' && this.#state === 'unused' && takesSteps(this.#connection)) this.#open();
    else if (!this.isOpen) return await ((only?.verb === 'rollback' && this.#rollback) || this.#send(...given));
    if (begins && (only?.verb === 'begin' || (only?.verb === 'set transaction' && this.#held.length > 0))) {
      this.#held.push({ text });
      return resultOf(only);
    }
    if (only?.verb === 'rollback') {
      this.detach();
      return this.#held.splice(0).length > 0 ? resultOf(only) : await this.#send(...given);
    }
    if (this.#unanswered) await this.#awaitBegin(this.#unanswered);
    if (this.#beginError && !controls.some((control) => control?.verb === 'rollback')) throw this.#beginError;
    if (this.#ending && controls.some((control) => control?.verb === 'commit'))
      return await this.#commit(this.#ending, given);
    this.#lastFailed = true;
    const result = await this.#run([], given, this.isRepeated?.(text) ? this.#prepared(text) : undefined);
    this.#lastFailed = false;
    return result;
  };

  /** Sends BEGIN by itself, if it is still held. It is queued at once. */
  async flush(): Promise<void> {
    if (this.#unanswered) await this.#awaitBegin(this.#unanswered);
    if (this.#beginError) throw this.#beginError;
    const texts = this.#held.splice(0).map(({ text }) => text);
    if (texts.length > 0) await this.#send(texts.join('\n;')).catch((error) => Promise.reject(this.#failBegin(error)));
  }

  readonly #send: Send = (...given) => {
    this.#sending = true;
    try {
      return this.#query(...given);
    } finally {
      this.#sending = false;
    }
  };

  /** Code that has the real connection, such as a method that the application added, must find the transaction begun. */
  #open(): void {
    const connection = this.#connection;
    this.#restoreQueue = beforeQueuing(connection, () => void (this.#sending || this.flush().catch(ignore)));
    this.#state = 'open';
    if (!this.isRepeated && !this.#scope.level) return; // only a handler's statements can be refused
    const { query } = connection;
    const watching: Send = (...given) => {
      if (this.isOpen && !this.#sending) this.#beforeOtherStatement(textOf(given[0]));
      return query.apply(connection, given);
    };
    noteWrapper(watching, query);
    this.#restoreQuery = replaceQuery(connection, watching);
  }

  #beforeOtherStatement(text: string): void {
    const ends = controlsIn(text).some(({ control }) => control?.verb === 'commit' || control?.verb === 'rollback');
    if (ends && this.#ending?.writesRow)
      throw (this.#scope.doom ??= invalidArgument(
        'a handler must not end its transaction, so nothing was stored: use a savepoint, or throw',
      ));
    this.#scope.level?.admit(text);
  }

  /** The server answers in order, so another statement shows whether BEGIN has run. */
  async #awaitBegin({ held, error }: Unanswered): Promise<void> {
    if (lacksAnswer(held)) await this.#send('SELECT').catch(ignore);
    this.#unanswered = undefined;
    if (lacksAnswer(held)) this.#failBegin(error);
  }

  #failBegin(error: Error): Error {
    this.#scope.doom ??= error;
    return (this.#beginError = error);
  }

  #prepared(text: string): Prepared | undefined {
    return this.isRepeated && preparedOn(this.#scope.root as object, this.#connection, text);
  }

  async #run(steps: Step[], given: unknown[], prepared?: Prepared): Promise<unknown> {
    if (this.#held.length + steps.length === 0 && prepared === undefined) return await this.#send(...given);
    if (!canFollowSteps(this.#connection, given)) {
      await (steps.length > 0 ? this.#run(steps, CARRIER) : this.flush());
      return await this.#send(...given);
    }
    const held = this.#held.splice(0);
    try {
      return await sendAfter(this.#connection, this.#send, [...held, ...steps], given, prepared);
    } catch (error) {
      if (lacksAnswer(held)) this.#unanswered = { held, error: error as Error };
      if (sqlStateOf(error) === STATEMENT_LOST && (prepared ?? steps[0]?.prepared)?.exists) {
        this.lostStatement = true;
        this.#scope.doom ??= error as Error; // the work may catch it
        stopPreparing(this.#scope.root as object);
      }
      throw error;
    }
  }

  async #commit({ column: own = 'NULL', values }: Ending, given: unknown[]): Promise<unknown> {
    this.detach();
    const text = markOwn(`${LAST_STATEMENT}, pg_catalog.pg_backend_pid() AS pid, ${own}`);
    const last: Step = { text, values, prepared: this.#prepared(text) };
    const before = this.atCommit?.before();
    if (before)
      await this.#send(markOwn(`SAVEPOINT trilha_last; ${before}`))
        .catch(() => this.#send(markOwn('ROLLBACK TO trilha_last')))
        .catch(ignore); // the last statement reports it
    try {
      const result = await this.#run([last], given);
      const [mark, xid, lease, , , pid, column] = last.row as Values;
      noteBackend(this.#connection, pid);
      const query = async (...call: unknown[]): Promise<Row[]> => ((await this.#send(...call)) as { rows: Row[] }).rows;
      await refuseRolledBack({ query }, { xid }, this.xid);
      this.outcome = { lastCallback: Number(mark), column };
      this.atCommit?.after(lease);
      return result;
    } catch (error) {
      this.commitError = error;
      if (last.row === undefined) this.endingFailure = sqlStateOf(error);
      // If the server has skipped the COMMIT, the transaction is still open. Not every library would roll it back.
      await (this.#rollback = this.#send('ROLLBACK')).catch(ignore);
      throw error;
    }
  }

  /** The error that takes the place of the library's, if the transaction was aborted or rolled back before its COMMIT. */
  get refusal(): TrilhaError | undefined {
    const error = this.commitError;
    if (error === undefined || error instanceof TrilhaError) return error;
    const failure = databaseError('the commit', error);
    return failure.code === 'TRANSACTION_ABORTED' ? failure : undefined;
  }
}
