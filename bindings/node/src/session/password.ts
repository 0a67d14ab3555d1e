// The option `password` of a bus.
import { TrilhaError, invalidArgument } from '../foundation/errors.js';

/**
 * Returns the current PostgreSQL password or token. It is called before each new connection, so cache a token that is
 * slow to get. If the server refuses it, the function is called once more with `refused`.
 *
 * A failure while the bus opens is PASSWORD_UNAVAILABLE. Later, a connection tries the last password if the function
 * fails, or takes more than a second (five after a refusal).
 */
export type PasswordProvider = (request: {
  /** True if the server has just refused the last password, so do not return a cached one. */
  refused: boolean;
}) => string | Promise<string>;

/** @internal The error has no text of the provider's, which could hold a secret. */
export async function passwordOf(source: string | PasswordProvider, refused: boolean): Promise<string> {
  let password: unknown = source;
  try {
    if (typeof source === 'function') password = await source({ refused });
  } catch (cause) {
    const message = 'the function of the option password failed';
    throw new TrilhaError({ code: 'PASSWORD_UNAVAILABLE', kind: 'unavailable', retriable: true, message }, { cause });
  }
  if (typeof password === 'string' && password !== '' && !password.includes('\0')) return password;
  throw invalidArgument('password must be a non-empty string without U+0000, or a function that returns one');
}
