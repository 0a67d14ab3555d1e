// What Trilha needs to know of a statement, read from its text. In doubt, a statement counts as a write.

/** Ends each statement that Trilha itself sends through the application's client. */
const OWN_MARK = '/* trilha */';

const COMMENT_OR_LITERAL =
  /--[^\n]*|\/\*[^]*?\*\/|\b[eE]'(?:[^'\\]|\\[^])*'|'[^']*'|"[^"]*"|(?<![\w$])(\$(?:[a-zA-Z_]\w*)?\$)[^]*?\1/g;
const MAY_CONTROL = /(?:^|;|\*\/)\s*(?:--|(?:begin|start|commit|end|rollback|abort|savepoint|release|set)\b)/i;
const CONTROLS: [Control['verb'], RegExp][] = [
  ['begin', /^(?:begin|start\s+transaction)\b/],
  ['rollback to', /^rollback\s+(?:(?:work|transaction)\s+)?to\b/],
  ['rollback', /^(?:rollback|abort)\b(?!\s+prepared)/],
  ['commit', /^(?:commit|end)\b(?!\s+prepared)/],
  ['savepoint', /^savepoint\b/],
  ['release', /^release\b/],
  ['set transaction', /^set\s+transaction\b/],
];

/** Keywords that precede a parenthesis, and the built-in functions that ORMs and ordinary queries call. */
const HARMLESS_CALLS = new Set(
  `select from where and or not in on as join using exists any all some values over filter by when then else case having
  union intersect except lateral distinct limit offset like ilike between is array row materialized cast coalesce nullif
  greatest least count sum avg min max bool_and bool_or array_agg string_agg json_agg jsonb_agg json_build_array
  json_build_object jsonb_build_array jsonb_build_object json_array json_object json_group_array to_json to_jsonb
  row_to_json row_number rank lower upper length concat substring trim abs round floor ceil now extract date_trunc
  to_char unnest generate_series current_setting numeric varchar timestamp`.split(/\s+/),
);
const WRITES_OR_LOCKS = /\b(?:insert|update|delete|merge|into|share)\b|;\s*\S/;

const REMEMBERED_TEXTS_MAX = 256;
const REMEMBERED_LENGTH_MAX = 4096;

const LEVELS = ['read uncommitted', 'read committed', 'repeatable read', 'serializable'];
const SETTING_ALIASES: Record<string, string | undefined> = {
  time: 'timezone',
  schema: 'search_path',
  session: 'session_authorization',
  names: 'client_encoding',
};

/** @internal A statement that begins, ends or sets up a transaction or a savepoint. */
export interface Control {
  verb: 'begin' | 'commit' | 'rollback' | 'savepoint' | 'release' | 'rollback to' | 'set transaction';
  /** The last word, which names a savepoint. */
  name: string;
  level: string | undefined;
}

/** @internal An application sends the same texts again and again. Callers share each result, and must not change it. */
export function remembering<T extends object>(read: (text: string) => T): (text: string) => T {
  const known = new Map<string, T>();
  return (text) => {
    if (text.length > REMEMBERED_LENGTH_MAX) return read(text);
    if (known.size === REMEMBERED_TEXTS_MAX && !known.has(text)) known.clear();
    return known.getOrInsertComputed(text, read);
  };
}

/** @internal */
export const markOwn = (sql: string): string => `${sql} ${OWN_MARK}`;

/** @internal An ORM may add to the text. */
export const isOwn = (text: string): boolean => text.includes(OWN_MARK);

/** @internal */
export const endsWithMark = (text: string): boolean => text.endsWith(OWN_MARK);

/** @internal In lower case, with comments as spaces, and literals and quoted names as zeros. Positions stay. */
export function codeOf(text: string): string {
  return text
    .replace(COMMENT_OR_LITERAL, (found) => (/^[-/]/.test(found) ? ' ' : '0').repeat(found.length))
    .replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
}

/** @internal Whether a rollback of it loses nothing: it changes no row, takes no lock and calls no unknown function. */
export function onlyReads(text: string): boolean {
  if (/^\s*(?:insert|update|delete)\b/i.test(text)) return false;
  const code = codeOf(text);
  if (!/^[\s(]*(?:select|show|with|values|table)\b/.test(code) || WRITES_OR_LOCKS.test(code)) return false;
  for (const [, name] of code.matchAll(/\b(\w+)\s*\(/g)) if (!HARMLESS_CALLS.has(name)) return false;
  return true;
}

/** @internal The statements of a text, if one of them is a Control; otherwise none. */
export const controlsIn = remembering((text): readonly { text: string; control: Control | undefined }[] => {
  if (!MAY_CONTROL.test(text)) return [];
  const code = codeOf(text);
  // The body of a trigger or a routine has semicolons, and ends with END.
  if (/\bcreate\b[^;]*\bbegin\b/.test(code)) return [];
  const statements = [...code.matchAll(/[^;\s](?:[^;]*[^;\s])?/g)].map(({ 0: words, index }) => {
    const own = text.slice(index, index + words.length);
    const verb = CONTROLS.find(([, pattern]) => pattern.test(words))?.[0];
    const name = (own.split(/\s/).at(-1) as string).replaceAll('"', '').toLowerCase();
    const level = verb && LEVELS.find((each) => words.replace(/\s+/g, ' ').includes(each));
    return { text: own, control: verb && { verb, name, level } };
  });
  return statements.some(({ control }) => control !== undefined) ? statements : [];
});

/** @internal As in 'ReadCommitted'. */
export const levelAsOneWord = (level: string | undefined): string | undefined =>
  level?.replace(/(?:^| )(.)/g, (_, first: string) => first.toUpperCase());

/** @internal */
export const isStricter = (level: string, than: string): boolean => LEVELS.indexOf(level) > LEVELS.indexOf(than);

/** @internal The settings that a statement of PostgreSQL changes until the end of its transaction. */
export function localSettingsIn(text: string, values: readonly unknown[] = []): string[] {
  if (!/\bset(?:_config|\s+local)\b/i.test(text)) return [];
  const names: string[] = [];
  for (const [, quoted] of text.matchAll(/\bset\s+local\s+([\w."]+)/gi)) {
    const name = quoted.replaceAll('"', '').toLowerCase();
    names.push(SETTING_ALIASES[name] ?? name);
  }
  const calls = /\bset_config\s*\(\s*(?:'([\w.]+)'|\$(\d+))(?:[^(),]*,[^(),]*,\s*(false|\$\d+))?/gi;
  for (const [, literal, number, local = ''] of text.matchAll(calls)) {
    const isLocal = local.startsWith('$') ? values[Number(local.slice(1)) - 1] : local;
    if (!/^false$/i.test(String(isLocal))) names.push(String(literal ?? values[Number(number) - 1]).toLowerCase());
  }
  return names;
}
