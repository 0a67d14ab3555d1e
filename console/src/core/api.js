// Calls of the HTTP API. A screen names what it reads with use(); this module fetches it, refreshes it, and asks for a redraw.
/** @import { DeadLetters, OutboxMessages } from '../records.js' */
/** @import { Parameters } from './state.js' */
import { parseAnswer } from './json.js';
import { ROOT, has, queryString, redraw, state } from './state.js';
import { localText } from './texts.js';
import { t } from './words.js';

/** @template T @typedef {{ data?: T, error?: ApiError }} Resource */
/** @template Row @typedef {{ linhas: Row[], proximo?: string | null } & Pick<DeadLetters, 'causes' | 'dismissals'> & Pick<OutboxMessages, 'failures'>} Page */
/** @typedef {Resource<unknown> & { load: () => Promise<unknown>, everyMs: number, dueAt: number, busy: boolean, outdated: boolean, version?: string }} Entry */

export const V1 = '/api/v1';
export const FOREIGN_ANSWER = 'FOREIGN_ANSWER';
export const PAGE_ROWS = 50;
/** For lists whose every request writes an audit row. */
export const ONCE = Infinity;
const RETRY_MS = 3000,
  TIMEOUT_MS = 90_000,
  OVERVIEW_TIMEOUT_MS = 20_000,
  ARCHIVE_TIMEOUT_MS = 3_600_000,
  LIMITED_TRIES = 5,
  SEARCH_WINDOWS = 3;

/** What is out of order, by the code of a server error. @param {string} code */
export function outage(code) {
  if (code.endsWith('_BUSY')) return t('Trilha is busy.', 'A Trilha está ocupada.');
  if (code.startsWith('ARCHIVE_')) return t('The archive cannot be read.', 'Não é possível ler o arquivamento.');
  if (code.startsWith('KAFKA_')) return t('Kafka cannot be used now.', 'Não é possível usar o Kafka agora.');
  switch (code) {
    case 'STORE_UNAVAILABLE':
      return t('The database is unavailable.', 'O banco de dados está indisponível.');
    case 'LOGIN_UNVERIFIED':
      return t('Your login cannot be verified now.', 'Não é possível verificar seu login agora.');
    case FOREIGN_ANSWER:
      return t(
        'Something other than Trilha answered. Your login may have ended.',
        'A resposta não veio da Trilha. Sua sessão pode ter terminado.',
      );
    case 'STORE_DENIED':
      return t(
        'The database login lacks a duty: reader to view, or operator to repair.',
        'Falta uma função ao login do banco: reader para consultar, ou operator para reparar.',
      );
    case 'SOURCE_UNAVAILABLE':
      return t('The database of this source is unavailable.', 'O banco de dados desta fonte está indisponível.');
    case 'OUTBOX_NOT_INSTALLED':
      return t('This source has no outbox yet.', 'Esta fonte ainda não tem outbox.');
    case 'OUTBOX_OUTDATED':
      return t('This outbox needs its migrations.', 'Este outbox precisa de suas migrações.');
    case 'STORE_READ_ONLY':
      return t('The database is read-only.', 'O banco de dados está somente para leitura.');
    case 'STORE_FULL':
      return t('The database’s disk is full.', 'O disco do banco de dados está cheio.');
    case 'STORE_CONNECTIONS':
      return t('The database has no free connection.', 'O banco de dados não tem conexão livre.');
    case 'STORE_TIMEOUT':
      return t('The database is too slow.', 'O banco de dados está lento demais.');
    default:
      return code.startsWith('STORE_') && t('The database reported an error.', 'O banco de dados relatou um erro.');
  }
}

export class ApiError extends Error {
  /**
   * @param {number} status 0: no answer
   * @param {string} [code]
   * @param {string} [detail]
   * @param {number} [done] rows that a bulk action changed before it failed
   */
  constructor(status, code = '', detail = '', done = 0) {
    super(detail);
    this.status = status;
    this.code = code;
    this.done = done;
  }

  get transient() {
    return this.status === 0 || this.status === 429 || this.status >= 500;
  }

  /** The request may have been carried out although no answer says so. */
  get uncertain() {
    return [0, 502, 504].includes(this.status) || /^(OUTCOME|STORE_COMMIT)_UNKNOWN$/.test(this.code);
  }

  get summary() {
    const own = this.status >= 500 && outage(this.code);
    if (own) return own;
    switch (this.status) {
      case 0:
      case 502:
      case 504:
        return t('Trilha does not answer.', 'A Trilha não responde.');
      case 401:
        return t('Your login has ended.', 'Sua sessão terminou.');
      case 403:
        return t('Your role or tenant does not allow this.', 'Seu papel ou tenant não permite isso.');
      case 404:
        return t('Not found.', 'Não encontrado.');
      case 413:
        return t('The request is too large.', 'A requisição é grande demais.');
      case 429:
        return t('Too many requests. Wait a moment.', 'Muitas requisições. Aguarde um instante.');
      case 503:
        return t('Trilha cannot serve this now.', 'A Trilha não consegue atender agora.');
      default:
        return this.status >= 500
          ? t('The request failed.', 'A requisição falhou.')
          : t('Trilha refused this.', 'A Trilha recusou o pedido.');
    }
  }
}

