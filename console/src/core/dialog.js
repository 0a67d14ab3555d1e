// The dialog of an action: what it will change, the reason, and the result.
/** @import { ComponentChildren as Children } from '../vendor/preact.js' */
import { ApiError, refreshAll } from './api.js';
import { redraw, state, stored, toast } from './state.js';
import { button, e, failure, h } from './view.js';
import { number, t } from './words.js';

/** The target of an action and what the user typed. @typedef {Record<string, string>} Values */
/** @typedef {{ name: string, label: string, kind?: 'text' | 'code' | 'checkbox', options?: string[][], optional?: boolean, hint?: string }} Field */
/** What a dry run found. Without `possible` the action cannot be confirmed. @typedef {{ body: Children, possible: boolean }} Preview */
/** Shows how far a long action is. Returns false once the user has closed the dialog. @typedef {(done: number, total?: number) => boolean} Progress */
/**
 * @typedef {object} Action
 * @property {string} title
 * @property {Children} text
 * @property {string} [confirm] the button's label; without it the dialog only shows something
 * @property {boolean} [danger]
 * @property {Field[]} [fields]
 * @property {(progress: Progress) => Promise<Preview>} [preview] runs at once, or after the fields are filled in if `previewsFields`
 * @property {boolean} [previewsFields]
 * @property {(progress: Progress) => Promise<string | { next: string, values: Values }>} [run] returns the result's text, or the dialog that follows
 */
/** @typedef {{ name: string, values: Values, busy?: boolean, ran?: boolean, progress?: { done: number, total?: number }, preview?: Preview, error?: ApiError }} Open */

/** @type {Map<string, (values: Values) => Action>} */
const actions = new Map();
/** @type {Open | undefined} */
let open;

/** @param {Record<string, (values: Values) => Action>} more */
export const defineActions = (more) => Object.entries(more).forEach(([name, action]) => actions.set(name, action));
/** The API wants a reason for a dry run too, and stores none. */
export const DRY_RUN = { reason: 'dry run', dry_run: true };

/** The result of a paged action. A page whose response was lost may have been carried out.
 * @param {Values} v @param {string} counts */
export const countsOrNone = (v, counts) =>
  v.uncertain
    ? t(
        'Done. The count is unknown, because a response was lost.',
        'Concluído. A quantidade é desconhecida, pois uma resposta se perdeu.',
      )
    : counts;

/** In a long form, a result would otherwise appear behind the buttons. @param {Element | null} element */
const scrollIntoView = (element) => element?.scrollIntoView({ block: 'nearest' });

/** @param {Open} dialog @returns {Progress} */
const progressOf = (dialog) => (done, total) => {
  dialog.progress = { done, total };
  redraw();
  return open === dialog;
};

/** @param {NonNullable<Open['progress']>} progress */
const progressView = ({ done, total }) =>
  h(
    'div',
    { role: 'status', ref: scrollIntoView },
    total
      ? t(
          `${number(done)} of ${number(total)} done. Keep this page open.`,
          `${number(done)} de ${number(total)} concluídas. Mantenha esta página aberta.`,
        )
      : done > 0 && t(`Counting: ${number(done)}`, `Contando: ${number(done)}`),
    h('progress', { 'aria-label': t('Progress', 'Progresso'), ...(total && { value: done, max: total }) }),
  );

/** @param {Open} dialog @param {() => Promise<void>} work */
async function attempt(dialog, work) {
  dialog.busy = true;
  dialog.ran = false;
  dialog.error = undefined;
  redraw();
  try {
    await work();
  } catch (error) {
    dialog.error =
      error instanceof ApiError ? error : new ApiError(400, '', error instanceof Error ? error.message : String(error));
  }
  dialog.busy = false;
  dialog.progress = undefined;
  redraw();
}

/** @param {string} name @param {Values} [values] */
export function openDialog(name, values = {}) {
  /** @type {Open} */
  const dialog = { name, values: { ...values } },
    action = actions.get(name)?.(dialog.values);
  open = action && dialog;
  if (action?.preview && !action.previewsFields)
    attempt(dialog, async () => void (dialog.preview = await action.preview?.(progressOf(dialog))));
  redraw();
}

export function closeDialog() {
  document.querySelector('dialog')?.close();
  open = undefined;
  stored('sessionStorage', 'draft', null);
  redraw();
}

/** Keeps the open dialog for this user's next login. */
export function saveDraft() {
  if (open)
    stored('sessionStorage', 'draft', JSON.stringify({ user: state.me.subject, name: open.name, values: open.values }));
}

export function restoreDraft() {
  const draft = JSON.parse(stored('sessionStorage', 'draft') ?? 'null');
  stored('sessionStorage', 'draft', null);
  if (draft?.user === state.me.subject && state.me.role === 'operator') openDialog(draft.name, draft.values);
}

