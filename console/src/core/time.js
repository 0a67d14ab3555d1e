// Times as the reader writes and reads them: in the browser's zone, while routes and the API hold UTC.
import { state } from './state.js';

const DURATION = /^(now|(\d+[wdhms])+)$/;
const DATE = /^(?:(\d{4})-(\d\d?)-(\d\d?)|(\d\d?)[/.](\d\d?)[/.](\d{4}))(?:(?:,? +|T)(.+))?$/i;
const CLOCK = /^(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d+))?)? *(Z|UTC|GMT)? *(?:([+-])(\d\d?)(?::?(\d\d))?)?$/i;

/** @param {number} n */
const two = (n) => String(n).padStart(2, '0');

/** The date and time in the browser's zone, with every digit of the fraction. @param {string} time RFC 3339 */
function wallClock(time) {
  const at = new Date(time);
  return (
    `${String(at.getFullYear()).padStart(4, '0')}-${two(at.getMonth() + 1)}-${two(at.getDate())} ` +
    `${two(at.getHours())}:${two(at.getMinutes())}:${two(at.getSeconds())}${/\.\d+/.exec(time)?.[0] ?? ''}`
  );
}

/** The offset of the browser's zone at a time, such as "-03:00", or "UTC". @param {Date} at */
export function zoneAt(at) {
  const minutes = Math.abs(at.getTimezoneOffset());
  if (minutes === 0) return 'UTC';
  return `${at.getTimezoneOffset() > 0 ? '-' : '+'}${two(Math.floor(minutes / 60))}:${two(Math.floor(minutes % 60))}`;
}

/** @param {string} time RFC 3339 */
export const localTime = (time) =>
  Number.isNaN(Date.parse(time)) ? time : `${wallClock(time)} ${zoneAt(new Date(time))}`;

/** Day and month of a date such as 03/04/2026, in the reader's order unless only the other is possible. @param {number} a @param {number} b */
function dayAndMonth(a, b) {
  const locale = state.language === 'pt-BR' ? state.language : navigator.language;
  const monthFirst = new Intl.DateTimeFormat(locale).formatToParts(0)[0].type !== 'day';
  return a <= 12 && (monthFirst || b > 12) ? [b, a] : [a, b];
}

/** What the API takes for a typed bound. An end includes all of the day, minute or second that it names.
 * @param {string} typed @param {boolean} isEnd @returns {string | undefined} undefined: this is no time */
export function parseBound(typed, isEnd) {
  const text = typed.replace(/\(.*\)\s*$/, '').trim(); // a copied time is followed by its age
  if (text === '' || DURATION.test(text)) return text;
  const date = DATE.exec(text),
    clock = date && CLOCK.exec(date[7] ?? (isEnd ? '23:59' : '00:00'));
  if (!date || !clock) return undefined;
  const year = Number(date[1] ?? date[6]),
    [day, month] = date[1] ? [Number(date[3]), Number(date[2])] : dayAndMonth(Number(date[4]), Number(date[5]));
  const [hour, minute, second] = [clock[1], clock[2], clock[3] ?? (isEnd ? 59 : 0)].map(Number);
  const utc = new Date(Date.UTC(year, month - 1, day, hour, minute, second));
  if (utc.getUTCFullYear() !== year || utc.getUTCMonth() !== month - 1 || hour > 23 || minute > 59 || second > 59)
    return undefined;
  const offsetMs = (clock[6] === '-' ? -1 : 1) * (Number(clock[7] ?? 0) * 60 + Number(clock[8] ?? 0)) * 60_000;
  // A day ends before the next begins: a change of the clocks can repeat or skip its last hour.
  const at =
    clock[5] || clock[6]
      ? new Date(utc.getTime() - offsetMs)
      : isEnd && !date[7]
        ? new Date(new Date(year, month - 1, day + 1).getTime() - 1000)
        : new Date(year, month - 1, day, hour, minute, second);
  const fraction = clock[4]?.slice(0, 6) ?? (isEnd ? '999999' : '');
  return at.toISOString().replace('.000', fraction && `.${fraction}`);
}

/** The shortest text that parseBound() reads as this bound. @param {string} bound @param {boolean} isEnd */
export function formatBound(bound, isEnd) {
  if (!/T.*Z$/.test(bound) || Number.isNaN(Date.parse(bound))) return bound;
  const short = wallClock(bound).replace(isEnd ? /( 23:59:59|:59)?\.999999$/ : /( 00:00)?:00$/, '');
  const isAmbiguous = Math.abs(Date.parse(parseBound(short, isEnd) ?? bound) - Date.parse(bound)) > 1000;
  return isAmbiguous ? localTime(bound) : short;
}
