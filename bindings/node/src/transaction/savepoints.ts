// Lets several parts share one database transaction, and undoes a part that fails.
//
// Statements run one at a time. A part gets its savepoint with its first statement, and that savepoint is released with
// the next one that is made, so a part costs one round trip. Parts may run in parallel, but savepoints are a stack: if
// undoing one would also undo another part's write, the whole transaction fails instead.
import { abortedError } from '../foundation/database-errors.js';
import { TrilhaError, ignore } from '../foundation/errors.js';
import type { Row, Values } from './connection.js';
import { LocalSettings, type Settings } from './local-settings.js';
import { type Scope, endedError } from './scope.js';
import { type Control, controlsIn, isOwn, localSettingsIn, onlyReads } from './sql-text.js';

let marksMade = 0;

/** @internal A nested transaction(), a joined transaction of the ORM, or a joined write outside those. */
export class Part {
  /** 'aborted': its statement failed and was undone, but it has not ended yet. */
  state: 'open' | 'aborted' | 'kept' | 'undone' = 'open';
  mark: Mark | undefined;
  wrote = false;
  /** A statement failed and was not undone. */
  failed = false;
  /** Its statements cannot be told from those of another part. */
  inseparable = false;
  settings: Settings | undefined;
  /** It is around an ORM's transaction that has not sent its BEGIN yet. */
  awaitsBegin = false;
}

/** A savepoint on the server. */
interface Mark {
  name: string;
  /** Absent for one that the application made on `tx`. */
  part: Part | undefined;
  /** The application made it. */
  foreign: boolean;
  /** Something outside its part has written since. */
  mixed: boolean;
  settings: readonly Settings[];
}

/** @internal How the transaction's connection runs Trilha's statements, ahead of those that wait. */
export interface Channel {
  dialect: 'postgres' | 'sqlite';
  /** The application's statements do not pass run(), so its savepoints are not seen, and none of Trilha's may linger. */
  synchronous?: boolean;
  execute(statements: string[]): Promise<unknown>;
  query(sql: string, values: Values): Promise<Row[]>;
}

/** @internal */
export interface Request<T> {
  text: string;
  values?: readonly unknown[];
  /** The parts that it belongs to, outermost first. */
  parts: readonly Part[];
  send(): Promise<T>;
}

function mixedError(): TrilhaError {
  const message =
    'a joined transaction failed, and undoing it would also undo a write beside it, so nothing can be committed: put work whose failure you catch in a nested transaction(), and write nothing else meanwhile';
  return new TrilhaError({ code: 'TRANSACTION_DOOMED', kind: 'conflict', message });
}

/** @internal Call all methods but inTurn() from a step of inTurn(). */
export class Savepoints {
  /** The open transactions that were begun by hand, and so have no context of their own. */
  readonly guests = new Set<Part>();
  readonly #stack: Mark[] = [];
  readonly #settings: LocalSettings;
  #last: Promise<void> | undefined;

  constructor(
    private readonly scope: Scope,
    readonly channel: Channel,
  ) {
    this.#settings = new LocalSettings((sql, values) => channel.query(sql, values));
  }

