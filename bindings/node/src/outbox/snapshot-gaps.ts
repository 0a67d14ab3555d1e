// Finds the rows that a handler knows of, and that its snapshot may hide: those that it has committed separately, and
// those whose keys were duplicates.
import { sqlStateOf } from './database-errors.js';
import type { Channel } from './savepoints.js';
import { codeOf } from './sql-text.js';
import { type Routines, type Traits, traitsOf } from './statement-traits.js';

interface Duplicate {
  tables: string[];
  /** The same insert with ON CONFLICT DO NOTHING, which is a serialization failure if the other row is hidden. */
  check: string;
  values: readonly unknown[];
}

/** @internal Of one transaction. */
export class SnapshotGaps {
  readonly #separate: string[] = [];
  readonly #changedTables = new Set<string>();
  #duplicates: Duplicate[] = [];

  constructor(private readonly routines: Routines) {}

  noteSeparate(text: string): void {
    this.#separate.push(text);
  }

  /** Whether the statement looks for rows in a table that separate work has changed. */
  async meetsSeparate({ scans, inserts, overwrites }: Traits, channel: Channel): Promise<boolean> {
    for (const text of this.#separate.splice(0)) {
      const traits = await this.routines.follow(traitsOf(text), channel.query);
      for (const table of tablesChangedBy(traits)) this.#changedTables.add(table);
    }
    return [...scans, ...(overwrites ? inserts : [])].some((table) => this.#changedTables.has(table));
  }

  /** Whether a foreign key has missed its row in such a table. */
  missesSeparate(error: unknown): boolean {
    const words = sqlStateOf(error) === '23503' ? String((error as { detail?: string }).detail) : '';
    return [...this.#changedTables].some((table) => words.includes(table));
  }

  noteFailure(text: string, values: readonly unknown[], error: unknown): void {
    if (sqlStateOf(error) !== '23505') return;
    const code = codeOf(text);
    if (!/^\s*insert\b/.test(code) || /\bon\s+conflict\b|;\s*\S/.test(code)) return;
    const end = code.search(/\breturning\b|;|$/);
    const check = `${text.slice(0, end)}\nON CONFLICT DO NOTHING ${text.slice(end)}`;
    this.#duplicates.push({ tables: traitsOf(text).inserts, check, values });
  }

  /** Throws a lost race if the statement would miss the row that made an insert a duplicate. */
  async checkDuplicates({ scans }: Traits, channel: Channel): Promise<void> {
    const met = new Set(this.#duplicates.filter(({ tables }) => tables.some((table) => scans.includes(table))));
    this.#duplicates = this.#duplicates.filter((each) => !met.has(each));
    for (const { check, values } of met) {
      await channel.execute(['SAVEPOINT trilha_check']);
      await channel.query(check, values as string[]).catch((error: unknown) => {
        if (sqlStateOf(error) === '40001') throw error;
      });
      await channel.execute(['ROLLBACK TO SAVEPOINT trilha_check', 'RELEASE SAVEPOINT trilha_check']);
    }
  }
}

const tablesChangedBy = ({ scans, inserts, overwrites }: Traits): string[] => [
  ...inserts,
  ...(overwrites ? scans : []),
];
