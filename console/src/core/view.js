// The parts that screens are made of. Strings become text nodes, never markup.
/** @import { ComponentChildren as Children, VNode } from '../vendor/preact.js' */
/** @import { ApiError, Page, Resource } from './api.js' */
import { h as preactNode } from '../vendor/preact.js';
import { indent, tokens } from './json.js';
import { here, href, pick, query, screenName, state, toast } from './state.js';
import { localText } from './texts.js';
import { formatBound, localTime, parseBound, zoneAt } from './time.js';
import { STATES, number, relative, stateName, t } from './words.js';

/** `value` is exported, and shown unless there is `show`. A column without a title is not exported.
 * @template Row @typedef {{ title: string, value?: (row: Row) => string | number | null | undefined, show?: (row: Row) => Children, kind?: string }} Column */

const HIGHLIGHTED_CHARS_MAX = 100_000;

/** @param {string} spec "tag.class.class" @param {Record<string, unknown>} properties @param {Children[]} children @returns {VNode} */
export function h(spec, properties, ...children) {
  const [tag, ...classes] = spec.split('.');
  return /** @type {VNode} */ (
    /** @type {unknown} */ (
      preactNode(tag, { class: classes.join(' ').trim() || undefined, ...properties }, ...children)
    )
  );
}

/** @param {string} spec @param {Children[]} children */
export const e = (spec, ...children) => h(spec, {}, ...children);
/** @param {string} target a fragment from href() @param {Children[]} children */
export const link = (target, ...children) => h('a', { href: target }, ...children);
/** @param {string} label @param {() => void} onClick @param {string} [kind] */
export const button = (label, onClick, kind = '') => h(`button.${kind}`, { type: 'button', onClick }, label);
/** @param {Children} text */
export const code = (text) => text && e('code', text);
/** @param {Children} text */
export const note = (text) => text && e('div.note', text);
/** @param {string | null | undefined} text backticks mark code @param {(part: string) => string} plain */
const marked = (text, plain) => text?.split(/`([^`]+)`/).map((part, i) => (i % 2 ? code(part) : plain(part)));
/** A sentence of the server, whose times move to the reader's zone. A time inside a name stays, so that a search finds it.
 * @param {string | null | undefined} text */
export const prose = (text) =>
  marked(text, (part) => part.replace(/(?<![^\s(])\d{4}-\d\d-\d\dT[\d:.]+Z(?![^\s).,;:])/g, localTime));
/** @param {string | null | undefined} text */
const withReveal = (text) =>
  localText(text)?.replace(/: \w+ `trilha outbox show ID [^`]*`$/, () =>
    t(': an operator can reveal it', ': um operador pode revelá-lo'),
  );
/** A stored error in the reader's language, with the console's way to reveal a hidden one. Its times stay, so that a
 * filter finds it. @param {string | null | undefined} text */
export const errorText = (text) => marked(withReveal(text), String);
/** @param {string} name a state of the API */
export const badge = (name) => e(`span.badge.${STATES.get(name)?.[2] ?? ''}`, stateName(name));
/** @param {string | null | undefined} time */
export const when = (time) => (time ? h('time', { dateTime: time, title: localTime(time) }, relative(time)) : '–');
/** @param {string | null | undefined} time */
export const exactly = (time) =>
  time && [h('time', { dateTime: time, title: time }, localTime(time)), ' ', e('span.muted', `(${relative(time)})`)];
/** Generated ids differ at their end. @param {string} id */
export const shortId = (id) => h('code.id', { title: id }, `${id.slice(0, 8)}-${id.slice(-8)}`);
/** @param {string} text */
export const empty = (text) => e('p.empty', text);

/** @param {string} text */
export function copyButton(text) {
  const copy = () =>
    navigator.clipboard.writeText(text).then(
      () => toast(t('Copied.', 'Copiado.')),
      () => toast(t('The browser refused to copy.', 'O navegador não permitiu copiar.')),
    );
  return button(t('Copy', 'Copiar'), copy, 'quiet');
}

