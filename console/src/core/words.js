// Texts, numbers and times in the user's language.
import { state } from './state.js';

/** @param {string} english @param {string} portuguese */
export const t = (english, portuguese) => (state.language === 'pt-BR' ? portuguese : english);

const NUMBERS = [
  new Intl.NumberFormat('en', { maximumFractionDigits: 1 }),
  new Intl.NumberFormat('pt-BR', { maximumFractionDigits: 1 }),
];

/** @param {number | string | null | undefined} value a string holds an integer */
export const number = (value) =>
  value == null
    ? '–'
    : NUMBERS[Number(state.language === 'pt-BR')].format(typeof value === 'string' ? BigInt(value) : value);

/** @param {number} n @param {string} english "singular|plural" @param {string} portuguese */
export const count = (n, english, portuguese) => `${number(n)} ${t(english, portuguese).split('|')[n === 1 ? 0 : 1]}`;
/** @param {number} n */
export const lanes = (n) => count(n, 'lane|lanes', 'faixa|faixas');
/** @param {number} n */
export const messages = (n) => count(n, 'message|messages', 'mensagem|mensagens');
/** @param {number} n */
export const events = (n) => count(n, 'event|events', 'evento|eventos');
/** @param {number} n */
export const deadLetters = (n) => count(n, 'dead letter|dead letters', 'dead letter|dead letters');

export const now = () => Date.now() + state.skewMs;

/** @param {number | null | undefined} seconds */
export function duration(seconds) {
  if (seconds == null) return '–';
  const s = Math.max(0, Math.floor(seconds));
  if (s < 60) return `${s} s`;
  if (s < 3600) return `${Math.floor(s / 60)} min`;
  if (s < 86400) return `${Math.floor(s / 3600)} h ${Math.floor((s % 3600) / 60)} min`.replace(' 0 min', '');
  return `${number(Math.floor(s / 86400))} d ${Math.floor((s % 86400) / 3600)} h`.replace(' 0 h', '');
}

/** @param {string | null | undefined} time */
export const age = (time) => (time ? duration((now() - Date.parse(time)) / 1000) : '–');

/** @param {string} time */
export function relative(time) {
  const seconds = (now() - Date.parse(time)) / 1000,
    text = duration(Math.abs(seconds));
  return seconds < -1 ? t(`in ${text}`, `em ${text}`) : t(`${text} ago`, `há ${text}`);
}

/** English, Portuguese and the tone of each state that the API reports. @type {Map<string, string[]>} */
export const STATES = new Map(
  Object.entries({
    Pending: ['Pending', 'Pendente', ''],
    delayed: ['Delayed', 'Adiada', ''],
    scheduled: ['Scheduled', 'Agendada', ''],
    overdue: ['Overdue', 'Atrasada', 'bad'],
    id_taken: ['Id taken', 'Id em uso', 'bad'],
    Dispatching: ['Sending', 'Enviando', 'info'],
    Failed: ['Retrying', 'Repetindo', 'warn'],
    DeadLettered: ['Dead', 'Morta', 'bad'],
    Dispatched: ['Delivered', 'Entregue', 'good'],
    Discarded: ['Discarded', 'Descartada', ''],
    dead: ['Dead', 'Morta', 'bad'],
    failing: ['Retrying', 'Repetindo', 'warn'],
    ready: ['Ready', 'Pronta', ''],
    waiting: ['Waiting', 'Em espera', 'warn'],
    leased: ['Sending', 'Enviando', 'info'],
    held: ['Held', 'Retida', 'warn'],
    pendente: ['Pending', 'Pendente', 'bad'],
    retrying: ['Retrying', 'Em nova tentativa', 'warn'],
    resolved: ['Resolved', 'Resolvida', 'good'],
    dismissed: ['Dismissed', 'Dispensada', ''],
    retired: ['Retired', 'Aposentado', ''],
    failed_permanent: ['Failed for good', 'Falha definitiva', 'bad'],
    unresolved: ['Unresolved', 'Não resolvida', 'bad'],
    live: ['Live', 'Em dia', 'good'],
    'catching-up': ['Catching up', 'Recuperando o atraso', 'info'],
    behind: ['Behind', 'Atrasado', 'warn'],
    stopped: ['Stopped', 'Parado', 'warn'],
    'cursor-lost': ['Cursor lost', 'Cursor perdido', 'bad'],
    'cursor-ahead': ['Cursor ahead', 'Cursor adiantado', 'bad'],
    'cursor-diverged': ['Cursor diverged', 'Cursor divergente', 'bad'],
    'records-lost': ['Records lost', 'Registros perdidos', 'bad'],
    unread: ['Unread', 'Nunca lida', 'bad'],
    blocked: ['Blocked', 'Bloqueado', 'bad'],
    standby: ['Standing by', 'Aguardando', 'warn'],
    subscription: ['Subscription', 'Assinatura', ''],
    consumer: ['Durable consumer', 'Consumidor durável', ''],
    restoring: ['Held for a restore', 'Retido para restauração', 'warn'],
    pausing: ['Pausing', 'Pausando', 'warn'],
    paused: ['Paused', 'Pausado', 'warn'],
    running: ['Running', 'Em execução', 'good'],
    draining: ['Draining', 'Encerrando', 'warn'],
    no_worker: ['No worker', 'Sem worker', 'bad'],
    no_handler: ['No handler', 'Sem handler', 'bad'],
    silent: ['Silent', 'Sem sinal', 'bad'],
    open: ['Breaker open', 'Circuito aberto', 'bad'],
    ativo: ['Active', 'Ativo', 'good'],
    deprecated: ['Deprecated', 'Obsoleto', 'warn'],
    completo: ['Complete', 'Completo', ''],
    redigido: ['Redacted', 'Com dados ocultados', 'info'],
    Received: ['Received', 'Recebida', 'info'],
    Applied: ['Applied', 'Aplicada', 'good'],
    Refused: ['Refused', 'Recusada', 'bad'],
    Unknown: ['Unknown there', 'Desconhecida no destino', 'warn'],
    Conflict: ['Conflict', 'Em conflito', 'bad'],
    problem: ['Problem', 'Problema', 'bad'],
    warning: ['Warning', 'Aviso', 'warn'],
    skipped: ['Cannot tell', 'Não se sabe', 'unknown'],
    starting: ['Starting', 'Iniciando', 'info'],
    failed: ['Failed', 'Falhou', 'bad'],
    ended: ['Ended', 'Encerrada', ''],
    stopping: ['Stopping', 'Parando', 'warn'],
    kept: ['Kept', 'Mantido', 'good'],
    hashed: ['Hashed', 'Hash', 'info'],
    rounded: ['Rounded', 'Arredondado', 'info'],
    dropped: ['Dropped', 'Descartado', ''],
    fields: ['By field', 'Por campo', ''],
    unknown: ['Unknown', 'Desconhecido', 'warn'],
  }),
);

/** @param {string} name */
export function stateName(name) {
  const [english, portuguese] = STATES.get(name) ?? [name, name];
  return t(english, portuguese);
}
