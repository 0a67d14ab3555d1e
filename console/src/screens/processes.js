// Consumers of the log; destinations and workers of a source.
/** @import { Consumer, OutboxBreaker, OutboxDestination, OutboxHandler, OutboxLimits, OutboxRoute, OutboxTenantState, OutboxWorker } from '../records.js' */
/** @import { Page, Resource } from '../core/api.js' */
import { ONCE, V1, outbox, use } from '../core/api.js';
import { causeView } from '../core/cause.js';
import { actionButton } from '../core/dialog.js';
import { currentSource, currentTenant, href } from '../core/state.js';
import { badge, card, code, e, errorText, heading, link, list, loaded, note, table, timeColumn } from '../core/view.js';
import { count, duration, number, t } from '../core/words.js';
import { nextTry } from './health.js';
import { scope } from './messages.js';

/** @param {Consumer} row */
const consumerButtons = ({ colonia, grupo, tipo, feed, state, holder }) =>
  state !== 'subscription' && [
    state === 'paused' || state === 'pausing'
      ? actionButton(t('Resume', 'Retomar'), 'resumeConsumer', { colonia }, 'primary')
      : actionButton(t('Pause', 'Pausar'), 'pauseConsumer', { colonia }),
    actionButton(t('Move cursor', 'Mover cursor'), 'moveCursor', {
      colonia,
      tipo,
      feed: feed ?? 'log',
      ...(feed === 'kafka' && grupo ? { grupo } : {}),
    }),
    !holder &&
      actionButton(t('Retire', 'Aposentar'), 'retireConsumer', { colonia, grupo: grupo ?? '', tipo }, 'danger'),
  ];

/** What is wrong with a Kafka partition. @param {Consumer} row */
const partitionNotes = ({ lost_records: lost, expiring_records: expiring, waiting_records: waiting, ...row }) => [
  row.state === 'blocked' && note(code(row.problem)),
  Boolean(lost) && note(`${number(lost)} ${t('lost', 'perdidos')}`),
  Boolean(expiring) && note(`${number(expiring)} ${t('will soon be deleted', 'logo serão apagados')}`),
  Boolean(waiting) && note([`${number(waiting)} ${t('waiting', 'em espera')} `, code(row.waiting_for)]),
  row.check_code && note([t('Kafka did not answer: ', 'O Kafka não respondeu: '), code(row.check_code)]),
];

/** How a consumer with several handlers at once uses them. @param {Consumer} row */
const concurrencyNotes = (row) =>
  (row.concurrency ?? 1) > 1 && [
    note(
      t(
        `${number(row.in_flight)} of ${number(row.concurrency)} handlers busy; window ${number(row.window_used)} of ${number(row.window)}`,
        `${number(row.in_flight)} de ${number(row.concurrency)} handlers ocupados; janela ${number(row.window_used)} de ${number(row.window)}`,
      ),
    ),
    Boolean(row.oldest_unfinished_seconds) &&
      note(
        t(
          `#${row.oldest_unfinished} is unfinished for ${duration(row.oldest_unfinished_seconds)}`,
          `#${row.oldest_unfinished} está inacabado há ${duration(row.oldest_unfinished_seconds)}`,
        ),
      ),
    Boolean(row.finished_ahead) &&
      note(`${t('finished beyond the cursor', 'concluídos além do cursor')}: ${number(row.finished_ahead)}`),
  ];

export function consumers() {
  /** @type {Resource<Page<Consumer>>} */
  const page = use(`${V1}/consumers`, {}, 3000);
  return [
    heading(
      t('Consumers', 'Consumidores'),
      t('How far each colony has read the log.', 'Até onde cada colônia leu o log.'),
    ),
    card(
      null,
      list(
        page,
        [
          {
            title: t('Colony', 'Colônia'),
            value: (row) => row.colonia,
            show: (row) => [e('strong', row.colonia), row.grupo !== row.tipo && note(row.grupo)],
          },
          {
            title: t('Type', 'Tipo'),
            value: (row) => row.tipo,
            show: (row) => (row.feed === 'kafka' ? code(row.tipo) : link(href('types', { tipo: row.tipo }), row.tipo)),
          },
          {
            title: t('State', 'Estado'),
            value: (row) => row.state,
            show: (row) => [
              badge(row.state === 'held' && row.holder ? 'restoring' : row.state),
              note(row.paused_by && `${row.paused_by}: ${row.pause_reason}`),
              note(row.running_sequence && `#${row.running_sequence}: ${duration(row.running_seconds)}`),
              note(
                row.retry_sequence &&
                  t(
                    `#${row.retry_sequence} is retried in place for ${duration(row.retry_seconds)}; failures: ${row.retry_failures}`,
                    `#${row.retry_sequence} é repetido no lugar há ${duration(row.retry_seconds)}; falhas: ${row.retry_failures}`,
                  ),
              ),
              note(causeView(row)),
              note(errorText(row.retry_error)),
              concurrencyNotes(row),
              partitionNotes(row),
            ],
          },
          { title: 'Cursor', kind: 'number', value: (row) => row.last_sequence, show: (row) => row.last_sequence },
          {
            title: t('Lag', 'Atraso'),
            kind: 'number',
            value: (row) => row.lag_events,
            show: (row) => [number(row.lag_events), Boolean(row.lag_events) && note(duration(row.lag_seconds))],
          },
          { title: t('Holder', 'Processo'), value: (row) => row.holder, show: (row) => code(row.holder) ?? '–' },
          timeColumn(t('Updated', 'Atualizado'), (row) => row.updated_at),
          { title: '', kind: 'actions', show: consumerButtons },
        ],
        t('No consumer has started yet.', 'Nenhum consumidor foi iniciado ainda.'),
        (row) => `${row.colonia} ${row.grupo} ${row.tipo}`,
      ),
    ),
  ];
}

