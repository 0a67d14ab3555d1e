// The first screen: the server's health picture, and plots of what the installation uses.
/** @import { LogGauges, OutboxGauges, Overview, SourceHealth } from '../records.js' */
/** @import { Resource } from '../core/api.js' */
import { outbox, use } from '../core/api.js';
import { labels, plot, rate, series } from '../core/plot.js';
import { has, here, href, query, state } from '../core/state.js';
import { card, e, failure, h, heading, link, loaded, table } from '../core/view.js';
import { count, duration, events, number, stateName, t } from '../core/words.js';
import { findingRow, useOverview } from './health.js';

const FINDINGS_SHOWN = 8,
  /** With more sources than this, only those with a finding have their destinations listed. */
  SOURCES_LISTED = 6;
const RANGES = [
  ['60', '5 min'],
  ['180', '15 min'],
  ['720', '1 h'],
];
const TONES = { fine: 'good', broken: 'bad', unknown: 'unknown' };
const points = () => RANGES.find(([value]) => value === query().points)?.[0] ?? '180';

/** @param {number} n */
const problems = (n) => count(n, 'problem|problems', 'problema|problemas');
/** @param {number} n */
const warnings = (n) => count(n, 'warning|warnings', 'aviso|avisos');
const cannotTell = () => t('Cannot tell whether anything is stuck', 'Não é possível saber se há algo travado');

/** A warning that names a destination or a consumer may mean that work waits, so the headline must not deny that.
 * @param {Overview} picture */
const leadsWithWarnings = (picture) =>
  picture.state === 'fine' &&
  picture.findings.some(({ level, destination, colonia }) => level === 'warning' && (destination ?? colonia));
/** @param {Overview} picture */
const tone = (picture) => (leadsWithWarnings(picture) ? 'warn' : TONES[picture.state]);

/** An unused database passes every check, and is probably not the one that the reader means. @param {Overview} picture */
const isUnused = ({ sources, log }) =>
  sources.length === 0 && log && !hasConsumers(log) && series(log, 'last_sequence').at(-1) === 0;

/** @param {Overview} picture */
function title(picture) {
  if (picture.state === 'broken') return problems(picture.problems);
  if (picture.findings.some(({ kind }) => kind === 'no_tenant'))
    return t('Your login names no tenant', 'Seu login não indica nenhum tenant');
  if (leadsWithWarnings(picture)) return warnings(picture.warnings);
  if (picture.state === 'fine' && isUnused(picture))
    return t('Nothing to check: no outbox and no events', 'Nada a verificar: não há outbox nem eventos');
  return picture.state === 'fine' ? t('Nothing is stuck', 'Nada travado') : cannotTell();
}

/** @param {Overview} picture */
const tally = (picture) =>
  [
    picture.unknown > 0 &&
      count(
        picture.unknown,
        'check could not run|checks could not run',
        'verificação não pôde ser feita|verificações não puderam ser feitas',
      ),
    picture.warnings > 0 && !leadsWithWarnings(picture) && warnings(picture.warnings),
    picture.passed > 0 &&
      count(picture.passed, 'check passed|checks passed', 'verificação sem problemas|verificações sem problemas'),
  ]
    .filter(Boolean)
    .join(' · ');

/** A picture that could not be refreshed says nothing about the present. @param {Resource<Overview>} resource */
function healthCard({ data, error }) {
  const current = error ? undefined : data,
    all = data?.findings ?? [],
    shown = query().all ? all : all.slice(0, FINDINGS_SHOWN);
  return e(
    `section.card.verdict.${current ? tone(current) : error ? 'unknown' : ''}`,
    h(
      'header',
      {},
      h(
        'h2',
        { 'aria-live': 'polite' },
        current ? title(current) : error ? cannotTell() : t('Checking…', 'Verificando…'),
      ),
      current && e('span.muted', tally(current)),
    ),
    error && !error.transient && error.status !== 401 && failure(error),
    shown.length > 0 && e(error ? 'ul.stale' : 'ul', shown.map(findingRow)),
    shown.length < all.length &&
      e('footer', link(here({ all: 1 }), t(`Show all ${all.length}`, `Mostrar todos os ${all.length}`))),
  );
}

