// Conditions on payloads for the list of events. A value may be personal data, so it stays in memory: never in the
// route, which the browser's history keeps, nor in a URL of the API. The route has only a random key of the conditions,
// so they come and go with it like any other filter.
/** @import { Event } from '../records.js' */
/** @import { Page, Resource } from '../core/api.js' */
/** @import { Parameters } from '../core/state.js' */
import { ONCE, PAGE_ROWS, V1, post, useLoaded } from '../core/api.js';
import { here, query, queryString } from '../core/state.js';
import { e, h, note } from '../core/view.js';
import { t } from '../core/words.js';

/** @typedef {Page<Event> & { index: string, hashed: boolean, timed_out: boolean }} Found */

/** @type {Map<string | undefined, string[]>} */
const searches = new Map();
const currentConditions = () => searches.get(query().where) ?? [];

/** @param {string[]} changed */
function setConditions(changed) {
  const where = changed.length > 0 ? Math.random().toString(36).slice(2) : null;
  if (where) searches.set(where, [...new Set(changed)]);
  location.hash = here({ where });
}

/** Without conditions there is no search. @param {Parameters} filter @returns {Resource<Found> | undefined} */
export function usePayloadSearch(filter) {
  const conditions = currentConditions();
  if (conditions.length === 0) return undefined;
  const body = { ...filter, limite: PAGE_ROWS, where: conditions };
  return useLoaded(
    `payloads ${JSON.stringify(conditions)}${queryString(filter)}`,
    () => post(`${V1}/events/search`, body),
    ONCE,
  );
}

/** @param {Found} found */
const notes = ({ index, hashed, timed_out }) =>
  [
    hashed &&
      t(
        'A hashed field was searched by its tokens. The audit trail records that, without the value.',
        'Um campo com hash foi buscado por seus tokens. A auditoria registra isso, sem o valor.',
      ),
    timed_out &&
      t(
        'The search reached its time limit. Continue it, or narrow it by time.',
        'A busca atingiu o limite de tempo. Continue-a ou restrinja o período.',
      ),
    ['missing', 'unfinished'].includes(index) &&
      t(
        'This search used no index. “trilha log index” builds one.',
        'Esta busca não usou índice. “trilha log index” cria um.',
      ),
  ].map((text) => note(text || ''));

/** @param {Resource<Found> | undefined} found */
export function payloadForm(found) {
  const conditions = currentConditions();
  /** @param {SubmitEvent & { currentTarget: HTMLFormElement }} event */
  const onSubmit = (event) => {
    event.preventDefault();
    const input = /** @type {HTMLInputElement} */ (event.currentTarget.querySelector('input'));
    setConditions([...conditions, input.value.trim()]);
    input.value = '';
  };
  // The input has no name, so the browser neither submits nor remembers it.
  return [
    h(
      'form.filters',
      { onSubmit },
      e(
        'label',
        'Payload',
        h('input', {
          placeholder: t('field=value', 'campo=valor'),
          title: t('field=value, as in cliente.id=42', 'campo=valor, como em cliente.id=42'),
          required: true,
          pattern: '.+=.*',
          autocomplete: 'off',
          autocapitalize: 'off',
          spellcheck: false,
        }),
      ),
      e(
        'div.tools',
        e('button', t('Add condition', 'Adicionar condição')),
        conditions.map((text) =>
          h(
            'button.quiet',
            {
              type: 'button',
              key: text,
              'aria-label': t(`Remove ${text}`, `Remover ${text}`),
              onClick: () => setConditions(conditions.filter((other) => other !== text)),
            },
            e('code', text),
            ' ×',
          ),
        ),
      ),
    ),
    found?.data && notes(found.data),
    query().where &&
      !found &&
      e(
        'p.callout.warn',
        t(
          'A link does not keep payload conditions, so this list is not filtered by them. Enter them again.',
          'Um link não guarda condições de payload, e esta lista não está filtrada por elas. Informe-as de novo.',
        ),
      ),
  ];
}
