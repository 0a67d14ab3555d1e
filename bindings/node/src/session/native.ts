// Loads the addon and declares its functions. A function that can fail returns the JSON of its error as a string.
import { existsSync } from 'node:fs';
import { resolve, toNamespacedPath } from 'node:path';
import { type ErrorDetails, TrilhaError, invalidArgument } from '../foundation/errors.js';
import { WINDOWS_ADVICE, buildAdvice, prebuilt } from './platform.js';

export type Handle = { readonly session: unique symbol };
/** [name, value, name, value...]; a list repeats its name. */
export type Arguments = string[];
type Failure = string;

export const enum MessageKind {
  Result,
  Failure,
  Part,
  PasswordWanted,
}
export const enum ItemKind {
  Published = 1,
  Delivery,
  Abandoned,
  Diagnostic,
  Ended,
  Closed,
  Overdue,
  Stale,
}

/** An item with a `slot` and no `json` has the same event as the last item of this batch with that slot. */
export type ItemSink = (
  kind: ItemKind,
  token: number,
  json: string | undefined,
  error: Failure | undefined,
  delivery: number,
  queue: number,
  attempt: number,
  depth: number,
  traceparent: string | undefined,
  publishToken: number | undefined,
  failedBefore: true | undefined,
  elsewhere: string | undefined,
  enqueuedAtMs: number | undefined,
  source: string | undefined,
  isSaved: true | undefined,
) => void;

/** As trilha_async_end_reservation() takes them. */
export type ReservationEnd = [
  destination: string,
  messageId: string,
  report?: string,
  message?: string,
  mayBeLeased?: boolean,
  committed?: boolean,
];

export interface Counts {
  publishes: number;
  deliveries: number;
  items: number;
  retrying: number;
  lostFirst?: number;
  lostLast?: number;
}

export interface Addon {
  create(onReadable: (items: boolean) => void): Handle | Failure;
  watch(handle: Handle): Failure | undefined;
  release(handle: Handle): void;
  start(handle: Handle, token: number, job: Arguments): Failure | undefined;
  takeMessages(handle: Handle, sink: (kind: MessageKind, token: number, json: string) => void): void;
  takeItems(handle: Handle, sink: ItemSink): void;
  publish(
    handle: Handle,
    token: number,
    more: Arguments | undefined,
    tipo?: string,
    origem?: string,
    payload?: string,
    eventId?: string,
    version?: string,
    correlationId?: string,
  ): Failure | undefined;
  subscribe(handle: Handle, token: number, options: Arguments): number | Failure;
  consume(handle: Handle, token: number, options: Arguments): number | Failure;
  startRelay(handle: Handle, token: number, options: Arguments): number | Failure;
  forward(handle: Handle, token: number, options: Arguments): number | Failure;
  kafkaFeeds(handle: Handle, token: number, options: Arguments): number | Failure;
  setTimeout(handle: Handle, token: number, options: Arguments): number | Failure;
  setPassword(handle: Handle, request: number, answer: Arguments): Failure | undefined;
  wakeRelay(handle: Handle, id: number): void;
  reserveLane(handle: Handle, id: number, destination: string, messageId: string): string | undefined;
  endReservation(handle: Handle, id: number, ...end: ReservationEnd): void;
  stop(handle: Handle, id: number): Failure | undefined;
  begin(handle: Handle, delivery: number, timeoutMs: number): number | undefined;
  withdraw(handle: Handle, delivery: number): void;
  ack(handle: Handle, delivery: number, failure?: Arguments): boolean;
  receipt(handle: Handle, delivery: number): [sql: string, parameter: string] | Failure;
  completeAdvice(json: string): string | undefined;
  counts(handle: Handle): Counts | Failure;
  endRetries(handle: Handle): void;
  noteCrash(handle: Handle): void;
  expectEnd(handle: Handle): void;
  shutdown(handle: Handle, timeoutMs: number): void;
}