/** @param {string} title @param {Children} [subtitle] @param {Children[]} tools */
export function heading(title, subtitle, ...tools) {
  document.title = `${title} · Trilha`;
  return e(
    'header.heading',
    e('div', h('h1', { tabIndex: -1 }, title), subtitle && e('p.muted', subtitle)),
    e('div.tools', ...tools),
  );
}

/** @param {Children} title @param {Children} body @param {Children[]} tools */
export const card = (title, body, ...tools) =>
  e('section.card', title && e('header', e('h2', title), e('div.tools', ...tools)), body);

/** Links that set the route's `view`. @param {string[][]} options the first is the default */
export const tabs = (...options) =>
  e(
    'div.segments',
    options.map(([view, label]) =>
      h('a', { href: here({ view }), 'aria-current': view === (query().view ?? '') }, label),
    ),
  );

/** Pairs without a value are left out. @param {[string, Children][]} pairs */
export const facts = (...pairs) =>
  e(
    'dl.facts',
    pairs.map(([name, value]) => (value || value === 0) && e('div', e('dt', name), e('dd', value))),
  );

/** @param {ApiError} error */
export const failure = (error) =>
  h(
    'p.failure',
    { role: 'alert' },
    e('strong', error.summary),
    ' ',
    prose(withReveal(error.message)),
    ' ',
    code(error.code),
  );

/** Draws a resource once it is there. After a transient failure the last data stays, dimmed.
 * @template T @param {Resource<T>} resource @param {(data: T) => Children} draw */
export function loaded({ data, error }, draw) {
  if (data !== undefined && (!error || error.transient || error.status === 401))
    return e(error ? 'div.stack.stale' : 'div.stack', draw(data));
  return error ? failure(error) : h('div.skeleton', { role: 'img', 'aria-label': t('Loading', 'Carregando') });
}

/** @param {string} text valid JSON */
export function jsonBlock(text) {
  const shown = indent(text),
    parts = [];
  let at = 0;
  for (const token of shown.length > HIGHLIGHTED_CHARS_MAX
    ? []
    : tokens(shown).filter((token) => !'{}[],:'.includes(token))) {
    const start = shown.indexOf(token, at),
      end = start + token.length;
    parts.push(
      shown.slice(at, start),
      e(shown[end] === ':' ? 'span.key' : token[0] === '"' ? 'span.string' : 'span.literal', token),
    );
    at = end;
  }
  return h('pre', { tabIndex: 0 }, parts, shown.slice(at));
}

