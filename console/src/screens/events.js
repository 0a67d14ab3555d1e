// The event log: the live list, one event, and a trace.
/** @import { CloudEvent, DeadLetter, Event, Page } from '../records.js' */
/** @import { Resource } from '../core/api.js' */
/** @import { Parameters } from '../core/state.js' */
import { ONCE, PAGE_ROWS, V1, get, getCloudEvents, search, use, useLoaded, useSearch } from '../core/api.js';
import { href, pick, query, queryString, state } from '../core/state.js';
import { localTime } from '../core/time.js';
import {
  badge,
  card,
  code,
  copyButton,
  e,
  empty,
  exactly,
  facts,
  filterValues,
  filters,
  h,
  heading,
  jsonBlock,
  link,
  list,
  loaded,
  note,
  shortId,
  timeColumn,
  timeFilters,
} from '../core/view.js';
import { duration, events, number, t } from '../core/words.js';
import { deadLetterList } from './dead-letters.js';
import { payloadForm, usePayloadSearch } from './payload-search.js';

/** @typedef {Page<Event> & { last_sequence: string }} Tail */

const TRACE_EVENTS_MAX = 500,
  TRACE_DEPTH_MAX = 12,
  PREVIEW_CHARS = 200;

/** Each name is a parameter of GET /events. */
const eventFilters = () => [
  { name: 'tipo', label: t('Type', 'Tipo') },
  { name: 'origem', label: t('Origin', 'Origem') },
  { name: 'tenant', label: 'Tenant' },
  { name: 'aggregate_type', label: t('Aggregate type', 'Tipo do agregado') },
  { name: 'aggregate_key', label: t('Aggregate key', 'Chave do agregado') },
  { name: 'correlacao_id', label: t('Correlation id', 'Id de correlação') },
  ...timeFilters('timestamp_inicio', 'timestamp_fim'),
];

/** The newest page. Once it is known, only later events are asked for. @param {Parameters} filter @param {Tail} [last] @returns {Promise<Tail>} */
async function tail(filter, last) {
  /** @type {Tail | undefined} */
  const fresh = last && (await get(`${V1}/events`, { ...filter, since: last.last_sequence, limite: PAGE_ROWS }));
  if (!last || !fresh || fresh.proximo || BigInt(fresh.last_sequence) < BigInt(last.last_sequence))
    return /** @type {Tail} */ (await search(`${V1}/events`, filter));
  const known = new Set(fresh.linhas.map((row) => row.event_id)),
    all = [...fresh.linhas, ...last.linhas.filter((row) => !known.has(row.event_id))];
  return {
    linhas: all.slice(0, PAGE_ROWS),
    proximo: all.length > PAGE_ROWS ? all[PAGE_ROWS - 1].sequence_number : last.proximo,
    last_sequence: fresh.last_sequence,
  };
}

export function eventList() {
  const filter = filterValues(eventFilters()),
    { apos } = query(),
    found = usePayloadSearch({ ...filter, apos });
  /** @type {Resource<Page<Event>>} */
  const page =
    found ??
    (apos
      ? useSearch(`${V1}/events`, { ...filter, apos })
      : useLoaded(`tail${queryString(filter)}`, (/** @type {Tail | undefined} */ last) => tail(filter, last), 2000));
  return [
    heading(
      t('Events', 'Eventos'),
      t('Newest first, as the log stores them.', 'Os mais recentes primeiro, como o log os guarda.'),
    ),
    filters(...eventFilters()),
    payloadForm(found),
    card(
      null,
      list(
        page,
        [
          {
            title: t('Sequence', 'Sequência'),
            kind: 'tight',
            value: (row) => row.sequence_number,
            show: (row) => link(href('event', { id: row.event_id }), row.sequence_number),
          },
          { title: 'Id', kind: 'export', value: (row) => row.event_id },
          { title: t('Type', 'Tipo'), value: (row) => row.tipo },
          { title: t('Origin', 'Origem'), value: (row) => row.origem },
          {
            title: 'Payload',
            kind: 'wide',
            value: (row) => row.payload,
            show: (row) => e('code.line', row.payload.slice(0, PREVIEW_CHARS)),
          },
          {
            title: t('Trace', 'Rastro'),
            kind: 'tight',
            value: (row) => row.correlacao_id,
            show: (row) =>
              row.correlacao_id ? link(href('trace', { id: row.correlacao_id }), shortId(row.correlacao_id)) : '–',
          },
          timeColumn(t('Occurred', 'Ocorreu'), (row) => row.timestamp),
        ],
        t('No event matches.', 'Nenhum evento encontrado.'),
        (row) => row.event_id,
      ),
    ),
  ];
}

/** CloudEvents carry the tenant, the aggregate and the cause. @param {string} id @returns {Resource<CloudEvent>} */
export const useEvent = (id) =>
  useLoaded(`event ${id}`, () => getCloudEvents(`/api/events/${encodeURIComponent(id)}`), ONCE);