/** An error of the application that mounts the console, or of its proxy. Its body can have any shape. */
class ApplicationError extends ApiError {
  /** @param {number} status */
  constructor(status) {
    const advice =
      status === 403
        ? t(
            'You are still logged in. Check its guards or policy, and exempt the console from CSRF tokens.',
            'Sua sessão continua ativa. Confira os guards ou a política dela, e dispense o console de tokens CSRF.',
          )
        : t('Its log may say why.', 'O log dela pode explicar o motivo.');
    super(status, '', advice);
  }

  /** @override A time limit or an exception filter can answer while Trilha acts, or afterwards. */
  get uncertain() {
    return this.status !== 403;
  }

  /** @override */
  get transient() {
    return this.status === 408 || super.transient;
  }

  /** @override */
  get summary() {
    return t(
      `The application or its proxy answered with status ${this.status}.`,
      `A aplicação ou seu proxy respondeu com o status ${this.status}.`,
    );
  }
}

/** A path below a source. @param {string} source @param {string[]} parts */
export const outbox = (source, ...parts) => `${V1}/outbox/${[source, ...parts].map(encodeURIComponent).join('/')}`;

/** Events may come from a slow bucket. The overview must not stay green while nothing answers. @param {string} url */
const timeoutMs = (url) =>
  /^[^?]*\/events\b/.test(url)
    ? ARCHIVE_TIMEOUT_MS
    : url.startsWith(`${V1}/overview`)
      ? OVERVIEW_TIMEOUT_MS
      : TIMEOUT_MS;

/** @param {Response} response */
const isJson = (response) => Boolean(response.headers.get('Content-Type')?.includes('json'));

/** @param {Response} response */
const isFromApplication = (response) => !has('service') && !response.headers.has('Trilha-Console');

/** The API never redirects, and a NestJS guard that returns false answers 403 to an expired login. An application also
 * gives both answers to a user who is logged in, so a second request tells the cases apart.
 * @param {string} url @param {Response} response @returns {Promise<boolean>} */
async function hasLoginEnded(url, response) {
  const redirected = response.type === 'opaqueredirect';
  if (response.status === 401) return true;
  if (!isFromApplication(response)) return redirected;
  if (!redirected && response.status !== 403) return false;
  if (url === `${V1}/me`) return true;
  await request(`${V1}/me`); // throws if the login has ended
  return false;
}

/** @param {Response} response @param {unknown} body */
function errorOf(response, body) {
  /** @type {{ code?: unknown, detail?: unknown, tally?: { done: number } }} */
  const { code, detail, tally } = Object(body);
  // These mean the same whoever sends them.
  const isLimit = response.status === 413 || response.status === 429 || code === 'OUTBOX_BUSY';
  if (isFromApplication(response) && !isLimit) return new ApplicationError(response.status);
  /** @param {unknown} member */
  const textOf = (member) => (typeof member === 'string' ? member : '');
  return new ApiError(response.status, textOf(code), localText(textOf(detail)) ?? '', tally?.done);
}

/** A login page, or an application's wrapper around an error, can have status 200.
 * @param {string} url @param {Response} response @param {unknown} body */
function isFromTrilha(url, response, body) {
  if (url === `${V1}/me`) return 'all_tenants' in Object(body);
  return isJson(response) && (has('service') || response.headers.has('Trilha-Console'));
}

/** @template T @param {string} url @param {RequestInit} [options] @param {number} [tries] @returns {Promise<T>} */
async function request(url, options, tries = LIMITED_TRIES) {
  let response, text;
  try {
    response = await fetch(ROOT + url, {
      cache: 'no-store',
      redirect: 'manual',
      signal: AbortSignal.timeout(timeoutMs(url)),
      ...options,
      headers: {
        'Accept-Language': state.language,
        ...(state.token && { Authorization: `Bearer ${state.token}` }),
        ...options?.headers,
      },
    });
    text = await response.text();
  } catch {
    throw new ApiError(0);
  }
  // The pages of a bulk action can use up the rate limit. A refused request has changed nothing.
  if (
    response.status === 429 &&
    options?.method === 'POST' &&
    response.headers.get('Retry-After') === '1' &&
    tries > 1
  ) {
    await new Promise((resolve) => setTimeout(resolve, 1000));
    return request(url, options, tries - 1);
  }
  const skewMs = Date.parse(response.headers.get('Date') ?? '') + 500 - Date.now();
  state.skewMs = Math.abs(skewMs) > 5000 ? skewMs : 0;
  if (await hasLoginEnded(url, response)) {
    state.loggedOut = true;
    state.forbidden = response.status === 403;
    state.wantsToken ||= /\bBearer\b/i.test(response.headers.get('WWW-Authenticate') ?? '');
    throw new ApiError(401);
  }
  if (response.type === 'opaqueredirect') throw new ApiError(502, FOREIGN_ANSWER);
  const body = isJson(response) ? parseAnswer(text) : {};
  if (response.ok && url.startsWith('/api/') && !isFromTrilha(url, response, body))
    throw new ApiError(502, FOREIGN_ANSWER);
  if (response.ok) return /** @type {T} */ (body);
  throw errorOf(response, body);
}