  inTurn<T>(step: () => Promise<T>): Promise<T> {
    const result = this.#last === undefined ? step() : this.#last.then(step);
    const last: Promise<void> = result.then(ignore, ignore).then(() => {
      if (this.#last === last) this.#last = undefined;
    });
    this.#last = last;
    return result;
  }

  async run<T>(request: Request<T>): Promise<T> {
    if (this.scope.fenced || request.parts.some(({ state }) => state === 'undone')) throw endedError();
    if (request.parts.some(({ state }) => state === 'aborted')) throw abortedError('the statement');
    const parts = request.parts.filter(({ state }) => state === 'open');
    const { text } = request;
    const controls = controlsIn(text).flatMap(({ control }) => control ?? []);
    const innermost = parts.at(-1);
    // Nothing else runs in an aborted transaction.
    if (controls[0]?.verb !== 'rollback to' && (innermost || this.#settings.applied.length > 0))
      await this.#prepare(parts, request);
    const writes = this.#stack.length > 0 && !onlyReads(text);
    try {
      const result = await request.send();
      if (writes) this.noteWrite(parts);
      for (const control of controls) this.#follow(control, innermost);
      return result;
    } catch (error) {
      if (this.channel.dialect === 'postgres' && innermost?.wrote === false) {
        // At once, or the statements beside it would fail too.
        innermost.failed = true;
        await this.undo(innermost);
        innermost.state = 'aborted';
      } else {
        if (writes) this.noteWrite(parts);
        for (const part of parts) part.failed = true;
      }
      throw error;
    }
  }

  /** Before the transaction goes back to its owner. */
  restoreSettings(): Promise<void> {
    return this.#settings.apply([]);
  }

  /** For a write that does not pass through run(). */
  noteWrite(parts: readonly Part[]): void {
    for (const part of parts) part.wrote = true;
    for (const mark of this.#stack) mark.mixed ||= mark.part !== undefined && !parts.includes(mark.part);
  }

  /** Ends a part that has succeeded. If it has caught a failure that aborted the transaction, it is undone instead. */
  async keep(part: Part): Promise<void> {
    if (part.state === 'kept') return;
    if (this.scope.fenced) throw endedError();
    const mayBeAborted = part.state === 'open' && part.failed && this.channel.dialect === 'postgres';
    if (part.state === 'aborted' || (mayBeAborted && (await this.channel.execute(['SELECT']).then(ignore, Boolean)))) {
      await this.undo(part);
      throw abortedError('the commit');
    }
    part.state = 'kept';
    await this.#releaseNow();
  }

  async #releaseNow(): Promise<void> {
    if (!this.channel.synchronous || this.scope.fenced) return;
    const [spent] = this.#stack.splice(this.#stack.findLastIndex(({ part }) => part?.state === 'open') + 1);
    if (spent !== undefined) await this.channel.execute([`RELEASE SAVEPOINT ${spent.name}`]);
  }

  async undo(part: Part): Promise<void> {
    await this.#rollBack(part);
    await this.#releaseNow();
  }

  async #rollBack(part: Part): Promise<void> {
    const { mark, state } = part;
    if (state === 'kept') return;
    part.state = 'undone';
    if (state === 'open' && part.inseparable) return void (this.scope.doom ??= mixedError());
    if (state !== 'open' || mark === undefined || !(part.wrote || part.failed) || this.scope.fenced) return;
    if (mark.mixed || !this.#stack.includes(mark)) return void (this.scope.doom ??= mixedError());
    try {
      await this.channel.execute([`ROLLBACK TO SAVEPOINT ${mark.name}`]);
      this.#rewind(mark);
    } catch (error) {
      this.scope.doom ??= error as Error;
    }
  }

  async #prepare(parts: Part[], { text, values }: Request<unknown>): Promise<void> {
    const innermost = parts.at(-1);
    const names = this.channel.dialect === 'postgres' && !isOwn(text) ? localSettingsIn(text, values) : [];
    const wanted = (): Settings[] => parts.flatMap(({ settings }) => (settings ? [settings] : []));
    await this.#settings.apply(wanted());
    await this.mark(parts);
    if (innermost === undefined || names.length === 0) return;
    innermost.settings ??= new Map();
    await this.#settings.apply(wanted());
    await this.#settings.remember(innermost.settings, names);
  }

  /** Gives each part a savepoint. One that has not written yet gets a new one after another part's write. */
  async mark(parts: readonly Part[]): Promise<void> {
    const lacksMark = ({ mark, wrote }: Part): boolean =>
      !wrote && (!mark || mark.mixed || !this.#stack.includes(mark));
    const first = parts.findIndex(this.channel.synchronous ? ({ mark }) => !mark : lacksMark);
    if (first < 0) return;
    const lacking = parts.slice(first);
    const isNeeded = (mark: Mark): boolean =>
      mark.part === undefined ||
      (mark.part.state === 'open' && (mark.foreign || (mark.part.mark === mark && !lacking.includes(mark.part))));
    const needed = this.#stack.findLastIndex(isNeeded) + 1;
    const settings = this.#settings.applied;
    const marks = lacking.map((part) => ({
      name: `trilha_${++marksMade}`,
      part,
      foreign: false,
      mixed: false,
      settings,
    }));
    // Releasing Trilha's own only: the application may have given two of its savepoints one name.
    const spent = this.#stack.findIndex((mark, i) => i >= needed && !mark.foreign);
    const release = spent < 0 ? [] : [`RELEASE SAVEPOINT ${this.#stack[spent].name}`];
    const made = this.channel.execute([...release, ...marks.map(({ name }) => `SAVEPOINT ${name}`)]);
    if (!this.channel.synchronous) await made;
    if (spent >= 0) this.#stack.length = spent;
    for (const mark of marks) this.#stack.push((mark.part.mark = mark));
    await made;
  }

  /** Follows the application's own savepoints, whose end also ends all later ones. */
  #follow({ verb, name }: Control, part: Part | undefined): void {
    if (verb === 'savepoint')
      this.#stack.push({ name, part, foreign: true, mixed: false, settings: this.#settings.applied });
    const mark = this.#stack.findLast((each) => each.foreign && each.name === name);
    if (mark === undefined) return;
    if (verb === 'release') this.#stack.length = this.#stack.indexOf(mark);
    if (verb !== 'rollback to') return;
    const later = this.#stack.slice(this.#stack.indexOf(mark) + 1);
    if (mark.mixed || later.some((each) => each.part !== part && each.part?.state === 'open' && each.part.wrote))
      this.scope.doom ??= mixedError();
    this.#rewind(mark);
  }

  #rewind(mark: Mark): void {
    this.#stack.length = this.#stack.indexOf(mark) + 1;
    this.#settings.applied = mark.settings;
  }
}
