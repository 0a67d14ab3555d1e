// Logging in and out: by a link, an identity provider, the application's own login, or a bearer token.
/** @import { Me } from '../records.js' */
import { ApiError, FOREIGN_ANSWER, ONCE, V1, get, post, refreshAll, useLoaded } from './api.js';
import { saveDraft } from './dialog.js';
import { ROOT, has, redraw, state, stored, toast } from './state.js';
import { button, code, e, h } from './view.js';
import { t } from './words.js';

export const loginFailure = new URLSearchParams(location.search).get('login_failed');

export function loginFailureText() {
  switch (loginFailure) {
    case 'link':
      return t('This link was already used, or is wrong.', 'Este link já foi usado ou está errado.');
    case 'provider':
      return t(
        'The identity provider refused the login or did not answer.',
        'O provedor de identidade recusou o login ou não respondeu.',
      );
    case 'state':
      return t(
        'The login took too long, or began in another browser.',
        'O login demorou demais ou começou em outro navegador.',
      );
    case 'role':
      return t(
        'Your account has no role for this console. Ask its administrator.',
        'Sua conta não tem um papel neste console. Fale com o administrador.',
      );
    case 'tenants':
      return t(
        'The tenant claim of your account is not a name, a number or a list of them. Ask the administrator.',
        'A claim de tenant da sua conta não é um nome, um número nem uma lista deles. Fale com o administrador.',
      );
    default:
      return t(
        'The provider’s token was not accepted. The server’s log says why.',
        'O token do provedor não foi aceito. O log do servidor explica o motivo.',
      );
  }
}

/** "link" under `trilha console`, "oidc" under `trilha serve`, and "host" or "token" in an application. */
async function loginMethod() {
  const response = await fetch(`${ROOT}/console/login-method`).catch(() => undefined);
  if (!response?.ok) throw new ApiError(response?.status ?? 0);
  return (await response.text()).trim();
}

let typedToken = '';

function sendToken() {
  // A header cannot hold the other characters, and fetch() would fail like an outage.
  state.token = typedToken.replace(/^\s*Bearer\s/i, '').replace(/[^!-~]/g, '') || null;
  typedToken = '';
  stored('sessionStorage', 'token', state.token);
  state.loggedOut = true;
  checkLogin();
}

/** It is no form, because it also appears inside a dialog's form. */
function tokenPrompt() {
  /** @param {{ currentTarget: HTMLInputElement }} event */
  const onInput = ({ currentTarget }) => (typedToken = currentTarget.value);
  /** @param {KeyboardEvent} event */
  const onKeyDown = (event) => {
    if (event.key !== 'Enter') return;
    event.preventDefault();
    sendToken();
  };
  return e(
    'div.token',
    e(
      'label',
      t('Access token', 'Token de acesso'),
      h('input', { type: 'password', autocomplete: 'off', value: typedToken, onInput, onKeyDown }),
      e(
        'small',
        state.token
          ? t('The application did not accept the last token.', 'A aplicação não aceitou o último token.')
          : t(
              'A bearer token of this application. Only this tab keeps it.',
              'Um bearer token desta aplicação. Só esta aba o guarda.',
            ),
      ),
    ),
    button(t('Log in', 'Entrar'), sendToken, 'primary'),
  );
}

function askForToken() {
  state.wantsToken = true;
  redraw();
}

export function loginPrompt() {
  const method = useLoaded('login method', loginMethod, ONCE);
  const onClick = () => {
    stored('sessionStorage', 'route', location.hash);
    stored('sessionStorage', 'token', null);
    saveDraft();
  };
  const logIn = h('a.button.primary', { href: `${ROOT}/console/login`, onClick }, t('Log in', 'Entrar'));
  if (method.data === 'token' || (method.data === 'host' && state.wantsToken)) return tokenPrompt();
  if (method.data === 'host') return [logIn, button(t('Use a token', 'Usar um token'), askForToken)];
  if (method.data === 'link')
    return e(
      'p',
      t('Press Enter in the terminal of ', 'Tecle Enter no terminal do '),
      code('trilha console'),
      t(' and open the new link.', ' e abra o novo link.'),
    );
  return (
    (method.data || method.error) && [
      logIn,
      h(
        'a.button',
        { href: `${ROOT}/console/login?account=another`, onClick },
        t('Use another account', 'Usar outra conta'),
      ),
    ]
  );
}

/** If no instance knows the session, only a new login helps during an outage. @param {ApiError} [error] */
export const isUnverified = (error) => error?.code === 'LOGIN_UNVERIFIED' || error?.code === FOREIGN_ANSWER;

export const loginEnded = () =>
  state.loggedOut &&
  h(
    'div.banner.warn',
    { role: 'alert' },
    e(
      'span',
      e(
        'strong',
        state.forbidden
          ? t(
              'The application no longer lets you in: your access was removed, or your login expired.',
              'A aplicação não aceita mais você: seu acesso foi removido, ou sua sessão expirou.',
            )
          : t('Your login has ended.', 'Sua sessão terminou.'),
      ),
      t(' This page and what you typed are kept.', ' Esta página e o que você digitou ficam guardados.'),
    ),
    loginPrompt(),
  );

export async function logOut() {
  /** The provider's page that ends its session too. @type {{ location?: string }} */
  let next = {};
  try {
    if (has('service')) next = await post('/console/logout', {});
  } catch (error) {
    if (error instanceof ApiError && error.status !== 401) return toast(error.summary);
  }
  for (const key of ['draft', 'route', 'token']) stored('sessionStorage', key, null);
  location.replace(next.location ?? `${ROOT}/console/`);
}

/** A login or logout in another tab changes the cookie for this one too. */
export function checkLogin() {
  get(`${V1}/me`).then((/** @type {Me} */ me) => {
    if (me.subject !== state.me.subject && (state.loggedOut || state.me.subject)) return location.reload();
    if (!state.loggedOut) return;
    state.loggedOut = false;
    for (const key of ['draft', 'route']) stored('sessionStorage', key, null);
    refreshAll();
  }, redraw);
}