/** A viewer gets no button. @param {string} label @param {string} name @param {Values} values @param {string} [kind] */
export const actionButton = (label, name, values, kind) =>
  state.me.role === 'operator' && button(label, () => openDialog(name, values), kind);

/** @param {Open} dialog @param {Action} action */
async function submit(dialog, action) {
  if (action.preview && !dialog.preview) return void (dialog.preview = await action.preview(progressOf(dialog)));
  dialog.ran = true;
  try {
    const result = (await action.run?.(progressOf(dialog))) ?? '';
    if (typeof result !== 'string') return open === dialog ? openDialog(result.next, result.values) : undefined;
    if (open === dialog) closeDialog();
    toast(result);
  } catch (error) {
    if (error instanceof ApiError && error.uncertain) dialog.values.uncertain = 'yes';
    if (open !== dialog && error instanceof ApiError) toast(`${action.title}: ${error.summary} ${error.message}`);
    throw error;
  } finally {
    refreshAll();
  }
}

/** @param {Open} dialog @param {Action} action @param {Field} field */
function control(dialog, action, { name, label, kind, options, optional, hint }) {
  /** @param {{ currentTarget: HTMLInputElement }} event */
  const onInput = ({ currentTarget }) => {
    dialog.values[name] = kind === 'checkbox' && !currentTarget.checked ? '' : currentTarget.value;
    if (action.previewsFields && name !== 'reason') dialog.preview = undefined;
    redraw();
  };
  const common = {
    name,
    onInput,
    value: dialog.values[name] ?? '',
    required: !optional,
    readOnly: dialog.busy && action.previewsFields,
  };
  if (kind === 'checkbox')
    return h(
      'label.check',
      { key: name },
      h('input', { name, onInput, type: 'checkbox', value: 'yes', checked: Boolean(dialog.values[name]) }),
      label,
    );
  return h(
    'label',
    { key: name },
    label,
    options
      ? h(
          'select',
          common,
          h('option', { value: '' }),
          options.map(([value, text]) => h('option', { value }, text)),
        )
      : kind === 'code'
        ? h('textarea', { ...common, rows: 10, spellcheck: false, autocapitalize: 'off' })
        : h('input', { ...common, autocomplete: 'off', pattern: '.*\\S.*' }),
    hint && e('small', hint),
  );
}

/** @param {HTMLDialogElement | null} element */
function show(element) {
  if (element && !element.open) element.showModal();
}

/** @param {Children} loginNotice shown inside the dialog, because the page behind it is inert */
export function dialogView(loginNotice) {
  const dialog = open,
    action = dialog && actions.get(dialog.name)?.(dialog.values);
  if (!dialog || !action) return null;
  const reason = {
    name: 'reason',
    label: t('Reason', 'Motivo'),
    hint: t('Recorded with your name in the audit trail.', 'Fica registrado com seu nome na auditoria.'),
  };
  /** @param {Event} event */
  const onSubmit = (event) => {
    event.preventDefault();
    if (!dialog.busy && dialog.preview?.possible !== false) attempt(dialog, () => submit(dialog, action));
  };
  return h(
    'dialog',
    { key: dialog.name, ref: show, onClose: () => open === dialog && closeDialog(), 'aria-labelledby': 'dialog-title' },
    h(
      'form',
      { onSubmit, 'aria-busy': Boolean(dialog.busy) },
      h('h2', { id: 'dialog-title' }, action.title),
      e('div.text', action.text),
      (action.fields ?? []).map((field) => control(dialog, action, field)),
      dialog.preview && h('div.preview', { role: 'status', ref: scrollIntoView }, dialog.preview.body),
      action.confirm && control(dialog, action, reason),
      dialog.progress && progressView(dialog.progress),
      loginNotice || (dialog.error && h('div', { ref: scrollIntoView }, failure(dialog.error))),
      dialog.ran &&
        dialog.error?.uncertain &&
        e(
          'p.muted',
          t(
            'The action may have been carried out. Check before you repeat it.',
            'A ação pode ter sido executada. Confira antes de repetir.',
          ),
        ),
      e(
        'div.tools',
        button(
          dialog.progress?.total ? t('Stop', 'Parar') : action.confirm ? t('Cancel', 'Cancelar') : t('Close', 'Fechar'),
          closeDialog,
        ),
        action.confirm &&
          h(
            action.danger ? 'button.primary.danger' : 'button.primary',
            { 'aria-disabled': Boolean(dialog.busy) || dialog.preview?.possible === false },
            action.preview && !dialog.preview ? t('Preview', 'Pré-visualizar') : action.confirm,
          ),
      ),
    ),
  );
}
