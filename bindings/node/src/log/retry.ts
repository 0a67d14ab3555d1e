// The option `retry` of consumers and subscribers. The waiting is done in C.
import { invalidArgument } from '../foundation/errors.js';
import { type OptionNames, refuseUnknownOptions } from '../foundation/options.js';

/** Calls a failing handler again before its event becomes a dead letter. An error with `permanent: true` is not retried. */
export interface RetryOptions {
  /** Calls for one event, the first included; may be Infinity. Default: 10, which span 90 to 120 seconds. */
  attempts?: number;
  /** The wait after the first failure. It doubles after each further one. Default: 500. */
  delayMs?: number;
  /** The longest wait. Default: 30,000. */
  maxDelayMs?: number;
}

const RETRY_OPTIONS: OptionNames<RetryOptions> = { attempts: true, delayMs: true, maxDelayMs: true };
const DEFAULT_ATTEMPTS = 10;
const NUMBER_MAX = 2 ** 31 - 1;

/** @internal Validates the option. Undefined: no retries. */
export function retryOf(retry: boolean | RetryOptions | undefined): (RetryOptions & { attempts: number }) | undefined {
  if (retry === undefined || retry === false) return undefined;
  if (retry === true) return { attempts: DEFAULT_ATTEMPTS };
  if (typeof retry !== 'object' || retry === null || Array.isArray(retry)) {
    throw invalidArgument('retry must be true, false or an object such as { attempts: 5 }');
  }
  refuseUnknownOptions('retry', retry, RETRY_OPTIONS);
  for (const [name, value] of Object.entries(retry) as [string, number | undefined][]) {
    if (value === undefined || (name === 'attempts' && value === Infinity)) continue;
    if (!Number.isInteger(value) || value < 1 || value > NUMBER_MAX) {
      throw invalidArgument(`retry.${name} must be a whole number from 1 to ${NUMBER_MAX}`);
    }
  }
  return { ...retry, attempts: retry.attempts ?? DEFAULT_ATTEMPTS };
}

/** @internal The option as native/bus.c reads it. A test's `fixedDelayMs` replaces the backoff. */
export function retryArguments(retry: boolean | RetryOptions | undefined, fixedDelayMs: number | undefined): object {
  const policy = retryOf(retry);
  if (policy === undefined) return {};
  const { attempts, delayMs, maxDelayMs } = policy;
  const limit = attempts === Infinity ? { retryForever: true } : { retryAttempts: attempts };
  return { ...limit, retryDelayMs: fixedDelayMs ?? delayMs, retryMaxDelayMs: fixedDelayMs ?? maxDelayMs };
}
