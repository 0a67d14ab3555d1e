// Turns the errors of drivers and ORMs into TrilhaErrors. Drizzle puts a statement's parameters into its error's message,
// TypeORM into its properties, and PostgreSQL puts rows into DETAIL, so the original is never kept as `cause`.
import { type ErrorKind, TrilhaError } from '../errors.js';

interface Wrapped {
  name?: unknown;
  code?: unknown;
  message?: unknown;
  severity?: unknown;
  originalCode?: unknown;
  originalMessage?: unknown;
  detail?: unknown;
  hint?: unknown;
  cause?: Wrapped;
  original?: Wrapped;
  driverError?: Wrapped;
  driverAdapterError?: Wrapped;
  meta?: Wrapped;
  params?: unknown;
  query?: unknown;
}

const WRAPPERS_MAX = 6;
const KNOWN: Record<string, [code: string, kind: ErrorKind]> = {
  TL001: ['MESSAGE_REFUSED', 'invalid'],
  TL002: ['NO_ROUTE', 'not found'],
  TL007: ['NOT_ACCEPTED', 'usage'],
  TL015: ['PATH_HELD', 'conflict'],
  '25P02': ['TRANSACTION_ABORTED', 'conflict'],
  40001: ['STORE_CONTENTION', 'unavailable'],
  '40P01': ['STORE_CONTENTION', 'unavailable'],
  42501: ['DATABASE_ERROR', 'denied'],
};
/** Classes of SQLSTATE whose primary message names objects and never values. */
const WITHOUT_VALUES = /^(TL|08|23|25|28|3F|40|42501|42883|42P01|42703|53|55|57)/;
const SQLITE_WITHOUT_VALUES =
  /^([A-Z ]+ constraint failed|no such table|database |disk I\/O|attempt to write|cannot (start|commit|store))/;
const ID_TAKEN: [string, ErrorKind] = ['MESSAGE_ID_TAKEN', 'conflict'];
const ABORTED = 'an earlier statement of this transaction failed and its error was caught, so nothing can be committed';
const NO_OUTBOX =
  "; if the outbox is missing from this transaction's database, create it with bus.installOutbox(), or give OutboxModule that url";
const TRANSIENT = /^(08|53|57|55P03)/;

function layers(error: unknown): Wrapped[] {
  const found: Wrapped[] = [];
  for (
    let layer = error as Wrapped | undefined;
    typeof layer === 'object' && layer !== null && found.length < WRAPPERS_MAX;
  ) {
    found.push(layer);
    layer = layer.driverError ?? layer.original ?? layer.meta?.driverAdapterError ?? layer.meta ?? layer.cause;
  }
  return found;
}

/** Knex and MikroORM put the statement and its values before the server's message, and MikroORM its detail after it. */
function primaryMessage({ originalMessage, message, detail, hint }: Wrapped): string {
  const text = String(originalMessage ?? message)
    .replace(`\n - detail: ${String(detail)}`, '')
    .replace(`\n - hint: ${String(hint)}`, '');
  return text.split(' - ').at(-1) as string;
}

/** @internal Returns SQLite's own message, or undefined if the error is not from SQLite. */
export function sqliteErrorOf(error: unknown): string | undefined {
  const found = layers(error).findLast(({ code, originalCode, originalMessage }) =>
    [code, originalCode, originalMessage].some((text) => /^(ERR_)?SQLITE_/.test(String(text))),
  );
  return found && primaryMessage(found).replace(/^(SQLITE_\w+: )+/, '');
}

/** @internal */
export function abortedError(what: string): TrilhaError {
  return new TrilhaError({ code: 'TRANSACTION_ABORTED', kind: 'conflict', message: `${what} failed: ${ABORTED}` });
}

