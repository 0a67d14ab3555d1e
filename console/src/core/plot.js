// Plots of the server's gauge samples.
/** @import { OutboxGauges } from '../records.js' */
import { redraw, state } from './state.js';
import { e, h } from './view.js';
import { number, t } from './words.js';

/** @typedef {(number | null)[]} Values */

const WIDTH = 300,
  HEIGHT = 60;
/** A larger step of a counter is a gap in the numbering, as at the start of a partition, and no traffic. */
const RATE_MAX = 1e6;
let pointer = { plot: '', fraction: 0 };

/** @param {OutboxGauges} gauges @param {string} name @param {string | null} [of] @returns {Values} */
export const series = (gauges, name, of = null) =>
  gauges.series
    .find((one) => one.name === name && one.of === of)
    ?.values.map((value) => (value === null ? null : Number(value))) ?? [];

/** The labels that have a value now. @param {OutboxGauges} gauges @param {string} name */
export const labels = (gauges, name) =>
  gauges.series.flatMap((one) => (one.name === name && one.of !== null && one.values.at(-1) != null ? [one.of] : []));

/** A counter's increase per second. @param {OutboxGauges} gauges @param {string} name @returns {Values} */
export const rate = (gauges, name) =>
  series(gauges, name).map((value, i, all) => {
    const before = all[i - 1],
      seconds = (Date.parse(gauges.times[i]) - Date.parse(gauges.times[i - 1])) / 1000;
    return value === null || before == null || value < before || !(seconds > 0) || value - before > RATE_MAX * seconds
      ? null
      : (value - before) / seconds;
  });

/** @param {string} time */
const clock = (time) => new Date(time).toLocaleTimeString(state.language, { hourCycle: 'h23' });

/** The latest value, or the one under the pointer, above its history. A missing sample leaves a gap.
 * @param {string} title @param {string[]} times @param {Values} values @param {{ id?: string, tone?: string, format?: (value: number) => string }} [options] */
export function plot(title, times, values, { id = '', tone = '', format = number } = {}) {
  const top = Math.max(0, ...values.map((value) => value ?? 0));
  const ms = times.map(Date.parse),
    span = ms[ms.length - 1] - ms[0] || 1;
  const xs = ms.map((time) => ((time - ms[0]) / span) * WIDTH);
  const pointed = pointer.plot === title + id ? xs.findIndex((x) => x >= pointer.fraction * WIDTH) : -1;
  const shown = values.at(pointed);
  let line = '',
    area = '';
  values.forEach((value, i) => {
    if (value === null) return;
    const point = `${xs[i].toFixed(1)} ${(HEIGHT - 2 - (value / (top || 1)) * (HEIGHT - 8)).toFixed(1)}`,
      starts = values[i - 1] == null;
    line += starts ? `M${point}h0` : `L${point}`;
    area += `${starts ? `M${xs[i]} ${HEIGHT}` : ''}L${point}${values[i + 1] == null ? `V${HEIGHT}Z` : ''}`;
  });
  /** @param {PointerEvent & { currentTarget: Element }} event */
  const follow = (event) => {
    const box = event.currentTarget.getBoundingClientRect();
    pointer = {
      plot: event.type === 'pointerleave' ? '' : title + id,
      fraction: (event.clientX - box.left) / box.width,
    };
    redraw();
  };
  return e(
    `figure.plot.${top > 0 ? tone : 'idle'}`,
    e('figcaption', title, e('strong', shown == null ? '–' : format(shown))),
    h(
      'svg',
      {
        viewBox: `0 0 ${WIDTH} ${HEIGHT}`,
        preserveAspectRatio: 'none',
        'aria-hidden': true,
        onPointerMove: follow,
        onPointerLeave: follow,
      },
      h('path.area', { d: area }),
      h('path.line', { d: line }),
      pointed >= 0 && h('path.cursor', { d: `M${xs[pointed]} 0V${HEIGHT}` }),
    ),
    e(
      'div.axis',
      e(
        'span',
        times.length > 0 && (pointed >= 0 ? clock(times[pointed]) : `${t('since', 'desde')} ${clock(times[0])}`),
      ),
      e('span', top > 0 && `${t('max', 'máx.')} ${format(top)}`),
    ),
  );
}
