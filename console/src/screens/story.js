// The messages and events of an aggregate or a correlation id, from all sources, each below its cause.
/** @import { DeadLetter, OutboxMessage, Story, StoryDelivery, StoryGap, StoryStep } from '../records.js' */
/** @import { Resource } from '../core/api.js' */
import { ONCE, V1, get, outbox, useLoaded } from '../core/api.js';
import { causeView } from '../core/cause.js';
import { actionButton } from '../core/dialog.js';
import { has, here, href, pick, query, queryString, seesLog, state } from '../core/state.js';
import { badge, card, code, copyButton, e, empty, h, heading, link, loaded, note, tabs, when } from '../core/view.js';
import { holdOf, waitState } from '../core/waits.js';
import { count, number, t } from '../core/words.js';

const INDENT_MAX = 8,
  SCREEN_STEPS = 10,
  WATCH_MS = 3000,
  WATCHED_AT_ONCE = 5;

/** @param {string | null} source @param {Pick<StoryStep, 'tenant_id' | 'aggregate_type' | 'aggregate_key'>} row */
export const storyHref = (source, { tenant_id, aggregate_type, aggregate_key }) =>
  href('story', { source, tenant: tenant_id, aggregate_type, aggregate_key });

/** @typedef {Story & { confirmAt?: number }} Reading */

/** @param {Story} [story] */
const statesOf = (story) =>
  JSON.stringify(story?.steps.map(({ id, deliveries }) => [id, deliveries.map((one) => one.status)]));

/** The sources are not read in one snapshot, so a story that has changed may lack its newest step.
 * @param {string} url @param {Reading} [last] @returns {Promise<Reading>} */
async function read(url, last) {
  const began = Date.now();
  /** @type {Story} */
  const fresh = await get(url);
  if (statesOf(fresh) === statesOf(last)) return fresh;
  return { ...fresh, confirmAt: Date.now() + Math.max(WATCH_MS, 10 * (Date.now() - began)) };
}

/** A delivery that can change: the URL that has its status, and the status in the story.
 * @typedef {{ url: string, destination: string, status: string | null }} Watched */

/** A message that waits behind another changes only after that one. @param {Story} story @returns {Watched[]} */
function unfinished({ steps }) {
  const all = steps.flatMap(({ kind, source, id, deliveries }) =>
    deliveries.flatMap(({ destination, status, dead_letter, head_id, head_status }) => {
      if (dead_letter) return [{ url: `${V1}/dead-letters/${dead_letter}`, destination, status }];
      if (kind !== 'message' || !source || status === 'Dispatched' || status === 'Discarded') return [];
      return [{ url: outbox(source, 'messages', head_id ?? id), destination, status: head_id ? head_status : status }];
    }),
  );
  return [...new Map(all.map((one) => [`${one.url} ${one.destination}`, one])).values()];
}

/** Checks the next few deliveries in turn. `change` describes one that no longer has its status.
 * @param {Watched[]} watched @param {number} first @returns {Promise<{ next: number, change?: string }>} */
async function findChange(watched, first) {
  const end = first + Math.min(watched.length, WATCHED_AT_ONCE);
  for (let i = first; i < end; i++) {
    const { url, destination, status } = watched[i % watched.length];
    /** @type {OutboxMessage | DeadLetter} */
    const row = await get(url);
    const current = 'deliveries' in row ? row.deliveries.find((one) => one.destination === destination) : row;
    if (current && current.status !== status) return { next: i + 1, change: JSON.stringify([url, status, current]) };
  }
  return { next: end };
}

/** A story scans every source and may be audited, so it is not polled. Its unfinished deliveries are.
 * @returns {Resource<Story>} */
function useStory() {
  const url = `${V1}/outbox/story${queryString(pick('id', 'source', 'tenant', 'aggregate_type', 'aggregate_key', 'scan'))}`;
  /** @param {string} [version] a new one reads the story again */
  const reading = (version) =>
    useLoaded(url, (/** @type {Reading | undefined} */ last) => read(url, last), ONCE, version);
  const resource = reading();
  if (!resource.data) return reading('');
  const { confirmAt } = resource.data;
  if (state.live && confirmAt && confirmAt <= Date.now()) return reading(String(confirmAt));
  const watched = unfinished(resource.data);
  if (watched.length === 0) return resource;
  const { data } = useLoaded(
    JSON.stringify(watched),
    (/** @type {Awaited<ReturnType<typeof findChange>> | undefined} */ last) => findChange(watched, last?.next ?? 0),
    WATCH_MS,
  );
  return data?.change ? reading(data.change) : resource;
}

