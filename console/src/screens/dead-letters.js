// Events that a colony's handler failed on.
/** @import { DeadLetter, DeadLetterGroup } from '../records.js' */
/** @import { Page, Resource } from '../core/api.js' */
import { V1, use, useSearch } from '../core/api.js';
import { causeOrText, causeValues, causeView } from '../core/cause.js';
import { actionButton } from '../core/dialog.js';
import { here, href, pick, query } from '../core/state.js';
import { localText } from '../core/texts.js';
import {
  badge,
  card,
  code,
  copyButton,
  e,
  errorText,
  exactly,
  facts,
  filters,
  h,
  heading,
  link,
  list,
  loaded,
  stateColumn,
  stateOptions,
  table,
  timeColumn,
} from '../core/view.js';
import { count, t } from '../core/words.js';

const CAUSES_SHOWN = 10;

/** @param {number} hidden */
const moreCauses = (hidden) =>
  hidden > 0 &&
  !query().causes && [
    ' · ',
    link(here({ causes: 'all' }), count(hidden, 'more cause|more causes', 'outra causa|outras causas')),
  ];

/** A dismissed dead letter is stored as resolved. @param {DeadLetter} row @param {Page<DeadLetter>} [page] */
const stateOf = (row, page) =>
  row.dismissal || page?.dismissals?.some(({ id }) => id === row.id) ? 'dismissed' : row.status;

/** @param {DeadLetter} row @param {string} state @param {string} [kind] */
const buttons = ({ id, colonia }, state, kind) => [
  state !== 'resolved' && actionButton(t('Retry', 'Repetir'), 'retryDeadLetter', { id, colonia }, kind),
  (state === 'pendente' || state === 'failed_permanent') &&
    actionButton(t('Dismiss', 'Dispensar'), 'dismissDeadLetter', { id }, 'danger'),
];

/** @param {Resource<Page<DeadLetter>>} page */
export const deadLetterList = (page) =>
  list(
    page,
    [
      {
        title: 'Id',
        kind: 'tight',
        value: (row) => row.id,
        show: (row) => link(href('dead-letter', { id: row.id }), `#${row.id}`),
      },
      stateColumn((row) => stateOf(row, page.data)),
      { title: t('Colony', 'Colônia'), value: (row) => row.colonia },
      {
        title: t('Event', 'Evento'),
        value: (row) => row.event_id,
        show: (row) => link(href('event', { id: row.event_id }), row.tipo),
      },
      {
        title: t('Error', 'Erro'),
        kind: 'wide',
        value: (row) => row.mensagem_erro,
        show: (row) => [
          causeView(page.data?.causes?.find(({ id }) => id === row.id)),
          e('div.clamp', errorText(row.mensagem_erro)),
        ],
      },
      { title: t('Attempts', 'Tentativas'), kind: 'number', value: (row) => row.tentativas },
      timeColumn(t('Last attempt', 'Última tentativa'), (row) => row.ultima_tentativa),
      { title: '', kind: 'actions', show: (row) => buttons(row, stateOf(row, page.data)) },
    ],
    t('No dead letters. Those of an outbox are under Lanes.', 'Nenhuma dead letter. As de um outbox ficam em Faixas.'),
    (row) => row.id,
  );

/** The screen's filters that narrow every group. */
function narrowing() {
  const { error = '', status = '' } = query();
  return { error, status: status === 'unresolved' ? '' : status };
}

/** Dead letters without a class are grouped by their text. @param {DeadLetterGroup} group */
const selectionOf = ({ colonia, cause = '', error_class, error }) => ({
  ...narrowing(),
  colonia,
  cause,
  ...(!error_class && { error }),
});

/** A colony's dead letters within the screen's filters. @param {string} colonia @param {DeadLetterGroup[]} groups */
function filtered(colonia, groups) {
  const { cause = '' } = query();
  return { ...(cause && causeValues(groups[0])), ...narrowing(), colonia, cause };
}

