// Actions on dead letters and consumers.
/** @import { CursorMoved, DeadLettersRetried } from '../records.js' */
/** @import { Action, Values } from '../core/dialog.js' */
import { V1, post } from '../core/api.js';
import { causeView } from '../core/cause.js';
import { DRY_RUN, countsOrNone } from '../core/dialog.js';
import { parseBound } from '../core/time.js';
import { code, e, facts } from '../core/view.js';
import { deadLetters, events, number, stateName, t } from '../core/words.js';

/** @param {Values} v @param {string} verb */
const consumer = (v, verb) => `${V1}/consumers/${encodeURIComponent(v.colonia)}/${verb}`;

/** Stop takes effect after the current page, so pages follow the consumer's speed. */
const FIRST_PAGE_ROWS = 10,
  PAGE_ROWS_MAX = 2000,
  PAGE_MS = 4000;

/** @param {Values} v */
export const groupSelection = ({ colonia, cause, error, status }) => ({ colonia, cause, error, status });
/** @param {Values} v */
export const groupFacts = (v) =>
  facts(
    [t('Colony', 'Colônia'), v.colonia],
    [t('Cause', 'Causa'), causeView(v) || code(v.error || v.cause) || t('any', 'qualquer uma')],
    [t('Error', 'Erro'), v.error_class && code(v.error)],
    [t('State', 'Estado'), v.status && stateName(v.status)],
  );
/** @param {Values} v @param {object} members @returns {Promise<DeadLettersRetried>} */
const retryPage = (v, members) => post(`${V1}/dead-letters/retry`, { ...groupSelection(v), ...members });

/** @param {string | null} reason */
function obstacleText(reason) {
  if (reason === 'colony paused')
    return t('This colony is paused. Resume it, then retry.', 'Esta colônia está pausada. Retome-a e tente de novo.');
  if (reason === 'no live listener')
    return t(
      'No process of this colony is running. Start it, then retry.',
      'Nenhum processo desta colônia está em execução. Inicie-o e tente de novo.',
    );
}

/** @param {number} n */
const unhandledText = (n) =>
  n > 0
    ? t(
        ` No running process of this colony handles the type of ${deadLetters(n)}. Start one that does, or dismiss.`,
        ` Nenhum processo desta colônia em execução trata o tipo de ${deadLetters(n)}. Inicie um que o trate ou dispense.`,
      )
    : '';

/** Waits until the colony has finished a page, or until `goesOn` is false.
 * @param {Values} v @param {DeadLettersRetried} page @param {(tried: number) => boolean} goesOn */
async function finish(v, page, goesOn) {
  if (obstacleText(page.reason) && page.succeeded + page.failed === 0) throw new Error(obstacleText(page.reason));
  while (page.request && goesOn(page.succeeded + page.failed)) {
    const { succeeded, failed, reason, request } = await retryPage(v, {
      request: page.request,
      reason: v.reason,
      dry_run: false,
    });
    Object.assign(page, { succeeded, failed, reason, request });
  }
  return page;
}

/** @param {Pick<DeadLettersRetried, 'succeeded' | 'failed' | 'reason' | 'unhandled'>} result */
function retried({ succeeded, failed, reason, unhandled = 0 }) {
  if (reason === 'no handler for the type') throw new Error(unhandledText(unhandled).trim());
  if (reason === 'nothing pending') return t('Nothing was left to retry.', 'Não havia mais nada a repetir.');
  return (
    t(
      `Resolved: ${number(succeeded)}. Failed again: ${number(failed)}.`,
      `Resolvidas: ${number(succeeded)}. Falharam de novo: ${number(failed)}.`,
    ) +
    unhandledText(unhandled) +
    (reason ? ` ${obstacleText(reason) ?? t('The colony has not finished yet.', 'A colônia ainda não terminou.')}` : '')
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
    async run(progress) {
      const page = await post(`${V1}/dead-letters/${v.id}/retry`, { reason: v.reason });
      return retried(await finish(v, page, (tried) => progress(tried, 1)));
    },
  }),
  retryDeadLetters: (v) => ({
    title: t('Retry dead letters', 'Repetir dead letters'),
    text: groupFacts(v),
    confirm: t('Retry', 'Repetir'),
    async preview(progress) {
      let total = 0,
        unhandled = 0;
      for (let after = '0'; after && progress(total);) {
        const page = await retryPage(v, { after, ...DRY_RUN });
        total += page.selected;
        unhandled += page.unhandled ?? 0;
        after = page.next ?? '';
      }
      Object.assign(v, { total: String(total), after: '0', done: '0', succeeded: '0', failed: '0', unhandled: '0' });
      return {
        possible: total > unhandled,
        body: [
          t('This retries ', 'Isto repete '),
          e('strong', deadLetters(total - unhandled)),
          '.',
          unhandledText(unhandled),
        ],
      };
    },
    async run(progress) {
      const total = Number(v.total);
      let reason = null;
      // After a failure, the button continues at the page that failed.
      for (
        let rows = FIRST_PAGE_ROWS;
        !reason && v.after && Number(v.done) < total && progress(Number(v.done), total);
      ) {
        const begun = performance.now(),
          limit = Math.min(rows, total - Number(v.done));
        const begin = await retryPage(v, { after: v.after, limit, reason: v.reason, dry_run: false });
        const page = await finish(v, begin, (tried) => progress(Number(v.done) + tried, total)).catch((error) => {
          if (begin.request) v.uncertain = 'yes';
          throw error;
        });
        if (page.selected === 0) break;
        rows = Math.min(PAGE_ROWS_MAX, Math.ceil((rows * PAGE_MS) / (performance.now() - begun)));
        const { selected: done, succeeded, failed, unhandled = 0 } = page;
        for (const [name, n] of Object.entries({ done, succeeded, failed, unhandled }))
          v[name] = String(Number(v[name]) + n);
        v.after = page.next ?? '';
        if (page.reason === 'not finished in time' || obstacleText(page.reason)) reason = page.reason;
      }
      const left = total - Number(v.done),
        [succeeded, failed, unhandled] = [v.succeeded, v.failed, v.unhandled].map(Number);
      return (
        countsOrNone(v, retried({ succeeded, failed, unhandled, reason })) +
        (left > 0 ? t(` Not started: ${number(left)}.`, ` Não iniciadas: ${number(left)}.`) : '')
      );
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
    run: async () =>
      (await post(consumer(v, 'resume'), { reason: v.reason })).retired
        ? t(
            'Colony resumed. Each of its retired consumers that a process still declares starts again.',
            'Colônia retomada. Cada consumidor aposentado dela que um processo ainda declare volta a executar.',
          )
        : t('Colony resumed.', 'Colônia retomada.'),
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
