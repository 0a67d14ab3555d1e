// A copy of a query's result from `pg`, since an ORM may change the original. PostgreSQL names the table and column that
// each field comes from, also through joins, subqueries and aliases.
import { hash } from 'node:crypto';
import { inspect } from 'node:util';

interface Field {
  name: string;
  /** 0 for a computed value. */
  tableID: number;
  columnID: number;
}

/** @internal */
export interface Result {
  fields?: Field[];
  rows: (unknown[] | Record<string, unknown>)[];
}

type Row = unknown[];

/** A row of the table as it is now, and what an earlier result has of that table. */
interface Match {
  row: Row;
  key: string;
  part: Part;
  positions: Map<number, number>;
}

/** @internal A row that an earlier result has with other values. */
export interface Change {
  key: string;
  /** That of the present row. */
  version: string;
  /** The result's fields that differ. */
  fields: string[];
  /** The result's values of that table, as one primitive. */
  values: unknown;
  /** False if another row's key may look the same. */
  hasExactKey: boolean;
}

/** What a result has of one table. */
interface Part {
  /** The position of each column's field. */
  positions: Map<number, number>;
  /** The rows that remain to be checked, by primary key. */
  unchecked: Map<string, Row>;
  /** The positions of the primary key's fields, unless one is missing. */
  key: number[] | undefined;
}

/** Stands for the columns that a query filters or sorts by. */
const UNSELECTED = 'unselected';

/** @internal A primitive that is the same for equal values. */
export function comparable(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (value instanceof Date) return value.getTime();
  if (Buffer.isBuffer(value)) return value.toString('latin1');
  try {
    return JSON.stringify(value);
  } catch {
    return inspect(value, { depth: null, maxArrayLength: null, maxStringLength: null }); // it has a bigint
  }
}

/** `pg` cannot send back a list of arrays, or of the objects that a custom parser has made. */
const fitsInList = (value: unknown): boolean =>
  typeof value !== 'object' || value === null || value instanceof Date || Buffer.isBuffer(value);

/** A Date has no microseconds, and neither may a custom parser's object. */
const mayBeRounded = (value: unknown): boolean => typeof value === 'object' && !Buffer.isBuffer(value);

const keyOf = (row: Row, key: number[], positions: Map<number, number>): string =>
  key.map((column) => String(row[positions.get(column) as number])).join('\0');

/** @internal */
export class ReadRows {
  /** The fields that come from another row of their table than its key does, as in a self-join. They are not compared. */
  foreign: Set<string> | undefined;
  /** The query no longer finds its row, so that counts as changed even if it has the selected values. */
  isDisplaced = false;
  readonly #fields: Field[];
  readonly #rows: Row[];
  /** Each row with its values as they came, which `pg` can send back. */
  readonly #given = new Map<Row, Row>();
  readonly #parts = new Map<number, Part>();

  constructor({ fields = [], rows }: Result) {
    const asArrays = Array.isArray(rows[0]);
    // In an object, the last field of a name hides the others.
    const own = asArrays ? fields : [...new Map(fields.map((field) => [field.name, field])).values()];
    this.#fields = own;
    for (const row of rows) {
      const given = Array.isArray(row) ? [...row] : own.map(({ name }) => row[name]);
      this.#given.set(given.map(comparable), given);
    }
    this.#rows = [...this.#given.keys()];
  }

  get count(): number {
    return this.#rows.length;
  }

