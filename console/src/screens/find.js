// What a text names: an event, a story or a message by its id, an aggregate by its key or name, a delayed
// message by its key, or a schedule by its name.
/** @import { Event, OutboxFound } from '../records.js' */
/** @import { ComponentChildren as Children } from '../vendor/preact.js' */
/** @import { Page, Resource } from '../core/api.js' */
import { ONCE, V1, use, useSearch } from '../core/api.js';
import { href, query, seesLog, state } from '../core/state.js';
import { card, code, e, empty, failure, heading, link, loaded, shortId, table } from '../core/view.js';
import { t } from '../core/words.js';
import { useEvent } from './events.js';
import { storyHref } from './story.js';

/** @typedef {{ kind: string, target: string, source?: string, content: Children }} Hit */
/** @typedef {{ resource: Resource<unknown>, hits: Hit[], caveat?: Children }} Search */

const ABBREVIATED_ID = /^(…|\.\.\.?)?[0-9a-f-]{4,36}$/i,
  WHOLE_IDS = /[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}/gi;

/**
 * The server lists the ids that an ambiguous abbreviation stands for.
 * @param {Resource<unknown>} resource
 * @param {string} kind
 * @param {string} screen
 * @returns {Hit[]}
 */
const candidates = ({ error }, kind, screen) =>
  [...new Set(error?.code === 'ID_AMBIGUOUS' ? error.message.match(WHOLE_IDS) : [])].map((id) => ({
    kind,
    target: href(screen, { id }),
    content: code(id),
  }));

/** @param {string} text @returns {Search} */
function eventsById(text) {
  const resource = useEvent(text),
    { data } = resource,
    kind = t('Event', 'Evento');
  return {
    resource,
    hits: data
      ? [{ kind, target: href('event', { id: data.id }), content: [shortId(data.id), ' ', data.type] }]
      : candidates(resource, kind, 'event'),
  };
}

/** @param {string} text @returns {Search} */
function eventsByCorrelation(text) {
  /** @type {Resource<Page<Event>>} */
  const resource = use('/api/events', { correlacao_id: text, limite: 1, apos: 0 }, ONCE),
    first = resource.data?.linhas[0],
    id = first?.correlacao_id,
    kind = t('Story', 'História');
  return {
    resource,
    hits: id
      ? [{ kind, target: href('story', { id }), content: [shortId(id), ' ', first.tipo] }]
      : candidates(resource, kind, 'story'),
  };
}

/** The aggregates that a text can name, by the rule of src/api/story/aggregate_name.c. @param {string} text */
function aggregatesNamed(text) {
  const [, type, rest] = text.match(/^([^/]+?) ?\/ ?(.+)$/s) ?? [],
    [, key, tenant] = rest?.match(/^(.+) \((.+)\)$/s) ?? [];
  return [
    { aggregate_key: text },
    ...(rest ? [{ aggregate_type: type, aggregate_key: rest }] : []),
    ...(key ? [{ aggregate_type: type, aggregate_key: key, tenant }] : []),
  ];
}

/** No index has the log's aggregate keys, so only the newest events are read.
 * @param {ReturnType<typeof aggregatesNamed>[number]} aggregate @returns {Search} */
function eventsByAggregate(aggregate) {
  /** @type {Resource<Page<Event>>} */
  const resource = useSearch(`${V1}/events`, { ...aggregate, limite: 1 }),
    { linhas = [], proximo } = resource.data ?? {};
  return {
    resource,
    hits: linhas.map((row) => ({
      kind: t('Events of this aggregate key', 'Eventos desta chave de agregado'),
      target: href('events', aggregate),
      content: row.tipo,
    })),
    caveat:
      linhas.length === 0 &&
      proximo &&
      e(
        'div',
        link(
          href('events', { ...aggregate, apos: proximo }),
          t('Search older events for the aggregate key ', 'Buscar em eventos mais antigos a chave de agregado '),
          code(aggregate.aggregate_key),
        ),
      ),
  };
}

/** @param {OutboxFound['linhas'][number]} row @returns {Hit} */
function outboxHit({
  source,
  message_id: id,
  tenant_id: tenant,
  aggregate_type,
  aggregate_key,
  message_type,
  delayed,
  correlation_id,
  by_correlation,
}) {
  const [kind, target] = by_correlation
    ? [t('Story', 'História'), href('story', { id: correlation_id })]
    : delayed
      ? [t('Delayed message', 'Mensagem adiada'), href('delayed', { source, tenant, message_id: id })]
      : id
        ? [t('Message', 'Mensagem'), href('message', { source, id })]
        : [t('Aggregate', 'Agregado'), storyHref(source, { tenant_id: tenant, aggregate_type, aggregate_key })];
  const content = [
    id && [shortId(id), ` ${message_type} · `],
    `${aggregate_type} / ${aggregate_key} · tenant ${tenant}`,
  ];
  return { source, kind, target, content };
}

