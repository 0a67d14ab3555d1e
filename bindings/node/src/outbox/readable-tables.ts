// Knows the tables whose whole rows and `xmin` a handler may read. A view has no `xmin`, and column-level grants exclude it.
import { now } from '../foundation/timers.js';
import type { Queries } from './database.js';

/** A migration may change a grant while the application runs. */
const GRANT_MEMORY_MS = 60_000;
const READABLE = `SELECT c.relname::text AS name FROM pg_catalog.pg_class c
  WHERE c.oid = pg_catalog.to_regclass($1::text) AND c.relkind IN ('r', 'p') AND pg_catalog.has_table_privilege(c.oid, 'SELECT')`;

/** @internal For the calls of one handler. Tables are named as a statement spells them. */
export class ReadableTables {
  /** A refusal is not kept, since the next call may have another role, whose reads can be checked. */
  readonly #known = new Set<string>();
  #knownUntil = 0;
  #dependsOnCall = false;

  isKnown(table: string): boolean {
    if (now() > this.#knownUntil) {
      this.#known.clear();
      this.#knownUntil = now() + GRANT_MEMORY_MS;
    }
    return this.#known.has(table);
  }

  async ask(table: string, query: Queries['query']): Promise<boolean> {
    const isReadable = (await query(READABLE, [table])).length > 0;
    if (isReadable && !this.#dependsOnCall) this.#known.add(table);
    return isReadable;
  }

  /** Call it if a call may not read a known table, as after SET LOCAL ROLE. Each later call asks for itself. */
  stopRemembering(): void {
    this.#dependsOnCall = true;
    this.#known.clear();
  }
}