/** Makes a text's commands run under npx, and gives its options this package's names. */
export function completeAdvice(text: string, schema?: string | null): string {
  const json = loadAddon().completeAdvice(JSON.stringify({ text, schema, host: 'node' }));
  return json === undefined ? text : (JSON.parse(json) as { text: string }).text;
}

export function parseError(json: string, schema?: string): TrilhaError {
  const details = JSON.parse(json) as ErrorDetails;
  return new TrilhaError({ ...details, message: completeAdvice(details.message, schema) });
}

export function check<T>(result: T | Failure): T {
  if (typeof result === 'string') throw parseError(result);
  return result;
}

function toText(name: string, value: unknown): string {
  if (typeof value === 'string') return value;
  if (typeof value === 'number' || typeof value === 'bigint' || typeof value === 'boolean') return String(value);
  const iso: unknown = (value as Partial<Date> | null)?.toJSON?.();
  if (typeof iso === 'string') return iso;
  throw invalidArgument(`${name} must be a string, a number, a boolean or a valid Date`);
}

/** Flattens options for the addon, which reads them by name. Undefined and null are left out. */
export function toArguments(options: object): Arguments {
  const flat: Arguments = [];
  // Every publish with a tenant or an aggregate comes here, and Object.entries() would allocate for each member.
  for (const name in options) {
    const value: unknown = options[name as keyof object];
    if (value === undefined || value === null || !Object.hasOwn(options, name)) continue;
    if (Array.isArray(value)) for (const item of value) flat.push(name, toText(name, item));
    else flat.push(name, toText(name, value));
  }
  return flat;
}

const JOB_LISTS = [
  'credentialProcess',
  'destinations',
  'files',
  'maxInFlight',
  'retiredOrigins',
  'retiredRoutes',
  'routes',
  'sources',
  'tipos',
  'where',
];
const JOB_FLAGS = ['allowHashed', 'allowOld', 'newestFirst', 'once', 'unsafeNoFsync'];

/** The arguments of a job, with the JSON types that the library demands. */
export function toJobJson(given: object): string {
  const { retention, erasures, limits, ...options } = given as Record<string, unknown>;
  const flat = toArguments(options).map((text) => text.replace(/\p{Surrogate}/gu, '\uFFFD'));
  const values = Object.create(null) as Record<string, string | boolean | string[]>;
  for (let at = 0; at < flat.length; at += 2) {
    const [name, text] = [flat[at], flat[at + 1]];
    if (JOB_LISTS.includes(name)) ((values[name] ??= []) as string[]).push(text);
    else values[name] ??= JOB_FLAGS.includes(name) ? text === 'true' : text;
  }
  return JSON.stringify({ ...values, retention, erasures, limits });
}

function loadError(cause: unknown): TrilhaError {
  const reason = (cause as Error).message.replaceAll('\r\n', ' ');
  const [, library] = /\b(lib[\w-]+\.so[\d.]*): cannot open shared object/.exec(reason) ?? [];
  if (library !== undefined) {
    const message = `Trilha needs ${library}: install that library, or the package of 'make node-package' or 'make dist' with all its files`;
    return new TrilhaError({ code: 'LIBRARY_MISSING', kind: 'unsupported', message }, { cause });
  }
  const advice =
    'bun' in process.versions || 'deno' in process.versions
      ? 'run the application with Node'
      : process.platform === 'win32'
        ? WINDOWS_ADVICE
        : buildAdvice();
  const message = `Trilha's addon cannot be loaded (${reason}): ${advice}`;
  return new TrilhaError({ code: 'ADDON_UNUSABLE', kind: 'unsupported', message }, { cause });
}

let loaded: Addon | undefined;

export function loadAddon(): Addon {
  if (loaded !== undefined) return loaded;
  const path = resolve(process.env.TRILHA_NODE_ADDON || prebuilt('trilha.node'));
  const addon = { exports: {} as Addon };
  try {
    if (!existsSync(path)) throw new Error(`there is no ${path}`);
    process.dlopen(addon, toNamespacedPath(path));
  } catch (cause) {
    throw loadError(cause);
  }
  return (loaded = addon.exports);
}
