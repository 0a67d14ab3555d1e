// The inbox, tenants and the audit trail.
/** @import { AuditActions, AuditRow, InboxConflict, InboxEntry, OutboxOperation, OutboxTenant } from '../records.js' */
/** @import { OutboxTenantState } from '../records.js' */
/** @import { Page, Resource } from '../core/api.js' */
import { ONCE, PAGE_ROWS, V1, outbox, use, useSearch } from '../core/api.js';
import { actionButton } from '../core/dialog.js';
import { currentSource, currentTenant, has, here, href, pick, query, state } from '../core/state.js';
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
  loaded,
  note,
  table,
  tabs,
  timeColumn,
  timeFilters,
  when,
} from '../core/view.js';
import { number, t } from '../core/words.js';
import { operationList, scope, tenantFilter } from './messages.js';

const TENANT_ROWS = 200;
const NEWEST_ROWS = 10;
const AUDIT_REFRESH_MS = 15_000;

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

/** The list of backlogs lacks the destinations at which a tenant has no messages.
 * @param {string} source @param {string} [tenant] */
function pausesCard(source, tenant) {
  /** @type {Resource<{ tenants: OutboxTenantState[] }>} */
  const states = use(outbox(source, 'breakers'));
  return loaded(states, (data) => {
    const pauses = data.tenants.filter((row) => row.paused_at && (tenant ?? row.tenant_id) === row.tenant_id);
    return (
      pauses.length > 0 &&
      card(
        t('Pauses', 'Pausas'),
        table(
          pauses,
          [
            { title: 'Tenant', value: (row) => row.tenant_id },
            { title: t('Destination', 'Destino'), value: (row) => row.destination },
            timeColumn(t('Since', 'Desde'), (row) => row.paused_at),
            { title: t('Reason', 'Motivo'), kind: 'wide', value: (row) => `${row.paused_by}: ${row.pause_reason}` },
            {
              title: '',
              kind: 'actions',
              show: ({ tenant_id: name, destination }) => [
                actionButton(t('Resume', 'Retomar'), 'resumeTenant', { source, tenant: name, destination }),
                actionButton(t('Resume everywhere', 'Retomar em todos'), 'resumeTenant', { source, tenant: name }),
              ],
            },
          ],
          '',
          (row) => `${row.destination} ${row.tenant_id}`,
        ),
      )
    );
  });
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
    state.me.all_tenants && pausesCard(source, tenant),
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

/** @param {Resource<Page<AuditRow>>} page @param {string} nothing */
const auditList = (page, nothing) =>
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
    nothing,
    (row) => row.id,
  );

function logTrail() {
  const { action, views } = query();
  /** @type {Resource<AuditActions>} */
  const actions = use(`${V1}/audit-logs/actions`, {}, ONCE);
  const fields = [
    { name: 'user', label: t('Who', 'Quem') },
    { name: 'action', label: t('Action', 'Ação'), suggestions: actions.data?.linhas.map((row) => row.action) ?? [] },
    { name: 'entity_id', label: t('Target id', 'Id do alvo') },
    ...timeFilters('from', 'to'),
  ];
  const show = {
    name: 'views',
    label: t('Show', 'Mostrar'),
    options: [
      ['', t('Changes', 'Alterações')],
      ['yes', t('Changes and views', 'Alterações e consultas')],
    ],
  };
  // A named action is shown whether it is a change or a view.
  const changesOnly = !views && !action;
  const parameters = { ...pick('apos'), ...filterValues(fields), changes_only: changesOnly };
  return [
    filters(...fields, ...(action ? [] : [show])),
    card(
      null,
      auditList(
        useSearch(`${V1}/audit-logs/search`, parameters, AUDIT_REFRESH_MS),
        changesOnly
          ? t('No change matches. Views are not shown.', 'Nenhuma alteração encontrada. Consultas não são mostradas.')
          : t('No entry matches.', 'Nenhum registro encontrado.'),
      ),
    ),
  ];
}

/** @param {string} source @param {import('../core/state.js').Parameters} parameters @returns {Resource<Page<OutboxOperation>>} */
const useOperations = (source, parameters) => useSearch(outbox(source, 'operations'), parameters, AUDIT_REFRESH_MS);

/** @param {string} source */
function outboxTrail(source) {
  const fields = [
    { name: 'user', label: t('Who', 'Quem') },
    { name: 'action', label: t('Action', 'Ação') },
    ...timeFilters('from', 'to'),
  ];
  const filter = filterValues(fields),
    page = useOperations(source, { ...pick('apos'), ...filter });
  const suggestions = [...new Set(page.data?.linhas.map((row) => row.action))];
  return [
    filters(...fields.map((field) => (field.name === 'action' ? { ...field, suggestions } : field))),
    card(
      null,
      operationList(
        source,
        page,
        Object.values(filter).some(Boolean) ? t('No entry matches.', 'Nenhum registro encontrado.') : undefined,
      ),
    ),
  ];
}

/** The newest rows of a list whose pages are on another tab. @template Row @param {Resource<Page<Row>>} page */
const withoutPages = ({ data, error }) => ({ error, data: data && { linhas: data.linhas } });

/** The outbox and the log each have their own trail. @param {string} source */
function newestOfBoth(source) {
  /** @type {Resource<Page<AuditRow>>} */
  const ofLog = useSearch(`${V1}/audit-logs/search`, { changes_only: true, limite: NEWEST_ROWS }, AUDIT_REFRESH_MS);
  return [
    card(
      `Outbox ${source}`,
      operationList(source, withoutPages(useOperations(source, { limite: NEWEST_ROWS }))),
      link(here({ view: 'outbox' }), t('All actions on the outbox', 'Todas as ações no outbox')),
    ),
    card(
      t('Event log', 'Log de eventos'),
      auditList(withoutPages(ofLog), t('No recent change.', 'Nenhuma alteração recente.')),
      link(here({ view: 'log' }), t('All actions on the log', 'Todas as ações no log')),
    ),
  ];
}

export function audit() {
  const source = currentSource(),
    hasBoth = Boolean(source) && has('log'),
    view = hasBoth ? query().view : has('log') ? 'log' : 'outbox';
  return [
    heading(
      t('Audit trail', 'Auditoria'),
      t('Who did what, and why.', 'Quem fez o quê, e por quê.'),
      hasBoth && tabs(['', t('Newest', 'Recentes')], ['outbox', 'Outbox'], ['log', t('Event log', 'Log de eventos')]),
      view !== 'log' && scope(),
    ),
    view === 'log' ? logTrail() : view === 'outbox' ? outboxTrail(source) : newestOfBoth(source),
  ];
}
