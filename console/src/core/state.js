// What all screens share: the route, the user, preferences, and the request to draw again.
/** @import { Me } from '../records.js' */
/** @typedef {Record<string, string | number | boolean | null | undefined>} Parameters */

/** What precedes /console/ and /api/ in this deployment's URLs. */
export const ROOT = location.origin + location.pathname.replace(/\/console\/[^/]*$/, '');

/** Storage that a browser may refuse. @param {'localStorage' | 'sessionStorage'} kind @param {string} key @param {string | null} [value] null removes */
export function stored(kind, key, value) {
  const name = `trilha.${key}${kind === 'sessionStorage' ? ` ${ROOT}` : ''}`; // a draft belongs to one deployment
  try {
    if (value === null) window[kind].removeItem(name);
    else if (value !== undefined) window[kind].setItem(name, value);
    return window[kind].getItem(name);
  } catch {
    return null;
  }
}

export const state = {
  /** @type {Me} */
  me: {
    subject: '',
    role: 'viewer',
    all_tenants: false,
    tenants: [],
    lists_sources: false,
    capabilities: [],
    sources: [],
    version: '',
  },
  language: stored('localStorage', 'language') ?? (navigator.language.startsWith('pt') ? 'pt-BR' : 'en'),
  theme: stored('localStorage', 'theme') ?? 'auto',
  shortcuts: stored('localStorage', 'shortcuts') !== 'off',
  live: true,
  loggedOut: false,
  /** The application answers 403, which can also mean that the user has lost a role. */
  forbidden: false,
  /** For an application that takes only bearer tokens. */
  token: stored('sessionStorage', 'token'),
  wantsToken: false,
  menuOpen: false,
  toast: '',
  /** The server's clock minus the browser's. */
  skewMs: 0,
  draw: () => {},
};

/** @param {'log' | 'service'} capability */
export const has = (capability) => state.me.capabilities.includes(capability);
/** The log holds the events of all tenants. */
export const seesLog = () => has('log') && state.me.all_tenants;

let drawing = false,
  toastTimer = 0;

export function redraw() {
  if (drawing) return;
  drawing = true;
  queueMicrotask(() => {
    drawing = false;
    state.draw();
  });
}

/** @param {string} text */
export function toast(text) {
  state.toast = text;
  clearTimeout(toastTimer);
  if (text) toastTimer = setTimeout(toast, 8000, '');
  redraw();
}

/** @param {Parameters} parameters those without a value are left out */
export function queryString(parameters) {
  const pairs = Object.entries(parameters).filter(([, value]) => value != null && value !== '');
  return pairs
    .map(([name, value], i) => `${i ? '&' : '?'}${encodeURIComponent(name)}=${encodeURIComponent(String(value))}`)
    .join('');
}

export const screenName = () => location.hash.replace(/^#\/?/, '').split('?')[0];
/** @returns {Record<string, string | undefined>} */
export const query = () => Object.fromEntries(new URLSearchParams(location.hash.replace(/^[^?]*/, '')));
/** @param {string} screen @param {Parameters} [parameters] */
export const href = (screen, parameters = {}) => `#/${screen}${queryString(parameters)}`;
/** This screen's first page with other parameters. @param {Parameters} changes */
export const here = (changes) => href(screenName(), { ...query(), apos: null, ...changes });
/** The named parameters of the route. @param {string[]} names */
export const pick = (...names) => Object.fromEntries(names.map((name) => [name, query()[name]]));

export function currentSource() {
  const last = stored('sessionStorage', 'source') ?? '';
  return query().source ?? (state.me.sources.includes(last) ? last : state.me.sources[0]);
}

/** A user who is limited to tenants always looks at one of them. */
export const currentTenant = () => query().tenant || (state.me.all_tenants ? undefined : state.me.tenants[0]);
