// The first screen: what is stuck and why, then the plots.
/** @import { BlockedGroup, Consumer, DeadLetterGroup, Finding, LogGauges, OutboxGauges, OutboxWorker, Page } from '../records.js' */
/** @import { Resource } from '../core/api.js' */
import { V1, outbox, use } from '../core/api.js';
import { labels, plot, rate, series } from '../core/plot.js';
import { here, href, query, state } from '../core/state.js';
import { badge, card, code, e, empty, facts, h, heading, link, loaded, note, table, when } from '../core/view.js';
import {
  STATES,
  age,
  count,
  deadLetters,
  duration,
  events,
  heldBecause,
  lanes,
  messages,
  number,
  stateName,
  t,
} from '../core/words.js';
import { groupHref } from './lanes.js';
import { storageCard } from './storage.js';

/** @typedef {{ tone: string, title: string, why?: string | null, code?: string | null, since?: string | null, href?: string }} Issue */
/** @typedef {{ issues: Issue[], resources: Resource<unknown>[] }} Check */

const ISSUES_SHOWN = 8,
  SLOW_HEAD_S = 300;
const RANGES = [
  ['60', '5 min'],
  ['180', '15 min'],
  ['720', '1 h'],
];
const points = () => RANGES.find(([value]) => value === query().points)?.[0] ?? '180';
/** @returns {Resource<LogGauges>} */
const logGauges = () => use(`${V1}/gauges`, { points: points() });
/** @param {string} source @returns {Resource<OutboxGauges>} */
const sourceGauges = (source) => use(outbox(source, 'gauges'), { points: points() });
/** @returns {Resource<{ findings: Finding[] }>} */
const findings = () => use(`${V1}/findings`, {}, 30_000, state.language);

/** @param {string} source @param {string} [tenant] @returns {Check} */
function blockedLanes(source, tenant) {
  /** @type {Resource<Page<BlockedGroup>>} */
  const groups = use(outbox(source, 'blocked'), { tenant });
  return {
    resources: [groups],
    issues: (groups.data?.linhas ?? []).map((group) => {
      const what = {
        dead: t('blocked', group.lanes === 1 ? 'bloqueada' : 'bloqueadas'),
        failing: t('retrying', 'em nova tentativa'),
        held: t('held', group.lanes === 1 ? 'retida' : 'retidas'),
      }[group.state];
      return {
        tone: group.state === 'dead' ? 'bad' : 'warn',
        title: `${lanes(group.lanes)} ${what}: ${source} → ${group.destination}${tenant ? ` (${tenant})` : ''}`,
        why: group.state === 'held' ? heldBecause(group.code) : group.error_text,
        code: group.code,
        since: group.since,
        href: groupHref(source, group, tenant),
      };
    }),
  };
}

/** Messages that wait although nothing failed. @param {string} source @returns {Check} */
function idleDestinations(source) {
  const gauges = sourceGauges(source),
    data = gauges.data;
  /** @type {Resource<Page<OutboxWorker>>} */
  const workers = use(outbox(source, 'workers'));
  /** @type {Issue[]} */
  const issues = [];
  if (data?.error)
    issues.push({
      tone: 'bad',
      title: t(`The database of ${source} is unavailable`, `O banco de dados de ${source} está indisponível`),
      code: data.error,
    });
  for (const destination of data && workers.data ? labels(data, 'backlog') : []) {
    const last = (/** @type {string} */ name) => (data && series(data, name, destination).at(-1)) ?? 0;
    const served = workers.data?.linhas.some(
      (worker) =>
        worker.status === 'running' &&
        worker.destinations.split(/, */).some((name) => name === destination || name === '*'),
    );
    const title = `${messages(last('backlog'))} ${t('waiting', 'à espera')}: ${source} → ${destination}`;
    if (last('ready') + last('expired') === 0) continue;
    if (!served)
      issues.push({
        tone: 'bad',
        title,
        why: t('No worker is running for this destination.', 'Nenhum worker em execução atende este destino.'),
        href: href('workers', { source }),
      });
    else if (last('head_age_us') > SLOW_HEAD_S * 1e6 && last('dead') + last('held') + last('waiting') === 0)
      issues.push({
        tone: 'warn',
        title,
        why: t('The workers are not keeping up.', 'Os workers não estão dando conta.'),
        href: href('lanes', { source, destination }),
      });
  }
  return { resources: [gauges, workers], issues };
}

