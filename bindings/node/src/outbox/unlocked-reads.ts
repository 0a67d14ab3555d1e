// Keeps a handler at READ COMMITTED from losing an update of a row that its locks do not cover. Before it updates a
// table, what it has read of that table without a lock is compared with the table's present rows, which are then locked.
//
// A plain read of one row is repeated. The rows of a list or a join are found by their primary key, among those that
// the UPDATE will change, so a change of another listed row is no lost race. If the statement's text does not show which
// those are, as for an upsert or a subquery, ListedRows finds that out afterwards. FalseRaces rules out a difference
// that comes from the query.
import { TrilhaError } from '../foundation/errors.js';
import type { Queries, Values } from './database.js';
import { sqlStateOf } from './database-errors.js';
import { FalseRaces, type RaceHistory } from './false-races.js';
import { type Effort, ListedRows, type PrimaryKey, primaryKeyOf } from './listed-rows.js';
import { IS_OWN, type Query, type Sent, VERSION, presentRows } from './present-rows.js';
import { ReadRows, type Result, comparable } from './read-rows.js';
import type { ReadableTables } from './readable-tables.js';
import { COMMENT_OR_LITERAL, codeOf } from './sql-text.js';
import type { Traits } from './statement-traits.js';
import { type Targets, reloadedBy, tablesUpdatedBy, targetsOf } from './update-targets.js';

