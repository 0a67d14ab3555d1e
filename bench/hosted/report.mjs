// Prints figures in the form that bench/record reads.

/** @typedef {(options: {stretch: number, rounds: number, seconds: number}) => Promise<void>} Part */
/** @typedef {['<=' | '>=', number] | undefined} Target */

/** @type {(numbers: number[]) => number} */
export const median = (numbers) => numbers.toSorted((a, b) => a - b)[numbers.length >> 1];

/** The figure is the median of `samples`. @type {(measure: string, samples: number[], target: Target, detail: string) => void} */
export function report(measure, samples, target, detail) {
  const figure = median(samples);
  const met = !target || (target[0] === '<=' ? figure <= target[1] : figure >= target[1]);
  const verdict = target ? `bar ${target.join(' ')}  ${met ? 'met' : 'MISSED'}` : 'no bar';
  const spread = samples.length > 1 ? `; ${Math.min(...samples).toFixed(2)} to ${Math.max(...samples).toFixed(2)} in ${samples.length} samples` : '';
  console.log(`${measure.padEnd(46)} ${figure.toFixed(2).padStart(8)}  ${verdict}  ${detail}${spread}`);
  if (!met) process.exitCode = 3;
}
