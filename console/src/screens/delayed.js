// Delayed messages that wait, the action that cancels one, and the schedules of recurring messages.
/** @import { OutboxDelayed, OutboxSchedule } from '../records.js' */
/** @import { Resource } from '../core/api.js' */
/** @import { Action, Values } from '../core/dialog.js' */
import { ONCE, PAGE_ROWS, outbox, post, use } from '../core/api.js';
import { actionButton } from '../core/dialog.js';
import { currentSource, currentTenant, href, pick } from '../core/state.js';
import {
  badge,
  card,
  code,
  e,
  exactly,
  facts,
  filters,
  heading,
  link,
  list,
  shortId,
  stateColumn,
  table,
} from '../core/view.js';
import { number, t } from '../core/words.js';
import { scope, tenantFilter } from './messages.js';

/** @type {Record<string, (values: Values) => Action>} */
export const delayedActions = {
  cancelDelayed: (v) => ({
    title: t('Cancel this delayed message', 'Cancelar esta mensagem adiada'),
    text: [
      facts([t('Message', 'Mensagem'), code(v.id)], [t('Type', 'Tipo'), v.type], ['Tenant', v.tenant]),
      t('It is deleted with its payload, and never sent.', 'Ela é removida com o payload e nunca será enviada.'),
    ],
    confirm: t('Delete the message', 'Remover a mensagem'),
    danger: true,
    run: () =>
      post(outbox(v.source, 'messages', v.id, 'cancel'), { reason: v.reason }).then(() =>
        t('Message cancelled.', 'Mensagem cancelada.'),
      ),
  }),
};

/** @param {OutboxDelayed} page */
function warnings({ linhas }) {
  return [
    linhas.some((row) => row.state === 'overdue') &&
      e(
        'div.callout.bad',
        t(
          'Overdue messages have been due for over a minute. Run a worker, finish the restore, or end the transaction that holds the aggregate.',
          'As atrasadas venceram há mais de um minuto. Execute um worker, conclua a restauração ou encerre a transação que retém o agregado.',
        ),
      ),
    linhas.some((row) => row.state === 'id_taken') &&
      e(
        'div.callout.bad',
        t(
          'A message whose id another one got is never sent. Enqueue it again if it is needed, and cancel it.',
          'Uma mensagem cujo id ficou com outra nunca é enviada. Enfileire-a de novo se for necessária e cancele-a.',
        ),
      ),
  ];
}

/** @param {string} source @param {OutboxSchedule[]} rows */
function schedules(source, rows) {
  return [
    rows.some((row) => row.state === 'overdue') &&
      e(
        'div.callout.bad',
        t(
          'A schedule’s next time passed over a minute ago. Start the application that declares it, or find schedule.failed in its log.',
          'O próximo horário de um agendamento passou há mais de um minuto. Inicie a aplicação que o declara ou procure schedule.failed no log dela.',
        ),
      ),
    card(
      t('Recurring messages', 'Mensagens recorrentes'),
      table(
        rows,
        [
          { title: t('Schedule', 'Agendamento'), value: (row) => row.name },
          {
            title: t('State', 'Estado'),
            show: ({ state, stuck_message_id: id }) => [
              state === 'failing' ? e('span.badge.bad', t('Failing', 'Com falha')) : badge(state),
              id && e('div', link(href('story', { source, id }), t('Stuck occurrence', 'Ocorrência travada'))),
            ],
          },
          { title: 'Cron', value: (row) => row.cron, show: (row) => code(row.cron) },
          { title: t('Time zone', 'Fuso horário'), value: (row) => row.time_zone },
          { title: t('Last success', 'Último sucesso'), show: (row) => exactly(row.succeeded_at) ?? '–' },
          { title: t('Last due', 'Último horário'), value: (row) => row.last_at, show: (row) => exactly(row.last_at) },
          { title: t('Next', 'Próxima'), value: (row) => row.next_at, show: (row) => exactly(row.next_at) },
          {
            title: t('Last message', 'Última mensagem'),
            value: (row) => row.last_message_id,
            show: (row) => row.last_message_id && shortId(row.last_message_id),
          },
        ],
        '',
        (row) => row.name,
      ),
    ),
  ];
}

export function delayedList() {
  const source = currentSource(),
    tenant = currentTenant();
  // Listing all tenants' messages writes an audit row, so it is not polled.
  /** @type {Resource<OutboxDelayed>} */
  const page = use(
    outbox(source, 'delayed'),
    { tenant, ...pick('key', 'message_type', 'aggregate_key', 'message_id', 'apos'), limite: PAGE_ROWS },
    tenant ? 5000 : ONCE,
  );
  const counts = page.data?.counts;
  return [
    heading(
      t('Delayed messages', 'Mensagens adiadas'),
      t(
        'Each enters its aggregate’s lanes when it is due, and blocks nothing before.',
        'Cada uma entra nas faixas do seu agregado quando vence, e nada bloqueia antes disso.',
      ),
      scope(),
    ),
    !!page.data?.schedules?.length && schedules(source, page.data.schedules),
    filters(
      ...tenantFilter(),
      { name: 'key', label: t('Key', 'Chave') },
      { name: 'message_type', label: t('Type', 'Tipo') },
      { name: 'aggregate_key', label: t('Aggregate key', 'Chave do agregado') },
      { name: 'message_id', label: t('Message id', 'Id da mensagem') },
    ),
    page.data && warnings(page.data),
    card(
      counts
        ? t(
            `In all: ${number(counts.waiting)} waiting, ${number(counts.overdue)} overdue`,
            `No total: ${number(counts.waiting)} à espera, ${number(counts.overdue)} atrasadas`,
          )
        : null,
      list(
        page,
        [
          { title: t('Due', 'Vencimento'), value: (row) => row.due_at, show: (row) => exactly(row.due_at) },
          stateColumn((row) => (row.state === 'waiting' ? 'delayed' : row.state)),
          { title: t('Type', 'Tipo'), value: (row) => row.message_type },
          { title: t('Aggregate', 'Agregado'), value: (row) => `${row.aggregate_type} / ${row.aggregate_key}` },
          { title: 'Tenant', value: (row) => row.tenant_id },
          { title: t('Key', 'Chave'), value: (row) => row.key },
          { title: t('Message', 'Mensagem'), value: (row) => row.message_id, show: (row) => shortId(row.message_id) },
          {
            title: '',
            kind: 'actions',
            show: (row) =>
              actionButton(
                t('Cancel', 'Cancelar'),
                'cancelDelayed',
                { source, id: row.message_id, type: row.message_type, tenant: row.tenant_id },
                'danger',
              ),
          },
        ],
        t('No delayed message is waiting.', 'Nenhuma mensagem adiada está à espera.'),
        (row) => row.message_id,
      ),
    ),
  ];
}
