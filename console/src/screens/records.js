// The inbox, tenants and the audit trail.
/** @import { AuditRow, InboxConflict, InboxEntry, OutboxTenant } from '../records.js' */
/** @import { Page, Resource } from '../core/api.js' */
import { ONCE, PAGE_ROWS, V1, outbox, use, useSearch } from '../core/api.js';
import { actionButton } from '../core/dialog.js';
import { currentSource, currentTenant, has, href, pick, query, state } from '../core/state.js';
import {
  badge,
  card,
  code,
  e,
  filterValues,
  filters,
  h,
  heading,
  jsonBlock,
  link,
  list,
  note,
  tabs,
  timeColumn,
  timeFilters,
  when,
} from '../core/view.js';
import { number, t } from '../core/words.js';
import { operationList, scope, tenantFilter } from './messages.js';

const TENANT_ROWS = 200;

export function inbox() {
  const source = currentSource(),
    accepted = query().view === 'accepted';
  const parameters = { ...pick('consumer', 'message_id', 'apos'), tenant: currentTenant(), limite: PAGE_ROWS };
  /** @type {import('../core/view.js').Column<InboxEntry | InboxConflict>[]} */
  const key = [
    {
      title: t('Message', 'Mensagem'),
      value: (row) => row.message_id,
      show: (row) => link(href('find', { id: row.message_id }), code(row.message_id)),
    },
    { title: t('Consumer', 'Consumidor'), value: (row) => row.consumer },
    { title: 'Tenant', value: (row) => row.tenant_id },
  ];
  return [
    heading(
      'Inbox',
      t(
        'A conflict is a known message id that arrived with other content.',
        'Há conflito quando um id já conhecido chega com outro conteúdo.',
      ),
      tabs(['', t('Conflicts', 'Conflitos')], ['accepted', t('Accepted', 'Aceitas')]),
      scope(),
    ),
    filters(
      ...tenantFilter(),
      { name: 'consumer', label: t('Consumer', 'Consumidor') },
      { name: 'message_id', label: t('Message id', 'Id da mensagem') },
    ),
    card(
      null,
      accepted
        ? list(
            /** @type {Resource<Page<InboxEntry>>} */ (use(outbox(source, 'inbox'), parameters, ONCE)),
            [
              ...key,
              { title: t('Duplicates', 'Duplicatas'), kind: 'number', value: (row) => row.duplicates },
              { title: t('Conflicts', 'Conflitos'), kind: 'number', value: (row) => row.conflicts },
              timeColumn(t('Accepted', 'Aceita'), (row) => row.accepted_at),
            ],
            t('No message was accepted.', 'Nenhuma mensagem aceita.'),
          )
        : list(
            /** @type {Resource<Page<InboxConflict>>} */ (use(outbox(source, 'inbox', 'conflicts'), parameters, ONCE)),
            [
              ...key,
              {
                title: t('Accepted digest', 'Hash aceito'),
                value: (row) => row.accepted_sha256,
                show: (row) => [code(row.accepted_sha256), note(when(row.accepted_at))],
              },
              {
                title: t('Received digest', 'Hash recebido'),
                value: (row) => row.received_sha256,
                show: (row) => [code(row.received_sha256), note(when(row.received_at))],
              },
            ],
            t('No conflicts.', 'Nenhum conflito.'),
          ),
    ),
  ];
}

