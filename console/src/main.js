// The frame around the screens: navigation, preferences and keyboard.
/** @import { ComponentChildren as Children } from './vendor/preact.js' */
/** @import { Me } from './records.js' */
/** @import { Resource } from './core/api.js' */
import { logActions } from './actions/log.js';
import { outboxActions } from './actions/outbox.js';
import { repairActions } from './actions/repairs.js';
import { serviceActions } from './actions/service.js';
import { ApiError, ONCE, V1, isLoading, refreshAll, refreshDue, tracking, transientError, use } from './core/api.js';
import { closeDialog, defineActions, dialogView, openDialog, restoreDraft, saveDraft } from './core/dialog.js';
import {
  checkLogin,
  isUnverified,
  logOut,
  loginEnded,
  loginFailure,
  loginFailureText,
  loginPrompt,
} from './core/login.js';
import { has, href, redraw, screenName, seesLog, state, stored } from './core/state.js';
import { button, card, code, e, empty, facts, failure, h, heading, loaded } from './core/view.js';
import { t } from './core/words.js';
import { deadLetter, deadLetters } from './screens/dead-letters.js';
import { delayedActions, delayedList } from './screens/delayed.js';
import { event, eventList } from './screens/events.js';
import { find } from './screens/find.js';
import { lane, laneList } from './screens/lanes.js';
import { message, messageSearch } from './screens/messages.js';
import { overview } from './screens/overview.js';
import { consumers, workers } from './screens/processes.js';
import { audit, inbox, tenants } from './screens/records.js';
import { service } from './screens/service.js';
import { story } from './screens/story.js';
import { types } from './screens/types.js';
import { render } from './vendor/preact.js';

/** A screen with a `label` is in the menu, and "g" then `key` opens it. Another is shown `under` one that is.
 * @typedef {{ name: string, draw: () => Children, label?: string, key?: string, group?: string,
 *   under?: string, allTenants?: boolean, source?: boolean, log?: boolean, service?: boolean }} Screen */

/** @returns {Screen[]} */
function screens() {
  const log = t('Event log', 'Log de eventos'),
    system = t('System', 'Sistema');
  return [
    { name: '', draw: overview, label: t('Overview', 'Visão geral'), key: 'o' },
    { name: 'lanes', draw: laneList, label: t('Lanes', 'Faixas'), key: 'l', group: 'Outbox', source: true },
    {
      name: 'messages',
      draw: messageSearch,
      label: t('Messages', 'Mensagens'),
      key: 'm',
      group: 'Outbox',
      source: true,
    },
    { name: 'delayed', draw: delayedList, label: t('Delayed', 'Adiadas'), key: 'y', group: 'Outbox', source: true },
    { name: 'workers', draw: workers, label: 'Workers', key: 'w', group: 'Outbox', source: true, allTenants: true },
    { name: 'tenants', draw: tenants, label: 'Tenants', key: 'n', group: 'Outbox', source: true },
    { name: 'inbox', draw: inbox, label: 'Inbox', key: 'i', group: 'Outbox', source: true },
    {
      name: 'events',
      draw: eventList,
      label: t('Events', 'Eventos'),
      key: 'e',
      group: log,
      log: true,
      allTenants: true,
    },
    {
      name: 'dead-letters',
      draw: deadLetters,
      label: 'Dead letters',
      key: 'd',
      group: log,
      log: true,
      allTenants: true,
    },
    {
      name: 'consumers',
      draw: consumers,
      label: t('Consumers', 'Consumidores'),
      key: 'c',
      group: log,
      log: true,
      allTenants: true,
    },
    { name: 'types', draw: types, label: t('Types', 'Tipos'), key: 't', group: log, log: true },
    {
      name: 'service',
      draw: service,
      label: t('Service', 'Serviço'),
      key: 's',
      group: system,
      log: true,
      service: true,
      allTenants: true,
    },
    { name: 'audit', draw: audit, label: t('Audit trail', 'Auditoria'), key: 'a', group: system, allTenants: true },
    { name: 'lane', draw: lane, under: 'lanes', source: true },
    { name: 'message', draw: message, under: 'messages', source: true },
    { name: 'event', draw: event, under: 'events', log: true, allTenants: true },
    { name: 'dead-letter', draw: deadLetter, under: 'dead-letters', log: true, allTenants: true },
    { name: 'find', draw: find },
    { name: 'story', draw: story },
  ];
}

/** @param {Screen} screen */
const exists = (screen) => (!screen.log || has('log')) && (!screen.service || has('service'));
/** @param {Screen} screen */
const allowed = (screen) =>
  exists(screen) && (!screen.allTenants || state.me.all_tenants) && (!screen.source || state.me.sources.length > 0);
const menu = () => screens().filter((screen) => screen.label && allowed(screen));

/** @param {'language' | 'theme'} name @param {string} label @param {string[][]} options */
function preference(name, label, options) {
  /** @param {{ currentTarget: HTMLSelectElement }} event */
  const onChange = ({ currentTarget }) => {
    stored('localStorage', name, (state[name] = currentTarget.value));
    redraw();
  };
  return h(
    'select',
    { 'aria-label': label, value: state[name], onChange },
    options.map(([value, text]) => h('option', { value }, text)),
  );
}

