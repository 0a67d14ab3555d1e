// Reads from a PostgreSQL statement's text, and from the routines that it calls, what decides a handler's isolation level.
import { now } from '../foundation/timers.js';
import type { Queries } from './database.js';
import { COMMENT_OR_LITERAL, HARMLESS_CALLS, remembering } from './sql-text.js';

/** @internal */
export interface Traits {
  /** Absent unless it takes a lock explicitly; then the tables whose rows it locks. */
  locks: string[] | undefined;
  /** The tables in which it looks for rows, to read or to change them. */
  scans: string[];
  /** The tables that it adds rows to. */
  inserts: string[];
  reads: boolean;
  /** It may change or delete an existing row. */
  overwrites: boolean;
  /** What a rollback would undo: nothing, settings and savepoints that sending it again restores, or more. */
  leaves: 'nothing' | 'settings' | 'changes';
  /** The routines that it calls, unless they are known to be harmless. */
  calls: string[];
}

const NAME = String.raw`(?:"([^"]+)"|([a-z_]\w*))`;
const CALL = new RegExp(
  String.raw`(?=["a-z_])(?<![\w"]|::|\b(?:into|as|table|copy)\s+(?:[\w"]+\.)?)${NAME}\s*\(`,
  'gi',
);
const TABLE = String.raw`\s+(?:only\s+)?(?:[\w"]+\.)?${NAME}`;
const SCAN = new RegExp(String.raw`\b(?:from|join|using|update(?!\s+set\b))${TABLE}`, 'gi');
const INSERT = new RegExp(String.raw`\b(?:(?:insert|merge)\s+into|copy)${TABLE}`, 'gi');
const ROW_LOCK = /\bfor\s+(?:(?:no\s+key\s+)?update|(?:key\s+)?share)\b/gi;
const OTHER_LOCK = /(?:^|[;'$]|\b(?:begin|then|else|loop)\b)\s*lock\s|\bpg_(?:try_)?advisory_(?:xact_)?lock/i;
/** A routine that catches a duplicate has waited for that row's writer, and may loop until it sees the row. */
const CAUGHT_DUPLICATE = /\bwhen\s+unique_violation\b/i;
/** Sequelize's findOrCreate() creates a temporary function, and calls it in the same text. */
const RUNS_ITS_BODY = /^\s*do\b|\bcreate or replace function pg_temp\./i;
const READING_VERB = /\b(?:select|perform|update)\b[^]*/i;
const OTHER_READ = /\busing\b|^\s*(?:table|fetch|execute)\b/i;
const OVERWRITE = /\b(?:update|delete|merge)\b|^\s*execute\b/i;
const QUERY = /^[\s(]*(?:select|with|values|table|show)\b[^;]*(?:;\s*)?$/i;
const SETTING = /^\s*(?:set|reset|savepoint|release|rollback\s+(?:work\s+|transaction\s+)?to)\b/i;
const OTHER_HARMLESS_CALLS = ['conflict', 'set', 'returning', 'set_config'];

const namesIn = (code: string, pattern: RegExp): string[] =>
  Array.from(code.matchAll(pattern), ([, quoted, plain]) => quoted ?? plain.toLowerCase());

/** `code` has no comments. It may have several statements. */
function traitsOfCode(code: string): Traits {
  const statements = code.split(';').filter((each) => each.trim() !== '');
  const locking = statements.filter((each) => each.search(ROW_LOCK) >= 0);
  const unlocked = code.replace(ROW_LOCK, ' ');
  const words = unlocked.replace(/"[^"]*"/g, '""');
  const locks =
    locking.length > 0 || OTHER_LOCK.test(code) || (CAUGHT_DUPLICATE.test(code) && /\b(?:select|update)\b/i.test(code));
  const overwrites = OVERWRITE.test(words);
  const isQuery = QUERY.test(words) && !overwrites && !locks && !/\binto\b/i.test(words);
  const isSetting = isQuery ? /\bset_config\b/i.test(words) : statements.every((each) => SETTING.test(each));
  return {
    locks: locks ? namesIn(locking.join(';').replace(ROW_LOCK, ' '), SCAN) : undefined,
    scans: namesIn(unlocked, SCAN),
    inserts: namesIn(code, INSERT),
    reads: /\bfrom\b/i.test(READING_VERB.exec(words)?.[0] ?? '') || OTHER_READ.test(words),
    overwrites,
    leaves: isSetting ? 'settings' : isQuery ? 'nothing' : 'changes',
    calls: namesIn(code, CALL).filter((name) => !HARMLESS_CALLS.has(name) && !OTHER_HARMLESS_CALLS.includes(name)),
  };
}

/** A routine's strings count as code, because it may execute them. */
const traitsOfBody = (source: string): Traits => traitsOfCode(source.replace(/--[^\n]*|\/\*[^]*?\*\//g, ' '));

/** @internal Without those of the routines that it calls. */
export const traitsOf = remembering((text): Readonly<Traits> => {
  const code = text.replace(COMMENT_OR_LITERAL, (found) => (found.startsWith('"') ? found : ' '));
  return RUNS_ITS_BODY.test(code) ? traitsOfBody(text) : traitsOfCode(code);
});

function merged(all: Traits[]): Traits {
  return {
    locks: all.some(({ locks }) => locks) ? all.flatMap(({ locks }) => locks ?? []) : undefined,
    scans: all.flatMap(({ scans }) => scans),
    inserts: all.flatMap(({ inserts }) => inserts),
    reads: all.some(({ reads }) => reads),
    overwrites: all.some(({ overwrites }) => overwrites),
    leaves: all.some(({ leaves }) => leaves === 'changes') ? 'changes' : all[0].leaves,
    calls: [],
  };
}

/** A migration may redefine a routine while the application runs. */
const ROUTINE_MEMORY_MS = 60_000;
const DEFINITIONS = `SELECT p.proname::text AS name, p.provolatile::text AS volatility,
    CASE WHEN l.lanname NOT IN ('c', 'internal') AND p.pronamespace <> 'pg_catalog'::regnamespace
      THEN coalesce(nullif(p.prosrc, ''), pg_catalog.pg_get_functiondef(p.oid)) END AS source
  FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_language l ON l.oid = p.prolang
  WHERE p.proname = ANY (ARRAY(SELECT pg_catalog.json_array_elements_text($1::text::json))::name[])`;

/** @internal The routines of one database, by name. Overloads, and namesakes in other schemas, count as one. */
export class Routines {
  #known = new Map<string, Traits>();
  #knownUntil = 0;

  /** Adds the traits of the routines that a statement calls, directly or not. */
  async follow(statement: Traits, query: Queries['query']): Promise<Traits> {
    if (now() > this.#knownUntil)
      [this.#known, this.#knownUntil] = [new Map<string, Traits>(), now() + ROUTINE_MEMORY_MS];
    const known = this.#known;
    const reached = new Set<string>();
    for (let names = statement.calls; names.length > 0;) {
      const unknown = names.filter((name) => !known.has(name));
      const rows = unknown.length > 0 ? await query(DEFINITIONS, [JSON.stringify(unknown)]) : [];
      for (const name of unknown) {
        const overloads = rows.filter((row) => row.name === name);
        const body = traitsOfBody(overloads.map(({ source }) => source).join(';'));
        known.set(name, { ...body, leaves: overloads.some((row) => row.volatility === 'v') ? 'changes' : 'nothing' });
      }
      for (const name of names) reached.add(name);
      names = names.flatMap((name) => (known.get(name) as Traits).calls).filter((name) => !reached.has(name));
    }
    return merged([statement, ...Array.from(reached, (name) => known.get(name) as Traits)]);
  }
}
