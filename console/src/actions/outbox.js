// Actions on messages, lanes, destinations and workers.
/** @import { OutboxCorrected, OutboxMany } from '../records.js' */
/** @import { Action, Field, Values } from '../core/dialog.js' */
import { ApiError, outbox, post } from '../core/api.js';
import { causeView } from '../core/cause.js';
import { DRY_RUN, countsOrNone } from '../core/dialog.js';
import { compact, diffLines, indent } from '../core/json.js';
import { has } from '../core/state.js';
import { code, copyButton, e, facts, h, jsonBlock, stateOptions } from '../core/view.js';
import { lanes, messages, now, number, t } from '../core/words.js';
import { answersView, revealAnswers } from './repairs.js';

/** The API's limit for one call. */
const BULK_ROWS = 1000;
const DIFF_CONTEXT_LINES = 2;
const MOUNTED_BODY_BYTES_MAX = 65_536;

/** @param {Values} v @param {string} verb */
const message = (v, verb) => outbox(v.source, 'messages', v.id, verb);
/** @param {Values} v */
const target = (v) =>
  facts(
    [t('Message', 'Mensagem'), code(v.id)],
    [t('Destination', 'Destino'), v.destination],
    [t('Type', 'Tipo'), code(v.message_type)],
    [t('Cause', 'Causa'), causeView(v)],
    [t('Error', 'Erro'), code(v.code)],
    ['Tenant', v.tenant],
  );

/** @returns {Field[]} */
const discardFields = () => [
  {
    name: 'reconciliation',
    optional: true,
    label: t('What the destination has', 'O que consta no destino'),
    hint: t(
      'Required if it may have been sent and no receipt says so.',
      'Obrigatório se pode ter havido envio e nenhum recibo esclarece.',
    ),
  },
  {
    name: 'override',
    kind: 'checkbox',
    label: t('Discard without checking the destination', 'Descartar sem conferir o destino'),
  },
];
/** @param {Values} v */
const discardMembers = (v) => ({ reconciliation: v.reconciliation, override: v.override ? true : null });

/** @param {number} unreconciled */
const discardNeeds = (unreconciled) =>
  unreconciled > 0
    ? t(
        `The destination may already have ${number(unreconciled)} of these: enter what it has, or choose to discard without checking.`,
        `O destino pode já ter ${number(unreconciled)} destas: informe o que consta nele, ou escolha descartar sem conferir.`,
      )
    : t('There is nothing to reconcile: only a reason is needed.', 'Não há nada a conciliar: basta um motivo.');

/** The consent to send old messages. It appears once the server has counted some in `v.old`.
 * @param {Values} v @returns {NonNullable<Action['fields']>} */
export const oldFields = (v) =>
  Number(v.old) > 0
    ? [
        {
          name: 'allow_old',
          kind: 'checkbox',
          label: t(
            `Include messages older than the retry window (${number(Number(v.old))}), although the receiver may repeat their effects`,
            `Incluir mensagens mais antigas que a janela de repetição (${number(Number(v.old))}), embora o destino possa repetir seus efeitos`,
          ),
        },
      ]
    : [];

/** @param {Values} v */
export const oldMembers = (v) => (v.allow_old ? { allow_old: true } : {});

/** @param {Values} v */
const counted = (v) => Number(v.recent) + (v.allow_old ? Number(v.old) : 0);
/** @param {Values} v */
const groupSize = (v) => (counted(v) > 0 ? messages(counted(v)) : t('these messages', 'estas mensagens'));

/** @param {Values} v @param {string} amount */
const waitingBehind = (v, amount) =>
  v.wait_reason === 'no_handler' || v.wait_reason === 'no_worker'
    ? t(`Waiting behind, and not discarded with them: ${amount}.`, `À espera, e não descartadas com elas: ${amount}.`)
    : t(`Waiting behind, and sent next: ${amount}.`, `À espera, e enviadas em seguida: ${amount}.`);

/** Retries or discards a group, page by page: never more than the preview announced, and no newer message.
 * @param {Values} v @param {'retry' | 'discard'} verb @returns {Pick<Action, 'preview' | 'run'>} */