const preferences = () =>
  e(
    'div.preferences',
    preference('language', t('Language', 'Idioma'), [
      ['en', 'English'],
      ['pt-BR', 'Português'],
    ]),
    preference('theme', t('Theme', 'Tema'), [
      ['auto', t('Auto', 'Auto')],
      ['light', t('Light', 'Claro')],
      ['dark', t('Dark', 'Escuro')],
    ]),
  );
const brand = () =>
  h('a.brand', { href: href('') }, h('img', { src: 'icon.svg', alt: '', width: 24, height: 24 }), 'Trilha');

/** @param {Screen} [current] */
function sidebar(current) {
  const { subject, role, all_tenants: all, tenants: names } = state.me;
  const toggle = () => {
    state.menuOpen = !state.menuOpen;
    redraw();
  };
  return e(
    state.menuOpen ? 'aside.open' : 'aside',
    button(t('Skip to content', 'Pular para o conteúdo'), focusHeading, 'skip'),
    brand(),
    h('button.menu', { type: 'button', 'aria-expanded': state.menuOpen, onClick: toggle }, 'Menu'),
    e(
      'nav',
      menu().map((screen, i, list) => [
        screen.group !== list[i - 1]?.group && e('div.group', screen.group),
        h(
          'a',
          {
            href: href(screen.name),
            'aria-current': screen.name === (current?.under ?? current?.name) ? 'page' : undefined,
          },
          screen.label,
        ),
      ]),
    ),
    e(
      'div.account',
      e(
        'div',
        e('strong', subject),
        e(
          'div.note',
          role === 'operator' ? t('Operator', 'Operador') : t('Viewer', 'Somente leitura'),
          !all && ` · ${names.join(', ') || t('no tenant', 'nenhum tenant')}`,
        ),
      ),
      preferences(),
      e(
        'div.preferences',
        button(t('Shortcuts', 'Atalhos'), () => openDialog('shortcuts'), 'quiet'),
        (has('service') || state.token) && button(t('Log out', 'Sair'), logOut, 'quiet'),
      ),
    ),
  );
}

function toggleLive() {
  state.live = !state.live;
  redraw();
}

function topBar() {
  /** @param {SubmitEvent & { currentTarget: HTMLFormElement }} event */
  const onSubmit = (event) => {
    event.preventDefault();
    location.hash = href('find', { id: String(new FormData(event.currentTarget).get('id')).trim() });
    event.currentTarget.reset();
  };
  const label = t('Find an id or an aggregate key', 'Buscar um id ou uma chave de agregado');
  return e(
    'header.top',
    h(
      'form',
      { onSubmit, role: 'search', 'aria-label': t('Search', 'Busca') },
      h('input', {
        id: 'find',
        name: 'id',
        type: 'search',
        required: true,
        autocomplete: 'off',
        placeholder: label,
        'aria-label': label,
      }),
    ),
    h(
      `button.live.${!state.live ? 'idle' : transientError() || state.loggedOut ? 'warn' : 'good'}`,
      {
        type: 'button',
        onClick: toggleLive,
        title: t('Turn live updates on or off', 'Ligar ou desligar a atualização automática'),
      },
      state.live ? t('Live', 'Ao vivo') : t('Frozen', 'Congelado'),
    ),
    button(t('Refresh', 'Atualizar'), refreshAll),
  );
}

const noTenant = () => [
  heading(t('Your login names no tenant', 'Seu login não indica nenhum tenant')),
  card(
    null,
    empty(
      t(
        'Trilha shows only the tenants that the identity provider puts into your token. Ask the administrator.',
        'A Trilha só mostra os tenants que o provedor de identidade põe no seu token. Fale com o administrador.',
      ),
    ),
  ),
];

const noOutbox = () => [
  heading(t('No outbox to show', 'Nenhum outbox para mostrar')),
  card(
    null,
    empty(
      t(
        'The application has no outbox for your login. A database in memory is not shown. With a database for each tenant, it must list each database with its tenants.',
        'A aplicação não tem outbox para o seu login. Um banco em memória não é mostrado. Com um banco por tenant, ela precisa listar cada banco com seus tenants.',
      ),
    ),
  ),
];

/** @param {Screen} [screen] */
function content(screen) {
  const { all_tenants: all, tenants: names } = state.me;
  if (!all && names.length === 0 && (screen?.source || screen?.name === 'find' || screen?.name === 'story'))
    return noTenant();
  if (!has('service') && state.me.sources.length === 0 && (screen?.source || !seesLog())) return noOutbox();
  if (screen && allowed(screen)) return screen.draw();
  return [
    heading(t('Not available', 'Indisponível')),
    card(
      null,
      !screen || !exists(screen)
        ? empty(t('The console has no such page.', 'O console não tem esta página.'))
        : screen.allTenants && !state.me.all_tenants
          ? failure(new ApiError(403))
          : empty(t('trilha.yaml declares no source.', 'O trilha.yaml não declara nenhuma fonte.')),
    ),
  ];
}