/** @template T @param {string} path @param {Parameters} [parameters] @returns {Promise<T>} */
export const get = (path, parameters = {}) => request(path + queryString(parameters));
/** @template T @param {string} path @returns {Promise<T>} */
export const getCloudEvents = (path) => request(path, { headers: { Accept: 'application/cloudevents+json' } });
/** Empty members are left out. @template T @param {string} path @param {Record<string, unknown>} body @returns {Promise<T>} */
export const post = (path, body) =>
  request(path, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify(body, (_, value) => (value === '' || value === null ? undefined : value)),
  });

/** A page of a search. The server scans a bounded window per request, so this follows the cursor a few times.
 * @template Row @param {string} path @param {Parameters} parameters @returns {Promise<Page<Row>>} */
export async function search(path, parameters) {
  /** @type {Page<Row>} */
  const page = await get(path, { limite: PAGE_ROWS, ...parameters });
  for (let i = 1; i < SEARCH_WINDOWS && page.proximo && page.linhas.length === 0; i++) {
    /** @type {Page<Row>} */
    const next = await get(path, { limite: PAGE_ROWS, ...parameters, apos: page.proximo });
    const { linhas, proximo, dismissals, causes, failures } = next;
    Object.assign(page, { linhas, proximo, dismissals, causes, failures });
  }
  return page;
}

/** @type {Map<string, Entry>} */
let entries = new Map(),
  previous = entries;

/** @param {Entry} entry */
async function refresh(entry) {
  if (entry.busy) return void (entry.outdated = true);
  const began = Date.now();
  entry.busy = true;
  entry.outdated = false;
  try {
    entry.data = await entry.load();
    entry.error = undefined;
    // A slow query is repeated less often, so that an open tab takes at most a tenth of a server thread.
    entry.dueAt = Date.now() + Math.max(entry.everyMs, 10 * (Date.now() - began));
  } catch (error) {
    entry.error = error instanceof ApiError ? error : new ApiError(500, '', String(error));
    entry.dueAt = Date.now() + (entry.error.transient ? RETRY_MS : entry.everyMs);
  }
  entry.busy = false;
  if (entry.outdated) refresh(entry);
  redraw();
}

/** What `load` last returned. It runs again every `everyMs`, and when `version` changes.
 * @template T @param {string} key @param {(last?: T) => Promise<T>} load @param {number} everyMs @param {string} [version] @returns {Resource<T>} */
export function useLoaded(key, load, everyMs, version) {
  const known = entries.get(key) ?? previous.get(key);
  /** @type {Entry} */
  const entry = known ?? {
    load: () => load(/** @type {T} */ (entry.data)),
    everyMs,
    dueAt: 0,
    busy: false,
    outdated: false,
  };
  entries.set(key, entry);
  if (!known || (entry.version !== undefined && version !== undefined && entry.version !== version)) refresh(entry);
  entry.version = version ?? entry.version;
  return /** @type {Resource<T>} */ (entry);
}

/** @template T @param {string} path @param {Parameters} [parameters] @param {number} [everyMs] @param {string} [version] @returns {Resource<T>} */
export const use = (path, parameters = {}, everyMs = 5000, version = undefined) =>
  useLoaded(path + queryString(parameters), () => get(path, parameters), everyMs, version);
/** @template Row @param {string} path @param {Parameters} parameters @param {number} [everyMs] @returns {Resource<Page<Row>>} */
export const useSearch = (path, parameters, everyMs = ONCE) =>
  useLoaded(path + queryString(parameters), () => search(path, parameters), everyMs);

/** Runs `draw`, and forgets the resources that it did not use. @template T @param {() => T} draw */
export function tracking(draw) {
  previous = entries;
  entries = new Map();
  return draw();
}

export const isLoading = () => [...entries.values()].some((entry) => entry.data === undefined && !entry.error);
export const transientError = () => [...entries.values()].find((entry) => entry.error?.transient)?.error;
export const refreshAll = () => entries.forEach(refresh);

export function refreshDue() {
  for (const entry of entries.values())
    if (!entry.busy && entry.dueAt <= Date.now() && (state.live || entry.error)) refresh(entry);
}
