// Blocked lanes by cause, and the lanes of one aggregate.
/** @import { BlockedGroup, OutboxAttempt, OutboxLane, OutboxMessageSummary } from '../records.js' */
/** @import { Page, Resource } from '../core/api.js' */
import { ONCE, PAGE_ROWS, outbox, use } from '../core/api.js';
import { causeOrText, causeValues, causeView } from '../core/cause.js';
import { actionButton } from '../core/dialog.js';
import { currentSource, currentTenant, href, pick, query, state } from '../core/state.js';
import {
  badge,
  card,
  code,
  e,
  empty,
  errorText,
  facts,
  filters,
  heading,
  link,
  list,
  loaded,
  note,
  shortId,
  stateColumn,
  stateOptions,
  table,
  tabs,
  when,
} from '../core/view.js';
import { holdOf, selectionOf, waitState } from '../core/waits.js';
import { age, messages, t } from '../core/words.js';
import { nextTry } from './health.js';
import { canRetry, laneHref, messageList, repairButtons, scope, tenantFilter } from './messages.js';

/** @param {OutboxLane} lane */
const laneState = (lane) => waitState(lane, lane.status);

/** @param {BlockedGroup} group */
const lanesOf = (group) =>
  selectionOf({
    ...group,
    tenant: group.tenant_id ?? currentTenant(),
    code: group.error_class ? group.error_code : group.code,
  });

/** @param {string} source @param {BlockedGroup} group */
function groupButtons(source, group) {
  const values = { source, ...lanesOf(group) },
    reason = group.wait_reason,
    isOneCause = values.code && values.cause && reason !== 'lanes_held' && reason !== 'copy_held';
  return [
    isOneCause && reason !== 'no_worker' && actionButton(t('Retry all', 'Repetir todas'), 'retryGroup', values),
    (isOneCause || reason === 'no_handler') &&
      actionButton(t('Discard all', 'Descartar todas'), 'discardGroup', values, 'danger'),
    holdOf({ wait_reason: reason, held: group.code }) &&
      reason !== 'no_handler' &&
      state.me.all_tenants &&
      (reason === 'tenant_paused'
        ? link(href('tenants', { source }), t('Open the tenants', 'Ver os tenants'))
        : link(href('workers', { source }), t('Open the destination', 'Ver o destino'))),
  ];
}

/** @param {string} source @param {BlockedGroup} group */
function groupCause(source, group) {
  const target = href('lanes', { source, ...lanesOf(group), error_class: null, error_location: null }),
    name = group.message_type ?? group.code ?? group.wait_reason,
    hasError = group.wait_reason !== 'no_handler' && (group.state !== 'held' || group.next_at);
  return [
    link(target, causeView(group) ?? code(name)),
    note(group.tenant_id && `Tenant ${group.tenant_id}`),
    note(holdOf({ wait_reason: group.wait_reason, held: group.code })),
    hasError &&
      note([
        e('div.clamp', group.error_class ? code(`${group.error_code} · ${group.cause}`) : errorText(group.error_text)),
        group.wait_reason !== 'no_worker' && nextTry(group.next_at),
      ]),
  ];
}

/** @param {string} source @param {OutboxLane} lane */
function headButtons(source, lane) {
  // A message that keeps failing is often in its next attempt when the list is read.
  if (!lane.message_id || !(lane.failed_at || canRetry(lane))) return null;
  const values = { source, id: lane.message_id, destination: lane.destination, ...causeValues(lane) };
  return [
    actionButton(t('Show error', 'Ver erro'), 'errorAndRetry', values),
    canRetry(lane) && actionButton(t('Retry', 'Repetir'), 'retry', values),
  ];
}

/** @param {BlockedGroup} group */
const groupKey = (group) => `${group.state} ${group.code} ${JSON.stringify(lanesOf(group))}`;