/** The buttons of a message that waits behind another act on that one. @param {StoryStep} step @param {StoryDelivery} one */
function buttons(step, { destination, dead_letter, head_id, can_retry }) {
  const values = { source: step.source ?? '', id: head_id ?? step.id, destination },
    show = t('Show error', 'Ver erro'),
    retry = head_id ? t('Retry that one', 'Repetir aquela') : t('Retry', 'Repetir');
  if (!dead_letter)
    return can_retry && [actionButton(show, 'errorAndRetry', values), actionButton(retry, 'retry', values, 'primary')];
  return [
    h('a.button', { href: href('dead-letter', { id: dead_letter }) }, show),
    can_retry && actionButton(retry, 'retryDeadLetter', { id: dead_letter, colonia: destination }, 'primary'),
  ];
}

/** @param {StoryDelivery} one */
const failureOf = (one) => [
  note(causeView(one) ?? code(one.error_code)),
  note(holdOf(one) ?? (one.due_at && [t('Next try ', 'Próxima tentativa '), when(one.due_at)])),
];

/** @param {StoryStep} step @param {StoryDelivery} one @param {Set<string>} ids of the story's steps */
function delivery(step, one, ids) {
  const behind = one.stuck && one.head_id,
    explainsFailure = one.stuck && !(behind && ids.has(behind)),
    attempts =
      one.attempts > 0 && e('span.muted', ' ', count(one.attempts, 'attempt|attempts', 'tentativa|tentativas'));
  return e(
    'div.outcome',
    e('div', '→ ', one.destination),
    e(
      'div',
      one.dead_letter
        ? e('span.badge.bad', 'Dead letter')
        : badge(
            waitState(one, behind ? 'waiting' : one.error_code && one.status === 'Pending' ? 'Failed' : one.status),
          ),
      step.kind === 'delayed' && [' ', when(one.due_at)],
      behind
        ? note([
            t('Behind ', 'Atrás de '),
            link(href('message', { source: step.source, id: behind }), one.head_type),
            ' ',
            badge(one.head_status ?? ''),
          ])
        : attempts,
      explainsFailure && failureOf(one),
    ),
    e('div.tools', explainsFailure && buttons(step, one)),
  );
}

/** @param {StoryStep} step */
const stepHref = ({ kind, source, id, tenant_id: tenant, aggregate_key }) =>
  kind === 'delayed' ? href('delayed', { source, tenant, aggregate_key }) : href(kind, { source, id });

/** @param {StoryStep} step */
const isStuck = (step) => step.deliveries.some((one) => one.stuck);
/** @param {Story} story */
const offersFilter = ({ steps, stuck }) => stuck > 0 && steps.length > SCREEN_STEPS;

/** @param {StoryStep[]} steps */
function tree(steps) {
  const ids = new Set(steps.map(({ id }) => id)),
    severalTenants = new Set(steps.map((step) => step.tenant_id)).size > 1;
  return e(
    'ol.story',
    steps.map((step) =>
      h(
        isStuck(step) ? 'li.stuck' : 'li',
        { key: `${step.kind} ${step.source} ${step.id}`, 'aria-level': step.depth + 1 },
        h(
          step.depth > 0 ? 'div.effect' : 'div',
          { style: { marginLeft: `${Math.min(step.depth, INDENT_MAX) * 1.1}rem` } },
          link(stepHref(step), step.start ? e('strong', step.type) : step.type),
          note([
            step.aggregate_key && [
              link(storyHref(step.source, step), `${step.aggregate_type} / ${step.aggregate_key}`),
              ' · ',
            ],
            severalTenants && step.tenant_id && `${step.tenant_id} · `,
            `${step.origin} · `,
            when(step.at),
          ]),
        ),
        e(
          'div',
          step.deliveries.map((one) => delivery(step, one, ids)),
          step.deliveries.length === 0 &&
            e(
              'span.muted',
              step.kind === 'event' ? t('In the event log', 'No log de eventos') : t('No route', 'Sem rota'),
            ),
        ),
      ),
    ),
  );
}