export function event() {
  const { id = '' } = query(),
    resource = useEvent(id);
  /** @type {Resource<Page<DeadLetter>>} */
  const failures = use(`${V1}/dead-letters`, { event_id: id });
  return [
    heading(resource.data?.type ?? t('Event', 'Evento'), [code(id), copyButton(id)]),
    loaded(resource, (one) => [
      card(
        null,
        facts(
          [t('Sequence', 'Sequência'), one.sequence],
          [t('Type', 'Tipo'), link(href('types', { tipo: one.type }), one.type)],
          ['Schema', code(one.dataschema)],
          [t('Origin', 'Origem'), one.source],
          [t('Occurred', 'Ocorreu'), exactly(one.time)],
          [t('Stored', 'Gravado'), exactly(one.recordedtime)],
          ['Tenant', one.tenantid],
          [
            t('Aggregate', 'Agregado'),
            one.subject &&
              link(
                href('events', { tenant: one.tenantid, aggregate_type: one.aggregatetype, aggregate_key: one.subject }),
                `${one.aggregatetype} / ${one.subject}`,
              ),
          ],
          [
            t('Trace', 'Rastro'),
            one.correlationid && link(href('trace', { id: one.correlationid }), code(one.correlationid)),
          ],
          [
            t('Caused by', 'Causado por'),
            one.causationid && link(href('find', { id: one.causationid }), code(one.causationid)),
          ],
          ['traceparent', code(one.traceparent)],
        ),
      ),
      card(
        [t('Stored payload ', 'Payload gravado '), badge(one.payloadestado)],
        jsonBlock(one.data),
        copyButton(one.data),
      ),
      Boolean(failures.data?.linhas.length) && card('Dead letters', deadLetterList(failures)),
    ]),
  ];
}

/** Each event after its cause. An event whose cause is elsewhere, or in a cycle, is a root. @param {CloudEvent[]} all */
function byCausation(all) {
  const ids = new Set(all.map((one) => one.id)),
    seen = new Set();
  /** @type {{ one: CloudEvent, depth: number }[]} */
  const rows = [];
  /** @param {CloudEvent} one @param {number} depth */
  const visit = (one, depth) => {
    if (seen.has(one)) return;
    seen.add(one);
    rows.push({ one, depth });
    for (const effect of all) if (effect.causationid === one.id) visit(effect, depth + 1);
  };
  for (const one of [...all.filter((root) => !ids.has(root.causationid ?? '')), ...all]) visit(one, 0);
  return rows;
}

/** @param {number} ms */
const offset = (ms) => (ms < 1000 ? `${number(ms)} ms` : ms < 60_000 ? `${number(ms / 1000)} s` : duration(ms / 1000));

/** A bar runs from an event's cause to the event. @param {CloudEvent[]} all @param {DeadLetter[]} failures */
function waterfall(all, failures) {
  const times = new Map(all.map((one) => [one.id, Date.parse(one.time)])),
    start = Math.min(...times.values()),
    span = Math.max(...times.values()) - start;
  /** @param {number} ms */
  const percent = (ms) => ((ms - start) / (span || 1)) * 100;
  return e(
    'ol.trace',
    e(
      'li.muted',
      e('div', events(all.length)),
      e('div.axis', e('span', '0'), e('span', offset(span / 2)), e('span', offset(span))),
      e('div'),
    ),
    byCausation(all).map(({ one, depth }) => {
      const at = Date.parse(one.time),
        from = Math.min(at, times.get(one.causationid ?? '') ?? at);
      const failed = failures.filter((failure) => failure.event_id === one.id && failure.status !== 'resolved');
      return h(
        'li',
        { key: one.id, 'aria-level': depth + 1 },
        h(
          'div',
          { style: { paddingLeft: `${Math.min(depth, TRACE_DEPTH_MAX)}rem` } },
          depth > 0 && e('span.muted', '↳ '),
          link(href('event', { id: one.id }), one.type),
          ' ',
          failed.map((failure) => h('a.badge.bad', { href: href('dead-letter', { id: failure.id }) }, failure.colonia)),
          note(one.source),
        ),
        e(
          'div.track',
          h(failed.length ? 'span.bad' : 'span.info', {
            style: { left: `${percent(from)}%`, width: `${percent(at) - percent(from)}%` },
          }),
        ),
        h('time.muted', { title: localTime(one.time) }, `+${offset(at - start)}`),
      );
    }),
  );
}

/** @param {string} id @param {number} [everyMs] @returns {Resource<CloudEvent[]>} */
export const useTrace = (id, everyMs = 10_000) =>
  useLoaded(`trace ${id}`, () => getCloudEvents(`/api/events/trace/${encodeURIComponent(id)}`), everyMs);

export function trace() {
  const { id = '' } = query();
  /** @type {Resource<Page<DeadLetter>>} */
  const failures = useSearch(`${V1}/dead-letters/search`, { correlacao_id: id, ...pick('apos') }, 10_000);
  return [
    heading(
      t('Trace', 'Rastro'),
      [code(id), copyButton(id)],
      state.me.sources.length > 0 &&
        h('a.button', { href: href('messages', { correlation_id: id }) }, t('Its messages', 'Mensagens deste rastro')),
    ),
    card(
      null,
      loaded(useTrace(id), (all) =>
        all.length === 0
          ? empty(t('No event has this correlation id.', 'Nenhum evento tem este id de correlação.'))
          : [
              waterfall(all, failures.data?.linhas ?? []),
              all.length >= TRACE_EVENTS_MAX &&
                e(
                  'footer',
                  link(
                    href('events', { correlacao_id: id }),
                    t(
                      `Only ${TRACE_EVENTS_MAX} events are drawn. List all`,
                      `Só ${TRACE_EVENTS_MAX} eventos são desenhados. Listar todos`,
                    ),
                  ),
                ),
            ],
      ),
    ),
    card('Dead letters', deadLetterList(failures)),
  ];
}