/** @param {string} source @param {OutboxWorker[]} [workers] */
function destinations(source, workers) {
  /** @type {Resource<Page<OutboxDestination>>} */
  const page = use(outbox(source, 'destinations'));
  /** @type {Resource<Page<OutboxBreaker> & { tenants: OutboxTenantState[], last_answered?: { destination: string, message_id: string }[] }>} */
  const breakers = use(outbox(source, 'breakers'));
  /** @type {Resource<Page<OutboxRoute>>} */
  const routes = use(outbox(source, 'routes'), {}, ONCE);
  /** @param {string} name */
  const openBreaker = (name) =>
    breakers.data?.linhas.find((one) => one.destination === name && one.state === 'open' && !one.only_tenant);
  /** @param {string} name */
  const failingTenants = (name) =>
    breakers.data?.tenants.filter((one) => one.destination === name && one.breaker !== 'failing' && !one.paused_at)
      .length ?? 0;
  return loaded(page, ({ linhas }) =>
    table(
      linhas,
      [
        {
          title: t('Destination', 'Destino'),
          show: ({ destination }) => link(href('lanes', { source, destination }), destination),
        },
        {
          title: t('State', 'Estado'),
          show: (row) => {
            const isUnserved = workers?.every(
              (one) => one.status !== 'running' || !one.destinations.split(', ').includes(row.destination),
            );
            if (isUnserved && !row.paused)
              return badge(
                routes.data?.linhas.every((one) => one.destination !== row.destination) ? 'no_handler' : 'no_worker',
              );
            const breaker = openBreaker(row.destination);
            const id = breakers.data?.last_answered?.find((one) => one.destination === row.destination)?.message_id;
            return [
              row.paused && [badge('paused'), note(`${row.paused_by}: ${row.pause_reason}`)],
              breaker && [
                badge('open'),
                note([code(breaker.error_code), ' ', errorText(breaker.error_text), nextTry(breaker.probe_at)]),
              ],
              breaker &&
                id &&
                link(
                  href('message', { source, id }),
                  t('Message with the last answer', 'Mensagem com a última resposta'),
                ),
              !row.paused && !breaker && breakers.data && badge('ativo'),
              !breaker &&
                failingTenants(row.destination) > 0 &&
                note(
                  link(
                    href('tenants', { source }),
                    count(
                      failingTenants(row.destination),
                      'tenant is failing|tenants are failing',
                      'tenant com falha|tenants com falha',
                    ),
                  ),
                ),
            ];
          },
        },
        {
          title: t('Routes', 'Rotas'),
          show: (row) =>
            routes.data?.linhas
              .filter((route) => route.destination === row.destination)
              .map((route) => e('div', code(route.type_pattern))),
        },
        {
          title: '',
          kind: 'actions',
          show: ({ destination, paused }) => [
            (openBreaker(destination) || failingTenants(destination) > 0) &&
              actionButton(t('Probe now', 'Testar agora'), 'probe', { source, destination }),
            paused
              ? actionButton(t('Resume', 'Retomar'), 'resumeDestination', { source, destination }, 'primary')
              : actionButton(t('Pause', 'Pausar'), 'pauseDestination', { source, destination }),
            actionButton(t('Send again', 'Enviar de novo'), 'resendSince', {
              source,
              destination,
              tenant: currentTenant() ?? '',
            }),
          ],
        },
      ],
      t('No destination yet.', 'Nenhum destino ainda.'),
      (row) => row.destination,
    ),
  );
}

