// Checks of the options that an application passes.
import { invalidArgument } from './errors.js';

/** The names of an options type. The compiler demands every one. */
export type OptionNames<T> = Record<keyof T, true>;

export function refuseUnknownOptions(call: string, options: unknown, known: object): void {
  if (typeof options !== 'object' || options === null) throw invalidArgument(`${call} takes an object of options`);
  const unknown = Object.keys(options).find((name) => !Object.hasOwn(known, name));
  if (unknown !== undefined) {
    throw invalidArgument(`${call} has no option '${unknown}'; it has ${Object.keys(known).join(', ')}`);
  }
}

/** @internal */
export function requireText(name: string, value: unknown): void {
  if (typeof value !== 'string') throw invalidArgument(`${name} must be a string`);
}

/** @internal */
export function checkMilliseconds(name: string, value: number): number {
  if (Number.isInteger(value) && value >= 0 && value < 2 ** 31) return value;
  throw invalidArgument(`${name} must be an integer from 0 to ${2 ** 31 - 1}`);
}