/** @param {string} text */
function isJson(text) {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** An apostrophe keeps a spreadsheet from running a cell as a formula, and from rounding a long integer. Some spreadsheets
 * also begin a cell after a semicolon or a line break. In JSON, an escape of the semicolon keeps the value.
 * @param {(string | number | null | undefined)[]} values */
function csvRow(values) {
  const cells = values.map((value) => {
    const text = String(value ?? ''),
      json = isJson(text);
    const safe = text.replace(/[;\t\r\n](?=[\s"]*[=+\-@＝＋－＠])/g, (mark) =>
      json ? (mark === ';' ? '\\u003b' : ' ') : `${mark}'`,
    );
    return `"${/^[\t\r]|^[\s"]*[=+\-@＝＋－＠]|^\d{16,}$/.test(text) ? "'" : ''}${safe.replaceAll('"', '""')}"`;
  });
  return `${cells.join(',')}\r\n`;
}

/** @template Row @param {Row[]} rows @param {Column<Row>[]} columns */
function download(rows, columns) {
  const kept = columns.filter((column) => column.title && column.value);
  const lines = [kept.map((column) => column.title), ...rows.map((row) => kept.map((column) => column.value?.(row)))];
  const anchor = document.createElement('a');
  anchor.href = URL.createObjectURL(new Blob(['\ufeff', ...lines.map(csvRow)], { type: 'text/csv' }));
  anchor.download = `trilha-${screenName() || 'overview'}.csv`;
  anchor.click();
  setTimeout(URL.revokeObjectURL, 60_000, anchor.href);
}

/**
 * @template Row
 * @param {Row[]} rows
 * @param {Column<Row>[]} columns
 * @param {string} nothing
 * @param {(row: Row) => string} [key] keeps the focus on a row that moves
 */
export function table(rows, columns, nothing, key) {
  if (rows.length === 0) return empty(nothing);
  const shown = columns.filter(
    (column) => column.kind !== 'export' && (column.kind !== 'actions' || state.me.role === 'operator'),
  );
  /** @param {Row} row @param {Column<Row>} column */
  const cell = (row, { show, value, kind }) =>
    show ? show(row) : kind === 'number' ? number(value?.(row)) : (value?.(row) ?? '–');
  return e(
    'div.scroll',
    e(
      'table',
      e(
        'thead',
        e(
          'tr',
          shown.map((column) =>
            h(`th.${column.kind ?? ''}`, { scope: 'col' }, column.title || e('span.unseen', t('Actions', 'Ações'))),
          ),
        ),
      ),
      e(
        'tbody',
        rows.map((row) =>
          h(
            'tr',
            { key: key?.(row) },
            shown.map((column) =>
              h(`td.${column.kind ?? ''}`, { 'data-title': column.title }, e('div', cell(row, column))),
            ),
          ),
        ),
      ),
    ),
  );
}

/** A table with an export and links to other pages. @template Row
 * @param {Resource<Page<Row>>} resource @param {Column<Row>[]} columns @param {string} nothing @param {(row: Row) => string} [key] */
export function list(resource, columns, nothing, key) {
  return loaded(resource, ({ linhas, proximo }) => [
    table(
      linhas,
      columns,
      proximo ? t('Nothing in the rows searched so far.', 'Nada nas linhas pesquisadas até aqui.') : nothing,
      key,
    ),
    (linhas.length > 0 || proximo || (query().apos && proximo === null)) &&
      e(
        'footer',
        linhas.length > 0 && button(t('Export CSV', 'Exportar CSV'), () => download(linhas, columns), 'quiet'),
        query().apos && proximo !== undefined && h('a.button', { href: here({}) }, t('First page', 'Primeira página')),
        proximo &&
          h(
            'a.button',
            { href: here({ apos: proximo }) },
            linhas.length ? t('Next page', 'Próxima página') : t('Search further', 'Continuar a busca'),
          ),
      ),
  ]);
}

/** @template Row @param {string} title @param {(row: Row) => string | null | undefined} value @returns {Column<Row>} */
export const timeColumn = (title, value) => ({ title, value, show: (row) => when(value(row)), kind: 'tight' });
/** @template Row @param {(row: Row) => string} value @returns {Column<Row>} */
export const stateColumn = (value) => ({
  title: t('State', 'Estado'),
  value,
  show: (row) => badge(value(row)),
  kind: 'tight',
});

/** @typedef {{ name: string, label: string, hint?: string, options?: string[][], suggestions?: string[], bound?: 'start' | 'end' }} Filter */

/** The two filters of a time range. @param {string} start @param {string} end @returns {Filter[]} */
export const timeFilters = (start, end) => [
  { name: start, label: t('From', 'De'), bound: 'start' },
  { name: end, label: t('Until', 'Até'), bound: 'end' },
];

/** The route's values of these filters, as the API takes them. @param {Filter[]} fields */
export const filterValues = (fields) =>
  Object.fromEntries(
    fields.map(({ name, bound }) => {
      const value = query()[name];
      return [name, value && bound ? (parseBound(value, bound === 'end') ?? value) : value];
    }),
  );

/** A text that takes typed and pasted times, with the browser's calendar beside it. @param {Filter} field @param {string} value */
function timeInput({ name, label, bound }, value) {
  /** @param {{ currentTarget: HTMLInputElement }} event */
  const onInput = ({ currentTarget: input }) =>
    input.setCustomValidity(
      parseBound(input.value, bound === 'end') === undefined
        ? t(
            'Enter a date such as 2026-01-31, optionally with a time such as 14:30, or a duration such as 2h.',
            'Informe uma data como 31/01/2026, com ou sem hora como 14:30, ou uma duração como 2h.',
          )
        : '',
    );
  /** @param {{ currentTarget: HTMLInputElement }} event */
  const onPick = ({ currentTarget: calendar }) => {
    const input = /** @type {HTMLInputElement} */ (calendar.previousElementSibling);
    input.value = calendar.value;
    input.setCustomValidity('');
  };
  return e(
    'span.calendar',
    h('input', {
      name,
      onInput,
      defaultValue: formatBound(value, bound === 'end'),
      placeholder: t('2026-01-31 14:30, 2h', '31/01/2026 14:30, 2h'),
      autocomplete: 'off',
    }),
    h('input', {
      type: 'date',
      onChange: onPick,
      onClick: (/** @type {{ currentTarget: HTMLInputElement }} */ event) => event.currentTarget.showPicker(),
      tabIndex: -1,
      'aria-label': `${t('Calendar', 'Calendário')}: ${label}`,
    }),
  );
}

/** What was typed, trimmed. An untouched value stays exact: a link may have put blanks in it.
 * @param {Filter} field @param {HTMLFormElement} form */
function submitted({ name, bound }, form) {
  const input = /** @type {HTMLInputElement | HTMLSelectElement} */ (form.elements.namedItem(name));
  if (input instanceof HTMLSelectElement) return input.value;
  if (input.value === input.defaultValue) return query()[name];
  return bound ? parseBound(input.value, bound === 'end') : input.value.trim();
}

/** A form whose values are the route's parameters. @param {Filter[]} fields */
export function filters(...fields) {
  const values = query(),
    // These choose the list, and Clear keeps them.
    kept = pick('source', 'view', ...(state.me.all_tenants ? [] : ['tenant']));
  /** @param {SubmitEvent & { currentTarget: HTMLFormElement }} event */
  const onSubmit = (event) => {
    event.preventDefault();
    location.hash = here(
      Object.fromEntries(fields.map((field) => [field.name, submitted(field, event.currentTarget)])),
    );
  };
  /** @param {Filter} field */
  const control = ({ name, hint, options, suggestions }) =>
    options
      ? h(
          'select',
          {
            name,
            onChange: (/** @type {{ currentTarget: HTMLSelectElement }} */ event) =>
              event.currentTarget.form?.requestSubmit(),
          },
          options.map(([value, label]) =>
            h('option', { value, defaultSelected: value === (values[name] ?? '') }, label),
          ),
        )
      : h('input', {
          name,
          defaultValue: values[name] ?? '',
          placeholder: hint,
          list: suggestions && `${name}-suggestions`,
          autocomplete: 'off',
          autocapitalize: 'off',
          spellcheck: false,
        });
  return h(
    'form.filters',
    { key: location.hash, role: 'search', 'aria-label': t('Filters', 'Filtros'), onSubmit },
    fields.map((field) =>
      field.bound
        ? e('label.time', `${field.label} (${zoneAt(new Date())})`, timeInput(field, values[field.name] ?? ''))
        : e('label', field.label, control(field)),
    ),
    e(
      'div.tools',
      e('button', t('Filter', 'Filtrar')),
      Object.keys(values).some((name) => values[name] && name !== 'apos' && !(name in kept)) &&
        link(href(screenName(), kept), t('Clear', 'Limpar')),
    ),
    fields.map(
      ({ name, suggestions }) =>
        suggestions &&
        h(
          'datalist',
          { id: `${name}-suggestions` },
          suggestions.map((value) => h('option', { value })),
        ),
    ),
  );
}

/** @param {string[]} names */
export const stateOptions = (...names) => names.map((name) => [name, stateName(name)]);
