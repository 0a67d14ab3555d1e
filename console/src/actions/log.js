// Actions on dead letters and consumers.
/** @import { CursorMoved, DeadLettersRetried } from '../records.js' */
/** @import { Action, Values } from '../core/dialog.js' */
import { V1, post } from '../core/api.js';
import { causeView } from '../core/cause.js';
import { DRY_RUN, countsOrNone } from '../core/dialog.js';
import { parseBound } from '../core/time.js';
import { code, e, facts } from '../core/view.js';
import { deadLetters, events, number, t } from '../core/words.js';

/** @param {Values} v @param {string} verb */
const consumer = (v, verb) => `${V1}/consumers/${encodeURIComponent(v.colonia)}/${verb}`;

/** A consumer must finish a page within one request, so pages follow its speed. */
const FIRST_PAGE_ROWS = 10,
  PAGE_ROWS_MAX = 2000,
  PAGE_MS = 4000;

/** @param {Values} v */
export const groupSelection = ({ colonia, cause, error }) => ({ colonia, cause, error });
/** @param {Values} v */
export const groupFacts = (v) =>
  facts(
    [t('Colony', 'Colônia'), v.colonia],
    [t('Cause', 'Causa'), causeView(v) || code(v.error || v.cause) || t('any', 'qualquer uma')],
  );
/** @param {Values} v @param {object} members @returns {Promise<DeadLettersRetried>} */
const retryPage = (v, members) => post(`${V1}/dead-letters/retry`, { ...groupSelection(v), ...members });

/** @param {string | null} reason */
function throwIfRefused(reason) {
  if (reason === 'colony paused')
    throw new Error(
      t('This colony is paused. Resume it, then retry.', 'Esta colônia está pausada. Retome-a e tente de novo.'),
    );
  if (reason === 'no live listener')
    throw new Error(
      t(
        'No process of this colony is running. Start it, then retry.',
        'Nenhum processo desta colônia está em execução. Inicie-o e tente de novo.',
      ),
    );
}

/** @param {Pick<DeadLettersRetried, 'succeeded' | 'failed' | 'reason'>} result */
function retried({ succeeded, failed, reason }) {
  throwIfRefused(reason);
  if (reason === 'nothing pending') return t('Nothing was left to retry.', 'Não havia mais nada a repetir.');
  return (
    t(
      `Resolved: ${number(succeeded)}. Failed again: ${number(failed)}.`,
      `Resolvidas: ${number(succeeded)}. Falharam de novo: ${number(failed)}.`,
    ) + (reason ? t(' The colony has not finished yet.', ' A colônia ainda não terminou.') : '')
  );
}

/** @param {CursorMoved} moved */
const dismissedView = ({ dismissed = 0, dismissed_ids: ids = [] }) =>
  dismissed > 0 &&
  e(
    'p',
    t(
      `An operator dismissed ${number(dismissed)} of these, which the handler gets too. Dead letters: `,
      `Um operador dispensou ${number(dismissed)} destes, que o handler também recebe. Dead letters: `,
    ),
    ids.map((id) => `#${id}`).join(', ') + (dismissed > ids.length ? ', …' : '.'),
  );