/** @param {OutboxHandler[]} rows */
const handlerTable = (rows) =>
  table(
    rows,
    [
      { title: 'Handler', show: (row) => [e('strong', row.name), note(row.place)] },
      { title: t('Type', 'Tipo'), show: (row) => code(row.type_pattern) },
      {
        title: t('New messages', 'Novas mensagens'),
        show: ({ name, destination, retired }) => {
          if (retired) return t('None: it is retired', 'Nenhuma: está aposentado');
          return destination === name
            ? t('Under its own name', 'No próprio nome')
            : t(`Under the name ${destination}`, `No nome ${destination}`);
        },
      },
      {
        title: t('Declared by', 'Declarado por'),
        show: (row) => row.workers.split(', ').map((worker) => e('div', code(worker))),
      },
    ],
    t('No running worker declares a handler.', 'Nenhum worker em execução declara um handler.'),
    (row) => JSON.stringify([row.name, row.type_pattern, row.place, row.retired, row.destination]),
  );

/** Exactly as it was set. @param {number} ms */
function period(ms) {
  if (ms % 3_600_000 === 0) return `${number(ms / 3_600_000)} h`;
  if (ms % 60_000 === 0) return `${number(ms / 60_000)} min`;
  return ms % 1000 === 0 ? `${number(ms / 1000)} s` : `${number(ms)} ms`;
}

/** @param {OutboxLimits} row */
const retriesOf = ({ max_attempts, retry_for_ms, initial_backoff_ms: first, max_backoff_ms: most }) => [
  max_attempts > 0 && t(`${number(max_attempts)} attempts`, `${number(max_attempts)} tentativas`),
  retry_for_ms > 0 && t(`For ${period(retry_for_ms)}`, `Por ${period(retry_for_ms)}`),
  first > 0 && note(t(`Backoff from ${period(first)}`, `Espera a partir de ${period(first)}`)),
  most > 0 && note(t(`Backoff up to ${period(most)}`, `Espera de até ${period(most)}`)),
];

/** @param {OutboxLimits} row */
const rateOf = ({ rate_max, rate_period_ms, rate_per_tenant, waiting_for_rate }) =>
  rate_max > 0 && [
    `${number(rate_max)} ${t('in', 'em')} ${period(rate_period_ms)}`,
    rate_per_tenant && t(' for each tenant', ' por tenant'),
    waiting_for_rate && note(t('waiting for its rate limit', 'aguardando seu limite de taxa')),
  ];

/** @param {OutboxLimits[]} rows */
const limitTable = (rows) =>
  table(
    rows,
    [
      { title: t('Destination', 'Destino'), show: (row) => e('strong', row.destination) },
      { title: t('Time limit', 'Limite de tempo'), show: (row) => row.timeout_ms > 0 && period(row.timeout_ms) },
      { title: t('Retries', 'Novas tentativas'), show: retriesOf },
      { title: t('Concurrency', 'Concorrência'), show: (row) => row.concurrency > 0 && number(row.concurrency) },
      { title: t('Rate', 'Taxa'), show: rateOf },
      { title: 'Workers', show: (row) => row.workers.split(', ').map((worker) => e('div', code(worker))) },
    ],
    '',
    (row) => JSON.stringify([row.destination, row.workers]),
  );

export function workers() {
  const source = currentSource();
  /** @type {Resource<Page<OutboxWorker> & { handlers: OutboxHandler[], limits: OutboxLimits[] }>} */
  const page = use(outbox(source, 'workers'));
  return [
    heading(
      'Workers',
      t('Where messages go, and who sends them.', 'Para onde vão as mensagens e quem as envia.'),
      scope(),
    ),
    card(t('Destinations', 'Destinos'), destinations(source, page.data?.linhas)),
    card(
      'Workers',
      list(
        page,
        [
          { title: 'Worker', value: (row) => row.worker, show: (row) => code(row.worker) },
          {
            title: t('State', 'Estado'),
            value: (row) => row.status,
            show: (row) => [badge(row.status), note(row.drain_user && `${row.drain_user}: ${row.drain_reason}`)],
          },
          { title: t('Destinations', 'Destinos'), value: (row) => row.destinations },
          { title: 'Threads', kind: 'number', value: (row) => row.threads },
          { title: 'Leases', kind: 'number', value: (row) => row.leases },
          timeColumn('Heartbeat', (row) => row.seen_at),
          timeColumn(t('Started', 'Início'), (row) => row.started_at),
          {
            title: '',
            kind: 'actions',
            show: ({ worker, status }) =>
              status === 'running' && actionButton(t('Drain', 'Encerrar'), 'drain', { source, worker }, 'danger'),
          },
        ],
        t('No worker is running, so nothing is delivered.', 'Nenhum worker em execução; nada está sendo entregue.'),
        (row) => row.worker,
      ),
    ),
    page.data && card('Handlers', handlerTable(page.data.handlers)),
    page.data && page.data.limits.length > 0 && card(t('Limits', 'Limites'), limitTable(page.data.limits)),
  ];
}