function bulk(v, verb) {
  /** @param {object} members @returns {Promise<OutboxMany>} */
  const send = (members) =>
    post(outbox(v.source, verb), {
      destination: v.destination,
      code: v.code,
      cause: v.cause,
      wait_reason: v.wait_reason,
      message_type: v.message_type,
      tenant: v.tenant,
      before: v.before,
      ...members,
    });
  return {
    async preview(progress) {
      v.before = new Date(now()).toISOString();
      const sum = { recent: 0, old: 0, behind: 0, unreconciled: 0 };
      for (let after = '0'; after && progress(sum.recent + sum.old);) {
        const page = await send({ after, limit: BULK_ROWS, ...DRY_RUN });
        sum.recent += page.count;
        sum.old += page.old ?? 0;
        sum.unreconciled += page.unreconciled ?? 0;
        for (const lane of page.linhas) sum.behind += lane.behind;
        after = page.next ?? '';
      }
      Object.assign(v, { recent: String(sum.recent), old: String(sum.old), done: '0', passed: '0', after: '0' });
      v.left = String(sum.recent + sum.old);
      return {
        possible: sum.recent + sum.old > 0,
        body: [
          verb === 'retry' ? t('This retries ', 'Isto repete ') : t('This discards ', 'Isto descarta '),
          e('strong', messages(sum.recent)),
          '. ',
          sum.behind > 0 && waitingBehind(v, messages(sum.behind)),
          verb === 'discard' && sum.recent > 0 && e('p', discardNeeds(sum.unreconciled)),
        ],
      };
    },
    async run(progress) {
      const total = counted(v),
        members = { ...(verb === 'discard' ? discardMembers(v) : oldMembers(v)), reason: v.reason, dry_run: false };
      if (total === 0)
        throw new Error(
          t(
            'All of these are older than the retry window. Choose to include them.',
            'Todas são mais antigas que a janela de repetição. Escolha incluí-las.',
          ),
        );
      const tally = () =>
        (verb === 'retry' ? t('Retried', 'Repetidas') : t('Discarded', 'Descartadas')) +
        `: ${number(Number(v.done))}.` +
        (Number(v.passed) > 0
          ? t(
              ` Already under way or finished: ${number(Number(v.passed))}.`,
              ` Já em andamento ou concluídas: ${number(Number(v.passed))}.`,
            )
          : '');
      try {
        // After a failure, the button continues at the page that failed.
        while (v.after && Number(v.left) > 0 && progress(Number(v.done), total)) {
          const page = await send({ after: v.after, limit: Math.min(BULK_ROWS, Number(v.left)), ...members });
          v.done = String(Number(v.done) + page.count);
          v.passed = String(Number(v.passed) + page.passed);
          v.left = String(Number(v.left) - BULK_ROWS); // a page also holds the old messages that it passes over
          v.after = page.next ?? '';
        }
      } catch (error) {
        if (error instanceof ApiError && !error.uncertain && !v.uncertain) {
          v.done = String(Number(v.done) + error.done);
          v.left = String(Number(v.left) - error.done);
          error.message += ` (${tally()})`;
        }
        throw error;
      }
      return countsOrNone(v, tally());
    },
  };
}

/** @param {string} before @param {string} after */
function diff(before, after) {
  const lines = diffLines(indent(before), indent(after));
  const near = lines.map((_, i) =>
    lines.slice(Math.max(0, i - DIFF_CONTEXT_LINES), i + DIFF_CONTEXT_LINES + 1).some(([mark]) => mark !== ' '),
  );
  return h(
    'pre.diff',
    { tabIndex: 0 },
    lines.map(([mark, line], i) =>
      near[i]
        ? e(mark === '+' ? 'ins' : mark === '-' ? 'del' : 'div', `${mark} ${line}`)
        : near[i - 1] && e('div.muted', '  ⋯'),
    ),
  );
}

/** Reveals the payload, which is audited, and opens the dialog `next`. @param {Values} v @param {string} next */
async function reveal(v, next) {
  /** @type {{ revision: number, payload: string }} */
  const { revision, payload } = await post(message(v, 'reveal'), {
    reason: v.reason,
    revision: v.revision ? Number(v.revision) : null,
  });
  return { next, values: { ...v, revision: String(revision), original: payload, payload: indent(payload) } };
}

/** Shown before the user edits a payload that the application would refuse to take back. @param {Values} v */
function sizeWarning(v) {
  const { size } = new Blob([
    JSON.stringify({ payload: v.original, revision: v.revision, reason: v.reason, dry_run: false }),
  ]);
  if (has('service') || size <= MOUNTED_BODY_BYTES_MAX) return null;
  return e(
    'p.failure',
    t(
      'This payload is too large to save here, where a request has at most 64 KiB. Shorten it, or correct it from code or with the command ',
      'Este payload é grande demais para salvar aqui, onde uma requisição tem no máximo 64 KiB. Reduza-o, ou corrija-o por código ou com o comando ',
    ),
    code('outbox correct'),
    '.',
  );
}