/** @type {Record<string, (v: Values) => Action>} */
export const logActions = {
  retryDeadLetter: (v) => ({
    title: t('Retry this dead letter', 'Repetir esta dead letter'),
    text: t(
      `The handler of ${v.colonia} gets this one event again.`,
      `O handler de ${v.colonia} recebe este evento de novo.`,
    ),
    confirm: t('Retry', 'Repetir'),
    run: async () => retried(await post(`${V1}/dead-letters/${v.id}/retry`, { reason: v.reason })),
  }),
  retryDeadLetters: (v) => ({
    title: t('Retry dead letters', 'Repetir dead letters'),
    text: groupFacts(v),
    confirm: t('Retry', 'Repetir'),
    async preview(progress) {
      let total = 0;
      for (let after = '0'; after && progress(total);) {
        const page = await retryPage(v, { after, ...DRY_RUN });
        total += page.selected;
        after = page.next ?? '';
      }
      Object.assign(v, { total: String(total), after: '0', done: '0', succeeded: '0', failed: '0' });
      return { possible: total > 0, body: [t('This retries ', 'Isto repete '), e('strong', deadLetters(total)), '.'] };
    },
    async run(progress) {
      const total = Number(v.total);
      /** @param {string | null} reason */
      const tally = (reason) =>
        countsOrNone(v, retried({ succeeded: Number(v.succeeded), failed: Number(v.failed), reason }));
      // After a failure, the button continues at the page that failed.
      for (let rows = FIRST_PAGE_ROWS; v.after && Number(v.done) < total && progress(Number(v.done), total);) {
        const begun = performance.now();
        const page = await retryPage(v, {
          after: v.after,
          limit: Math.min(rows, total - Number(v.done)),
          reason: v.reason,
          dry_run: false,
        });
        throwIfRefused(page.reason);
        if (page.selected === 0) break;
        rows = Math.min(PAGE_ROWS_MAX, Math.ceil((rows * PAGE_MS) / (performance.now() - begun)));
        v.done = String(Number(v.done) + page.selected);
        v.succeeded = String(Number(v.succeeded) + page.succeeded);
        v.failed = String(Number(v.failed) + page.failed);
        v.after = page.next ?? '';
        // A page may hold only types that no running process handles.
        if (!page.reason || page.reason === 'nothing pending') continue;
        const left = total - Number(v.done);
        return (
          tally(page.reason) + (left > 0 ? t(` Not started: ${number(left)}.`, ` Não iniciadas: ${number(left)}.`) : '')
        );
      }
      return tally(null);
    },
  }),
  pauseConsumer: (v) => ({
    title: t(`Pause ${v.colonia}`, `Pausar ${v.colonia}`),
    text: t(
      'All durable consumers of this colony finish their current event and wait. No event is lost.',
      'Todos os consumidores duráveis desta colônia terminam o evento atual e aguardam. Nenhum evento se perde.',
    ),
    confirm: t('Pause', 'Pausar'),
    run: () => post(consumer(v, 'pause'), { reason: v.reason }).then(() => t('Colony paused.', 'Colônia pausada.')),
  }),
  resumeConsumer: (v) => ({
    title: t(`Resume ${v.colonia}`, `Retomar ${v.colonia}`),
    text: t('Its consumers continue from their cursors.', 'Os consumidores continuam de onde pararam.'),
    confirm: t('Resume', 'Retomar'),
    run: () => post(consumer(v, 'resume'), { reason: v.reason }).then(() => t('Colony resumed.', 'Colônia retomada.')),
  }),
  moveCursor: (v) => ({
    title: t('Move the cursor', 'Mover o cursor'),
    text: facts([t('Colony', 'Colônia'), v.colonia], [t('Type', 'Tipo'), v.tipo]),
    fields: [
      {
        name: 'after',
        label:
          v.feed === 'kafka'
            ? t('Continue at offset or time', 'Continuar no offset ou instante')
            : t('Continue after sequence', 'Continuar após a sequência'),
        hint:
          v.feed === 'kafka'
            ? t(
                'An offset, start, end, a time in your zone such as 2026-06-15 10:30, or 2h for so long ago.',
                'Um offset, start, end, um instante no seu fuso como 15/06/2026 10:30, ou 2h para esse tempo atrás.',
              )
            : t(
                'A number, start or end. Pause the colony first if the exact position matters.',
                'Um número, start ou end. Pause a colônia antes se a posição exata importar.',
              ),
      },
    ],
    confirm: t('Move', 'Mover'),
    danger: true,
    previewsFields: true,
    async preview() {
      /** @type {CursorMoved} */
      const moved = await post(consumer(v, 'cursor'), {
        tipo: v.tipo,
        grupo: v.grupo,
        after: parseBound(v.after, false) ?? v.after.trim(),
        ...DRY_RUN,
      });
      v.position = moved.last_sequence; // "end" means the end that the user saw
      return {
        possible: true,
        body: [
          facts(
            ['Cursor', `${moved.previous_sequence} → ${moved.last_sequence}`],
            [t('Skips', 'Pula'), events(moved.skipped)],
            [t('Delivers again', 'Entrega de novo'), events(moved.repeated)],
          ),
          dismissedView(moved),
        ],
      };
    },
    run: () =>
      post(consumer(v, 'cursor'), {
        tipo: v.tipo,
        grupo: v.grupo,
        after: v.position,
        reason: v.reason,
        dry_run: false,
      }).then(() => t('Cursor moved.', 'Cursor movido.')),
  }),
};
