// Keeps a handler at READ COMMITTED from losing an update of a row that its locks do not cover. Before it updates a
// table, each plain read of one row of that table is repeated with a lock, and must give the same result.
import { inspect } from 'node:util';
import { TrilhaError } from '../foundation/errors.js';
import type { Queries, Values } from './database.js';
import { codeOf } from './sql-text.js';
import type { Traits } from './statement-traits.js';

const ONE_TABLE = /^\s*select\b(?:(?!\bfrom\b)[^])*\bfrom\b[^,]*?\bwhere\b/;
/** What cannot be locked, or may give another result for the same row. */
const NOT_REPEATABLE =
  /;|\b(?:distinct|group|having|union|intersect|except|join|current_\w+|localtime\w*)\b|\bselect\b[^]*\bselect\b|\b(?!(?:in|any|where|and|or|not)\b)\w+\s*\(/;
const UPDATE = /^\s*(?:update|insert)\b/;
/** The only transaction in progress whose row a query can see is its own. */
const IS_OWN = `pg_catalog.pg_xact_status((pg_catalog.pg_current_xact_id()::text::int8 - pg_catalog.age(xmin))::text::xid8) = 'in progress' AS trilha_own`;

interface Read {
  table: string;
  text: string;
  values: readonly unknown[];
  row: string;
  /** Sends another text with the same values and parsers. */
  send(text: string): Promise<unknown>;
}

/** Undefined unless the result has exactly one. An ORM may change the row itself. */
function rowOf(result: unknown): string | undefined {
  const { rows } = Object(result) as { rows?: unknown[] };
  return rows?.length === 1
    ? inspect(rows[0], { depth: null, maxArrayLength: null, maxStringLength: null })
    : undefined;
}

/** @internal */
export class UnlockedReads {
  #reads: Read[] = [];

  note({ text, values, send }: Pick<Read, 'text' | 'values' | 'send'>, traits: Traits, result: unknown): void {
    const code = traits.leaves === 'nothing' && traits.scans.length === 1 ? codeOf(text) : '';
    const row = ONE_TABLE.test(code) && !NOT_REPEATABLE.test(code) ? rowOf(result) : undefined;
    if (row !== undefined) this.#reads.push({ table: traits.scans[0], text, values, row, send });
  }

  /** Call it when the handler changes rows in a way that check() would take for another transaction's. */
  forget(): void {
    this.#reads = [];
  }

  /** Call it before a statement. Returns a lost race, if a row that the statement may update has changed since its read. */
  async check(
    text: string,
    { overwrites, scans, inserts }: Traits,
    query: Queries['query'],
  ): Promise<Error | undefined> {
    if (this.#reads.length === 0 || !overwrites || !UPDATE.test(codeOf(text))) return undefined;
    const target = inserts[0] ?? scans[0];
    const due = this.#reads.filter(({ table }) => table === target);
    this.#reads = this.#reads.filter(({ table }) => table !== target);
    for (const read of due) {
      if ((rowOf(await read.send(`${read.text}\nFOR NO KEY UPDATE`)) ?? read.row) === read.row) continue;
      // A trigger of one of the handler's writes may have changed it.
      const select = codeOf(read.text).indexOf('select') + 'select'.length;
      const rows = await query(`SELECT ${IS_OWN},${read.text.slice(select)}`, read.values as Values);
      if (rows.some((row) => row.trilha_own as unknown)) continue;
      const message = `another transaction changed a row of ${target} between the handler's read and its update`;
      return new TrilhaError({
        code: 'STORE_CONTENTION',
        kind: 'unavailable',
        sqlstate: '40001',
        retriable: true,
        message,
      });
    }
    return undefined;
  }
}
