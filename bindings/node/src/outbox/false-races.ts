// Recognises a difference between a read and a table's present row that no other transaction has caused.
//
// PostgreSQL names the table and column of a field, but not its row. So a self-join seems to have read one row, with
// the key of one and a column of another. Two facts expose such a *foreign* field, without parsing the query:
// * The query, sent again, still disagrees with the row. That needs the query to find the row again.
// * The row's version had been seen before this call began, so it has not changed since the read. That needs a second call.
import { type Query, presentRows } from './present-rows.js';
import { type Change, ReadRows, type Result } from './read-rows.js';
import { COMMENT_OR_LITERAL } from './sql-text.js';
import type { Targets } from './update-targets.js';

const VERSIONS_MAX = 1000;
const QUERIES_MAX = 256;

/** Some ORMs put the values into the text. */
const withoutValues = (text: string): string =>
  text
    .replace(COMMENT_OR_LITERAL, (found) => (found.startsWith('"') ? found : '0'))
    .replace(/\$?\b\d+(?:\s*,\s*\$?\d+)*\b/g, '0');

function addBounded<V>(map: Map<string, V>, max: number, key: string, value: V): V {
  if (map.size === max) map.delete(map.keys().next().value as string);
  map.set(key, value);
  return value;
}

/** @internal What the calls of one handler have shown. */
export class RaceHistory {
  /** The row versions that have differed from a read, each with the `count` before it. */
  readonly #versions = new Map<string, number>();
  readonly #foreignFields = new Map<string, Set<string>>();
  count = 0;

  positionOf(version: string): number {
    return this.#versions.get(version) ?? Infinity;
  }

  /** Takes a committed version. */
  add(version: string): void {
    if (!this.#versions.has(version)) addBounded(this.#versions, VERSIONS_MAX, version, this.count++);
  }

  /** The reads of one query share the set, and add to it. */
  foreignFieldsOf(text: string): Set<string> {
    const query = withoutValues(text);
    return this.#foreignFields.get(query) ?? addBounded(this.#foreignFields, QUERIES_MAX, query, new Set());
  }
}

/** @internal Create it before the call's first read. */
export class FalseRaces {
  readonly #start: number;

  constructor(private readonly history: RaceHistory) {
    this.#start = history.count;
  }

  /** Whether that version of a row is known to be older than this call. For later calls, it is. */
  predatesCall(version: string): boolean {
    this.history.add(version);
    return this.history.positionOf(version) < this.#start;
  }

  /** Whether no other transaction has caused any of the changes. `present` has their rows, as `targets` has just found them. */
  async explains(
    read: Query & { rows: ReadRows },
    changes: Change[],
    present: ReadRows,
    targets: Targets,
  ): Promise<boolean> {
    const recent: Change[] = [];
    for (const change of changes)
      if (this.history.positionOf(change.version) < this.#start) read.rows.markForeign(change);
      else recent.push(change);
    // Only now, or each would evict the next one of a long list.
    for (const { version } of recent) this.history.add(version);
    if (recent.length === 0) return true;
    const repeated = new ReadRows((await read.send(read.text)) as Result);
    // The rows may not be locked. One that has the same version before and after the repeat had it during the repeat.
    const versions = present.versions();
    const disagreements = repeated
      .changesIn(await presentRows(read, targets))
      .filter(({ version }) => versions.has(version));
    for (const each of disagreements) read.rows.markForeign(each);
    // A field that is not foreign can disagree only with another row of a like key. The row that was read must be as it was.
    const unchanged = new Set(disagreements.map(({ values }) => values));
    return recent.every((change) => read.rows.isForeign(change) || unchanged.has(change.values));
  }
}