/** @returns {Check} */
function logIssues() {
  const gauges = logGauges();
  /** @type {Resource<Page<DeadLetterGroup>>} */
  const groups = use(`${V1}/dead-letters/groups`);
  /** @type {Resource<Page<Consumer>>} */
  const consumers = use(`${V1}/consumers`);
  /** @type {Issue[]} */
  const issues = gauges.data?.error
    ? [
        {
          tone: 'bad',
          title: t(
            'The database of the event log is unavailable',
            'O banco de dados do log de eventos está indisponível',
          ),
          code: gauges.data.error,
        },
      ]
    : [];
  for (const group of groups.data?.linhas ?? [])
    issues.push({
      tone: 'bad',
      title: `${deadLetters(group.count)}: ${group.colonia}`,
      why: group.error,
      since: group.first_at,
      href: href('dead-letters', { colonia: group.colonia, error: group.error }),
    });
  for (const one of consumers.data?.linhas ?? []) {
    const tone = STATES.get(one.state)?.[2];
    if (tone === 'bad' || (tone === 'warn' && (one.lag_events || one.paused_at || one.state === 'held')))
      issues.push({
        tone,
        title: `${stateName(one.state === 'held' ? 'restoring' : one.state)}: ${one.colonia} (${one.tipo})`,
        since: one.paused_at,
        href: href('consumers'),
        why: one.pause_reason ?? `${events(one.lag_events ?? 0)} ${t('waiting', 'à espera')}`,
      });
  }
  return { resources: [gauges, groups, consumers], issues };
}

/** @param {Issue} issue */
const issueRow = (issue) =>
  e(
    'li',
    h(
      `${issue.href ? 'a' : 'div'}.issue.${issue.tone}`,
      { href: issue.href },
      e('div', e('strong', issue.title), e('div.clamp.muted', code(issue.code), ' ', issue.why)),
      issue.since && e('span.muted', t('for ', 'há ') + age(issue.since)),
    ),
  );

function verdict() {
  const { all_tenants: all, sources, tenants } = state.me;
  const checks = all
    ? [...sources.flatMap((source) => [blockedLanes(source), idleDestinations(source)]), logIssues()]
    : sources.flatMap((source) => tenants.map((tenant) => blockedLanes(source, tenant)));
  const issues = checks.flatMap((check) => check.issues).sort((a, b) => a.tone.localeCompare(b.tone)),
    resources = checks.flatMap((check) => check.resources);
  const problems = all && findings().data?.findings.some((finding) => finding.level === 'problem');
  const [tone, title] =
    issues.length > 0
      ? [
          issues[0].tone,
          count(
            issues.length,
            'thing needs attention|things need attention',
            'item precisa de atenção|itens precisam de atenção',
          ),
        ]
      : resources.some((one) => one.error)
        ? ['warn', t('Cannot tell whether anything is stuck', 'Não é possível saber se há algo travado')]
        : resources.some((one) => !one.data)
          ? ['', t('Checking…', 'Verificando…')]
          : problems
            ? [
                'warn',
                t(
                  'Nothing is stuck, but a check below found a problem',
                  'Nada travado, mas uma verificação abaixo achou um problema',
                ),
              ]
            : ['good', t('Nothing is stuck', 'Nada travado')];
  const shown = query().all ? issues : issues.slice(0, ISSUES_SHOWN);
  return e(
    `section.card.verdict.${tone}`,
    h('h2', { role: 'status' }, title),
    e(resources.some((one) => one.error) ? 'ul.stale' : 'ul', shown.map(issueRow)),
    shown.length < issues.length && e('footer', link(here({ all: 1 }), t('Show all', 'Mostrar todos'))),
  );
}

