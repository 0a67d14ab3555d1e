// Keeps a handler's transaction on PostgreSQL to the isolation rule (docs/adr/0105-lost-races.md).
//
// A handler that names no level runs at REPEATABLE READ, where the server refuses a lost update. Its snapshot would hide
// what the last holder of a lock has written, so such a handler must not lock. The statements' text never changes a
// level or a statement: it can only refuse the handler.
import { isProvenRace, sqlStateOf } from '../foundation/database-errors.js';
import { TrilhaError } from '../foundation/errors.js';
import { setImmediate } from '../foundation/timers.js';
import type { Queries, Row } from '../transaction/connection.js';
import type { Channel } from '../transaction/savepoints.js';
import type { IsolationRule, Scope, Sender } from '../transaction/scope.js';
import { controlsIn, isStricter, onlyReads } from '../transaction/sql-text.js';
import { Catalog } from './catalog.js';

const SNAPSHOT = 'repeatable read';
const ENQUEUE = '.outbox_enqueue(';
/** A duplicate of the handler's own new row has another key in each call, and cannot be told from a race. */
const NEW_KEY_REPEATS_MAX = 2;

/** @internal */
export const READ_COMMITTED_ADVICE =
  "isolationLevel: 'read committed', and lock each row that it reads and then updates";

/** Sends the inbox's statement again, in the transaction that replaces its own. False: the message is no longer new. */
type Accept = (query: Queries['query']) => Promise<boolean>;

/** @internal What the calls of one attempt share. */
export interface HandlerAttempt {
  name: string;
  /** The level that the handler names. */
  level: string | undefined;
  /** Of all calls with this message type. `enqueues` is undefined until one has enqueued or succeeded. */
  habit: { enqueues?: boolean };
  /** The duplicate keys that its earlier calls have met. */
  duplicates: Set<string>;
  /** How many of those calls have met a new one. */
  callsWithNewKeys: number;
}

function lostRace(reason: string): TrilhaError {
  const message = `the handler's transaction lost a race: ${reason}; if that recurs, give the handler ${READ_COMMITTED_ADVICE}`;
  return new TrilhaError({
    code: 'STORE_CONTENTION',
    kind: 'unavailable',
    sqlstate: '40001',
    retriable: true,
    message,
  });
}

const KEY_TAKEN = "a duplicate key may be newer than the handler's snapshot";

function onlyControls(text: string): boolean {
  const statements = controlsIn(text);
  return statements.length > 0 && statements.every(({ control }) => control !== undefined);
}

/** Sequelize's findOrCreate() catches a duplicate in a temporary function, and selects its detail among several results. */
function duplicateIn(result: unknown): string | null | undefined {
  if (!Array.isArray(result)) return undefined;
  return (result as { rows?: Row[] }[]).map(({ rows }) => rows?.[0]?.sequelize_caught_exception).find(Boolean);
}

/** @internal One call's transaction. */
export class HandlerLevel implements IsolationRule {
  /** Both are absent until BEGIN has passed send(), and for good on a client whose statements do not. */
  #scope: Scope | undefined;
  #catalog: Catalog | undefined;
  #named: string | undefined;
  /** The client's own default, if it is too weak. The client sends it with each nested transaction too. */
  #replacedLevel: string | undefined;
  /** Ends the call, whatever the handler does with it. */
  #failure: Error | undefined;
  /** What hooks have sent before the handler. Undefined from its start on. */
  #early: string[] | undefined = [];
  /** The transaction holds more than BEGIN and the statement that precedes the handler, so it never begins again. */
  #isUsed = false;
  #ownBeforeStart = 0;
  /** Set once the handler has waited for something else, which that statement's snapshot would miss. */
  #acceptAgain: Accept | undefined;
  #missesSeparateWork = false;
  /** The duplicate keys of this call that no earlier call has met. */
  readonly #duplicates = new Set<string>();
  #duplicatesWithoutDetail = 0;

  constructor(private readonly attempt: HandlerAttempt) {
    this.#named = attempt.level;
  }

