// Turns what a handler threw into the texts of its dead letter.
import { TrilhaError } from '../foundation/errors.js';
import { causeOf } from './cause.js';
import { DeliveryError, OUTCOMES } from './delivery-error.js';

type Members = Record<string, unknown>;

const CAUSES_MAX = 4;
const PARTS_MAX = 8;
/** The members of a thrown object that usually hold its reason. Others may hold credentials or a whole response. */
const REASONS = ['status', 'statusCode', 'statusText', 'code', 'name', 'type', 'title', 'error', 'reason', 'detail'];

/** The arguments of a failed delivery's acknowledgement: [name, value, name, value...]. */
export type Failure = string[];

/** TRILHA_ASYNC_LEVEL_REQUIRED */
const REFUSED = String(OUTCOMES.length);

/** @internal Whether the handler must name its isolation level. Such an error's text has no data. */
export const isRefusal = (thrown: unknown): thrown is TrilhaError =>
  thrown instanceof TrilhaError && thrown.code === 'ISOLATION_LEVEL_REQUIRED';

const isObject = (value: unknown): value is Members => typeof value === 'object' && value !== null;

function describeMembers(thrown: Members, depth: number): string {
  const known = REASONS.filter((name) => thrown[name] !== undefined && thrown[name] !== null);
  if (known.length > 0) return known.map((name) => `${name}: ${reasonOf(thrown[name], depth + 1)}`).join(', ');
  return `an object that is not an Error, with the members [${Object.keys(thrown).slice(0, PARTS_MAX).join(', ')}]`;
}

/** Where errors with a general message keep the specific one. */
function detailOf({ errors, response, cause, message, getResponse }: Members): unknown {
  if (Array.isArray(errors) && errors.length > 0) return errors;
  if (typeof getResponse === 'function') return isObject(response) ? (response.message ?? response) : undefined; // Nest
  return message === 'fetch failed' || (isObject(cause) && 'syscall' in cause) ? cause : undefined;
}

function reasonOf(thrown: unknown, depth: number): string {
  if (!isObject(thrown)) return String(thrown);
  if (depth > CAUSES_MAX) return '…';
  if (Array.isArray(thrown)) {
    const parts = thrown.slice(0, PARTS_MAX).map((part) => reasonOf(part, depth + 1));
    return [...new Set(parts), ...(thrown.length > PARTS_MAX ? ['…'] : [])].join('; ');
  }
  let text = Array.isArray(thrown.message) ? reasonOf(thrown.message, depth + 1) : thrown.message;
  if (typeof text !== 'string' || text === '') text = String(thrown);
  if (text === '[object Object]') text = describeMembers(thrown, depth);
  const detail = detailOf(thrown);
  const more = detail === undefined ? '' : reasonOf(detail, depth + 1);
  return (text as string).includes(more) ? (text as string) : `${text}: ${more}`;
}

function describeCause(thrown: unknown, handler: string): string[] {
  try {
    const { errorClass, location = handler } = causeOf(thrown);
    return ['errorClass', errorClass, 'errorLocation', location];
  } catch {
    return []; // a getter threw
  }
}

function describe(thrown: unknown, handler: string): Failure {
  const failure = ['message', reasonOf(thrown, 0), ...describeCause(thrown, handler)];
  if (!isObject(thrown)) return failure;
  const { stack, code, permanent } = thrown;
  const stacks = typeof stack === 'string' ? [stack] : [];
  for (let cause = thrown.cause; stacks.length <= CAUSES_MAX && typeof (cause as Error)?.stack === 'string';) {
    stacks.push(`Caused by: ${(cause as Error).stack}`);
    cause = (cause as Error).cause;
  }
  if (stacks.length > 0) failure.push('stack', stacks.join('\n'));
  if (typeof code === 'string' && /^[A-Z][A-Z0-9_]{0,46}$/.test(code)) failure.push('code', code);
  if (permanent === true) failure.push('permanent', 'true');
  if (isRefusal(thrown)) failure.push('outcome', REFUSED);
  if (thrown instanceof DeliveryError)
    failure.push(
      'outcome',
      String(Math.max(OUTCOMES.indexOf(thrown.outcome), 0)),
      'retryAfterMs',
      String(thrown.retryAfterMs),
    );
  return failure;
}

/** @internal `handler` locates an error that has no frame of the application. */
export function failureOf(thrown: unknown, handler: string): Failure {
  try {
    return describe(thrown, handler);
  } catch {
    return ['message', 'the handler threw a value that has no text'];
  }
}
