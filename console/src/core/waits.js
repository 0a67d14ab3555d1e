// How the server's reason for a lane's wait is shown, and which lanes a group of them selects.
import { causeValues } from './cause.js';
import { t } from './words.js';

/** @typedef {{ wait_reason?: string | null, held?: string | null }} Waiting */
/** @typedef {{ wait_reason: string, destination: string, tenant?: string | null, code: string | null,
 *   message_type?: string | null } & import('./cause.js').Cause} Group */

/** The reasons whose lanes differ in their error, which then selects them too. */
const BY_ERROR = new Set(['lanes_dead', 'lanes_failing', 'topic_failing', 'lanes_held']);

/** @param {Waiting} row @returns {[string, string] | undefined} */
const wordsOf = ({ wait_reason: reason, held }) =>
  /** @type {Record<string, [string, string]>} */ ({
    copy_held: [
      'This database looks like a copy, which has inherited the message. In production, “trilha restore acknowledge” sends it. In a copy, “trilha restore detach” deletes it.',
      'Este banco parece uma cópia, que herdou a mensagem. Na produção, “trilha restore acknowledge” a envia. Em uma cópia, “trilha restore detach” a exclui.',
    ],
    destination_paused: ['An operator paused the destination.', 'Um operador pausou o destino.'],
    tenant_paused: ['An operator paused the tenant.', 'Um operador pausou o tenant.'],
    no_worker: [
      'No worker delivers to this destination. Start its application or worker.',
      'Nenhum worker entrega para este destino. Inicie sua aplicação ou seu worker.',
    ],
    no_handler: [
      'No handler takes this type here. Bring the handler back, or discard.',
      'Nenhum handler aceita este tipo aqui. Traga o handler de volta, ou descarte.',
    ],
    handler_refused: [
      'The handler must name its isolation level. The application’s log has the line to write.',
      'O handler precisa indicar seu nível de isolamento. O log da aplicação tem a linha a escrever.',
    ],
    handler_moving: [
      'The handler has moved, and its other destination is paused or has an earlier message.',
      'O handler mudou, e seu outro destino está pausado ou tem uma mensagem anterior.',
    ],
    breaker_open: [
      'The destination keeps failing. Delivery resumes by itself once the cause is fixed.',
      'O destino continua falhando. A entrega volta sozinha quando a causa for corrigida.',
    ],
    tenant_failing: [
      'This tenant’s messages keep failing. Delivery resumes by itself once the cause is fixed.',
      'As mensagens deste tenant continuam falhando. A entrega volta sozinha quando a causa for corrigida.',
    ],
    rate_limited: ['It takes its turn under a rate limit.', 'Aguarda sua vez sob um limite de taxa.'],
    ENDPOINT_GONE: [
      'The webhook answered 410. Restore the endpoint, or correct its URL.',
      'O webhook respondeu 410. Restaure o endpoint ou corrija a URL.',
    ],
    PROCESS_BLOCKED: [
      'The application’s event loop or thread pool is blocked. Look for synchronous work, or restart it.',
      'O event loop ou o pool de threads da aplicação está bloqueado. Procure trabalho síncrono, ou reinicie-a.',
    ],
    PATH_HELD: ['Another dispatcher delivers this type.', 'Outro despachante entrega este tipo.'],
    ERASURE_NOT_APPLIED: [
      'The database may lack erasures of the ledger. “trilha subject ledger” shows them, and how to go on.',
      'Podem faltar no banco apagamentos do livro. “trilha subject ledger” os mostra, e como prosseguir.',
    ],
    DISPATCH_HELD: ['A restore is in progress.', 'Há uma restauração em andamento.'],
    BACKFILL_RUNNING: [
      'The destination is new, and its stored messages are being queued.',
      'O destino é novo, e suas mensagens armazenadas estão sendo enfileiradas.',
    ],
  })[(reason === 'lanes_held' ? held : reason) ?? ''];

/** What holds a lane, and what ends that. Null if it waits only for its head's failure, or for nothing.
 * @param {Waiting} row */
export function holdOf(row) {
  const words = wordsOf(row);
  if (words) return t(...words);
  return row.wait_reason === 'lanes_held'
    ? t('The transport accepts nothing at present.', 'O transporte não aceita nada no momento.')
    : null;
}

/** The name of its badge. @param {Waiting} row @param {string} otherwise */
export const waitState = (row, otherwise) =>
  row.wait_reason === 'no_worker' || row.wait_reason === 'no_handler'
    ? row.wait_reason
    : holdOf(row)
      ? 'held'
      : otherwise;

/** The values with which a list or a bulk action takes exactly this group. `code` is that of the heads' error, if they
 * have one cause. @param {Group} group */
export function selectionOf(group) {
  const { wait_reason, destination, tenant, code, message_type } = group;
  const byError = wait_reason !== 'no_handler' && (BY_ERROR.has(wait_reason) || Boolean(group.error_class));
  return {
    wait_reason,
    destination,
    tenant: tenant ?? '',
    message_type: message_type ?? '',
    code: (byError && code) || '',
    ...causeValues(byError ? group : {}),
  };
}
