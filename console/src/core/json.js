// JSON as text. Payloads never pass through JavaScript numbers or objects, which would round digits and reorder members.

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^\s{}[\],:"]+/g;
const KEPT_AS_TEXT = new Set(['"payload"', '"data"', '"schema"', '"metadata"']);
const INDENT_MAX = 40;
const DIFF_CELLS_MAX = 4_000_000;

/** @param {string} text @returns {string[]} */
export const tokens = (text) => text.match(TOKEN) ?? [];
/** @param {string | undefined} token */
const opens = (token) => token === '{' || token === '[';
/** @param {string | undefined} token */
const closes = (token) => token === '}' || token === ']';

/** Parses an answer of the API. Users' documents, and integers that a double cannot hold, become strings.
 * @param {string} text @returns {unknown} */
export function parseAnswer(text) {
  const all = tokens(text),
    out = [];
  for (let i = 0; i < all.length; i++) {
    if (opens(all[i]) && all[i - 1] === ':' && KEPT_AS_TEXT.has(all[i - 2])) {
      const first = i;
      for (let depth = 1; depth > 0 && ++i < all.length;) depth += Number(opens(all[i])) - Number(closes(all[i]));
      out.push(JSON.stringify(all.slice(first, i + 1).join('')));
    } else out.push(/^-?\d{16,}$/.test(all[i]) && !Number.isSafeInteger(Number(all[i])) ? `"${all[i]}"` : all[i]);
  }
  return JSON.parse(out.join(' '));
}

/** Changes only the white space of valid JSON. @param {string} text */
export function indent(text) {
  let depth = 0;
  const newline = () => '\n' + '  '.repeat(Math.max(0, Math.min(depth, INDENT_MAX)));
  return tokens(text)
    .map((token, i, all) => {
      if (opens(token) && !closes(all[i + 1])) return (depth++, token + newline());
      if (closes(token) && !opens(all[i - 1])) return (depth--, newline() + token);
      return token === ',' ? token + newline() : token === ':' ? ': ' : token;
    })
    .join('');
}

/** @param {string} text valid JSON */
export const compact = (text) => tokens(text).join('');

/** The lines of two texts, each marked as common, removed or added. A very large change counts as one replaced block.
 * @param {string} before @param {string} after @returns {[' ' | '-' | '+', string][]} */
export function diffLines(before, after) {
  const a = before.split('\n'),
    b = after.split('\n');
  let head = 0,
    tail = 0;
  while (head < a.length && a[head] === b[head]) head++;
  while (tail < Math.min(a.length, b.length) - head && a.at(-1 - tail) === b.at(-1 - tail)) tail++;
  const x = a.slice(head, a.length - tail),
    y = b.slice(head, b.length - tail),
    width = y.length + 1;
  const small = x.length * y.length <= DIFF_CELLS_MAX;
  const common = new Uint32Array(small ? (x.length + 1) * width : 0);
  for (let i = x.length - 1; small && i >= 0; i--)
    for (let j = y.length - 1; j >= 0; j--)
      common[i * width + j] =
        x[i] === y[j]
          ? common[(i + 1) * width + j + 1] + 1
          : Math.max(common[(i + 1) * width + j], common[i * width + j + 1]);
  /** @type {[' ' | '-' | '+', string][]} */
  const lines = a.slice(0, head).map((line) => [' ', line]);
  for (let i = 0, j = 0; i < x.length || j < y.length;) {
    if (x[i] === y[j]) lines.push([' ', (j++, x[i++])]);
    else if (i < x.length && (j === y.length || !small || common[(i + 1) * width + j] >= common[i * width + j + 1]))
      lines.push(['-', x[i++]]);
    else lines.push(['+', y[j++]]);
  }
  for (const line of a.slice(a.length - tail)) lines.push([' ', line]);
  return lines;
}