function sqliteFailure(what: string, text: string): TrilhaError {
  const failure = (code: string, kind: ErrorKind, message: string): TrilhaError =>
    new TrilhaError({ code, kind, retriable: kind === 'timeout', message: `${what} failed: ${message}` });
  const raised = [...Object.values(KNOWN), ID_TAKEN].find(([code]) => text.startsWith(`${code}: `));
  if (raised !== undefined) return failure(...raised, text.slice(raised[0].length + 2));
  if (text.startsWith('database is locked'))
    return failure(
      'STORE_BUSY',
      'timeout',
      'another connection is writing to the SQLite file, or wrote after this transaction had read: use transaction(), which waits for the write lock',
    );
  if (/^no such table: \w+_(out|in)box_/.test(text)) return failure('DATABASE_ERROR', 'invalid', text + NO_OUTBOX);
  const withheld = "SQLite's message is withheld because it can quote data";
  return failure('DATABASE_ERROR', 'invalid', SQLITE_WITHOUT_VALUES.test(text) ? text : withheld);
}

function serverError(error: unknown): { sqlstate: string; message: string } | undefined {
  if (sqliteErrorOf(error) !== undefined) return undefined;
  for (const layer of layers(error).reverse()) {
    // Node's own codes (EPIPE) and Prisma's (P2010) look like SQLSTATEs, but have no severity.
    const sqlstate = layer.originalCode ?? (layer.severity === undefined ? undefined : layer.code);
    if (typeof sqlstate === 'string') return { sqlstate, message: primaryMessage(layer) };
  }
  return undefined;
}

/** Returns PostgreSQL's SQLSTATE from an error of a driver, an ORM or Trilha, or undefined if it has none. */
export function sqlStateOf(error: unknown): string | undefined {
  return error instanceof TrilhaError ? error.sqlstate : serverError(error)?.sqlstate;
}

/** @internal Whether a driver or ORM threw it. */
export function isDatabaseError(error: unknown): boolean {
  if (sqliteErrorOf(error) !== undefined) return true;
  return layers(error).some(
    (layer) =>
      (layer.severity !== undefined && layer.code !== undefined) ||
      layer.driverError !== undefined ||
      (layer.query !== undefined && layer.params !== undefined) ||
      /^(PrismaClient|DriverAdapter|EntityNotFound)/.test(String(layer.name)),
  );
}

/** @internal `what` names the operation that failed. */
export function databaseError(what: string, error: unknown): TrilhaError {
  const sqlite = sqliteErrorOf(error);
  if (sqlite !== undefined) return sqliteFailure(what, sqlite);
  const server = serverError(error);
  if (server === undefined) {
    const all = layers(error);
    const reason = all.map(({ code }) => code).find((code) => typeof code === 'string') ?? all[0]?.name;
    if (reason === 'TRANSACTION_CLOSED')
      return new TrilhaError({
        code: 'NOT_IN_TRANSACTION',
        kind: 'usage',
        message: `${what} failed: the transaction has ended`,
      });
    if (reason === 'P2028') {
      return new TrilhaError({
        code: 'NOT_IN_TRANSACTION',
        kind: 'usage',
        message: `${what} failed: Prisma's transaction has ended, timed out or could not start (P2028)`,
      });
    }
    const retriable =
      /^(ECONN|EPIPE|ETIMEDOUT|P10|P2024)/.test(String(reason)) ||
      all.some(({ message }) => /^Connection terminated/.test(String(message)));
    return new TrilhaError({
      code: 'DATABASE_ERROR',
      kind: retriable ? 'unavailable' : 'internal',
      retriable,
      message: `${what} failed: ${retriable ? 'the database is unreachable' : "the driver's message is withheld because it can quote data"} (${String(reason)})`,
    });
  }
  const { sqlstate } = server;
  let message = WITHOUT_VALUES.test(sqlstate)
    ? server.message
    : "the server's message is withheld because it can quote data";
  let [code, kind] = KNOWN[sqlstate] ?? ['DATABASE_ERROR', TRANSIENT.test(sqlstate) ? 'unavailable' : 'invalid'];
  if (sqlstate === '23505' && message.includes('outbox_message')) [code, kind] = ID_TAKEN;
  if (sqlstate === '55000' && message.startsWith('LEASE_LOST')) [code, kind] = ['LEASE_LOST', 'conflict'];
  if (sqlstate === '25P02') message = ABORTED;
  if (sqlstate === '3F000' || sqlstate === '42883') message += NO_OUTBOX;
  return new TrilhaError({
    code,
    kind,
    sqlstate,
    retriable: kind === 'unavailable',
    message: `${what} failed: ${message} (SQLSTATE ${sqlstate})`,
  });
}