/** @param {OutboxFound['inbox'][number]} row @returns {Hit} */
const inboxHit = ({ source, tenant_id: tenant, consumer, message_id }) => ({
  source,
  kind: t('Accepted by an inbox', 'Aceita por um inbox'),
  target: href('inbox', { source, view: 'accepted', tenant, consumer, message_id }),
  content: [shortId(message_id), ` ${consumer} · tenant ${tenant}`],
});

/** @param {string} text @returns {Search} */
function outboxes(text) {
  /** @type {Resource<OutboxFound>} */
  const resource = use(`${V1}/outbox/find`, { text }, ONCE),
    { linhas = [], inbox = [], schedules = [], unsearched = [], more = false } = resource.data ?? {};
  return {
    resource,
    hits: [
      ...schedules.map(({ source, name }) => ({
        source,
        kind: t('Schedule', 'Agendamento'),
        target: href('delayed', { source }),
        content: name,
      })),
      ...linhas.map(outboxHit),
      ...inbox.map(inboxHit),
    ],
    caveat: [
      more &&
        linhas.length === 0 &&
        link(
          href('story', { id: text }),
          t(
            'Not every message was searched for this correlation id. Open its story',
            'Nem todas as mensagens foram pesquisadas por este id de correlação. Abrir sua história',
          ),
        ),
      more &&
        linhas.some((row) => !row.by_correlation) &&
        e('div', t('There are more matches than these.', 'Há mais resultados além destes.')),
      unsearched.map((one) =>
        e(
          'div',
          t(`${one.source} could not be searched: `, `Não foi possível buscar em ${one.source}: `),
          code(one.code),
        ),
      ),
    ].filter((part) => part && !(Array.isArray(part) && part.length === 0)),
  };
}

/** @param {string} text */
function results(text) {
  const { sources } = state.me;
  const searches = [
    ...(seesLog() && ABBREVIATED_ID.test(text) ? [eventsById(text), eventsByCorrelation(text)] : []),
    ...(sources.length > 0 ? [outboxes(text)] : []),
    ...(seesLog() ? aggregatesNamed(text).map(eventsByAggregate) : []),
  ];
  // The outboxes' search tries the other cases itself.
  if (seesLog() && searches.every(({ resource, hits }) => (resource.data || resource.error) && hits.length === 0))
    for (const name of aggregatesNamed(text))
      for (const key of new Set([name.aggregate_key.toUpperCase(), name.aggregate_key.toLowerCase()]))
        if (key !== name.aggregate_key)
          searches.push({ ...eventsByAggregate({ ...name, aggregate_key: key }), caveat: null });
  const hits = searches
      .flatMap((search) => search.hits)
      .filter((hit, i, all) => all.findIndex(({ target }) => target === hit.target) === i),
    waiting = searches.some(({ resource }) => !resource.data && !resource.error);
  // 400 and 422: the text is no id after all.
  const errors = searches.flatMap(({ resource: { error } }) =>
    error && ![400, 404, 409, 422].includes(error.status) ? [error] : [],
  );
  const caveats = searches.flatMap((search) => search.caveat || []);
  return [
    loaded(waiting && hits.length === 0 ? {} : { data: hits }, (rows) =>
      table(
        rows,
        [
          { title: t('Found', 'Encontrado'), show: (hit) => link(hit.target, hit.kind) },
          { title: t('Where', 'Onde'), value: (hit) => hit.source ?? t('Event log', 'Log de eventos') },
          { title: t('Content', 'Conteúdo'), kind: 'text', show: (hit) => hit.content },
        ],
        errors.length + caveats.length > 0
          ? t('Nothing found so far.', 'Nada encontrado até aqui.')
          : t(
              'Nothing has this id or aggregate key. A key in mixed case must match exactly.',
              'Nada tem este id ou esta chave de agregado. Uma chave que mistura maiúsculas e minúsculas deve ser exata.',
            ),
      ),
    ),
    errors.slice(0, 1).map(failure),
    caveats.length > 0 && e('div.callout.warn', caveats),
  ];
}

export function find() {
  const text = (query().id ?? '').trim();
  return [
    heading(t('Search', 'Busca'), code(text)),
    card(
      null,
      text
        ? results(text)
        : empty(
            t('Enter an id, a short id or an aggregate key.', 'Informe um id, um id curto ou uma chave de agregado.'),
          ),
    ),
  ];
}
