// The server's health picture, and how a finding is drawn. The console judges nothing itself.
/** @import { Finding, Overview } from '../records.js' */
/** @import { Resource } from '../core/api.js' */
import { V1, use } from '../core/api.js';
import { causeValues } from '../core/cause.js';
import { actionButton } from '../core/dialog.js';
import { has, href, state } from '../core/state.js';
import { badge, code, e, errorText, h, link, note, prose } from '../core/view.js';
import { selectionOf } from '../core/waits.js';
import { age, now, relative, t } from '../core/words.js';

const ABOUT_WORKERS = new Set([
  'no_worker',
  'destination_paused',
  'no_route',
  'move_waiting',
  'route_surplus',
  'handler_absent',
]);
/** The commands that the finding's link or an operator's button stands for. */
const DONE_ON_A_SCREEN =
  /trilha (retry|dlq|inbox conflicts|consumers list|outbox (lanes|show|routes|retry|probe|resume))\b/;
const TONES = { problem: 'bad', warning: 'warn', skipped: 'unknown', ok: 'good' };

/** The service answers from memory, but an application asks its databases each time.
 * @param {string} [points] how many samples the plots need @returns {Resource<Overview>} */
export const useOverview = (points = '1') =>
  use(`${V1}/overview`, { points }, has('service') ? 3000 : 15_000, state.language);

/** The lanes of a finding about one group of them. Without an id, its class is only that of an example.
 * @param {Finding} finding */
const lanesOf = (finding) =>
  selectionOf({
    ...finding,
    wait_reason: finding.kind ?? '',
    destination: finding.destination ?? '',
    cause: finding.cause_id,
    error_class: finding.cause_id && finding.error_class,
  });

/** The screen that has the details. @param {Finding} finding */
function details(finding) {
  const { kind, source, destination, tenant, colonia, instance } = finding;
  if (source && ABOUT_WORKERS.has(kind ?? '')) return href('workers', { source });
  if (
    source &&
    destination &&
    finding.check === 'lanes' &&
    kind &&
    kind !== 'backlog_late' &&
    kind !== 'handler_crashed'
  )
    return href('lanes', { source, ...lanesOf(finding), error_class: null, error_location: null });
  if (source && destination) return href('lanes', { source, tenant, destination });
  if (source && kind === 'inbox_conflict') return href('inbox', { source });
  if (kind?.startsWith('dead_letters')) return href('dead-letters', { colonia });
  if (instance && has('service')) return href('service');
  return colonia ? href('consumers') : undefined;
}

/** @param {Finding} finding */
function subjectOf({ subject, source, destination, tenant, colonia, part }) {
  if (source && destination) return `${source} → ${destination}${tenant ? ` (${tenant})` : ''}`;
  return part ?? colonia ?? source ?? (subject === 'log' ? t('Event log', 'Log de eventos') : subject);
}

