// Actions that close a finding: dismissing dead letters, retiring a consumer, resending messages and revealing answers.
/** @import { Dismissed, OutboxAttemptsRevealed, OutboxResent, Retired } from '../records.js' */
/** @import { Action, Preview, Values } from '../core/dialog.js' */
import { ApiError, V1, outbox, post } from '../core/api.js';
import { causeView } from '../core/cause.js';
import { DRY_RUN, countsOrNone } from '../core/dialog.js';
import { localText } from '../core/texts.js';
import { parseBound } from '../core/time.js';
import { code, e, exactly, facts, h } from '../core/view.js';
import { count, deadLetters, events, lanes, messages, number, t } from '../core/words.js';
import { groupFacts, groupSelection } from './log.js';
import { oldFields, oldMembers, outboxActions } from './outbox.js';

const DISMISS_ROWS = 10_000;
const RESEND_COUNTS = /** @type {const} */ ([
  'selected',
  'messages',
  'lanes',
  'corrected',
  'dead',
  'leased',
  'purged',
  'old',
  'erased',
]);

/** Reveals a message's error texts and answers, which is audited. Returns them as JSON text. @param {Values} v */
export const revealAnswers = async (v) =>
  JSON.stringify(await post(outbox(v.source, 'messages', v.id, 'attempts', 'reveal'), { reason: v.reason }));

/**
 * Each destination's last answer, and the texts of its attempts.
 * @param {string} json of revealAnswers
 * @param {boolean} all every attempt, not only the last
 */
export function answersView(json, all) {
  /** @type {OutboxAttemptsRevealed} */
  const { attempts, answers } = JSON.parse(json);
  const last = [...new Map(attempts.map((attempt) => [attempt.destination, attempt])).values()];
  /** @param {string | null} text */
  const block = (text) => (text ? h('pre', { tabIndex: 0 }, text) : e('p.muted', t('No text.', 'Sem texto.')));
  return [
    answers.map((answer) => [
      facts(
        [t('Last error from', 'Último erro de'), [answer.destination, ' ', code(answer.error_code)]],
        [t('When', 'Quando'), exactly(answer.at)],
        [t('HTTP status', 'Status HTTP'), answer.status],
        [t('Duration', 'Duração'), answer.duration_ms === null ? null : `${number(answer.duration_ms)} ms`],
      ),
      block(answer.body),
    ]),
    (all ? [...attempts].reverse() : last).map((attempt) => [
      e('p', `${attempt.destination}, ${t('attempt', 'tentativa')} ${attempt.attempt}: `, code(attempt.error_code)),
      causeView(attempt),
      block(localText(attempt.error_text) ?? null),
    ]),
    all && attempts.length + answers.length === 0 && t('No attempt has failed.', 'Nenhuma tentativa falhou.'),
  ];
}

const dismissText = () =>
  t(
    'The handler will not run again. The event stays in the log, and Retry reopens a dismissed dead letter.',
    'O handler não será executado de novo. O evento fica no log, e Repetir reabre uma dead letter dispensada.',
  );

/** @param {Values} v @param {string} path @param {Record<string, string>} selection @returns {Omit<Action, 'title' | 'text'>} */
const dismissal = (v, path, selection) => ({
  confirm: t('Dismiss', 'Dispensar'),
  danger: true,
  async preview() {
    /** @type {Dismissed} */
    const { dismissed, newest_id: newest } = await post(path, { ...selection, ...DRY_RUN });
    Object.assign(v, { total: String(dismissed), done: '0' });
    if (!v.id) v.newest = newest; // none that fails after the count
    return {
      possible: dismissed > 0,
      body: [t('This dismisses ', 'Isto dispensa '), e('strong', deadLetters(dismissed)), '.'],
    };
  },
  async run(progress) {
    let dismissed = Number(v.done);
    for (const total = Number(v.total); dismissed < total && progress(dismissed, total);) {
      const limit = v.id ? null : Math.min(DISMISS_ROWS, total - dismissed);
      /** @type {Dismissed} */
      const page = await post(path, { ...selection, newest_id: v.newest, limit, reason: v.reason, dry_run: false });
      if (page.dismissed === 0) break;
      dismissed += page.dismissed;
      v.done = String(dismissed);
    }
    return countsOrNone(v, t(`Dismissed: ${number(dismissed)}.`, `Dispensadas: ${number(dismissed)}.`));
  },
});

