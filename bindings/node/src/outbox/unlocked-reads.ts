// Keeps a handler at READ COMMITTED from losing an update of a row that its locks do not cover. Before it updates a
// table, what it has read of that table without a lock is compared with the table's present rows, which are then locked.
//
// A plain read of one row is repeated. The rows of a list or a join are found by their primary key, among those that
// the UPDATE will change, so a change of another listed row is no lost race. If the statement's text does not show which
// those are, as for an upsert or a subquery, ListedRows finds that out afterwards.
import { TrilhaError } from '../foundation/errors.js';
import type { Queries, Values } from './database.js';
import { type Effort, ListedRows, type PrimaryKey, primaryKeyOf } from './listed-rows.js';
import { IS_OWN, type Query, type Sent, presentRows } from './present-rows.js';
import { ReadRows, type Result, comparable } from './read-rows.js';
import { codeOf } from './sql-text.js';
import type { Traits } from './statement-traits.js';
import { type Targets, mixesRowsOf, reloadedBy, tablesUpdatedBy, targetsOf } from './update-targets.js';

const ONE_TABLE = /^\s*select\b(?:(?!\bfrom\b)[^])*\bfrom\b[^,]*?\bwhere\b/;
/** What cannot be locked, or may give another result for the same row. */
const NOT_REPEATABLE =
  /;|\b(?:distinct|group|having|union|intersect|except|join|current_\w+|localtime\w*)\b|\bselect\b[^]*\bselect\b|\b(?!(?:in|any|where|and|or|not)\b)\w+\s*\(/;
const SKIPS_EQUAL = /\bis\s+distinct\s+from\b/;

interface Read extends Query {
  /** Those of its tables whose rows remain to be checked. */
  tables: Set<string>;
  rows: ReadRows;
  ofOneTable: boolean;
  /** By table, once a statement has needed it. */
  listed: Map<string, ListedRows>;
}

function isRepeatable({ text, rows, ofOneTable }: Read): boolean {
  if (!ofOneTable || rows.count !== 1) return false;
  const code = codeOf(text);
  return ONE_TABLE.test(code) && !NOT_REPEATABLE.test(code);
}

const isSame = (one: Sent, other: Sent): boolean =>
  one.text === other.text && comparable(one.values) === comparable(other.values);

/** Undefined if the query no longer finds just one row. */
async function repeatDiffers(read: Read, query: Queries['query']): Promise<boolean | undefined> {
  const present = new ReadRows((await read.send(`${read.text}\nFOR NO KEY UPDATE`)) as Result);
  if (present.count !== 1) return undefined;
  if (present.equals(read.rows)) return false;
  // A trigger of one of the handler's writes may have changed it.
  const select = codeOf(read.text).indexOf('select') + 'select'.length;
  const rows = await query(`SELECT ${IS_OWN} AS trilha_own,${read.text.slice(select)}`, read.values as Values);
  return !rows.some((row) => row.trilha_own as unknown);
}

/** Each read may have parsers of its own, and the change may be the handler's, so a difference is confirmed. */
async function anyDiffers(reads: Read[], present: ReadRows, targets: Targets): Promise<boolean> {
  for (const read of reads)
    if (read.rows.differsFrom(present) && read.rows.differsFrom(await presentRows(read, targets, IS_OWN))) return true;
  return false;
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

  /** Call it after a statement. A read before the first lock counts until the handler repeats it, or locks its table's rows. */
  note(query: Query, { leaves, scans, locks = [] }: Traits, result: unknown, beforeLock: boolean): void {
    for (const read of beforeLock ? [] : this.#early) {
      if (isSame(read, query)) read.tables.clear();
      for (const table of locks) read.tables.delete(table);
    }
    if (leaves !== 'nothing' || scans.length === 0 || !(result as Partial<Result> | undefined)?.rows?.length) return;
    const rows = new ReadRows(result as Result);
    const read = { ...query, tables: new Set(scans), rows, ofOneTable: scans.length === 1, listed: new Map() };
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
      if (await this.#hasLostRace(statement, spelled, table, query)) return lostRace(table);
    return undefined;
  }

  /** Call it after note(). */
  async checkAfter(statement: Sent, traits: Traits): Promise<Error | undefined> {
    for (const { listed, table, cursor } of this.#watched)
      if (await listed.hasLostRace(cursor, SKIPS_EQUAL.test(codeOf(statement.text)))) return lostRace(table);
    return await this.#checkReload(statement, traits);
  }

  #readsOf(table: string): Read[] {
    return this.#reads.filter(({ tables, text }) => tables.has(table) && !mixesRowsOf(text).has(table));
  }

  async #hasLostRace(
    { text, values }: Sent,
    spelled: string,
    table: string,
    query: Queries['query'],
  ): Promise<boolean> {
    const byKey: Read[] = [];
    for (const read of this.#readsOf(table)) {
      const differs = isRepeatable(read) ? await repeatDiffers(read, query) : undefined;
      if (differs) return true;
      if (differs === undefined) byKey.push(read);
      else read.tables.delete(table);
    }
    if (byKey.length === 0) return false;
    const targets = targetsOf(text, values);
    if (targets === undefined) {
      const key = this.#keys.get(spelled) ?? (await primaryKeyOf(spelled, query));
      this.#keys.set(spelled, key);
      for (const read of byKey) {
        const listed = read.listed.get(spelled) ?? new ListedRows(read, key, this.#effort);
        read.listed.set(spelled, listed);
        const cursor = await listed.watch();
        if (cursor !== undefined) this.#watched.push({ listed, table, cursor });
      }
      return false;
    }
    const present = await presentRows(byKey[0], targets);
    if (await anyDiffers(byKey, present, targets)) return true;
    for (const read of byKey) if (read.rows.markChecked(present)) read.tables.delete(table);
    return false;
  }

  /**
   * TypeORM's save() loads its rows again, and sends no UPDATE if they already have the new values, as when another
   * transaction has added the same amount.
   */
  async #checkReload(query: Sent, { leaves, scans: [table] }: Traits): Promise<Error | undefined> {
    const targets = leaves === 'nothing' ? reloadedBy(query.text, query.values) : undefined;
    const earlier = targets ? this.#readsOf(table).filter((read) => !isSame(read, query)) : [];
    if (targets === undefined || earlier.length === 0) return undefined;
    return (await anyDiffers(earlier, await presentRows(earlier[0], targets), targets)) ? lostRace(table) : undefined;
  }
}
