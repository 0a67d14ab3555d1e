// Reads from the text of a PostgreSQL statement which rows the handler is about to change.
import { codeOf, remembering } from './sql-text.js';
import { traitsOf } from './statement-traits.js';

const TABLE = String.raw`(?:only\s+)?([\w.\P{ASCII}]+)`;
const UPDATE = new RegExp(
  String.raw`^\s*update\s+(${TABLE}[\w\s]*?)\bset\b(.*?)(\bwhere\b.*?)?(?:\breturning\b[^;]*)?[;\s]*$`,
  'dsu',
);
const UPDATED = new RegExp(
  String.raw`\b(?:update(?!\s+set\b)|merge\s+into|insert\s+into(?=[^;]*\bdo\s+update\b))\s+${TABLE}`,
  'dgu',
);
const TYPEORM_RELOAD = /^SELECT "[^"]+"\."[^"]+" AS "[^()]* FROM (((?:"[^"]+"\.)?"[^"]+") "[^"]+" WHERE [^;]*)$/;
const PARAMETER = /\$(\d+)/g;

/** @internal */
export interface Targets {
  /** As the statement spells it. */
  table: string;
  /** What follows FROM in a query for those rows. */
  from: string;
  values: readonly unknown[];
}

/** @internal The tables whose rows it may update, each as the statement spells it and as Traits names it. */
export const tablesUpdatedBy = remembering((text): ReadonlyMap<string, string> => {
  const spelled = Array.from(codeOf(text).matchAll(UPDATED), ({ indices }) => text.slice(...(indices?.[1] ?? [])));
  return new Map(spelled.map((table) => [table, traitsOf(`FROM ${table}`).scans[0]]));
});

/** With spaces for what is in parentheses. */
function outermost(code: string): string {
  let depth = 0;
  return code.replace(/[()]|[^()]+/g, (found) => {
    if (found === '(') depth++;
    if (found === ')') depth--;
    return depth === 0 ? found : ' '.repeat(found.length);
  });
}

/** @internal Their query locks them. Undefined if it is no UPDATE of one table, or if its condition cannot safely run twice. */
export function targetsOf(text: string, given: readonly unknown[]): Targets | undefined {
  const code = codeOf(text);
  const found = UPDATE.exec(outermost(code));
  if (found?.indices === undefined || /\bfrom\b|;/.test(found[3])) return undefined;
  const [, target, table, assignments, [start, end] = [0, 0]] = found.indices as [number, number][];
  const condition = code.slice(start, end);
  if (/\b(?:select|current\s+of)\b|;/.test(condition) || traitsOf(text.slice(start, end)).calls.length > 0)
    return undefined;
  // A parameter may have its type only from an assignment.
  const assigned: string[] = code.slice(...assignments).match(PARAMETER) ?? [];
  const parameters = [...condition.matchAll(PARAMETER)];
  if (parameters.some(([name]) => assigned.includes(name))) return undefined;
  const numbers = [...new Set(parameters.map(([, number]) => Number(number)))];
  let [where, position] = ['', start];
  for (const { 0: name, 1: number, index } of parameters) {
    where += `${text.slice(position, start + index)}$${numbers.indexOf(Number(number)) + 1}`;
    position = start + index + name.length;
  }
  return {
    table: text.slice(...table),
    from: `${text.slice(...target)} ${where}${text.slice(position, end)}\nFOR NO KEY UPDATE`,
    values: numbers.map((number) => given[number - 1]),
  };
}

/** @internal The rows of a query with which TypeORM's save() may be loading its entities. It may be any other, so nothing is locked. */
export function reloadedBy(text: string, values: readonly unknown[]): Targets | undefined {
  const [, from, table] = TYPEORM_RELOAD.exec(text) ?? [];
  if (from === undefined || /\b(?:select|group|order|limit|offset|for)\b/.test(codeOf(from))) return undefined;
  return { table, from, values };
}
