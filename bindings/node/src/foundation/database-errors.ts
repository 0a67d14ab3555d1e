// Turns the errors of drivers and ORMs into TrilhaErrors. Drizzle puts a statement's parameters into its error's message,
// TypeORM into its properties, and PostgreSQL puts rows into DETAIL, so the original is never kept as `cause`.
import { type ErrorKind, TrilhaError } from './errors.js';
import table from './error-table.json';

interface Wrapped {
  name?: unknown;
  code?: unknown;
  message?: unknown;
  severity?: unknown;
  routine?: unknown;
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
const ABORTED = 'an earlier statement of this transaction failed and its error was caught, so nothing can be committed';
const NO_OUTBOX =
  "; if the outbox is missing from this transaction's database, create it with bus.installOutbox(), or give OutboxModule that url";

/** By the code of a library that refuses a statement itself. */
const ENDED = new Map<unknown, string>(
  Object.entries({
    TRANSACTION_CLOSED: 'the transaction has ended',
    P2028: "Prisma's transaction has ended, timed out or could not start (P2028)",
  }),
);

const matches = (pattern: string, text: string): boolean => new RegExp(pattern).test(text);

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
  const raised = table.rules.find(({ code }) => text.startsWith(`${code}: `));
  if (raised !== undefined) return failure(raised.code, raised.kind, text.slice(raised.code.length + 2));
  if (matches(table.sqlite.busy, text))
    return failure(
      'STORE_BUSY',
      'timeout',
      'another connection is writing to the SQLite file, or wrote after this transaction had read: use transaction(), which waits for the write lock',
    );
  if (matches(table.sqlite.not_installed, text)) return failure('DATABASE_ERROR', 'invalid', text + NO_OUTBOX);
  const withheld = "SQLite's message is withheld because it can quote data";
  return failure('DATABASE_ERROR', 'invalid', matches(table.sqlite.without_values, text) ? text : withheld);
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

/**
 * @internal Whether the server saw the other transaction of a conflict. A routine's RAISE can have the same code without
 * one. Trilha's routines raise none, and Prisma passes on only the server's text.
 */
export function isProvenRace(conflict: unknown): boolean {
  if (conflict instanceof TrilhaError) return true;
  return layers(conflict).some(({ routine, originalMessage }) =>
    routine === undefined
      ? /^(could not serialize|deadlock detected)/.test(String(originalMessage))
      : routine !== 'exec_stmt_raise',
  );
}

function isOfMikroOrm(error: object | null): boolean {
  if (error === null) return false;
  return (
    error.constructor?.name === 'DriverException' ||
    Object.hasOwn(error, 'getEntity') ||
    isOfMikroOrm(Object.getPrototypeOf(error) as object | null)
  );
}

/** @internal Whether a driver or ORM threw it. */
export function isDatabaseError(error: unknown): boolean {
  if (sqliteErrorOf(error) !== undefined) return true;
  return layers(error).some(
    (layer) =>
      (layer.severity !== undefined && layer.code !== undefined) ||
      layer.driverError !== undefined ||
      (layer.query !== undefined && layer.params !== undefined) ||
      isOfMikroOrm(layer) ||
      /^(PrismaClient|DriverAdapter|EntityNotFound|Sequelize)/.test(String(layer.name)),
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
    const ended = ENDED.get(reason);
    if (ended !== undefined)
      return new TrilhaError({ code: 'NOT_IN_TRANSACTION', kind: 'usage', message: `${what} failed: ${ended}` });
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
  let message = matches(table.postgres.without_values, sqlstate)
    ? server.message
    : "the server's message is withheld because it can quote data";
  // The last rule matches everything.
  const { code, kind } = table.rules.find(
    (rule) => sqlstate.startsWith(rule.sqlstate) && server.message.includes(rule.contains ?? ''),
  ) as (typeof table.rules)[number];
  if (code === 'TRANSACTION_ABORTED') message = ABORTED;
  if (matches(table.postgres.not_installed, sqlstate)) message += NO_OUTBOX;
  return new TrilhaError({
    code,
    kind,
    sqlstate,
    retriable: kind === 'unavailable',
    message: `${what} failed: ${message} (SQLSTATE ${sqlstate})`,
  });
}