function page() {
  /** @type {Resource<Me>} */
  const me = use(`${V1}/me`, {}, ONCE),
    first = !state.me.subject;
  if (!me.data)
    return e(
      'main.login',
      e('h1', brand()),
      state.loggedOut
        ? [loginFailure && h('p.failure', { role: 'alert' }, loginFailureText()), loginPrompt(), preferences()]
        : [loaded(me, () => null), (isUnverified(me.error) || me.error?.status === 403) && loginPrompt()],
    );
  state.me = me.data;
  if (first) resume();
  const screen = screens().find(({ name }) => name === screenName()),
    body = content(screen),
    error = transientError();
  return e(
    'div.frame',
    sidebar(screen),
    e(
      'div.column',
      topBar(),
      loginEnded() ||
        (error &&
          h(
            error.status === 429 || error.code.endsWith('_BUSY') ? 'div.banner.warn' : 'div.banner.bad',
            { role: 'alert' },
            e(
              'span',
              e('strong', error.summary),
              error.code && [' ', code(error.code)],
              t(
                ' Dimmed figures are out of date. The console keeps trying.',
                ' Os dados esmaecidos estão desatualizados. O console continua tentando.',
              ),
            ),
            isUnverified(error) && loginPrompt(),
          )),
      h('main', { key: screenName(), 'aria-busy': isLoading(), 'data-route': location.hash }, body),
    ),
    dialogView(loginEnded()),
    h('div.toasts', { role: 'status' }, state.toast && e('div.toast', state.toast)),
  );
}

/** Returns to where the user was before the login. */
function resume() {
  history.replaceState(null, '', location.pathname + (location.hash || (stored('sessionStorage', 'route') ?? '')));
  stored('sessionStorage', 'route', null);
  restoreDraft();
}

const focusHeading = () => document.querySelector('h1')?.focus({ preventScroll: true });

/** @param {number} step */
function focusRow(step) {
  const rows = [...document.querySelectorAll('main tbody tr, main li')].filter((row) => row.querySelector('a, button'));
  const target =
    rows[Math.max(0, rows.findIndex((row) => row.contains(document.activeElement)) + step)]?.querySelector('a, button');
  if (target instanceof HTMLElement) target.focus();
}

let previousKey = '';

/** @param {KeyboardEvent} event */
function onKey(event) {
  if (
    !state.shortcuts ||
    event.ctrlKey ||
    event.metaKey ||
    event.altKey ||
    (event.target instanceof Element && event.target.closest('input, textarea, select, dialog'))
  )
    return;
  const screen = previousKey === 'g' && menu().find(({ key }) => key === event.key);
  previousKey = event.key;
  if (screen) location.hash = href(screen.name);
  else if (event.key === '/') document.getElementById('find')?.focus();
  else if (event.key === 'j' || event.key === 'k') focusRow(event.key === 'j' ? 1 : -1);
  else if (event.key === 'r') refreshAll();
  else if (event.key === 'p') toggleLive();
  else if (event.key === '?') openDialog('shortcuts');
  else return;
  event.preventDefault();
}

function shortcuts() {
  const onChange = () => {
    state.shortcuts = !state.shortcuts;
    stored('localStorage', 'shortcuts', state.shortcuts ? null : 'off');
  };
  const keys = [
    ['/', t('Search', 'Busca')],
    ['j k', t('Next and previous row', 'Próxima linha e anterior')],
    ['r', t('Refresh', 'Atualizar')],
    ['p', t('Live updates on or off', 'Ligar ou desligar a atualização')],
    ...menu().map(({ key, label }) => [`g ${key}`, label ?? '']),
  ];
  return {
    title: t('Keyboard shortcuts', 'Atalhos de teclado'),
    text: [
      facts(...keys.map(([key, text]) => /** @type {[string, Children]} */ ([text, e('kbd', key)]))),
      e(
        'label.check',
        h('input', { type: 'checkbox', checked: state.shortcuts, onChange }),
        t('Use these shortcuts', 'Usar estes atalhos'),
      ),
    ],
  };
}

state.draw = () => {
  document.documentElement.lang = state.language;
  document.documentElement.dataset.theme = state.theme;
  if (state.loggedOut && location.hash) stored('sessionStorage', 'route', location.hash);
  if (state.loggedOut) saveDraft();
  render(tracking(page), document.body);
};
defineActions({ ...logActions, ...outboxActions, ...delayedActions, ...repairActions, ...serviceActions, shortcuts });
addEventListener('hashchange', () => {
  state.menuOpen = false;
  closeDialog();
  queueMicrotask(focusHeading);
  scrollTo(0, 0);
});
addEventListener('keydown', onKey);
addEventListener('focus', checkLogin);
setInterval(() => {
  if (document.hidden || state.loggedOut) return;
  refreshDue();
  if (state.live) redraw();
}, 1000);
redraw();