/** @param {OutboxResent} r @returns {Preview} */
function resendPreview(r) {
  /** @param {number} n @param {string} english @param {string} portuguese */
  const item = (n, english, portuguese) => n > 0 && e('li', `${t(english, portuguese)}: ${number(n)}.`);
  const aggregates = count(r.purged, 'aggregate|aggregates', 'agregado|agregados');
  return {
    possible: r.messages > 0,
    body: [
      e('p', t('This sends again ', 'Isto reenvia '), e('strong', messages(r.messages)), ` (${lanes(r.lanes)}).`),
      e(
        'ul',
        item(
          r.messages - r.selected,
          'Later messages of the same aggregates, sent too to keep the order',
          'Mensagens posteriores dos mesmos agregados, também enviadas para manter a ordem',
        ),
        item(
          r.corrected - (r.erased ?? 0),
          'Corrected since their delivery; an inbox that has the earlier content reports a conflict',
          'Corrigidas após a entrega; um inbox com o conteúdo anterior acusa conflito',
        ),
        item(
          r.erased ?? 0,
          'Erased since their delivery; a conflict counts as delivered',
          'Apagadas após a entrega; um conflito conta como entrega',
        ),
        item(r.dead, 'Dead messages that get new attempts', 'Mensagens mortas que ganham novas tentativas'),
        item(
          r.leased,
          'Lanes that start when a worker’s lease has ended',
          'Faixas que começam quando o lease de um worker terminar',
        ),
        r.purged > 0 &&
          e(
            'li.failure',
            t(
              `Already purged, and not sent: messages of ${aggregates}. An ordered inbox that lacks them waits for them.`,
              `Já expurgadas, e não enviadas: mensagens de ${aggregates}. Um inbox ordenado que não as tenha espera por elas.`,
            ),
          ),
        r.incomplete === true &&
          e(
            'li.failure',
            t(
              'This period reaches back to aggregates that a purge has deleted. Their messages can be neither sent nor counted.',
              'Este período alcança agregados que um expurgo removeu. Suas mensagens não podem ser enviadas nem contadas.',
            ),
          ),
      ),
      r.messages > 0 &&
        e(
          'p',
          t(
            'They keep their ids: an inbox handles those that it lacks, and answers the others as duplicates. A receiver without an inbox, or whose inbox has purged these ids, may repeat their effects.',
            'Elas mantêm os ids: um inbox trata as que lhe faltam e responde às outras como duplicatas. Um destino sem inbox, ou cujo inbox já expurgou esses ids, pode repetir seus efeitos.',
          ),
        ),
    ],
  };
}

/** @param {Values} v @param {() => Record<string, string>} selection @returns {Omit<Action, 'title' | 'text'>} */
function resend(v, selection) {
  const path = outbox(v.source, 'destinations', v.destination, 'resend');
  /** @param {object} members @returns {Promise<OutboxResent>} */
  const send = (members) => post(path, { ...selection(), ...(v.exactSince && { since: v.exactSince }), ...members });
  const tally = () => t('Queued again: ', 'De novo à espera de envio: ') + `${messages(Number(v.done))}.`;
  return {
    confirm: t('Send again', 'Enviar de novo'),
    async preview(progress) {
      progress(0);
      v.exactSince = '';
      const sum = await send({ after: '0', ...DRY_RUN });
      v.exactSince = sum.since ?? '';
      for (let after = sum.next; after && progress(sum.messages);) {
        const page = await send({ after, ...DRY_RUN });
        for (const name of RESEND_COUNTS) sum[name] = (sum[name] ?? 0) + (page[name] ?? 0);
        after = page.next;
      }
      Object.assign(v, { old: String(sum.old ?? 0), total: String(sum.messages), done: '0', after: '0' });
      return resendPreview(sum);
    },
    async run(progress) {
      // The server would refuse only at the first page that has one.
      if (Number(v.old) > 0 && !v.allow_old)
        throw new Error(
          t(
            'Some of these are older than the retry window. Choose to include them.',
            'Algumas são mais antigas que a janela de repetição. Escolha incluí-las.',
          ),
        );
      try {
        // After a failure, the button continues at the page that failed.
        while (v.after && progress(Number(v.done), Number(v.total))) {
          const page = await send({ after: v.after, ...oldMembers(v), reason: v.reason, dry_run: false });
          v.exactSince ||= page.since ?? '';
          v.done = String(Number(v.done) + page.messages);
          v.after = page.next ?? '';
        }
      } catch (error) {
        if (error instanceof ApiError && !error.uncertain && !v.uncertain && Number(v.done) > 0)
          error.message += ` (${tally()})`;
        throw error;
      }
      return countsOrNone(v, tally());
    },
  };
}