  /** `transaction` is the call. A lost race or a refusal is thrown, even if the handler has caught it. */
  async run<R>(transaction: () => Promise<R>): Promise<R> {
    const { habit, duplicates } = this.attempt;
    try {
      const result = await transaction();
      if (this.#early === undefined) habit.enqueues ??= false;
      return result;
    } catch (error) {
      // Only the first one, because a sequence that is behind its table meets another key in each call.
      const mayBeRace = this.#duplicates.size > 0 && duplicates.size === 0;
      for (const key of this.#duplicates) duplicates.add(key);
      if (this.#duplicates.size > 0) this.attempt.callsWithNewKeys++;
      throw this.#failure ?? (mayBeRace ? lostRace(KEY_TAKEN) : error);
    }
  }

  get #hasSnapshot(): boolean {
    return this.#scope !== undefined && isStricter(this.#named ?? SNAPSHOT, 'read committed');
  }

  /** Whether settlements must leave the message's aggregate alone, because this call may enqueue with a snapshot. */
  get keepsLanes(): boolean {
    return this.attempt.habit.enqueues !== false && this.#hasSnapshot;
  }

  /** If true, a statement before the handler must select catalogColumns(), and pass its row to noteCatalog(). */
  takeCatalogRefresh(): boolean {
    return this.#named === undefined && this.#catalog?.takeRefresh() === true;
  }

  noteCatalog(row: Row): void {
    this.#catalog?.note(row);
    if (row.level === 'serializable') throw lostRace("the database's default level is stricter");
  }

  /** Runs the handler. Give `accept` if a statement has taken the snapshot. */
  async start<R>(handler: () => Promise<R>, accept?: Accept): Promise<R> {
    if (this.#scope === undefined && this.#named === undefined)
      throw this.#refuse(
        'runs on a client whose statements Trilha cannot see',
        `isolationLevel: 'repeatable read' if it takes no lock. Otherwise give it ${READ_COMMITTED_ADVICE}`,
      );
    const early = this.#early ?? [];
    this.#early = undefined;
    for (const text of early) this.admit(text);
    // Any other input or output takes a turn of the event loop.
    if (accept !== undefined) setImmediate(() => (this.#acceptAgain = accept));
    try {
      return await handler();
    } finally {
      this.#isUsed = true; // the inbox's result needs no new snapshot
    }
  }

  noteSeparate(text: string): void {
    this.#missesSeparateWork ||= this.#isUsed && !onlyReads(text) && !onlyControls(text);
  }

  refuseOther(wanted: string): void {
    if (this.#named !== undefined || wanted === SNAPSHOT || wanted === this.#replacedLevel) return;
    const advice = isStricter(wanted, SNAPSHOT) ? `isolationLevel: '${wanted}'` : READ_COMMITTED_ADVICE;
    throw this.#refuse(`has a nested transaction that is ${wanted}`, advice);
  }

  admit(text: string): void {
    this.#isUsed = true;
    if (this.#early !== undefined) return void this.#early.push(text);
    if (!this.#hasSnapshot || onlyControls(text)) return;
    if (this.#duplicates.size > 0 && this.attempt.callsWithNewKeys >= NEW_KEY_REPEATS_MAX)
      throw this.#refuse(
        'goes on after a new duplicate key in each call',
        `${READ_COMMITTED_ADVICE}. Or insert with ON CONFLICT DO NOTHING`,
      );
    // The call goes on, so that one repeat knows all the old duplicates of a loop.
    if (this.#duplicates.size > 0 && this.#scope) this.#scope.doom ??= lostRace(KEY_TAKEN);
    if (this.#named !== undefined) return;
    const lock = this.#catalog?.lockIn(text);
    if (lock !== undefined) throw this.#refuse(`takes a lock (${lock})`);
    if (this.#missesSeparateWork)
      throw this.#refuse(
        'goes on after a separate commit, which its snapshot hides',
        `${READ_COMMITTED_ADVICE}. Or give it 'repeatable read' if it does not read what it committed separately`,
      );
  }

  async send<T>(
    text: string,
    sender: Sender,
    send: (otherText?: string) => Promise<T>,
    scope: Scope,
    channel: Channel,
  ): Promise<T> {
    if (scope.state === 'beginning') return await send(this.#begin(text, scope));
    if (!this.#hasSnapshot || scope.state !== 'open') return await send();
    if (sender === 'trilha' && this.#early !== undefined && this.#ownBeforeStart++ === 0) return await send();
    try {
      if (this.#failure !== undefined) throw this.#failure;
      const accept = this.#isUsed ? undefined : this.#acceptAgain;
      this.#isUsed = true;
      if (sender !== 'trilha') this.admit(text);
      else if (text.includes(ENQUEUE)) this.attempt.habit.enqueues = true;
      if (accept !== undefined) await this.#beginAgain(accept, channel);
      const result = await send();
      const detail = duplicateIn(result);
      if (detail) this.#noteDuplicate({ detail });
      return result;
    } catch (error) {
      const sqlstate = isProvenRace(error) ? sqlStateOf(error) : undefined;
      if (sqlstate === '40001') this.#fail(error as Error);
      if (sqlstate === '23505' && sender === 'application') this.#noteDuplicate(error as object);
      // Knex and MikroORM put the statement's values into the error's message, which is stored and logged.
      throw error === this.#failure && error instanceof TrilhaError ? new TrilhaError(error) : error;
    }
  }

  /** Returns the text to send in place of a BEGIN that has no level, or of the client's weaker default. */
  #begin(text: string, scope: Scope): string | undefined {
    const statements = controlsIn(text);
    const begin = statements.find(({ control }) => control?.verb === 'begin');
    if (begin !== undefined) {
      [this.#scope, this.#catalog] = [scope, Catalog.of(scope.root as object)];
      [this.#early, this.#isUsed] = [[], false];
    }
    const level = statements.findLast(({ control }) => control?.level)?.control?.level;
    const isWeaker = level !== undefined && this.attempt.level === undefined && isStricter(SNAPSHOT, level);
    if (isWeaker) this.#replacedLevel = level;
    else this.#named = level ?? this.#named;
    if (statements.length === 0 || statements.some(({ control }) => !control || control.verb === 'savepoint'))
      this.admit(text);
    if (!isWeaker && (begin === undefined || this.#named !== undefined)) return undefined;
    if (this.#catalog?.defaultLevel === 'serializable') this.#named = 'serializable';
    const own = (this.#named ?? SNAPSHOT).toUpperCase();
    if (isWeaker) return text.replace(/\bread\s+(?:un)?committed\b/gi, own);
    return begin && text.replace(begin.text, (found) => `${found} ISOLATION LEVEL ${own}`);
  }

  async #beginAgain(accept: Accept, channel: Channel): Promise<void> {
    try {
      await channel.execute(['ROLLBACK AND CHAIN']);
      if (!(await accept(channel.query))) throw lostRace('another call has accepted its message');
    } catch (error) {
      throw this.#fail(error as Error); // the effect must not commit without the inbox's row
    }
  }

  /** A handler that catches it would update nothing, if its snapshot hides the other row. The next call sees that row. */
  #noteDuplicate({ constraint, detail }: { constraint?: string; detail?: string }): void {
    const key = `${constraint} ${detail ?? this.#duplicatesWithoutDetail++}`;
    if (this.#duplicates.has(key)) this.#fail(lostRace(KEY_TAKEN)); // it may loop until it sees the row
    if (!this.attempt.duplicates.has(key)) this.#duplicates.add(key);
  }

  #refuse(reason: string, advice = READ_COMMITTED_ADVICE): Error {
    const message = `${this.attempt.name} ${reason}, so it must name its isolation level: give it the option ${advice}`;
    return this.#fail(new TrilhaError({ code: 'ISOLATION_LEVEL_REQUIRED', kind: 'usage', message }));
  }

  #fail(error: Error): Error {
    this.#failure ??= error;
    if (this.#scope) this.#scope.doom ??= this.#failure;
    return this.#failure;
  }
}