export function laneList() {
  const source = currentSource(),
    tenant = currentTenant(),
    wanted = query(),
    paged = wanted.view === 'all';
  /** @type {Resource<Page<BlockedGroup>>} */
  const groups = use(outbox(source, 'blocked'), { tenant, by: 'cause' }, 3000);
  // Listing all tenants' lanes writes an audit row, so it is repeated only when the dead lanes change.
  /** @type {Resource<Page<OutboxLane>>} */
  const page = use(
    outbox(source, 'lanes'),
    {
      tenant,
      ...pick('destination', 'status', 'code', 'cause', 'wait_reason', 'message_type'),
      apos: paged ? (wanted.apos ?? 0) : null,
      limite: PAGE_ROWS,
    },
    tenant ? 3000 : ONCE,
    groups.data?.linhas.map((group) => `${groupKey(group)} ${group.state === 'dead' && group.lanes}`).join(),
  );
  return [
    heading(
      t('Lanes', 'Faixas'),
      t(
        'A lane delivers one aggregate’s messages in order. A dead head blocks all behind it.',
        'Cada faixa entrega as mensagens de um agregado, na ordem. Se a primeira morre, as demais esperam.',
      ),
      scope(),
    ),
    card(
      t('Blocked, by cause', 'Bloqueios por causa'),
      loaded(groups, ({ linhas }) =>
        table(
          linhas.filter((group) =>
            Object.entries(lanesOf(group)).every(([name, value]) => (wanted[name] ?? value) === value),
          ),
          [
            stateColumn((group) => waitState({ wait_reason: group.wait_reason, held: group.code }, group.state)),
            { title: t('Destination', 'Destino'), value: (group) => group.destination },
            { title: t('Cause', 'Causa'), kind: 'text', show: (group) => groupCause(source, group) },
            { title: t('Messages', 'Mensagens'), kind: 'number', value: (group) => group.lanes },
            { title: t('For', 'Há'), kind: 'tight', value: (group) => age(group.since) },
            { title: '', kind: 'actions', show: (group) => groupButtons(source, group) },
          ],
          linhas.length > 0
            ? t(
                'No lane is blocked within these filters, but others are.',
                'Nenhuma faixa bloqueada atende a estes filtros, mas há outras.',
              )
            : t(`No lane is blocked in ${source}.`, `Nenhuma faixa bloqueada em ${source}.`),
          groupKey,
        ),
      ),
    ),
    filters(
      ...tenantFilter(),
      { name: 'destination', label: t('Destination', 'Destino') },
      { name: 'code', label: t('Error code', 'Código do erro') },
      { name: 'cause', label: t('Cause id', 'Id da causa') },
      { name: 'wait_reason', label: t('Waits for', 'Espera por') },
      { name: 'message_type', label: t('Type', 'Tipo') },
      {
        name: 'status',
        label: t('State', 'Estado'),
        options: [['', t('Any', 'Todos')], ...stateOptions('DeadLettered', 'Failed', 'Dispatching', 'Pending')],
      },
    ),
    card(
      t('Lanes with work', 'Faixas com mensagens'),
      list(
        page,
        [
          {
            title: t('Aggregate', 'Agregado'),
            value: (lane) => `${lane.aggregate_type}/${lane.aggregate_key}`,
            show: (lane) => link(laneHref(source, lane), `${lane.aggregate_type} / ${lane.aggregate_key}`),
          },
          { title: 'Tenant', value: (lane) => lane.tenant_id },
          { title: t('Destination', 'Destino'), value: (lane) => lane.destination },
          stateColumn(laneState),
          {
            title: t('Head', 'Primeira mensagem'),
            value: (lane) => lane.message_id,
            show: (lane) =>
              lane.message_id && link(href('message', { source, id: lane.message_id }), lane.message_type),
          },
          {
            title: t('Error', 'Erro'),
            kind: 'wide',
            value: (lane) => lane.error_class ?? lane.error_text ?? lane.wait_reason,
            show: (lane) => [
              holdOf(lane) && code(lane.wait_reason === 'lanes_held' ? lane.held : lane.wait_reason),
              ' ',
              lane.wait_reason !== 'no_handler' && causeOrText(lane, lane.error_text ?? (holdOf(lane) ? null : '–')),
            ],
          },
          { title: t('Behind', 'À espera'), kind: 'number', value: (lane) => lane.behind },
          {
            title: t('Head’s age', 'Idade'),
            kind: 'tight',
            value: (lane) => lane.head_at,
            show: (lane) => age(lane.head_at),
          },
          { title: '', kind: 'actions', show: (lane) => headButtons(source, lane) },
        ],
        t('No lane has work.', 'Nenhuma faixa tem mensagens.'),
        (lane) => lane.place,
      ),
      tabs(['', t(`The ${PAGE_ROWS} most urgent`, `As ${PAGE_ROWS} mais urgentes`)], ['all', t('All', 'Todas')]),
    ),
  ];
}

