// The search for messages, and one message with its history.
/** @import { OutboxAttempt, OutboxLane, OutboxKnown, OutboxMessage, OutboxMessageSummary, OutboxOperation, OutboxRevision } from '../records.js' */
/** @import { Page, Resource } from '../core/api.js' */
import { ONCE, outbox, use, useSearch } from '../core/api.js';
import { causeView } from '../core/cause.js';
import { actionButton } from '../core/dialog.js';
import { currentSource, currentTenant, here, href, pick, query, state, stored } from '../core/state.js';
import {
  badge,
  card,
  code,
  copyButton,
  e,
  errorText,
  exactly,
  facts,
  filterValues,
  filters,
  h,
  heading,
  link,
  list,
  loaded,
  note,
  shortId,
  stateOptions,
  table,
  timeColumn,
  timeFilters,
} from '../core/view.js';
import { holdOf } from '../core/waits.js';
import { now, number, t } from '../core/words.js';

/** Chooses the source, and the tenant for a user who is limited to several. */
export function scope() {
  const { sources, tenants } = state.me,
    current = { source: currentSource(), tenant: currentTenant() };
  stored('sessionStorage', 'source', current.source);
  /** @param {'source' | 'tenant'} name @param {string} label @param {string[]} options */
  const picker = (name, label, options) =>
    e(
      'label.inline',
      label,
      h(
        'select',
        {
          value: current[name],
          onChange: (/** @type {{ currentTarget: HTMLSelectElement }} */ event) =>
            (location.hash = here({
              ...current,
              destination: null,
              code: null,
              cause: null,
              [name]: event.currentTarget.value,
            })),
        },
        options.map((value) => h('option', { value }, value)),
      ),
    );
  return [picker('source', t('Source', 'Fonte'), sources), tenants.length > 1 && picker('tenant', 'Tenant', tenants)];
}

export const tenantFilter = () => (state.me.all_tenants ? [{ name: 'tenant', label: 'Tenant' }] : []);

/** @param {string} source @param {{ tenant_id: string, aggregate_type: string, aggregate_key: string }} row */
export const laneHref = (source, { tenant_id, aggregate_type, aggregate_key }) =>
  href('lane', { source, tenant: tenant_id, aggregate_type, aggregate_key });

/** @typedef {{ destination: string, status: string, due_at?: string | null, next_attempt_at?: string | null,
 *   failed_at?: string | null, wait_reason?: string }} Head */

/** A failure during an outage uses no attempt, and so leaves its message Pending. @param {Head} head */
export const canRetry = ({ status, due_at, next_attempt_at, failed_at, wait_reason }) =>
  wait_reason !== 'no_handler' &&
  (status === 'DeadLettered' ||
    status === 'Failed' ||
    (status === 'Pending' && (Boolean(failed_at) || Date.parse(due_at ?? next_attempt_at ?? '') > now())));

/** @param {string} source @param {string} id @param {Head} head @param {boolean} withCorrect */
export function repairButtons(source, id, head, withCorrect) {
  const { destination, status } = head,
    values = { source, id, destination },
    waits = ['Pending', 'Failed', 'DeadLettered'].includes(status);
  return [
    canRetry(head) && actionButton(t('Retry', 'Repetir'), 'retry', values, 'primary'),
    withCorrect && waits && actionButton(t('Show error', 'Ver erro'), 'revealAnswers', values),
    withCorrect && waits && actionButton(t('Correct', 'Corrigir'), 'correct', values),
    status !== 'Pending' && actionButton(t('Reconcile', 'Conciliar'), 'reconcile', values),
    waits && actionButton(t('Discard', 'Descartar'), 'discard', values, 'danger'),
  ];
}

/** @param {string} source @param {Resource<Page<OutboxMessageSummary>>} page */
export const messageList = (source, page) =>
  list(
    page,
    [
      {
        title: t('Message', 'Mensagem'),
        kind: 'tight',
        value: (row) => row.message_id,
        show: (row) => link(href('message', { source, id: row.message_id }), shortId(row.message_id)),
      },
      { title: t('Type', 'Tipo'), value: (row) => row.message_type },
      { title: 'Tenant', value: (row) => row.tenant_id },
      {
        title: t('Aggregate', 'Agregado'),
        value: (row) => `${row.aggregate_type}/${row.aggregate_key}`,
        show: (row) => link(laneHref(source, row), `${row.aggregate_type} / ${row.aggregate_key}`),
      },
      { title: t('Sequence', 'Sequência'), kind: 'number', value: (row) => row.aggregate_sequence },
      {
        title: t('State', 'Estado'),
        value: (row) => row.deliveries.map((one) => `${one.destination}: ${one.status}`).join(', '),
        show: (row) =>
          row.deliveries.length === 0
            ? t('No route', 'Sem rota')
            : row.deliveries.map(({ status, destination }) => {
                const failed = page.data?.failures?.find(
                  (one) => one.message_id === row.message_id && one.destination === destination,
                );
                return [
                  e('div.delivery', badge(status), ' ', destination),
                  failed && note(causeView(failed) ?? code(failed.error_code)),
                ];
              }),
      },
      timeColumn(t('Enqueued', 'Enfileirada'), (row) => row.created_at),
      {
        title: t('Story', 'História'),
        kind: 'tight',
        show: (row) => link(href('story', { source, id: row.message_id }), t('Story', 'História')),
      },
    ],
    t('No message matches.', 'Nenhuma mensagem encontrada.'),
    (row) => row.message_id,
  );