/** @param {Values} v @returns {Action} */
function retireConsumer(v) {
  const path = `${V1}/consumers/${encodeURIComponent(v.colonia)}/retire`;
  const selection = () => (v.tipo && !v.whole ? { tipo: v.tipo, grupo: v.grupo || null } : {});
  return {
    title: t(`Retire ${v.colonia}`, `Aposentar ${v.colonia}`),
    text: [
      facts([t('Type', 'Tipo'), v.tipo?.replace(/^(kafka:.*)\/\d+$/, '$1')]),
      t(
        'It is no longer listed or reported. If it starts again, it continues where it stopped.',
        'Ele deixa de ser listado e informado. Se for iniciado de novo, continua de onde parou.',
      ),
    ],
    fields: v.tipo
      ? [{ name: 'whole', kind: 'checkbox', label: t('All types of this colony', 'Todos os tipos desta colônia') }]
      : [],
    previewsFields: Boolean(v.tipo),
    confirm: t('Retire', 'Aposentar'),
    danger: true,
    async preview() {
      /** @type {Retired} */
      const r = await post(path, { ...selection(), ...DRY_RUN });
      return {
        possible: r.cursors + r.dead_letters > 0,
        body: facts(
          [t('Cursors and partitions', 'Cursores e partições'), number(r.cursors)],
          [t('Waiting, and kept', 'À espera, e mantidos'), events(r.waiting)],
          [t('Dismissed', 'Dispensadas'), deadLetters(r.dead_letters)],
          [
            t('Archive', 'Arquivamento'),
            t('not affected: no consumer holds it back', 'não muda: nenhum consumidor o retém'),
          ],
          [t('Pause', 'Pausa'), r.paused ? t('the colony stays paused', 'a colônia continua pausada') : null],
        ),
      };
    },
    run: () =>
      post(path, { ...selection(), reason: v.reason, dry_run: false }).then(() =>
        t('Consumer retired.', 'Consumidor aposentado.'),
      ),
  };
}

/** @type {Record<string, (v: Values) => Action>} */
export const repairActions = {
  dismissDeadLetter: (v) => ({
    title: t('Dismiss this dead letter', 'Dispensar esta dead letter'),
    text: dismissText(),
    ...dismissal(v, `${V1}/dead-letters/${v.id}/dismiss`, {}),
  }),
  dismissDeadLetters: (v) => ({
    title: t('Dismiss dead letters', 'Dispensar dead letters'),
    text: [groupFacts(v), dismissText()],
    ...dismissal(v, `${V1}/dead-letters/dismiss`, groupSelection(v)),
  }),
  retireConsumer,
  resendMessage: (v) => ({
    title: t('Send this message again', 'Enviar esta mensagem de novo'),
    text: facts([t('Message', 'Mensagem'), code(v.id)], [t('Destination', 'Destino'), v.destination]),
    fields: oldFields(v),
    ...resend(v, () => ({ message_id: v.id, tenant: v.tenant })),
  }),
  resendSince: (v) => ({
    title: t(`Send messages to ${v.destination} again`, `Enviar mensagens a ${v.destination} de novo`),
    text: facts(['Tenant', v.tenant || t('all', 'todos')]),
    fields: [
      {
        name: 'since',
        label: t('Delivered since', 'Entregues desde'),
        hint: t(
          'A time in your zone such as 2026-06-15 10:30, or 2h for so long ago.',
          'Um instante no seu fuso como 15/06/2026 10:30, ou 2h para esse tempo atrás.',
        ),
      },
      ...oldFields(v),
    ],
    previewsFields: true,
    ...resend(v, () => ({
      since: parseBound(v.since, false) ?? v.since.trim(),
      ...(v.tenant && { tenant: v.tenant }),
    })),
  }),
  revealAnswers: (v) => ({
    title: t('Show the errors', 'Ver os erros'),
    text: t(
      'They may hold personal data, so the access is audited.',
      'Eles podem conter dados pessoais, por isso o acesso é auditado.',
    ),
    confirm: t('Reveal', 'Revelar'),
    run: async () => ({ next: 'answers', values: { answers: await revealAnswers(v) } }),
  }),
  // The same dialog as Retry, with the revealed error in it.
  errorAndRetry: (v) => ({
    ...outboxActions.retry(v),
    title: t('Read the error, and retry', 'Ler o erro e repetir'),
    async preview() {
      const answers = await revealAnswers({ ...v, reason: 'read the error in the console' });
      const audited = t(
        'An error may hold personal data, so this access was audited.',
        'Um erro pode conter dados pessoais, por isso este acesso foi auditado.',
      );
      return { possible: true, body: [answersView(answers, false), e('small', audited)] };
    },
  }),
  answers: (v) => ({ title: t('Errors', 'Erros'), text: answersView(v.answers, true) }),
};
