// The event log: the live list, and one event.
/** @import { CloudEvent, DeadLetter, Event } from '../records.js' */
/** @import { Page, Resource } from '../core/api.js' */
/** @import { Parameters } from '../core/state.js' */
import { ONCE, PAGE_ROWS, V1, get, getCloudEvents, search, use, useLoaded, useSearch } from '../core/api.js';
import { href, query, queryString } from '../core/state.js';
import {
  badge,
  card,
  code,
  copyButton,
  e,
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
  shortId,
  timeColumn,
  timeFilters,
} from '../core/view.js';
import { t } from '../core/words.js';
import { deadLetterList } from './dead-letters.js';
import { payloadForm, usePayloadSearch } from './payload-search.js';

/** @typedef {Page<Event> & { last_sequence: string }} Tail */

const PREVIEW_CHARS = 200;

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
          { title: 'Tenant', kind: 'export', value: (row) => row.tenant_id },
          {
            title: 'Payload',
            kind: 'wide',
            value: (row) => row.payload,
            show: (row) => e('code.line', row.payload.slice(0, PREVIEW_CHARS)),
          },
          {
            title: t('Story', 'História'),
            kind: 'tight',
            value: (row) => row.correlacao_id,
            show: (row) =>
              row.correlacao_id ? link(href('story', { id: row.correlacao_id }), shortId(row.correlacao_id)) : '–',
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

/** Its schema's URN ends in the version. @param {CloudEvent} event */
const versionOf = ({ dataschema }) => decodeURIComponent(dataschema.slice(dataschema.lastIndexOf(':') + 1));

export function event() {
  const { id = '' } = query(),
    resource = useEvent(id);
  /** @type {Resource<Page<DeadLetter>>} */
  const failures = use(`${V1}/dead-letters`, { event_id: id });
  return [
    heading(
      resource.data?.type ?? t('Event', 'Evento'),
      [code(id), copyButton(id)],
      h('a.button', { href: href('story', { id }) }, t('Story', 'História')),
    ),
    loaded(resource, (one) => [
      card(
        null,
        facts(
          [t('Sequence', 'Sequência'), one.sequence],
          [t('Type', 'Tipo'), link(href('types', { tipo: one.type, version: versionOf(one) }), one.type)],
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
            t('Correlation id', 'Id de correlação'),
            one.correlationid && link(href('story', { id: one.correlationid }), code(one.correlationid)),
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