/** The button of a remedy that the server offers. @param {Finding} finding @param {string} name */
function remedy(finding, name) {
  const { source, destination, tenant, colonia, instance, part, code: cause } = finding;
  const to = { source: source ?? '', destination: destination ?? '' },
    // Without an id, the class is only the most frequent one.
    thrown = causeValues(finding.cause_id ? { ...finding, cause: finding.cause_id } : {}),
    lanes = { ...to, ...lanesOf(finding) },
    colony = { colonia: colonia ?? '' },
    letters = { ...colony, status: finding.kind === 'dead_letters' ? 'pendente' : 'failed_permanent' },
    where = { instance: instance ?? '', part: part ?? '' };
  switch (name) {
    // Without a code the dialogs would select the lanes of every cause.
    case 'retry_lanes':
      return cause && actionButton(t('Retry all', 'Repetir todas'), 'retryGroup', lanes);
    case 'discard_lanes':
      return cause && actionButton(t('Discard all', 'Descartar todas'), 'discardGroup', lanes, 'danger');
    case 'probe':
      return actionButton(t('Probe now', 'Testar agora'), 'probe', to);
    case 'resume_destination':
      return actionButton(t('Resume', 'Retomar'), 'resumeDestination', to);
    case 'pause_tenant':
      return actionButton(t('Pause tenant', 'Pausar tenant'), 'pauseTenant', { ...to, tenant: tenant ?? '' });
    case 'resume_tenant':
      return actionButton(t('Resume', 'Retomar'), 'resumeTenant', { ...to, tenant: tenant ?? '' });
    case 'resume_consumer':
      return actionButton(t('Resume', 'Retomar'), 'resumeConsumer', colony);
    case 'retry_dead_letters':
      return actionButton(t('Retry all', 'Repetir todas'), 'retryDeadLetters', letters);
    case 'dismiss_dead_letters':
      return actionButton(
        t('Dismiss all', 'Dispensar todas'),
        'dismissDeadLetters',
        { ...letters, ...thrown, error: finding.error_class ? '' : (finding.cause ?? '') },
        'danger',
      );
    case 'retire_consumer':
      return actionButton(t('Retire', 'Aposentar'), 'retireConsumer', colony, 'danger');
    case 'start_part':
      return has('service') && actionButton(t('Start', 'Iniciar'), 'startPart', where);
    case 'reload_instance':
      return has('service') && actionButton(t('Reload', 'Recarregar'), 'reloadInstance', where);
    default:
      return null;
  }
}

/** An error as the other side gave it. @param {string | null | undefined} errorCode @param {string | null | undefined} text */
export const causeOf = (errorCode, text) => text && e('div.cause', code(errorCode), ' ', errorText(text));

/** The error of the message that the finding names, with its retry. @param {Finding} finding */
const errorButton = ({ source, destination, message_id: id }) =>
  source &&
  destination &&
  id &&
  actionButton(t('Show error', 'Ver erro'), 'errorAndRetry', { source, id, destination });

/** For a repair that the console cannot make. @param {string} fix */
const command = (fix) => [
  note(code(fix)),
  fix.includes('TRILHA_STORE') &&
    note(
      t(
        'First set TRILHA_STORE to the database’s connection string.',
        'Defina antes TRILHA_STORE como a string de conexão do banco.',
      ),
    ),
];

/** The text names the exception, so a notice that its message is hidden adds nothing. @param {Finding} finding */
const onlySaysHidden = ({ error_class, cause }) => error_class && cause?.startsWith('the error text is hidden');

/** @param {Finding} finding */
export function findingRow(finding) {
  const target = details(finding),
    subject = subjectOf(finding),
    rest = finding.text.slice(finding.headline.length + '. '.length),
    buttons = [errorButton(finding), ...finding.actions.map(({ name }) => remedy(finding, name))].filter(Boolean),
    toMessages =
      target?.startsWith(href('lanes')) && h('a.button', { href: target }, t('Show messages', 'Ver mensagens'));
  return e(
    `li.issue.${TONES[finding.level]}`,
    e(
      'div',
      e('div', badge(finding.level), ' ', e('strong', prose(finding.headline))),
      e(
        'div.note',
        target ? link(target, subject) : subject,
        finding.since && t(' · for ', ' · há ') + age(finding.since),
        finding.message_id && [
          ' · ',
          link(href('story', { source: finding.source, id: finding.message_id }), t('Story', 'História')),
        ],
      ),
      !onlySaysHidden(finding) && causeOf(finding.code, finding.cause),
      rest && e('div', prose(rest)),
      buttons.length === 0 && finding.fix && !DONE_ON_A_SCREEN.test(finding.fix) && command(finding.fix),
    ),
    (toMessages || buttons.length > 0) && e('div.tools', toMessages, buttons),
  );
}

/** @param {string | null | undefined} time */
export const nextTry = (time) =>
  time &&
  e(
    'div',
    t('Next try: ', 'Próxima tentativa: '),
    Date.parse(time) > now() + 1000 ? relative(time) : t('now', 'agora'),
  );