/** @param {string} source */
function sourceCard(source) {
  return card(
    [t('Source ', 'Fonte '), source],
    loaded(sourceGauges(source), (gauges) => {
      /** @param {string} name @param {string} title @param {string} [tone] */
      const column = (name, title, tone = '') => ({
        title,
        kind: 'number',
        show: (/** @type {string} */ destination) => {
          const value = series(gauges, name, destination).at(-1);
          return value && tone ? e(`span.badge.${tone}`, number(value)) : number(value);
        },
      });
      /** @param {string} name */
      const perDestination = (name) =>
        labels(gauges, 'backlog').map((destination) => series(gauges, name, destination));
      /** @param {string} name @param {(a: number, b: number) => number} combine */
      const overall = (name, combine) => {
        const all = perDestination(name);
        return all.length
          ? all.reduce((sum, values) =>
              sum.map((value, i) => (value === null ? values[i] : combine(value, values[i] ?? 0))),
            )
          : [];
      };
      return [
        e(
          'div.plots',
          plot(
            t('Backlog', 'Acumuladas'),
            gauges.times,
            overall('backlog', (a, b) => a + b),
            { id: source, tone: 'info' },
          ),
          plot(t('Oldest head', 'Espera mais longa'), gauges.times, overall('head_age_us', Math.max), {
            id: source,
            tone: 'warn',
            format: (us) => duration(us / 1e6),
          }),
          plot(t('Sent per second', 'Envios por segundo'), gauges.times, rate(gauges, 'sent'), {
            id: source,
            tone: 'good',
          }),
          plot(t('Failed per second', 'Falhas por segundo'), gauges.times, rate(gauges, 'failed'), {
            id: source,
            tone: 'bad',
          }),
        ),
        table(
          labels(gauges, 'backlog'),
          [
            {
              title: t('Destination', 'Destino'),
              show: (destination) => link(href('lanes', { source, destination }), destination),
            },
            column('backlog', t('Backlog', 'Acumuladas')),
            {
              title: t('Oldest head', 'Espera mais longa'),
              kind: 'number',
              show: (destination) => duration((series(gauges, 'head_age_us', destination).at(-1) || NaN) / 1e6 || null),
            },
            column('leased', t('Sending', 'Enviando')),
            column('held', t('Held lanes', 'Filas retidas'), 'warn'),
            column('dead', t('Dead lanes', 'Filas mortas'), 'bad'),
          ],
          gauges.up ? t('No destination yet.', 'Nenhum destino ainda.') : t('No current sample.', 'Sem amostra atual.'),
        ),
      ];
    }),
    link(href('workers', { source }), 'Workers'),
  );
}

function logCard() {
  return card(
    t('Event log', 'Log de eventos'),
    loaded(logGauges(), (gauges) =>
      e(
        'div.plots',
        plot(t('Events per second', 'Eventos por segundo'), gauges.times, rate(gauges, 'last_sequence'), {
          tone: 'good',
        }),
        plot('Dead letters', gauges.times, series(gauges, 'dead_letters'), { tone: 'bad' }),
        labels(gauges, 'lag_events').map((colony) =>
          plot(t(`Lag of ${colony}`, `Atraso de ${colony}`), gauges.times, series(gauges, 'lag_events', colony), {
            tone: 'info',
            format: events,
          }),
        ),
      ),
    ),
    link(href('consumers'), t('Consumers', 'Consumidores')),
  );
}

function healthCard() {
  return card(
    t('API health', 'Saúde da API'),
    loaded(logGauges(), (gauges) =>
      facts(
        [
          t('Database', 'Banco de dados'),
          gauges.up
            ? e('span.badge.good', t('Reachable', 'Acessível'))
            : e('span.badge.bad', gauges.error ?? t('Unavailable', 'Indisponível')),
        ],
        [t('Audit trail', 'Auditoria'), gauges.audit_error && e('span.badge.bad', gauges.audit_error)],
        [t('Started', 'Início'), when(gauges.started)],
        [t('Requests', 'Requisições'), number(gauges.requests)],
        [t('Server errors', 'Erros do servidor'), number(gauges.server_errors)],
        [t('Version', 'Versão'), state.me.version],
      ),
    ),
  );
}

function findingsCard() {
  return card(
    t('Checks', 'Verificações'),
    loaded(findings(), (data) => {
      const open = data.findings.filter(({ level }) => level === 'problem' || level === 'warning'),
        passed = data.findings.filter(({ level }) => level === 'ok').length;
      if (open.length === 0)
        return empty(
          count(
            passed,
            'check passed. Blocked lanes are listed separately.|checks passed. Blocked lanes are listed separately.',
            'verificação sem problemas. Filas bloqueadas aparecem à parte.|verificações sem problemas. Filas bloqueadas aparecem à parte.',
          ),
        );
      return table(
        open,
        [
          { title: t('Level', 'Nível'), kind: 'tight', show: (finding) => badge(finding.level) },
          { title: t('Subject', 'Assunto'), show: (finding) => [finding.subject, note(finding.check)] },
          {
            title: t('Finding', 'Diagnóstico'),
            kind: 'wide',
            show: (finding) => [finding.text, note(code(finding.fix))],
          },
        ],
        '',
      );
    }),
    code('trilha doctor'),
  );
}

export function overview() {
  const all = state.me.all_tenants;
  return [
    heading(
      t('Overview', 'Visão geral'),
      null,
      all &&
        e(
          'div.segments',
          RANGES.map(([value, label]) =>
            h('a', { href: here({ points: value }), 'aria-current': value === points() }, label),
          ),
        ),
    ),
    verdict(),
    all && [state.me.sources.map(sourceCard), logCard(), storageCard(), findingsCard(), healthCard()],
  ];
}
