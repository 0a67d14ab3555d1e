// The instances of the service with their parts, this instance's API, and the log's storage.
/** @import { Finding, Instance, LogGauges } from '../records.js' */
import { outage } from '../core/api.js';
import { actionButton } from '../core/dialog.js';
import { state } from '../core/state.js';
import { badge, card, code, e, empty, facts, heading, loaded, note, table, timeColumn, when } from '../core/view.js';
import { number, t } from '../core/words.js';
import { causeOf, useOverview } from './health.js';
import { storageCard } from './storage.js';

/** @param {Instance} one */
const instanceName = (one) => `${one.host} (${one.pid})`;

/** The server withholds a database's text that may quote a value.
 * @param {string | null} errorCode @param {string | null} text */
const errorView = (errorCode, text) =>
  errorCode &&
  causeOf(
    errorCode,
    text ??
      `${outage(errorCode) || ''} ${t('`trilha status` shows the whole error.', '`trilha status` mostra o erro inteiro.')}`,
  );

/** @param {Instance} one */
function reloadNotice({ reload, file_changed: changed }) {
  if (reload?.refused)
    return e(
      'div.callout.bad',
      t(
        'The last reload was refused, so the earlier configuration runs.',
        'A última recarga foi recusada, e a configuração anterior segue em uso.',
      ),
      errorView(reload.code, reload.cause),
    );
  return (
    changed &&
    e('div.callout.warn', t('The file has changed since it was read.', 'O arquivo mudou desde que foi lido.'))
  );
}

/** @param {Instance} one @param {Finding[]} findings */
function instanceCard(one, findings) {
  const { instance } = one,
    running = one.status === 'running';
  /** A part may end because its work is done, so the findings say which to start. @param {string} part */
  const needsStart = (part) =>
    findings.some(
      (finding) =>
        finding.instance === instance &&
        finding.part === part &&
        finding.actions.some(({ name }) => name === 'start_part'),
    );
  return card(
    [instanceName(one), ' ', badge(one.status)],
    [
      reloadNotice(one),
      facts(
        [t('Version', 'Versão'), one.version],
        [t('Started', 'Início'), when(one.started_at)],
        ['Heartbeat', when(one.seen_at)],
        [t('Last reload', 'Última recarga'), one.reload && when(one.reload.at)],
      ),
      table(
        one.parts,
        [
          { title: t('Part', 'Parte'), show: (part) => code(part.name) },
          { title: t('State', 'Estado'), kind: 'tight', show: (part) => badge(part.state) },
          timeColumn(t('Since', 'Desde'), (part) => part.since),
          {
            title: t('Last error', 'Último erro'),
            kind: 'text',
            show: (part) => [
              part.retried && part.state === 'running'
                ? [errorView(part.retried.code, part.retried.cause), note(when(part.retried.at))]
                : errorView(part.last_error, part.cause) || '–',
              part.failures > 0 && note(`${t('Failures', 'Falhas')}: ${number(part.failures)}`),
            ],
          },
          {
            title: '',
            kind: 'actions',
            show: (part) =>
              needsStart(part.name) &&
              actionButton(t('Start', 'Iniciar'), 'startPart', { instance, part: part.name }, 'primary'),
          },
        ],
        t('This instance runs no parts.', 'Esta instância não executa nenhuma parte.'),
        (part) => part.name,
      ),
    ],
    running && actionButton(t('Reload', 'Recarregar'), 'reloadInstance', { instance }),
  );
}

/** @param {LogGauges} log */
const apiCard = (log) =>
  card(
    t('The API that answered', 'A API que respondeu'),
    facts(
      [
        t('Database', 'Banco de dados'),
        log.up
          ? e('span.badge.good', t('Reachable', 'Acessível'))
          : e('span.badge.bad', log.error ?? t('Unavailable', 'Indisponível')),
      ],
      [t('Audit trail', 'Auditoria'), log.audit_error && e('span.badge.bad', log.audit_error)],
      [t('Started', 'Início'), when(log.started)],
      [t('Requests', 'Requisições'), number(log.requests)],
      [t('Server errors', 'Erros do servidor'), number(log.server_errors)],
      [t('Version', 'Versão'), state.me.version],
    ),
  );

export const service = () => [
  heading(
    t('Service', 'Serviço'),
    t('What each instance runs, and what the log stores.', 'O que cada instância executa e o que o log armazena.'),
  ),
  loaded(useOverview(), ({ instances, findings, log }) => [
    instances.map((one) => instanceCard(one, findings)),
    instances.length === 0 &&
      card(null, empty(t('No instance of the service is known.', 'Nenhuma instância do serviço é conhecida.'))),
    log && apiCard(log),
  ]),
  storageCard(),
];
