// Actions on dead letters and consumers.
/** @import { CursorMoved, DeadLettersRetried } from '../records.js' */
/** @import { Action, Values } from '../core/dialog.js' */
import { V1, post } from '../core/api.js';
import { DRY_RUN } from '../core/dialog.js';
import { parseBound } from '../core/time.js';
import { code, e, facts } from '../core/view.js';
import { deadLetters, events, number, t } from '../core/words.js';

/** @param {Values} v @param {string} verb */
const consumer = (v, verb) => `${V1}/consumers/${encodeURIComponent(v.colonia)}/${verb}`;

/** @param {DeadLettersRetried} result */
function retried({ succeeded, failed, reason }) {
  if (reason === 'no live listener')
    throw new Error(
      t(
        'No process of this colony is running. Start it, then retry.',
        'Nenhum processo desta colônia está em execução. Inicie-o e tente de novo.',
      ),
    );
  if (reason === 'nothing pending') return t('Nothing was left to retry.', 'Não havia mais nada a repetir.');
  return (
    t(
      `Resolved: ${number(succeeded)}. Failed again: ${number(failed)}.`,
      `Resolvidas: ${number(succeeded)}. Falharam de novo: ${number(failed)}.`,
    ) + (reason ? t(' The colony has not finished yet.', ' A colônia ainda não terminou.') : '')
  );
}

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
    text: facts([t('Colony', 'Colônia'), v.colonia], [t('Error', 'Erro'), code(v.error) || t('any', 'qualquer um')]),
    confirm: t('Retry', 'Repetir'),
    async preview() {
      /** @type {DeadLettersRetried} */
      const { selected, more } = await post(`${V1}/dead-letters/retry`, {
        colonia: v.colonia,
        error: v.error,
        ...DRY_RUN,
      });
      return {
        possible: selected > 0,
        body: [
          t('This retries ', 'Isto repete '),
          e('strong', deadLetters(selected)),
          '.',
          more && t(' There are more: repeat it for the rest.', ' Há mais: repita para as demais.'),
        ],
      };
    },
    run: async () =>
      retried(
        await post(`${V1}/dead-letters/retry`, {
          colonia: v.colonia,
          error: v.error,
          reason: v.reason,
          dry_run: false,
        }),
      ),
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
        body: facts(
          ['Cursor', `${moved.previous_sequence} → ${moved.last_sequence}`],
          [t('Skips', 'Pula'), events(moved.skipped)],
          [t('Delivers again', 'Entrega de novo'), events(moved.repeated)],
        ),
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