/** @param {Values} v @returns {Action} */
function editPayload(v) {
  const body = () => ({
    payload: v.original.trim().includes('\n') ? v.payload : compact(v.payload),
    revision: Number(v.revision),
    reason: v.reason,
  });
  return {
    title: t('Correct the payload', 'Corrigir o payload'),
    text: [
      sizeWarning(v),
      v.answers && answersView(v.answers, false),
      t(
        'The message keeps its id and position, and the old revision is kept.',
        'A mensagem mantém o id e a posição, e a revisão anterior fica guardada.',
      ),
    ],
    fields: [{ name: 'payload', kind: 'code', label: 'Payload' }],
    confirm: t('Save and send', 'Salvar e enviar'),
    previewsFields: true,
    async preview() {
      JSON.parse(v.payload); // only to report a syntax error with its position
      if (compact(v.payload) === compact(v.original))
        return { possible: false, body: t('Nothing is changed yet.', 'Nada foi alterado ainda.') };
      /** @type {OutboxCorrected} */
      const { accepted } = await post(message(v, 'correct'), { ...body(), dry_run: true });
      return {
        possible: true,
        body: [
          diff(v.original, v.payload),
          accepted &&
            e(
              'p.failure',
              t(
                `${accepted} already accepted the old payload and will be marked as in conflict.`,
                `${accepted} já aceitou o payload anterior e ficará em conflito.`,
              ),
            ),
        ],
      };
    },
    async run() {
      /** @type {OutboxCorrected} */
      const { revision, revived } = await post(message(v, 'correct'), { ...body(), dry_run: false });
      return t(
        `Saved as revision ${revision}. Unblocked: ${lanes(revived)}.`,
        `Salva como revisão ${revision}. Liberadas: ${lanes(revived)}.`,
      );
    },
  };
}

