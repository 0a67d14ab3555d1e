// A copy of a query's result from `pg`, since an ORM may change the original. PostgreSQL names the table and column that
// each field comes from, also through joins, subqueries and aliases.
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

/** What a result has of one table. */
interface Part {
  /** The position of each column's field. */
  positions: Map<number, number>;
  /** The rows that remain to be checked, by primary key. */
  unchecked: Map<string, Row>;
}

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

const keyOf = (row: Row, key: number[], positions: Map<number, number>): string =>
  key.map((column) => String(row[positions.get(column) as number])).join('\0');

/** @internal */
export class ReadRows {
  readonly #fields: Field[];
  readonly #rows: Row[];
  readonly #parts = new Map<number, Part>();

  constructor({ fields = [], rows }: Result) {
    const asArrays = Array.isArray(rows[0]);
    // In an object, the last field of a name hides the others.
    const own = asArrays ? fields : [...new Map(fields.map((field) => [field.name, field])).values()];
    this.#fields = own;
    this.#rows = rows.map((row) => (Array.isArray(row) ? row : own.map(({ name }) => row[name])).map(comparable));
  }

  get count(): number {
    return this.#rows.length;
  }

  equals(other: ReadRows): boolean {
    return comparable(this.#rows) === comparable(other.#rows);
  }

  /**
   * Whether a row of `present` had other values here. Its first field lists the columns of the primary key, the second is
   * true for a row to leave out, and the others are the table's.
   */
  differsFrom(present: ReadRows): boolean {
    return this.#matches(present).some(({ row, key, part, positions }) => {
      const read = part.unchecked.get(key);
      const differs = ([column, position]: [number, number]): boolean =>
        positions.has(column) && !Object.is(read?.[position], row[positions.get(column) as number]);
      return read !== undefined && row[1] !== true && [...part.positions].some(differs);
    });
  }

  /** Returns whether nothing of that table remains to be checked. */
  markChecked(present: ReadRows): boolean {
    const matches = this.#matches(present);
    for (const { key, part } of matches) part.unchecked.delete(key);
    return matches[0]?.part.unchecked.size === 0;
  }

  #matches(present: ReadRows): { row: Row; key: string; part: Part; positions: Map<number, number> }[] {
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
      const rows = key.every((column) => positions.has(column)) ? this.#rows : [];
      part = { positions, unchecked: new Map(rows.map((row) => [keyOf(row, key, positions), row])) };
      this.#parts.set(table, part);
    }
    return part;
  }
}