/** @param {string} source @param {OutboxLane} lane */
function laneCard(source, lane) {
  const { destination, message_id: id, tenant_id: tenant, aggregate_type, aggregate_key } = lane;
  /** @type {Resource<Page<OutboxMessageSummary>> | false} */
  const behind =
    lane.behind > 0 &&
    use(outbox(source, 'messages'), {
      tenant,
      aggregate_type,
      aggregate_key,
      destination,
      apos: query().apos ?? lane.head_sequence,
      limite: PAGE_ROWS,
    });
  // The lane's own count leaves out the failures during an outage.
  /** @type {Resource<Page<OutboxAttempt>> | null} */
  const history =
    id && lane.failed_at ? use(outbox(source, 'messages', id, 'attempts'), {}, ONCE, lane.failed_at) : null;
  const failures = (history?.data?.linhas ?? []).filter((row) => row.destination === destination);
  const last = failures.filter((row) => row.error_code === lane.error_code).pop();
  return card(
    [`${t('Destination', 'Destino')} ${destination} `, badge(laneState(lane))],
    [
      (lane.error_code || holdOf(lane)) &&
        e(
          `div.callout.${lane.status === 'DeadLettered' ? 'bad' : 'warn'}`,
          holdOf(lane) && e('div', holdOf(lane)),
          code(lane.error_code),
          ' ',
          lane.wait_reason !== 'no_handler' && (causeView(last) ?? errorText(lane.error_text)),
        ),
      facts(
        [
          t('Head', 'Primeira mensagem'),
          id && link(href('message', { source, id }), `${lane.message_type} #${lane.head_sequence} `, shortId(id)),
        ],
        [t('Waiting for', 'Esperando há'), age(lane.head_at)],
        [t('Attempts', 'Tentativas'), Math.max(lane.attempts, ...failures.map((row) => row.attempt))],
        [t('Last failure', 'Última falha'), lane.failed_at && when(lane.failed_at)],
        [t('Next attempt', 'Próxima tentativa'), laneState(lane) === 'Failed' && when(lane.due_at)],
        ['Worker', code(lane.owner)],
        [t('Behind the head', 'À espera'), messages(lane.behind)],
      ),
      behind && messageList(source, behind),
    ],
    id && repairButtons(source, id, lane, true),
  );
}

export function lane() {
  const source = currentSource(),
    key = { tenant: currentTenant(), ...pick('aggregate_type', 'aggregate_key') },
    { aggregate_type: type, aggregate_key: name } = query();
  /** @type {Resource<Page<OutboxLane>>} */
  const lanes = use(outbox(source, 'lane'), key, 2000);
  return [
    heading(
      `${type} / ${name}`,
      `${t('Source', 'Fonte')} ${source} · tenant ${key.tenant}`,
      link(href('story', { source, ...key }), t('Its story', 'Sua história')),
      link(href('messages', { source, ...key }), t('All its messages', 'Todas as mensagens')),
    ),
    loaded(lanes, ({ linhas }) =>
      linhas.length > 0
        ? linhas.map((one) => laneCard(source, one))
        : e(
            'section.card.verdict.good',
            e('header', e('h2', t('Nothing is waiting', 'Nada à espera'))),
            empty(t('This aggregate has no undelivered message.', 'Este agregado não tem mensagens por entregar.')),
          ),
    ),
  ];
}
