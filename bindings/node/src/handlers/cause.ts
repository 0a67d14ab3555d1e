// Finds which bug an error is: its class, and the application's frame that threw it. Every viewer sees both.
import { join, sep } from 'node:path';
import { pathToFileURL } from 'node:url';
import { types } from 'node:util';
import { TrilhaError } from '../foundation/errors.js';
import { sqlStateOf } from '../foundation/database-errors.js';

const WRAPPERS_MAX = 8;
const FRAME_LENGTH_MAX = 1000;
const FRAME = /^ {4}at (?:async )?(?:(.+?) \((.+:\d+:\d+)\)|(.+:\d+:\d+))$/;
const LIBRARY = /^(node:|data:|eval at |<anonymous>)|[\\/]node_modules[\\/]/;
/** A linked package is outside node_modules. With source maps its frames name the sources. */
const OWN_FOLDERS = ['dist/src', 'src']
  .map((folder) => join(__dirname, '../../..', folder) + sep)
  .flatMap((path) => [path, pathToFileURL(path).href]);

const originals = new WeakMap<object, unknown>();

/** @internal Gives an error that replaces another one the cause of that one, without exposing it. */
export function withCauseOf<E extends Error>(replacement: E, original: unknown): E {
  originals.set(replacement, original);
  return replacement;
}

/** The code of a failed system call, or of a connection that fetch() lost. */
function systemCodeOf(thrown: unknown): string | undefined {
  const { code, syscall } = Object(thrown) as NodeJS.ErrnoException;
  const pattern = syscall === undefined ? /^UND_ERR_(SOCKET|(CONNECT|HEADERS|BODY)_TIMEOUT)$/ : /^E[A-Z_]+$/;
  return pattern.test(String(code)) ? String(code) : undefined;
}

/** @internal A class, with the code of a system error, a database or Trilha. Another `code`, or a `name`, can be any value. */
export function classOf(thrown: unknown): string {
  if (typeof thrown !== 'object' || thrown === null) return `a value of type ${typeof thrown}`;
  const name = (Object.getPrototypeOf(thrown) as object | null)?.constructor?.name || 'Object';
  if (thrown instanceof TrilhaError) return [name, thrown.code, thrown.sqlstate].filter(Boolean).join(' ');
  const { code } = thrown as NodeJS.ErrnoException;
  const sqlstate = sqlStateOf(thrown);
  if (sqlstate !== undefined && /^[0-9A-Z]{5}$/.test(sqlstate)) return `${name} (SQLSTATE ${sqlstate})`;
  if (typeof code === 'string' && /^SQLITE_[A-Z_]+$/.test(code)) return `${name} ${code}`;
  if (name.startsWith('PrismaClient') && /^P\d{4}$/.test(String(code))) return `${name} ${code}`;
  return systemCodeOf(thrown) === undefined ? name : `${name} ${code}`;
}

/** V8 puts the message before the frames. Where its end cannot be told, no line is trusted. */
function linesAfterMessage(stack: string, message: string): string[] {
  const [first, ...rest] = stack.split('\n');
  const start = first.includes(': ') ? first.indexOf(': ') + 2 : first.length;
  if (stack.startsWith(`${message}\n`, start)) return stack.slice(start + message.length + 1).split('\n');
  // Libraries add to the message after the stack is made.
  return message.includes(first.slice(start)) ? rest.filter((line) => !message.includes(line.trim())) : [];
}

function locationOf(thrown: unknown): string | undefined {
  if (!(thrown instanceof Error || types.isNativeError(thrown)) || typeof thrown.stack !== 'string') return undefined;
  for (const line of linesAfterMessage(thrown.stack, String(thrown.message))) {
    // Another error's text may be appended to the frames.
    if (!line.startsWith('    at ') || line.length > FRAME_LENGTH_MAX) break;
    // `[as key]` shows a computed property name, which can be data.
    const [, name, named, bare] = FRAME.exec(line.replace(/ \[as .*\](?= \()/, '')) ?? [];
    const path = named ?? bare;
    if (path === undefined || LIBRARY.test(path) || OWN_FOLDERS.some((folder) => path.startsWith(folder))) continue;
    // Folders differ between deployments.
    const file = path.split(/[\\/]/).pop();
    return name === undefined ? file : `${name} (${file})`;
  }
  return undefined;
}

/** @internal Describes the innermost error that passed through the application's code, or else the innermost one. */
export function causeOf(thrown: unknown): { errorClass: string; location?: string } {
  const chain = [originals.get(thrown as object) ?? thrown];
  while (chain.length <= WRAPPERS_MAX) {
    const { cause, errors } = Object(chain[0]) as { cause?: unknown; errors?: unknown[] };
    const inner = cause ?? errors?.[0];
    if (typeof inner !== 'object' || inner === null || chain.includes(inner)) break;
    chain.unshift(inner);
  }
  const error = chain.find((each) => locationOf(each) !== undefined) ?? chain[0];
  // fetch() wraps a failed connection in a TypeError, which would pass for a bug.
  const code = systemCodeOf(error) === undefined ? systemCodeOf(chain[0]) : undefined;
  const errorClass = code === undefined ? classOf(error) : `${classOf(error)} ${code}`;
  const location = locationOf(error);
  return location === undefined ? { errorClass } : { errorClass, location };
}