/** @type {Record<string, (v: Values) => Action>} */
export const outboxActions = {
  retry: (v) => ({
    title: t('Retry this message', 'Repetir esta mensagem'),
    text: [
      target(v),
      t(
        'It is sent again under the same id. The messages behind it follow in order.',
        'Ela é reenviada com o mesmo id. As seguintes vão em seguida, na ordem.',
      ),
    ],
    confirm: t('Retry', 'Repetir'),
    fields: oldFields(v),
    async run() {
      try {
        await post(message(v, 'retry'), { destination: v.destination, reason: v.reason, ...oldMembers(v) });
      } catch (error) {
        if (error instanceof ApiError && error.code === 'MESSAGE_TOO_OLD') v.old = '1';
        throw error;
      }
      return t('Queued for delivery.', 'Mensagem à espera de envio.');
    },
  }),
  discard: (v) => ({
    title: t('Discard this message', 'Descartar esta mensagem'),
    text: [
      target(v),
      t(
        'This destination will never get it, and the messages behind it follow. This cannot be undone.',
        'Este destino nunca a receberá, e as mensagens seguintes prosseguem. Não é possível desfazer.',
      ),
    ],
    fields: discardFields(),
    confirm: t('Discard', 'Descartar'),
    danger: true,
    run: () =>
      post(message(v, 'discard'), { destination: v.destination, reason: v.reason, ...discardMembers(v) }).then(() =>
        t('Message discarded.', 'Mensagem descartada.'),
      ),
  }),
  retryGroup: (v) => ({
    title: t('Retry ', 'Repetir ') + groupSize(v),
    text: target(v),
    confirm: t('Retry', 'Repetir'),
    fields: oldFields(v),
    ...bulk(v, 'retry'),
  }),
  discardGroup: (v) => ({
    title: t('Discard ', 'Descartar ') + groupSize(v),
    text: [target(v), t('This cannot be undone.', 'Não é possível desfazer.')],
    fields: discardFields(),
    confirm: t('Discard', 'Descartar'),
    danger: true,
    ...bulk(v, 'discard'),
  }),
  reconcile: (v) => ({
    title: t('Record what the destination says', 'Registrar o que o destino informa'),
    text: target(v),
    fields: [
      {
        name: 'fact',
        label: t('At the destination the message is', 'No destino, a mensagem está'),
        options: stateOptions('Received', 'Applied', 'Refused', 'Unknown', 'Conflict'),
      },
      {
        name: 'operation',
        optional: true,
        label: t('Its operation id (optional)', 'Id da operação no destino (opcional)'),
      },
    ],
    confirm: t('Record', 'Registrar'),
    async run() {
      /** @type {{ recorded: boolean }} */
      const { recorded } = await post(message(v, 'receipts'), {
        destination: v.destination,
        fact: v.fact,
        operation_id: v.operation,
        note: v.reason,
      });
      return recorded
        ? t('Receipt recorded.', 'Recibo registrado.')
        : t('This was already recorded.', 'Isso já estava registrado.');
    },
  }),
  reveal: (v) => ({
    title: t('Reveal the payload', 'Revelar o payload'),
    text: t(
      'It may hold personal data, so the access is audited.',
      'Ele pode conter dados pessoais, por isso o acesso é auditado.',
    ),
    confirm: t('Reveal', 'Revelar'),
    run: () => reveal(v, 'revealed'),
  }),
  revealed: (v) => ({
    title: t(`Payload, revision ${v.revision}`, `Payload, revisão ${v.revision}`),
    text: [jsonBlock(v.original), copyButton(v.original)],
  }),
  correct: (v) => ({
    title: t('Correct the payload', 'Corrigir o payload'),
    text: t(
      'Editing reveals the payload and the errors, and that access is audited. You see the changes before they are saved.',
      'Editar revela o payload e os erros, e esse acesso é auditado. Você confere as alterações antes de salvar.',
    ),
    confirm: t('Open the editor', 'Abrir o editor'),
    run: async () => reveal({ ...v, answers: await revealAnswers(v) }, 'editPayload'),
  }),
  editPayload,
  pauseDestination: (v) => ({
    title: t(`Pause ${v.destination}`, `Pausar ${v.destination}`),
    text: t(
      'Workers finish their current sends. New messages wait, in order, and use no attempts.',
      'Os workers terminam os envios em curso. As novas mensagens aguardam, na ordem, sem gastar tentativas.',
    ),
    confirm: t('Pause', 'Pausar'),
    run: () =>
      post(outbox(v.source, 'destinations', v.destination, 'pause'), { reason: v.reason }).then(() =>
        t('Destination paused.', 'Destino pausado.'),
      ),
  }),
  resumeDestination: (v) => ({
    title: t(`Resume ${v.destination}`, `Retomar ${v.destination}`),
    text: t('The waiting messages are sent, in order.', 'As mensagens à espera são enviadas, na ordem.'),
    confirm: t('Resume', 'Retomar'),
    run: () =>
      post(outbox(v.source, 'destinations', v.destination, 'resume'), { reason: v.reason }).then(() =>
        t('Destination resumed.', 'Destino retomado.'),
      ),
  }),
  pauseTenant: (v) => ({
    title: v.destination
      ? t(`Pause ${v.tenant} at ${v.destination}`, `Pausar ${v.tenant} em ${v.destination}`)
      : t(`Pause ${v.tenant} at every destination`, `Pausar ${v.tenant} em todos os destinos`),
    text: t(
      'This tenant’s messages wait, in order, and use no attempts. Other tenants go on.',
      'As mensagens deste tenant aguardam, na ordem, sem gastar tentativas. Os outros tenants seguem.',
    ),
    confirm: t('Pause', 'Pausar'),
    run: async () => {
      /** @type {{ known: boolean }} */
      const { known } = await post(outbox(v.source, 'tenants', 'pause'), {
        tenant: v.tenant,
        destination: v.destination || undefined,
        reason: v.reason,
      });
      return known
        ? t('Tenant paused.', 'Tenant pausado.')
        : t(
            'Paused, but this outbox has no message of that tenant. Check the spelling.',
            'Pausado, mas este outbox não tem mensagens desse tenant. Confira a grafia.',
          );
    },
  }),
  resumeTenant: (v) => ({
    title: v.destination
      ? t(`Resume ${v.tenant} at ${v.destination}`, `Retomar ${v.tenant} em ${v.destination}`)
      : t(`Resume ${v.tenant} at every destination`, `Retomar ${v.tenant} em todos os destinos`),
    text: t('The waiting messages are sent, in order.', 'As mensagens à espera são enviadas, na ordem.'),
    confirm: t('Resume', 'Retomar'),
    run: () =>
      post(outbox(v.source, 'tenants', 'resume'), {
        tenant: v.tenant,
        destination: v.destination,
        reason: v.reason,
      }).then(() => t('Tenant resumed.', 'Tenant retomado.')),
  }),
  probe: (v) => ({
    title: t(`Probe ${v.destination} now`, `Testar ${v.destination} agora`),
    text: t(
      'A worker sends one message. If it is accepted, the circuit breaker closes.',
      'Um worker envia uma mensagem. Se ela for aceita, o circuito fecha.',
    ),
    confirm: t('Probe', 'Testar'),
    run: () =>
      post(outbox(v.source, 'probe'), { destination: v.destination, reason: v.reason }).then(() =>
        t('Probe requested.', 'Teste solicitado.'),
      ),
  }),
  drain: (v) => ({
    title: t('Drain this worker', 'Encerrar este worker'),
    text: [
      facts(['Worker', code(v.worker)]),
      t(
        'It finishes its sends and stops. An application’s worker starts again only when the application restarts.',
        'Ele termina os envios e para. O worker de uma aplicação só volta quando a aplicação reinicia.',
      ),
      has('service') &&
        t(
          ' A worker of the service can be started again under Service.',
          ' Um worker do serviço pode ser iniciado de novo em Serviço.',
        ),
    ],
    confirm: t('Drain', 'Encerrar'),
    danger: true,
    run: () =>
      post(outbox(v.source, 'workers', v.worker, 'drain'), { reason: v.reason }).then(() =>
        t('The worker is draining.', 'O worker está encerrando.'),
      ),
  }),
};