/** @param {string} source */
function sourcePlots(source) {
  /** @type {Resource<OutboxGauges>} */
  const resource = use(outbox(source, 'gauges'), { points: points() });
  return loaded(resource, (gauges) => {
    /** @param {string} name */
    const perDestination = (name) => labels(gauges, 'backlog').map((destination) => series(gauges, name, destination));
    /** @param {string} name @param {(a: number, b: number) => number} combine */
    const overall = (name, combine) => {
      const all = perDestination(name);
      return all.length
        ? all.reduce((sum, values) =>
            sum.map((value, i) => (value === null ? values[i] : combine(value, values[i] ?? 0))),
          )
        : [];
    };
    return e(
      'div.plots',
      plot(
        t('Backlog', 'Acumuladas'),
        gauges.times,
        overall('backlog', (a, b) => a + b),
        { id: source, tone: 'info' },
      ),
      plot(t('Oldest message', 'Espera mais longa'), gauges.times, overall('head_age_us', Math.max), {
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
    );
  });
}

/** Opens and closes the source's plots. @param {SourceHealth} one @param {boolean} plotted */
function sourceTile(one, plotted) {
  const open = one.source === query().source,
    backlog = (one.destinations ?? []).reduce((sum, destination) => sum + destination.backlog, 0);
  const figure =
    one.state === 'broken'
      ? problems(one.problems)
      : one.state === 'unknown'
        ? stateName('skipped')
        : one.warnings > 0
          ? warnings(one.warnings)
          : backlog > 0 && number(backlog);
  return h(
    `a.tile.${one.state === 'fine' && one.warnings > 0 ? 'warn' : TONES[one.state]}`,
    {
      key: one.source,
      href:
        one.destinations && has('service')
          ? here({ source: open ? null : one.source })
          : href('lanes', { source: one.source }),
      title: one.source,
      'aria-current': plotted,
    },
    e('span', one.source),
    e('small', figure),
  );
}

/** @param {SourceHealth[]} sources */
function destinationTable(sources) {
  const rows = sources.flatMap(({ source, destinations = [] }) => destinations.map((one) => ({ source, ...one })));
  /** @param {'backlog' | 'leased' | 'waiting' | 'held' | 'dead'} name @param {string} label @param {string} [tone] */
  const column = (name, label, tone) => ({
    title: label,
    kind: 'number',
    show: (/** @type {typeof rows[number]} */ row) =>
      row[name] && tone ? e(`span.badge.${tone}`, number(row[name])) : number(row[name]),
  });
  return (
    rows.length > 0 &&
    table(
      rows,
      [
        {
          title: t('Destination', 'Destino'),
          show: ({ source, destination }) => link(href('lanes', { source, destination }), `${source} → ${destination}`),
        },
        column('backlog', t('Backlog', 'Acumuladas')),
        {
          title: t('Oldest message', 'Espera mais longa'),
          kind: 'number',
          show: (row) => duration(row.head_age_us ? row.head_age_us / 1e6 : null),
        },
        column('leased', t('Sending', 'Enviando')),
        column('waiting', stateName('Failed'), 'warn'),
        column('held', t('Held', 'Retidas'), 'warn'),
        column('dead', t('Dead', 'Mortas'), 'bad'),
      ],
      '',
    )
  );
}

/** @param {SourceHealth[]} sources */
function sourcesCard(sources) {
  const open = sources.find((one) => one.source === query().source && one.destinations);
  const few = sources.length <= SOURCES_LISTED ? sources.filter((one) => one.destinations?.length) : [];
  const plotted = has('service') && (open ?? few.find((one) => one.state === 'broken') ?? few.at(0));
  const listed = sources.filter((one) => sources.length <= SOURCES_LISTED || one.state !== 'fine' || one.warnings > 0);
  return card(
    t('Sources', 'Fontes'),
    [
      e(
        'div.tiles',
        sources.map((one) => sourceTile(one, one === plotted)),
      ),
      plotted && sourcePlots(plotted.source),
      destinationTable(open ? [open] : listed),
    ],
    has('service') &&
      state.me.all_tenants &&
      !open &&
      sources.length > 1 &&
      e('span.note', t('Choose a source for its plots.', 'Escolha uma fonte para ver os gráficos.')),
  );
}

/** @param {LogGauges} gauges */
const hasConsumers = (gauges) => labels(gauges, 'dead_letters').length > 0;

/** @param {LogGauges} gauges */
const logCard = (gauges) =>
  card(
    t('Event log', 'Log de eventos'),
    e(
      'div.plots',
      plot(t('Events per second', 'Eventos por segundo'), gauges.times, rate(gauges, 'last_sequence'), {
        tone: 'good',
      }),
      hasConsumers(gauges) &&
        plot(
          t('Consumers’ dead letters', 'Dead letters dos consumidores'),
          gauges.times,
          series(gauges, 'dead_letters'),
          { tone: 'bad' },
        ),
      labels(gauges, 'lag_events').map((colony) =>
        plot(t(`Lag of ${colony}`, `Atraso de ${colony}`), gauges.times, series(gauges, 'lag_events', colony), {
          tone: 'info',
          format: events,
        }),
      ),
    ),
    link(href('consumers'), t('Consumers', 'Consumidores')),
  );

export function overview() {
  const resource = useOverview(points());
  return [
    heading(
      t('Overview', 'Visão geral'),
      null,
      has('service') &&
        state.me.all_tenants &&
        e(
          'div.segments',
          RANGES.map(([value, label]) =>
            h('a', { href: here({ points: value }), 'aria-current': value === points() }, label),
          ),
        ),
    ),
    healthCard(resource),
    resource.data &&
      loaded({ ...resource, error: resource.error?.transient ? resource.error : undefined }, ({ sources, log }) => [
        sources.length > 0 && sourcesCard(sources),
        log &&
          (sources.length === 0 || hasConsumers(log) || series(log, 'last_sequence').some(Boolean)) &&
          logCard(log),
      ]),
  ];
}
