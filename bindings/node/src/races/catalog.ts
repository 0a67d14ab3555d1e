// What a handler that names no isolation level must know of its database: the statements that lock, and the default level.
import { now } from '../foundation/timers.js';
import type { Row } from '../transaction/connection.js';
import { remembering } from '../transaction/sql-text.js';

/** A migration may change a routine or a trigger while the application runs. */
const MEMORY_MS = 60_000;
/** How long the other calls go on with what is known, while one reads it again. */
const REFRESH_MS = 5000;

const catalogs = new WeakMap<object, Catalog>();

/** @internal The columns that Catalog.note() reads. `routine` returns the pattern of the locks. */
export const catalogColumns = (routine: string): string =>
  `${routine}() AS locks, pg_catalog.current_setting('default_transaction_isolation') AS level`;

/** @internal One for each of the application's clients, whatever its handlers. */
export class Catalog {
  defaultLevel: string | undefined;
  #find: ((text: string) => { lock?: string }) | undefined;
  #staleAt = -Infinity;
  #isRefreshing = false;

  static of(root: object): Catalog {
    return catalogs.getOrInsertComputed(root, () => new Catalog());
  }

  /** If true, the caller must select catalogColumns(). */
  takeRefresh(): boolean {
    const late = now() - this.#staleAt;
    if (late < 0 || (this.#isRefreshing && late < REFRESH_MS)) return false;
    return (this.#isRefreshing = true);
  }

  note({ locks, level }: Row): void {
    const pattern = new RegExp(locks as string, 'gi');
    // A match without the group is a string, a quoted name or a comment.
    this.#find = remembering((text) => ({ lock: text.matchAll(pattern).find((found) => found[1])?.[1] }));
    this.defaultLevel = level as string;
    [this.#staleAt, this.#isRefreshing] = [now() + MEMORY_MS, false];
  }

  /** The words of a statement that lead to a lock. */
  lockIn(text: string): string | undefined {
    return this.#find?.(text).lock?.replace(/^[\s";]+|[\s"(]+$/g, '');
  }
}