/** @param {string} source @param {Resource<Page<OutboxOperation>>} page @param {string} [nothing] */
export const operationList = (source, page, nothing) =>
  list(
    page,
    [
      timeColumn(t('When', 'Quando'), (row) => row.at),
      { title: t('Who', 'Quem'), value: (row) => row.user },
      { title: t('Action', 'Ação'), kind: 'tight', value: (row) => row.action, show: (row) => code(row.action) },
      {
        title: t('Target', 'Alvo'),
        value: (row) => row.message_id ?? row.subject,
        show: (row) => [
          row.message_id && link(href('message', { source, id: row.message_id }), shortId(row.message_id)),
          ' ',
          row.subject,
          row.destination && ` → ${row.destination}`,
        ],
      },
      {
        title: t('Reason', 'Motivo'),
        kind: 'wide',
        value: (row) => row.reason,
        show: (row) => [row.reason, note(row.reconciliation)],
      },
    ],
    nothing ?? t('No operator has acted on this outbox.', 'Nenhuma ação de operador neste outbox.'),
  );

export function messageSearch() {
  const source = currentSource(),
    fields = [
      { name: 'id_prefix', label: 'Id' },
      {
        name: 'status',
        label: t('State', 'Estado'),
        options: [
          ['', t('Any', 'Todos')],
          ...stateOptions('DeadLettered', 'Failed', 'Dispatching', 'Pending', 'Dispatched', 'Discarded'),
        ],
      },
      { name: 'destination', label: t('Destination', 'Destino') },
      { name: 'message_type', label: t('Type', 'Tipo') },
      ...tenantFilter(),
      { name: 'aggregate_type', label: t('Aggregate type', 'Tipo do agregado') },
      { name: 'aggregate_key', label: t('Aggregate key', 'Chave do agregado') },
      ...timeFilters('from', 'to'),
    ];
  return [
    heading(
      t('Messages', 'Mensagens'),
      t('Waiting and delivered messages, until they are purged.', 'Mensagens à espera e entregues, até o expurgo.'),
      scope(),
    ),
    filters(...fields),
    card(
      null,
      messageList(
        source,
        useSearch(
          outbox(source, 'messages'),
          { ...pick('apos'), ...filterValues(fields), tenant: currentTenant() },
          ONCE,
        ),
      ),
    ),
  ];
}

/** @param {string} source @param {string} id @param {OutboxMessage} one */
function deliveries(source, id, one) {
  const { tenant_id: tenant, aggregate_type, aggregate_key } = one;
  /** @type {Resource<Page<OutboxLane>> | false} */
  const lanes =
    one.deliveries.some(({ status }) => status !== 'Dispatched' && status !== 'Discarded') &&
    use(outbox(source, 'lane'), { tenant, aggregate_type, aggregate_key }, 3000);
  const heads = ((lanes && lanes.data?.linhas) || []).filter((lane) => lane.message_id === id);
  return table(
    one.deliveries.map((row) => ({
      ...row,
      wait_reason: heads.find((lane) => lane.destination === row.destination)?.wait_reason,
    })),
    [
      { title: t('Destination', 'Destino'), value: (row) => row.destination },
      {
        title: t('State', 'Estado'),
        show: (row) => [
          badge(row.status),
          ' ',
          row.said && row.said !== 'Received' && row.said !== 'Applied' && badge(row.said),
          note(holdOf(row)),
        ],
      },
      timeColumn(t('Acknowledged', 'Confirmada'), (row) => row.dispatched_at),
      timeColumn(t('Received', 'Recebida'), (row) => row.received_at),
      timeColumn(t('Applied', 'Aplicada'), (row) => row.applied_at),
      {
        title: '',
        kind: 'actions',
        show: (row) => [
          repairButtons(source, id, row, false),
          row.status === 'Dispatched' &&
            actionButton(t('Send again', 'Enviar de novo'), 'resendMessage', {
              source,
              id,
              destination: row.destination,
              tenant: one.tenant_id,
            }),
        ],
      },
    ],
    t('No route matched this message.', 'Nenhuma rota atendeu a esta mensagem.'),
    (row) => row.destination,
  );
}