/** @param {string} colonia @param {DeadLetterGroup[]} groups */
const colonyCard = (colonia, groups) =>
  card(
    [t('Colony ', 'Colônia '), colonia, moreCauses(groups.length - CAUSES_SHOWN)],
    table(
      query().causes ? groups : groups.slice(0, CAUSES_SHOWN),
      [
        {
          title: t('Cause', 'Causa'),
          kind: 'wide',
          show: (group) => link(href('dead-letters', selectionOf(group)), causeOrText(group, group.error || '–')),
        },
        { title: t('Count', 'Quantidade'), kind: 'number', value: (group) => group.count },
        timeColumn(t('First', 'Primeira'), (group) => group.first_at),
        timeColumn(t('Last', 'Última'), (group) => group.last_at),
        {
          title: '',
          kind: 'actions',
          show: (group) =>
            group.error && [
              actionButton(t('Retry group', 'Repetir grupo'), 'retryDeadLetters', {
                ...causeValues(group),
                ...selectionOf(group),
              }),
              actionButton(
                t('Dismiss group', 'Dispensar grupo'),
                'dismissDeadLetters',
                { ...causeValues(group), ...selectionOf(group) },
                'danger',
              ),
            ],
        },
      ],
      '',
      (group) => `${group.cause} ${selectionOf(group).error}`,
    ),
    actionButton(
      query().cause || query().error || narrowing().status
        ? t('Retry all', 'Repetir todas')
        : t('Retry colony', 'Repetir colônia'),
      'retryDeadLetters',
      filtered(colonia, groups),
    ),
    actionButton(t('Dismiss all', 'Dispensar todas'), 'dismissDeadLetters', filtered(colonia, groups), 'danger'),
  );

export function deadLetters() {
  const { cause, status = 'unresolved' } = query();
  /** @type {Resource<Page<DeadLetterGroup>>} */
  const groups = use(`${V1}/dead-letters/groups`, { ...pick('colonia'), ...narrowing(), by: 'cause' });
  return [
    heading(
      'Dead letters',
      t(
        'Events that a handler failed on. Later events were not held up.',
        'Eventos em que um handler falhou. Os eventos seguintes não ficaram retidos.',
      ),
    ),
    filters(
      { name: 'colonia', label: t('Colony', 'Colônia') },
      { name: 'error', label: t('Exact error', 'Erro exato') },
      { name: 'cause', label: t('Cause id', 'Id da causa') },
      {
        name: 'status',
        label: t('State', 'Estado'),
        options: stateOptions('unresolved', 'pendente', 'retrying', 'failed_permanent', 'resolved', 'dismissed'),
      },
    ),
    ['unresolved', 'pendente', 'failed_permanent'].includes(status) &&
      loaded(groups, ({ linhas }) => {
        const shown = linhas.filter((group) => !cause || group.cause === cause);
        return [...new Set(shown.map((group) => group.colonia))].map((colonia) =>
          colonyCard(
            colonia,
            shown.filter((group) => group.colonia === colonia),
          ),
        );
      }),
    card(
      t('Newest first', 'Mais recentes primeiro'),
      deadLetterList(
        useSearch(
          `${V1}/dead-letters/search`,
          { ...pick('colonia', 'cause', 'error', 'apos'), status: status === 'resolved' ? 'resolved_only' : status },
          5000,
        ),
      ),
    ),
  ];
}

export function deadLetter() {
  const { id = '' } = query();
  /** @type {Resource<DeadLetter>} */
  const resource = use(`${V1}/dead-letters/${encodeURIComponent(id)}`);
  return [
    heading(`Dead letter #${id}`, null, resource.data && buttons(resource.data, stateOf(resource.data), 'primary')),
    loaded(resource, (row) => [
      card(
        null,
        facts(
          [t('State', 'Estado'), badge(stateOf(row))],
          [t('Colony', 'Colônia'), link(href('dead-letters', { colonia: row.colonia }), row.colonia)],
          ['Handler', code(row.handler_nome)],
          [t('Cause', 'Causa'), causeView(row)],
          [t('Event', 'Evento'), link(href('event', { id: row.event_id }), `${row.tipo} #${row.sequence_number}`)],
          [t('Attempts', 'Tentativas'), row.tentativas],
          [t('First failure', 'Primeira falha'), exactly(row.criado_em)],
          [t('Last attempt', 'Última tentativa'), exactly(row.ultima_tentativa)],
          [t('Resolved', 'Resolvida'), exactly(row.resolvido_em)],
          [t('Dismissed by', 'Dispensada por'), row.dismissal && `${row.dismissal.user}: ${row.dismissal.reason}`],
        ),
      ),
      card(t('Error', 'Erro'), h('pre', { tabIndex: 0 }, localText(row.mensagem_erro))),
      row.pilha_erro &&
        row.pilha_erro.trim() !== row.mensagem_erro.trim() &&
        card('Stack trace', h('pre', { tabIndex: 0 }, row.pilha_erro), copyButton(row.pilha_erro)),
    ]),
  ];
}
