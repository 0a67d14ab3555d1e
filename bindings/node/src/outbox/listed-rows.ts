// Checks the rows of a list against a statement whose text does not show which it changes, such as an upsert.
//
// Locking them all would block or deadlock work on the others. So a cursor is declared before the statement, and fetched
// after it. It shows the rows as they were before, while `xmax` already says which transaction has replaced each.
import type { Queries } from './database.js';
import type { FalseRaces } from './false-races.js';
import { IS_OWN, type Query, fullId, presentRows, queryOf } from './present-rows.js';
import { ReadRows, type Result } from './read-rows.js';
import type { Targets } from './update-targets.js';

/** A loop would take quadratic time. So a transaction that has had this many cursors, or keys in them, locks the free rows. */
const EFFORT_MAX: Effort = { cursors: 20, keys: 100_000 };

const KEY_COLUMNS = `SELECT c.conrelid::text AS table_id, a.attnum::text AS id, pg_catalog.quote_ident(a.attname) AS name,
    a.atttypid::regtype::text AS type
  FROM pg_catalog.pg_constraint c JOIN pg_catalog.pg_attribute a ON a.attrelid = c.conrelid AND a.attnum = ANY (c.conkey)
  WHERE c.conrelid = pg_catalog.to_regclass($1::text) AND c.contype = 'p'
  ORDER BY pg_catalog.array_position(c.conkey, a.attnum)`;

/** The cursor has only its own snapshot, and pg_xact_status() fails for an id that does not exist yet. */
const NOTE_LAST_ID = `SELECT pg_catalog.set_config('trilha.end_xid', pg_catalog.pg_snapshot_xmax(pg_catalog.pg_current_snapshot())::text, true)`;

/** `xmax` is a transaction or a multixact, and SQL cannot tell which. The writer is one that ended after the cursor began. */
const IS_REPLACED = `EXISTS (SELECT FROM (
    SELECT trilha_row.xmax UNION ALL
    SELECT m.xid FROM pg_catalog.pg_get_multixact_members((
      SELECT trilha_row.xmax FROM pg_catalog.pg_database d WHERE d.datname = pg_catalog.current_database()
        AND pg_catalog.mxid_age(trilha_row.xmax) BETWEEN 1 AND pg_catalog.mxid_age(d.datminmxid))) m
    WHERE m.mode IN ('nokeyupd', 'upd')) w (xid)
  WHERE CASE WHEN ${fullId('w.xid')} >= pg_catalog.pg_snapshot_xmin(pg_catalog.pg_current_snapshot())::text::int8
      AND ${fullId('w.xid')} < nullif(pg_catalog.current_setting('trilha.end_xid', true), '')::int8
    THEN pg_catalog.pg_xact_status(${fullId('w.xid')}::text::xid8) = 'committed' END)`;

/** @internal What one transaction has spent on these checks. */
export interface Effort {
  cursors: number;
  keys: number;
}

/** @internal */
export interface PrimaryKey {
  /** As a statement spells it. */
  table: string;
  tableId: number;
  /** None if the table has no primary key. */
  columns: number[];
  /** It takes a list of values for each column, and may find further rows. */
  condition: string;
}

/** A Date has lost the microseconds, and Prisma's text may have lost the time zone. */
function matching(name: string, type: string, list: string): string {
  if (!type.startsWith('timestamp')) return `${name} = ANY (${list})`;
  const bound = (value: string): string => `(SELECT ${value} FROM pg_catalog.unnest(${list}::timestamptz[]) t)`;
  return `${name} BETWEEN ${bound("min(t) - interval '1 day'")} AND ${bound("max(t) + interval '1 day'")}`;
}

/** @internal */
export async function primaryKeyOf(table: string, query: Queries['query']): Promise<PrimaryKey> {
  const rows = await query(KEY_COLUMNS, [table]);
  const condition = rows.map(({ name, type }, i) => matching(name as string, type as string, `$${i + 1}`));
  const columns = rows.map(({ id }) => Number(id));
  return { table, tableId: Number(rows.at(0)?.table_id), columns, condition: condition.join(' AND ') };
}

/** @internal What one read has of one table. */
export class ListedRows {
  #hasLocked = false;

  constructor(
    private readonly read: Query & { rows: ReadRows },
    private readonly key: PrimaryKey,
    private readonly effort: Effort,
  ) {}

  /** Call it before the statement. Returns a cursor's name, unless no row remains to be checked. */
  async watch(): Promise<string | undefined> {
    const { effort } = this;
    if (!this.#hasLocked && (effort.cursors >= EFFORT_MAX.cursors || effort.keys >= EFFORT_MAX.keys))
      await this.#lockFreeRows();
    const touched = this.#unchecked(`AND NOT xmax = '0' AND NOT ${IS_OWN}`);
    if (touched === undefined) return undefined;
    effort.keys += (touched.values[0] as unknown[]).length;
    const cursor = `trilha_rows_${++effort.cursors}`;
    const { text, values } = queryOf(touched, IS_REPLACED);
    await this.read.send(`DECLARE ${cursor} NO SCROLL CURSOR FOR ${text}`, values);
    return cursor;
  }

  /**
   * Call it after the statement. Whether that has written a row which another transaction changed since the read.
   * One that `skipsEqual` rows may have left it alone, because the other stored the same values.
   */
  async hasLostRace(cursor: string, skipsEqual: boolean, falseRaces: FalseRaces): Promise<boolean> {
    const { read } = this;
    const results = await read.send(`${NOTE_LAST_ID}; FETCH ALL FROM ${cursor}; CLOSE ${cursor}`, []);
    const before = new ReadRows((results as Result[])[1]);
    const [replaced, changes] = [read.rows.markedIn(before), read.rows.changesIn(before)];
    if (replaced.length === 0 && changes.length === 0) return false;
    const targets = this.#unchecked(skipsEqual ? '' : `AND ${IS_OWN}`) as Targets;
    const after = await presentRows(read, targets, IS_OWN);
    const written = new Set([...read.rows.markedIn(after), ...read.rows.changesIn(after).map(({ key }) => key)]);
    if (replaced.some((key) => written.has(key))) return true;
    const overwritten = changes.filter(({ key }) => written.has(key));
    return !(await falseRaces.explains(read, overwritten, after, targets));
  }

  async #lockFreeRows(): Promise<void> {
    this.#hasLocked = true;
    const free = this.#unchecked('FOR NO KEY UPDATE SKIP LOCKED');
    if (free !== undefined) this.read.rows.markUnchanged(await presentRows(this.read, free, IS_OWN));
    const others = this.#unchecked('');
    if (others !== undefined) this.read.rows.markMissing(this.key.tableId, await presentRows(this.read, others));
  }

  #unchecked(clause: string): Targets | undefined {
    const { table, tableId, columns, condition } = this.key;
    const values = columns.length > 0 ? this.read.rows.uncheckedKeys(tableId, columns) : undefined;
    return values && { table, from: `${table} trilha_row WHERE ${condition} ${clause}`, values };
  }
}