/** @param {StoryGap['kind']} kind @param {string} where @param {Story} story */
const gapText = (kind, where, { scan }) =>
  ({
    unsearched: t(`Could not search ${where}.`, `Não foi possível buscar em ${where}.`),
    scan_limit: [
      t(
        `Delivered and delayed messages of ${where} may be missing. All stuck ones were searched. `,
        `Podem faltar mensagens entregues e adiadas de ${where}. Todas as travadas foram pesquisadas. `,
      ),
      link(here({ scan: scan * 10 }), t('Search further', 'Continuar a busca')),
    ],
    too_many: t(
      `There are more steps in ${where} than are shown. Failed ones were chosen first.`,
      `Há mais passos em ${where} do que os mostrados. Os que falharam têm preferência.`,
    ),
    start_limit: t(
      `Not all that has this key in ${where} was followed. Open an older message or event for its story.`,
      `Nem tudo o que tem esta chave em ${where} foi seguido. Abra uma mensagem ou um evento mais antigo para ver sua história.`,
    ),
    start_purged: t(
      `Messages of this aggregate were purged from ${where}. What they caused may still be stuck: see the overview.`,
      `Mensagens deste agregado foram expurgadas de ${where}. O que elas causaram pode seguir travado: veja a visão geral.`,
    ),
    purged: t(
      `Delivered messages of that time were purged from ${where}.`,
      `Mensagens entregues dessa época foram expurgadas de ${where}.`,
    ),
    cause_missing: t('The cause of a step was not found.', 'A causa de um passo não foi encontrada.'),
  })[kind];

/** @param {StoryGap} gap */
function placeOf({ source, code }) {
  const why = ['OUTBOX_NOT_INSTALLED', 'OUTBOX_OUTDATED'].includes(code ?? '')
    ? t('apply its migrations', 'aplique suas migrações')
    : code;
  return (source ?? t('the event log', 'log de eventos')) + (why ? ` (${why})` : '');
}

/** @param {Story} story */
const gaps = (story) =>
  story.gaps.length > 0 &&
  e(
    'div.callout.warn',
    e('strong', t('This story may be incomplete.', 'Esta história pode estar incompleta.')),
    [...new Set(story.gaps.map((gap) => gap.kind))].map((kind) => {
      const places = story.gaps.filter((gap) => gap.kind === kind).map(placeOf);
      return e('p', gapText(kind, places.join(', '), story));
    }),
  );

/** @param {Story} story */
function summary({ steps, stuck, waiting, gaps }) {
  const part = `${number(stuck || waiting)} ${t('of', 'de')} ${number(steps.length)}`;
  if (stuck > 0) return e('span.badge.bad', t(`${part} stuck`, `${part} com bloqueio`));
  if (waiting > 0) return e('span.badge.info', t(`${part} waiting`, `${part} à espera`));
  if (gaps.length > 0) return e('span.badge.warn', t('Incomplete', 'Incompleta'));
  return steps.length > 0 && e('span.badge.good', t('Nothing is stuck', 'Nada está travado'));
}

/** @param {Story} [data] */
function title(data) {
  const { id, source, aggregate_key, aggregate_type, tenant } = query(),
    first = data?.steps.find((step) => !aggregate_key || step.start),
    names = [aggregate_type ?? first?.aggregate_type, aggregate_key ?? first?.aggregate_key].filter(Boolean),
    owner = tenant ?? first?.tenant_id;
  return heading(
    (names.join(' / ') || t('Story', 'História')) + (owner && owner !== 'default' ? ` · ${owner}` : ''),
    id
      ? [code(id), copyButton(id)]
      : t(
          'Its messages, and all that shares their correlation ids.',
          'Suas mensagens, e tudo o que tem os mesmos ids de correlação.',
        ),
    data && summary(data),
    data && offersFilter(data) && tabs(['', t('All', 'Todos')], ['stuck', t('Only stuck', 'Só os travados')]),
    source &&
      aggregate_key &&
      h(
        'a.button',
        { href: href('messages', { source, tenant, aggregate_type, aggregate_key }) },
        t('Its own messages', 'Só as suas mensagens'),
      ),
  );
}

export function story() {
  const resource = useStory();
  return [
    title(resource.data),
    card(
      null,
      loaded(resource, (data) => [
        gaps(data),
        data.steps.length > 0
          ? tree(offersFilter(data) && query().view === 'stuck' ? data.steps.filter(isStuck) : data.steps)
          : empty(
              t(
                'No message or event was found. Delivered messages stay until they are purged.',
                'Nenhuma mensagem ou evento encontrado. As mensagens entregues ficam até o expurgo.',
              ),
            ),
        has('log') &&
          !seesLog() &&
          e(
            'footer.muted',
            t(
              'The event log is shown only to a login for all tenants.',
              'O log de eventos só aparece para um login de todos os tenants.',
            ),
          ),
      ]),
    ),
  ];
}