export function tenants() {
  const source = currentSource(),
    tenant = currentTenant();
  /** @type {Resource<Page<OutboxTenant>>} */
  const page = use(outbox(source, 'tenants'), { tenant, limite: TENANT_ROWS }, tenant ? 5000 : ONCE);
  const most = Math.max(1, ...(page.data?.linhas ?? []).map((row) => row.backlog));
  return [
    heading(
      'Tenants',
      t(
        'The quota limits how many lanes of one tenant are sent at once.',
        'A cota limita quantas faixas de um tenant são enviadas ao mesmo tempo.',
      ),
      state.me.all_tenants &&
        tenant &&
        actionButton(t('Pause everywhere', 'Pausar em todos'), 'pauseTenant', { source, tenant }),
      scope(),
    ),
    state.me.all_tenants && filters(...tenantFilter()),
    card(
      null,
      list(
        page,
        [
          {
            title: 'Tenant',
            value: (row) => row.tenant_id,
            show: (row) => [
              link(href('lanes', { source, tenant: row.tenant_id, destination: row.destination }), row.tenant_id),
              row.paused && [' ', badge('paused')],
            ],
          },
          { title: t('Destination', 'Destino'), value: (row) => row.destination },
          {
            title: t('Backlog', 'Acumuladas'),
            kind: 'number',
            value: (row) => row.backlog,
            show: (row) => [number(row.backlog), h('meter', { value: row.backlog / most, 'aria-hidden': true })],
          },
          { title: t('Lanes', 'Faixas'), kind: 'number', value: (row) => row.lanes },
          {
            title: t('Failing', 'Com falha'),
            kind: 'number',
            value: (row) => row.failing,
            show: (row) => e(row.failing ? 'span.badge.warn' : 'span', number(row.failing)),
          },
          {
            title: t('Dead lanes', 'Faixas mortas'),
            kind: 'number',
            value: (row) => row.dead,
            show: (row) => e(row.dead ? 'span.badge.bad' : 'span', number(row.dead)),
          },
          {
            title: t('Sending', 'Enviando'),
            kind: 'number',
            value: (row) => row.leased,
            show: (row) => e(row.quota && row.leased >= row.quota ? 'span.badge.warn' : 'span', number(row.leased)),
          },
          { title: t('Quota', 'Cota'), kind: 'number', value: (row) => row.quota },
          {
            title: '',
            kind: 'actions',
            show: ({ tenant_id: name, destination, paused }) =>
              state.me.all_tenants &&
              (paused
                ? actionButton(t('Resume', 'Retomar'), 'resumeTenant', { source, tenant: name, destination }, 'primary')
                : actionButton(t('Pause', 'Pausar'), 'pauseTenant', { source, tenant: name, destination })),
          },
        ],
        t('No tenant has waiting messages.', 'Nenhum tenant tem mensagens à espera.'),
      ),
    ),
    page.data?.linhas.length === TENANT_ROWS &&
      e(
        'p.muted',
        t(
          `Only ${TENANT_ROWS} rows are shown. Filter by tenant to see another.`,
          `Só ${TENANT_ROWS} linhas são exibidas. Filtre por tenant para ver outro.`,
        ),
      ),
  ];
}

/** @param {AuditRow} row */
function details({ metadata }) {
  const { reason } = JSON.parse(metadata ?? '{}');
  return [
    typeof reason === 'string' && reason,
    metadata && metadata !== '{}' && e('details', e('summary', t('Details', 'Detalhes')), jsonBlock(metadata)),
  ];
}

function logTrail() {
  const fields = [
    { name: 'user', label: t('Who', 'Quem') },
    { name: 'action', label: t('Action', 'Ação') },
    { name: 'entity_id', label: t('Target id', 'Id do alvo') },
    ...timeFilters('from', 'to'),
  ];
  /** @type {Resource<Page<AuditRow>>} */
  const page = useSearch(
    `${V1}/audit-logs/search`,
    { ...pick('apos'), ...filterValues(fields), changes_only: !query().views },
    15_000,
  );
  return [
    filters(...fields, {
      name: 'views',
      label: t('Show', 'Mostrar'),
      options: [
        ['', t('Changes', 'Alterações')],
        ['yes', t('Changes and views', 'Alterações e consultas')],
      ],
    }),
    card(
      null,
      list(
        page,
        [
          timeColumn(t('When', 'Quando'), (row) => row.created_at),
          { title: t('Who', 'Quem'), value: (row) => row.user },
          {
            title: t('Action', 'Ação'),
            kind: 'tight',
            value: (row) => row.action ?? row.change_type,
            show: (row) => code(row.action ?? row.change_type),
          },
          {
            title: t('Target', 'Alvo'),
            value: (row) => `${row.entity} ${row.entity_id}`,
            show: (row) => [row.entity_id, note(row.entity)],
          },
          { title: t('Reason', 'Motivo'), kind: 'wide', value: (row) => row.metadata, show: details },
        ],
        t('No entry matches.', 'Nenhum registro encontrado.'),
        (row) => row.id,
      ),
    ),
  ];
}

export function audit() {
  const source = currentSource(),
    ofLog = has('log') && (!source || query().view === 'log');
  return [
    heading(
      t('Audit trail', 'Auditoria'),
      t('Who did what, and why.', 'Quem fez o quê, e por quê.'),
      source && has('log') && tabs(['', 'Outbox'], ['log', t('Event log', 'Log de eventos')]),
      !ofLog && scope(),
    ),
    ofLog
      ? logTrail()
      : card(
          null,
          operationList(source, use(outbox(source, 'operations'), { ...pick('apos'), limite: PAGE_ROWS }, 15_000)),
        ),
  ];
}