/** @param {Resource<Page<OutboxAttempt>>} page */
const attempts = (page) =>
  list(
    page,
    [
      { title: t('Attempt', 'Tentativa'), kind: 'tight', value: (row) => row.attempt },
      timeColumn(t('When', 'Quando'), (row) => row.at),
      { title: t('Destination', 'Destino'), value: (row) => row.destination },
      {
        title: t('Error', 'Erro'),
        kind: 'wide',
        value: (row) =>
          [row.error_code, row.error_class ?? row.error_text, row.error_location].filter(Boolean).join(' '),
        show: (row) => [code(row.error_code), note(causeView(row) ?? errorText(row.error_text))],
      },
      { title: 'Worker', value: (row) => row.worker },
    ],
    t('No attempt has failed.', 'Nenhuma tentativa falhou.'),
  );

/** @param {string} source @param {string} id @param {OutboxRevision[]} rows */
const revisions = (source, id, rows) =>
  table(
    rows,
    [
      { title: t('Revision', 'Revisão'), kind: 'tight', value: (row) => row.revision },
      timeColumn(t('When', 'Quando'), (row) => row.at),
      { title: t('Who', 'Quem'), value: (row) => row.user ?? t('the producer', 'o produtor') },
      { title: t('Reason', 'Motivo'), value: (row) => row.reason },
      {
        title: t('Changes', 'Alterações'),
        show: (row) =>
          row.diff?.map((change) => e('div', code(change.more ? `+${change.more}` : `${change.op} ${change.path}`))),
      },
      {
        title: '',
        kind: 'actions',
        show: (row) => actionButton(t('Reveal', 'Revelar'), 'reveal', { source, id, revision: String(row.revision) }),
      },
    ],
    '',
  );

/** @param {OutboxKnown[]} rows */
const receipts = (rows) =>
  table(
    rows,
    [
      timeColumn(t('When', 'Quando'), (row) => row.stated_at),
      { title: t('Destination', 'Destino'), value: (row) => row.destination },
      { title: t('Says', 'Informa'), show: (row) => [badge(row.fact), note(code(row.operation_id))] },
      { title: t('Revision', 'Revisão'), kind: 'number', value: (row) => row.revision },
      { title: t('Recorded by', 'Registrado por'), value: (row) => row.user ?? row.source },
      { title: t('Note', 'Observação'), value: (row) => row.note },
    ],
    t('No receipts.', 'Nenhum recibo.'),
  );

export function message() {
  const source = currentSource(),
    { id = '' } = query();
  /** @type {Resource<OutboxMessage>} */
  const resource = use(outbox(source, 'messages', id), {}, 3000);
  /** @template Row @param {string} name @returns {Resource<Page<Row>>} */
  const part = (name) => use(outbox(source, 'messages', id, name), {}, 15_000, JSON.stringify(resource.data));
  const waits = resource.data?.deliveries.some(({ status }) => status !== 'Dispatched' && status !== 'Discarded');
  return [
    heading(
      resource.data?.message_type ?? t('Message', 'Mensagem'),
      [code(id), copyButton(id)],
      h('a.button', { href: href('story', { source, id }) }, t('Story', 'História')),
      resource.data && actionButton(t('Reveal payload', 'Revelar payload'), 'reveal', { source, id }),
      waits && actionButton(t('Correct', 'Corrigir'), 'correct', { source, id }),
    ),
    loaded(resource, (one) => [
      card(t('Deliveries', 'Entregas'), deliveries(source, id, one)),
      card(
        t('Failed attempts', 'Tentativas com falha'),
        attempts(part('attempts')),
        actionButton(t('Show errors', 'Ver erros'), 'revealAnswers', { source, id }),
      ),
      card(
        'Envelope',
        facts(
          [t('Source', 'Fonte'), source],
          ['Tenant', one.tenant_id],
          [t('Company', 'Empresa'), one.company_id],
          [
            t('Aggregate', 'Agregado'),
            link(laneHref(source, one), `${one.aggregate_type} / ${one.aggregate_key} #${one.aggregate_sequence}`),
          ],
          [t('Version', 'Versão'), one.version],
          [t('Origin', 'Origem'), one.origin],
          [t('Occurred', 'Ocorreu'), exactly(one.occurred_at)],
          [t('Enqueued', 'Enfileirada'), exactly(one.created_at)],
          [t('Correlation id', 'Id de correlação'), link(href('story', { source, id }), code(one.correlation_id))],
          [
            t('Caused by', 'Causada por'),
            one.causation_id && link(href('find', { id: one.causation_id }), code(one.causation_id)),
          ],
          ['traceparent', code(one.traceparent)],
          ['Payload', `${number(one.payload_bytes)} bytes`],
          ['SHA-256', code(one.payload_sha256)],
        ),
      ),
      card(
        t('Revisions', 'Revisões'),
        loaded(part('revisions'), ({ linhas }) => revisions(source, id, linhas)),
      ),
      card(
        t('Receipts', 'Recibos'),
        loaded(part('receipts'), ({ linhas }) => receipts(linhas)),
      ),
      card(
        t('Operations', 'Operações'),
        operationList(source, use(outbox(source, 'messages', id, 'operations'), pick('apos'), 15_000)),
      ),
    ]),
  ];
}