  digestWith(query: unknown): string {
    return hash('sha256', String(comparable([query, this.#rows])));
  }

  equals(other: ReadRows): boolean {
    return comparable(this.#rows) === comparable(other.#rows);
  }

  /** Whether the first rows of both have the same key. Undefined if the key is not selected. */
  startsLike(other: ReadRows, table: number, key: number[]): boolean | undefined {
    const positions = key.length > 0 ? this.#partOf(table, key).key : undefined;
    return positions?.every((i) => Object.is(this.#rows[0][i], other.#rows[0][i]));
  }

  /**
   * The rows of `present` that had other values here. Its first field lists the columns of the primary key, the second is
   * true for a row to leave out, the third is the row's version, and the others are the table's.
   */
  changesIn(present: ReadRows): Change[] {
    return this.#matches(present).flatMap((match) => {
      const fields = this.#changedFields(match);
      if (fields.length === 0) return [];
      const { key, row, part } = match;
      const read = part.unchecked.get(key) as Row;
      const values = comparable(Array.from(part.positions.values(), (i) => String(read[i])));
      const hasExactKey = !part.key?.some((i) => mayBeRounded(this.#given.get(read)?.[i]));
      return [{ key, version: String(row[2]), fields, values, hasExactKey }];
    });
  }

  /** The keys of the rows that remain to be checked, and that `present` marks in its second field. */
  markedIn(present: ReadRows): string[] {
    return this.#matches(present).flatMap(({ row, key, part }) =>
      row[1] === true && part.unchecked.has(key) ? [key] : [],
    );
  }

  /** Those of present rows. */
  versions(): Set<string> {
    return new Set(this.#rows.map((row) => String(row[2])));
  }

  /** Call it for a change that no transaction has made. */
  markForeign({ fields, hasExactKey }: Change): void {
    if (hasExactKey) for (const field of fields) if (field !== UNSELECTED) this.foreign?.add(field);
  }

  isForeign({ fields }: Change): boolean {
    return fields.every((field) => this.foreign?.has(field));
  }

  /** For each column of the table's key, its values in the rows that remain to be checked. Undefined if none remains. */
  uncheckedKeys(table: number, key: number[]): unknown[][] | undefined {
    const { positions, unchecked } = this.#partOf(table, key);
    const rows = Array.from(unchecked.values(), (row) => this.#given.get(row) as Row);
    const lists = key.map((column) => rows.map((row) => row[positions.get(column) as number]));
    return rows.length > 0 && lists.every((list) => list.every(fitsInList)) ? lists : undefined;
  }

  /** The rows that are the same in `present` need no further check. */
  markUnchanged(present: ReadRows): void {
    for (const match of this.#matches(present))
      if (this.#changedFields(match).length === 0) match.part.unchecked.delete(match.key);
  }

  /** Neither do those that `present` lacks. */
  markMissing(table: number, present: ReadRows): void {
    const found = new Set(this.#matches(present).map(({ key }) => key));
    const { unchecked } = this.#parts.get(table) as Part;
    for (const key of unchecked.keys()) if (!found.has(key)) unchecked.delete(key);
  }

  /** Returns whether nothing of that table remains to be checked. */
  markChecked(present: ReadRows): boolean {
    const matches = this.#matches(present);
    for (const { key, part } of matches) part.unchecked.delete(key);
    return matches[0]?.part.unchecked.size === 0;
  }

  #changedFields({ row, key, part, positions }: Match): string[] {
    const read = part.unchecked.get(key);
    if (read === undefined || row[1] === true) return [];
    if (this.isDisplaced) return [UNSELECTED];
    return [...part.positions]
      .filter(([column, i]) => positions.has(column) && !Object.is(read[i], row[positions.get(column) as number]))
      .map(([, i]) => `${i} ${this.#fields[i].name}`)
      .filter((field) => !this.foreign?.has(field));
  }

  #matches(present: ReadRows): Match[] {
    if (present.count === 0) return [];
    const table = (present.#fields.at(-1) as Field).tableID;
    const columns = String(present.#rows[0][0]).split(',').map(Number);
    const [part, positions] = [this.#partOf(table, columns), present.#positionsOf(table)];
    return present.#rows.map((row) => ({ row, key: keyOf(row, columns, positions), part, positions }));
  }

  /** Empty if the table is joined to itself, since the fields of its two rows cannot be told apart. */
  #positionsOf(table: number): Map<number, number> {
    const own = this.#fields.flatMap(({ tableID, columnID }, i): [number, number][] =>
      tableID === table ? [[columnID, i]] : [],
    );
    const positions = new Map(own);
    return positions.size === own.length ? positions : new Map<number, number>();
  }

  /** It has no rows unless the result has all columns of the key. */
  #partOf(table: number, key: number[]): Part {
    let part = this.#parts.get(table);
    if (part === undefined) {
      const positions = this.#positionsOf(table);
      const hasKey = (row: Row): boolean => key.every((column) => row[positions.get(column) as number] !== null);
      const selectsKey = key.every((column) => positions.has(column));
      const rows = selectsKey ? this.#rows.filter(hasKey) : [];
      const unchecked = new Map<string, Row>();
      // Keys that differ only in microseconds look the same.
      for (const [each, [first, ...others]] of Map.groupBy(rows, (row) => keyOf(row, key, positions)))
        if (others.every((row) => positions.values().every((i) => Object.is(row[i], first[i]))))
          unchecked.set(each, first);
      part = {
        positions,
        unchecked,
        key: selectsKey ? key.map((column) => positions.get(column) as number) : undefined,
      };
      this.#parts.set(table, part);
    }
    return part;
  }
}