const ONE_TABLE = /^\s*select\b(?:(?!\bfrom\b)[^])*\bfrom\b[^,]*?\bwhere\b/;
/** What cannot be locked, or may give another result for the same row. */
const NOT_REPEATABLE =
  /;|\b(?:distinct|group|having|union|intersect|except|join|current_\w+|localtime\w*)\b|\bselect\b[^]*\bselect\b|\b(?!(?:in|any|where|and|or|not)\b)\w+\s*\(/;
const SKIPS_EQUAL = /\bis\s+distinct\s+from\b/;
const FIRST_IN_ORDER = /\border\s+by\b[^]*\b(?:limit|fetch)\b/;
const CONDITION = /\bwhere\b([^]*?)(?:\b(?:order\s+by|limit|offset|fetch)\b|$)/d;
const ORDER = /\border\s+by\b([^]*?)(?:\b(?:limit|offset|fetch)\b|$)/d;
const ALL_COLUMNS = /(?:\bselect|[,.])\s*\*/;
const QUALIFIED_NAME = /(?:"[^"]*"|[\w.\P{ASCII}])+/gu;
const NOT_A_COLUMN = /^(?:asc|desc|nulls|first|last|\d+)$/i;
const INSUFFICIENT_PRIVILEGE = '42501';

interface Read extends Query {
  /** Those of its tables whose rows remain to be checked. */
  tables: Set<string>;
  rows: ReadRows;
  /** False if it has several tables, or may find another row by now. */
  mayRepeat: boolean;
  /** How many writes of the handler came before it. */
  writes: number;
  /** By table, once a statement has needed it. */
  listed: Map<string, ListedRows>;
}

function isRepeatable({ text, rows, mayRepeat }: Read): boolean {
  if (!mayRepeat || rows.count !== 1) return false;
  const code = codeOf(text);
  return ONE_TABLE.test(code) && !NOT_REPEATABLE.test(code);
}

const isSame = (one: Sent, other: Sent): boolean =>
  one.text === other.text && comparable(one.values) === comparable(other.values);

/** Without their table, since the query has only one. */
const columnsIn = (clause: string): string[] =>
  clause
    .replace(COMMENT_OR_LITERAL, (found) => (found.startsWith('"') ? found : ' '))
    .match(QUALIFIED_NAME)
    ?.map((name) => name.slice(name.lastIndexOf('.') + 1).replaceAll('"', '')) ?? [];

/** Whether its result shows every change of what it sorts by. */
function selectsItsOrder(text: string): boolean {
  const code = codeOf(text);
  const from = code.search(/\bfrom\b/);
  if (ALL_COLUMNS.test(code.slice(0, from))) return true;
  const [, [start, end] = [0, 0]] = (ORDER.exec(code)?.indices ?? []) as [number, number][];
  const selected = columnsIn(text.slice(0, from));
  return columnsIn(text.slice(start, end)).every((name) => selected.includes(name) || NOT_A_COLUMN.test(name));
}

/** Whether the row that a repeatable query has found still meets its WHERE. It is then locked. */
async function meetsCondition(read: Read, { tableId, columns, condition }: PrimaryKey): Promise<boolean> {
  const { text, values, rows } = read;
  const keys = rows.uncheckedKeys(tableId, columns);
  const [, [start, end]] = CONDITION.exec(codeOf(text))?.indices as [number, number][];
  const hasKey = condition.replace(/\$(\d+)/g, (_, number) => `$${Number(number) + values.length}`);
  const narrowed = `${text.slice(0, start)} (${text.slice(start, end)}\n) AND ${hasKey} ${text.slice(end)}\nFOR NO KEY UPDATE`;
  return keys !== undefined && ((await read.send(narrowed, [...values, ...keys])) as Result).rows.length > 0;
}

function lostRace(table: string): Error {
  const message = `another transaction changed a row of ${table} between the handler's read and its update`;
  return new TrilhaError({
    code: 'STORE_CONTENTION',
    kind: 'unavailable',
    sqlstate: '40001',
    retriable: true,
    message,
  });
}

/** @internal */
export class UnlockedReads {
  #reads: Read[] = [];
  /** Those that came before the first lock. */
  #early: Read[] = [];
  /** What the running statement may change, with its table and its cursor. */
  #watched: { listed: ListedRows; table: string; cursor: string }[] = [];
  readonly #effort: Effort = { cursors: 0, keys: 0 };
  readonly #keys = new Map<string, PrimaryKey>();
  /** What the database has answered in this call. */
  readonly #isReadable = new Map<string, boolean>();
  /** Whether this call has relied on an earlier call's privileges. */
  #assumesPrivileges = false;
  #writes = 0;
  /** By table, the value of `#writes` after the last statement that may have changed or deleted its rows. */
  readonly #lastOverwrite = new Map<string, number>();
  /** Likewise for the last one that may have added rows. */
  readonly #lastInsert = new Map<string, number>();
  readonly #falseRaces: FalseRaces;

  constructor(
    private readonly history: RaceHistory,
    private readonly readable: ReadableTables,
  ) {
    this.#falseRaces = new FalseRaces(history);
  }

  /** Call it after a statement. A read before the first lock counts until the handler repeats it, or locks its table's rows. */
  note(query: Query, traits: Traits, result: unknown, beforeLock: boolean): void {
    const { leaves, scans, inserts, overwrites, locks = [] } = traits;
    if (overwrites || inserts.length > 0) this.#writes++;
    if (overwrites) for (const table of scans) this.#lastOverwrite.set(table, this.#writes);
    for (const table of inserts) this.#lastInsert.set(table, this.#writes);
    for (const read of beforeLock ? [] : this.#early) {
      if (isSame(read, query)) read.tables.clear();
      for (const table of locks) read.tables.delete(table);
    }
    if (leaves !== 'nothing' || scans.length === 0 || !(result as Partial<Result> | undefined)?.rows?.length) return;
    const rows = new ReadRows(result as Result);
    const [tables, mayRepeat] = [new Set(scans), scans.length === 1];
    const read = { ...query, tables, rows, mayRepeat, writes: this.#writes, listed: new Map() };
    this.#reads.push(read);
    if (beforeLock) this.#early.push(read);
  }

  /** Call it when the handler changes rows in a way that check() would take for another transaction's. */
  forget(): void {
    [this.#reads, this.#early] = [[], []];
  }

  /** Call it before a statement. Returns a lost race, if a row that the statement may update has changed since its read. */
  async checkBefore(statement: Sent, { overwrites }: Traits, query: Queries['query']): Promise<Error | undefined> {
    this.#watched = [];
    if (this.#reads.length === 0 || !overwrites) return undefined;
    this.#reads = this.#reads.filter(({ tables }) => tables.size > 0);
    for (const [spelled, table] of tablesUpdatedBy(statement.text))
      if (await this.#orIsRefused(this.#hasLostRace(statement, spelled, table, query))) return lostRace(table);
    return undefined;
  }

  /** Call it after note(). */
  async checkAfter(statement: Sent, traits: Traits, query: Queries['query']): Promise<Error | undefined> {
    for (const { listed, table, cursor } of this.#watched)
      if (await listed.hasLostRace(cursor, SKIPS_EQUAL.test(codeOf(statement.text)), this.#falseRaces))
        return lostRace(table);
    const [table] = traits.scans;
    const reloads = traits.leaves === 'nothing' ? reloadedBy(statement.text, statement.values) : undefined;
    if (reloads === undefined) return undefined;
    return (await this.#orIsRefused(this.#reloadDiffers(statement, table, reloads, query)))
      ? lostRace(table)
      : undefined;
  }

  #readsOf(table: string): Read[] {
    return this.#reads.filter(({ tables }) => tables.has(table));
  }

  /** A check that this call's role may not make has aborted the transaction, so the handler must run again. */
  async #orIsRefused(check: Promise<boolean>): Promise<boolean> {
    try {
      return await check;
    } catch (error) {
      if (!this.#assumesPrivileges || sqlStateOf(error) !== INSUFFICIENT_PRIVILEGE) throw error;
      this.readable.stopRemembering();
      return true;
    }
  }

  async #mayRead(spelled: string, query: Queries['query']): Promise<boolean> {
    let answer = this.#isReadable.get(spelled);
    if (answer === undefined && this.readable.isKnown(spelled)) return (this.#assumesPrivileges = true);
    this.#isReadable.set(spelled, (answer ??= await this.readable.ask(spelled, query)));
    return answer;
  }

  async #keyOf(spelled: string, query: Queries['query']): Promise<PrimaryKey> {
    const key = this.#keys.get(spelled) ?? (await primaryKeyOf(spelled, query));
    this.#keys.set(spelled, key);
    return key;
  }

  /** Undefined if the query no longer finds just the row that it found. */
  async #repeatDiffers(
    read: Read,
    spelled: string,
    table: string,
    query: Queries['query'],
  ): Promise<boolean | undefined> {
    const { text, values, rows } = read;
    const present = new ReadRows((await read.send(`${text}\nFOR NO KEY UPDATE`)) as Result);
    const mayBeOwn = [this.#lastOverwrite, this.#lastInsert].some((last) => (last.get(table) ?? 0) > read.writes);
    if (present.count === 0) rows.isDisplaced ||= !mayBeOwn;
    if (present.count !== 1) return undefined;
    if (present.equals(rows)) return false;
    // Without `xmin`, the values stand for the version: after a race, the next call reads others.
    // That says nothing about a row which the handler may have made itself.
    if (!(await this.#mayRead(spelled, query))) {
      if (read.writes === this.#writes) return true;
      return read.writes === 0 && !mayBeOwn && !this.#falseRaces.predatesCall(rows.digestWith([text, values]));
    }
    const key = await this.#keyOf(spelled, query);
    if (rows.startsLike(present, key.tableId, key.columns) === false)
      rows.isDisplaced ||= !mayBeOwn && !(selectsItsOrder(text) && (await meetsCondition(read, key)));
    else {
      // A trigger of one of the handler's writes may have changed it. The fields come last, since ORDER BY may use numbers.
      const from = codeOf(text).search(/\bfrom\b/);
      const marked = `${text.slice(0, from)}, ${IS_OWN} AS trilha_own, ${VERSION} AS trilha_version ${text.slice(from)}`;
      const row = (await query(marked, values as Values)).at(0);
      if (row?.trilha_own as unknown) return false;
      if (row === undefined || !this.#falseRaces.predatesCall(row.trilha_version as string)) return true;
    }
    read.mayRepeat = false;
    return undefined;
  }

  /** Those of the reads that can be compared with the table's rows. */
  async #comparable(reads: Read[], spelled: string, query: Queries['query']): Promise<Read[]> {
    if (reads.length === 0 || !(await this.#mayRead(spelled, query))) return [];
    for (const { rows, text } of reads) rows.foreign ??= this.history.foreignFieldsOf(text);
    return reads;
  }

  /** Each read may have parsers of its own, and the change may be the handler's, so a difference is confirmed. */
  async #anyDiffers(reads: Read[], present: ReadRows, targets: Targets): Promise<boolean> {
    for (const read of reads) {
      if (read.rows.changesIn(present).length === 0) continue;
      const confirmed = await presentRows(read, targets, IS_OWN);
      if (!(await this.#falseRaces.explains(read, read.rows.changesIn(confirmed), confirmed, targets))) return true;
    }
    return false;
  }

  async #hasLostRace(
    { text, values }: Sent,
    spelled: string,
    table: string,
    query: Queries['query'],
  ): Promise<boolean> {
    const remaining: Read[] = [];
    for (const read of this.#readsOf(table)) {
      // After a delete, a query for the first row in some order finds the next one.
      if (read.mayRepeat && (this.#lastOverwrite.get(table) ?? 0) > read.writes)
        read.mayRepeat = !FIRST_IN_ORDER.test(codeOf(read.text));
      const differs = isRepeatable(read) ? await this.#repeatDiffers(read, spelled, table, query) : undefined;
      if (differs) return true;
      if (differs === undefined) remaining.push(read);
      else read.tables.delete(table);
    }
    const byKey = await this.#comparable(remaining, spelled, query);
    if (byKey.length === 0) return false;
    const targets = targetsOf(text, values);
    if (targets === undefined) {
      const key = await this.#keyOf(spelled, query);
      for (const read of byKey) {
        const listed = read.listed.get(spelled) ?? new ListedRows(read, key, this.#effort);
        read.listed.set(spelled, listed);
        const cursor = await listed.watch();
        if (cursor !== undefined) this.#watched.push({ listed, table, cursor });
      }
      return false;
    }
    const present = await presentRows(byKey[0], targets);
    if (await this.#anyDiffers(byKey, present, targets)) return true;
    for (const read of byKey) if (read.rows.markChecked(present)) read.tables.delete(table);
    return false;
  }

  /**
   * TypeORM's save() loads its rows again, and sends no UPDATE if they already have the new values, as when another
   * transaction has added the same amount.
   */
  async #reloadDiffers(reload: Sent, table: string, targets: Targets, query: Queries['query']): Promise<boolean> {
    const others = this.#readsOf(table).filter((read) => !isSame(read, reload));
    const earlier = await this.#comparable(others, targets.table, query);
    return earlier.length > 0 && (await this.#anyDiffers(earlier, await presentRows(earlier[0], targets), targets));
  }
}
