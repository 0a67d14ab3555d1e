// The card for the size of the log, its partitions and its archive.
/** @import { Resource } from '../core/api.js' */
import { V1, use } from '../core/api.js';
import { card, code, e, facts, loaded, note, table, when } from '../core/view.js';
import { count, events, number, t } from '../core/words.js';

/** @typedef {{ name: string, month?: string, bytes: number, estimated_events: number | null }} Partition */
/** @typedef {{ month: string, parts: number, events: number, bytes: number }} Month */
/** @typedef {{ parts: number, events: number, bytes: number, unfinished_parts: number, archived_at: string | null }} Archive */
/** @typedef {{ database_bytes: number, oldest_at: string | null, layout: string, open_month?: string, maintenance_overdue?: boolean,
 *   archive: Archive, partitions: Partition[], months: Month[] }} LogStatus */

const REFRESH_MS = 60_000,
  ROWS_SHOWN = 6;
const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];

/** @param {number} bytes */
function size(bytes) {
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), UNITS.length - 1);
  return `${number(bytes / 1024 ** power)} ${UNITS[power]}`;
}

/** @param {string} text @param {string} fix */
const warning = (text, fix) => [e('span.badge.warn', text), note(code(fix))];

/** @param {LogStatus} log */
function layout(log) {
  if (log.layout === 'converting')
    return warning(t('Conversion unfinished', 'Conversão inacabada'), 'trilha log partition --yes');
  if (log.maintenance_overdue) return warning(t('Maintenance overdue', 'Manutenção atrasada'), 'trilha log maintain');
  return log.open_month && `${number(log.partitions.length)}, ${t('open for', 'aberta para')} ${log.open_month}`;
}

/** @param {Archive} archive */
const summary = (archive) =>
  archive.parts === 0
    ? t('None', 'Nenhum')
    : `${size(archive.bytes)}, ${events(archive.events)}, ${count(archive.parts, 'file|files', 'arquivo|arquivos')}`;

/**
 * The newest rows, and a note on the others.
 * @template Row
 * @param {Row[]} rows
 * @param {Parameters<typeof table<Row>>[1]} columns
 * @param {string} command lists them all
 */
const newest = (rows, columns, command) =>
  rows.length > 0 && [
    table(rows.slice(-ROWS_SHOWN).reverse(), columns, ''),
    rows.length > ROWS_SHOWN &&
      e(
        'footer',
        t(`${number(rows.length - ROWS_SHOWN)} older: `, `Mais ${number(rows.length - ROWS_SHOWN)}: `),
        code(command),
      ),
  ];

export function storageCard() {
  /** @type {Resource<LogStatus>} */
  const status = use(`${V1}/log`, {}, REFRESH_MS);
  return card(
    t('Storage', 'Armazenamento'),
    loaded(status, (log) => [
      facts(
        [t('In the database', 'No banco de dados'), size(log.database_bytes)],
        [t('Oldest event there', 'Evento mais antigo nele'), log.oldest_at && when(log.oldest_at)],
        [t('Partitions', 'Partições'), layout(log)],
        [t('Archive', 'Arquivamento'), summary(log.archive)],
        [
          t('Last archived', 'Último arquivamento'),
          log.archive.unfinished_parts > 0
            ? warning(t('A part is unfinished', 'Uma parte está inacabada'), 'trilha archive list')
            : log.archive.archived_at && when(log.archive.archived_at),
        ],
      ),
      newest(
        log.partitions,
        [
          { title: t('Partition', 'Partição'), show: (partition) => code(partition.name) },
          { title: t('Month', 'Mês'), value: (partition) => partition.month },
          {
            title: t('Events (estimate)', 'Eventos (estimativa)'),
            kind: 'number',
            value: (partition) => partition.estimated_events,
          },
          { title: t('Size', 'Tamanho'), kind: 'number', show: (partition) => size(partition.bytes) },
        ],
        'trilha log status',
      ),
      newest(
        log.months,
        [
          { title: t('Archived month', 'Mês arquivado'), value: (month) => month.month },
          { title: t('Files', 'Arquivos'), kind: 'number', value: (month) => month.parts },
          { title: t('Events', 'Eventos'), kind: 'number', value: (month) => month.events },
          { title: t('Size', 'Tamanho'), kind: 'number', show: (month) => size(month.bytes) },
        ],
        'trilha archive list',
      ),
    ]),
    code('trilha log status'),
  );
}
