// Chooses the isolation level of a handler's transaction on PostgreSQL, if nobody has chosen one.
//
// REPEATABLE READ turns a lost update into an error, after which the handler runs again. But its snapshot would hide
// what the last holder of a lock has written, so a handler that takes a lock needs READ COMMITTED. The statements show
// which is needed. A transaction that has written nothing begins again at the other level, and its handler goes on.
// Otherwise the handler is called again, and later calls begin at that level.
import { TrilhaError } from '../foundation/errors.js';
import type { Queries } from './database.js';
import { isProvenRace, sqlStateOf } from './database-errors.js';
import { RaceHistory } from './false-races.js';
import { ReadableTables } from './readable-tables.js';
import type { Channel } from './savepoints.js';
import type { Scope } from './scope.js';
import { SnapshotGaps } from './snapshot-gaps.js';
import { controlsIn, isStricter } from './sql-text.js';
import { Routines, type Traits, traitsOf } from './statement-traits.js';
import { DEFAULT_LEVEL } from './statements.js';
import { UnlockedReads } from './unlocked-reads.js';

const FRESH = 'read committed';
const SNAPSHOT = 'repeatable read';
/** A handler that behaves the same in each call needs three at most. */
const RESTARTS_MAX = 5;
const ENQUEUE = /\.outbox_enqueue\(/;

/** @internal */
export interface PgStatement {
  text: string;
  values?: readonly unknown[];
  /**
   * 'application': the work sent it, through `tx` or joined. 'trilha': an enqueue, the inbox, a savepoint or a check of
   * the commit. 'client': the ORM's or driver's code around the work, such as BEGIN, SET TRANSACTION and COMMIT.
   */
  sender: 'application' | 'trilha' | 'client';
  /** It belongs to a cursor or stream, which a rollback would close. */
  ofCursor: boolean;
}

/** Sends a statement again, in the transaction that replaces its own. */
type Replay = (query: Queries['query']) => Promise<unknown>;

/** How a call begins. Unless it is `fixed`, a lock or a read and an update may change the level. */
interface Plan {
  level: string;
  fixed: boolean;
}

/** @internal What earlier calls have shown of one handler. */
export class HandlerHabit {
  plan: Plan = { level: SNAPSHOT, fixed: false };
  /** Whether the last call's first statement took a lock. */
  locksFirst = false;
  /** Whether any call has updated a row after a read, without a lock. */
  rewrites = false;
  /** Undefined until a call has enqueued or succeeded. */
  enqueues: boolean | undefined;
  /** That of the database or the role. */
  defaultLevel: string | undefined;
  readonly routines = new Routines();
  readonly races = new RaceHistory();
  readonly readable = new ReadableTables();

  /** Calls `tryOnce` again if its transaction needs another level. A lost race is thrown, even if it was caught. */
  async run<R>(tryOnce: (level: HandlerLevel) => Promise<R>): Promise<R> {
    for (let restarts = 0, { plan } = this; ; restarts++) {
      const level = new HandlerLevel(this, plan);
      try {
        const result = await tryOnce(level);
        if (level.hasRun) this.enqueues ??= false;
        return result;
      } catch (error) {
        if (level.next === undefined || restarts === RESTARTS_MAX) throw level.failure ?? error;
        plan = this.plan = level.next;
      }
    }
  }
}

/** @internal The level of one call's transaction. It does nothing unless that transaction's BEGIN has passed begin(). */
export class HandlerLevel {
  /** Set if the handler must be called again. */
  next: Plan | undefined;
  /** Ends the call, whatever the handler does with it. */
  failure: Error | undefined;
  hasRun = false;
  #level: string | undefined;
  #asked: string | undefined;
  /** What restores the transaction after a rollback. Undefined once that would undo more. */
  #replays: Replay[] | undefined = [];
  /** 'late': the handler has waited for something else since the inbox took the snapshot. */
  #start: 'before' | 'prompt' | 'late' | 'past' = 'before';
  #timer: NodeJS.Immediate | undefined;
  #hasRead = false;
  #rewrites = false;
  /** Absent until the first lock; then the tables with locked rows. */
  #locked: string[] | undefined;
  readonly #gaps: SnapshotGaps;
  readonly #reads: UnlockedReads;

  constructor(
    private readonly habit: HandlerHabit,
    private readonly plan: Plan,
  ) {
    if (plan.fixed) this.#asked = plan.level;
    this.#gaps = new SnapshotGaps(habit.routines);
    this.#reads = new UnlockedReads(habit.races, habit.readable);
  }

  /** Whether settlements must leave the message's aggregate alone, because this call may enqueue with a snapshot. */
  get keepsLanes(): boolean {
    return this.habit.enqueues !== false && this.#level === SNAPSHOT;
  }

  /** Returns the BEGIN to send in place of `text`. */
  begin(text: string): string {
    if (/\bisolation\b/i.test(text)) return text;
    this.#level = this.#firstLevel();
    return `${text.replace(/[\s;]*$/, '')} ISOLATION LEVEL ${this.#level.toUpperCase()}`;
  }

  /** Call it just before the handler. `accept` is the inbox's statement, which has taken the snapshot. */
  start(accept?: Replay, defaultLevel?: string | null): void {
    this.hasRun = true;
    this.habit.defaultLevel = defaultLevel ?? this.habit.defaultLevel;
    this.#start = 'prompt';
    if (accept !== undefined) this.#replays?.push(accept);
    this.#noticeWait();
  }

  /** A nested transaction names its level. False if the transaction's own level was chosen by the application. */
  ask(level: string): boolean {
    if (this.#asked === undefined || isStricter(level, this.#asked))
      this.#asked = isStricter(level, FRESH) ? level : FRESH;
    return this.#level !== undefined;
  }

  /** The handler runs this statement on another connection of its pool. */
  noteSeparate(text: string): void {
    this.#reads.forget();
    if (this.#start === 'past' && this.#level !== undefined) this.#gaps.noteSeparate(text);
  }

  /** Every statement of the transaction passes here, one at a time. `channel` runs others ahead of it. */
  async send<T>(
    statement: PgStatement,
    send: (text?: string, values?: readonly unknown[]) => Promise<T>,
    scope: Scope,
    channel: Channel,
  ): Promise<T> {
    const { text, values = [], sender, ofCursor } = statement;
    const control = sender === 'client' ? controlsIn(text)[0]?.control : undefined;
    if (control?.verb === 'begin') return send(this.begin(text));
    if (control?.level !== undefined) this.#level = undefined;
    if (this.#level === undefined || (sender === 'trilha' && this.#start === 'before') || scope.state === 'closing')
      return send();
    if (this.failure !== undefined) throw this.failure;
    clearImmediate(this.#timer);
    try {
      let traits = traitsOf(text);
      const enqueues = sender === 'trilha' && ENQUEUE.test(text);
      if (enqueues) this.habit.enqueues = true;
      if (traits.calls.length > 0)
        traits =
          sender === 'trilha'
            ? { ...traits, leaves: 'changes' }
            : await this.habit.routines.follow(traits, channel.query);
      const onlySets = traits.leaves === 'settings' && traits.scans.length === 0;
      if (this.#start !== 'before' && (enqueues || (sender !== 'trilha' && !onlySets)))
        await this.#prepare(traits, channel);
      if (traits.leaves === 'changes' || ofCursor) this.#replays = undefined;
      if (traits.leaves === 'settings') this.#replays?.push((query) => query(text, values as string[]));
      if (traits.leaves === 'settings' && /\brollback\b/i.test(text)) this.#reads.forget();
      if (sender !== 'application') return await send();
      // Without a lock or a named level, an update after a read gets the snapshot.
      const checks = this.#level === FRESH && (this.#locked ?? this.#asked) !== undefined;
      if (checks) this.#endOn(await this.#reads.checkBefore({ text, values }, traits, channel.query));
      const result = await send();
      this.#reads.note({ text, values, send }, traits, result, this.#locked === undefined);
      if (checks) this.#endOn(await this.#reads.checkAfter({ text, values }, traits, channel.query));
      return result;
    } catch (error) {
      if (this.#level === SNAPSHOT && sqlStateOf(error) === '40001' && isProvenRace(error)) this.#lose(error as Error);
      if (this.#level === SNAPSHOT) this.#gaps.noteFailure(text, values, error);
      if (this.#level === SNAPSHOT && this.#asked === undefined && this.#gaps.missesSeparate(error))
        this.#restart({ level: FRESH, fixed: this.habit.rewrites });
      scope.doom ??= this.failure;
      throw error;
    } finally {
      this.#noticeWait();
    }
  }

  #endOn(conflict: Error | undefined): void {
    if (conflict !== undefined) throw (this.failure = conflict);
  }

  /** Any other input or output takes a turn of the event loop. Without a query so far, there is no snapshot. */
  #noticeWait(): void {
    if (this.#start === 'prompt' && this.#level !== undefined && this.#replays?.length)
      this.#timer = setImmediate(() => (this.#start = 'late'));
  }

  #firstLevel(): string {
    return this.#atLeastDefault(this.habit.locksFirst && !this.plan.fixed ? FRESH : this.plan.level);
  }

  #atLeastDefault(level: string): string {
    const { defaultLevel = FRESH } = this.habit;
    return isStricter(defaultLevel, level) ? defaultLevel : level;
  }

  /** A handler that only inserts and increments gains nothing by a snapshot, and would lose races that need no repeat. */
  #lose(conflict: Error): void {
    this.failure ??= conflict;
    if (!this.habit.rewrites && !this.habit.plan.fixed) this.habit.plan = { level: FRESH, fixed: false };
  }

  /** Gives the transaction the level that a statement needs. */
  async #prepare(traits: Traits, channel: Channel): Promise<void> {
    this.habit.defaultLevel ??= (await channel.query(`SELECT ${DEFAULT_LEVEL}`, []))[0].level as string;
    const [start, hadRead] = [this.#start, this.#hasRead];
    this.#start = 'past';
    if (start !== 'past') this.habit.locksFirst = traits.locks !== undefined;
    await this.#gaps.checkDuplicates(traits, channel);
    // The snapshot would hide what was committed separately, as it does after a lock.
    if (await this.#gaps.meetsSeparate(traits, channel)) this.#locked ??= [];
    const level = this.#atLeastDefault(this.#levelFor(traits));
    const canReplace = this.#replays !== undefined && (level === FRESH || !hadRead);
    if (level === this.#level && (start !== 'late' || level === FRESH || !canReplace)) return;
    if (canReplace) return await this.#replace(level, channel);
    throw this.#restart({ level, fixed: this.#asked !== undefined || (level === FRESH && this.#rewrites) });
  }

  #levelFor({ locks, scans, reads, overwrites }: Traits): string {
    const earlier = this.#locked;
    if (locks !== undefined) this.#locked = [...(earlier ?? []), ...locks];
    const locked = this.#locked;
    if (locked === undefined && (this.#hasRead ||= reads) && overwrites) this.#rewrites = this.habit.rewrites = true;
    if (this.#asked !== undefined) return this.#asked;
    if (locked === undefined) return this.#rewrites ? SNAPSHOT : this.plan.level;
    // An update before the lock has needed the snapshot. That is exact for locked rows, which fail if they have changed.
    return this.#rewrites && scans.every((table) => (earlier ?? locked).includes(table)) ? SNAPSHOT : FRESH;
  }

  async #replace(level: string, channel: Channel): Promise<void> {
    // The SELECT fails in an aborted transaction, which must stay so.
    await channel.execute(['SELECT', 'ROLLBACK AND CHAIN', `SET TRANSACTION ISOLATION LEVEL ${level}`]);
    this.#level = level;
    try {
      for (const replay of this.#replays ?? []) await replay(channel.query);
    } catch {
      throw this.#restart(this.plan);
    }
  }

  #restart(next: Plan): Error {
    this.next = next;
    const message = `the handler's transaction must begin again at ${next.level}; if that recurs, give the handler an isolationLevel`;
    return (this.failure = new TrilhaError({ code: 'TRANSACTION_DOOMED', kind: 'conflict', message }));
  }
}
