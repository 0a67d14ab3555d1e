// How a statement runs in an open transaction of each database, and how that transaction remembers its failures and
// its afterCommit() callbacks. Both are kept in the database, so that ROLLBACK TO undoes them, whoever made the savepoint.
import { abortedError, databaseError, sqliteErrorOf } from '../foundation/database-errors.js';
import { TrilhaError } from '../foundation/errors.js';
import { type Connection, type Queries, type Row, type Values, notInTransaction } from './connection.js';
import { STANDBY_SETTINGS, WAL_RECORD } from './standby.js';

/** @internal */
export interface Statement {
  /** A SELECT without WHERE that returns one row. */
  postgres: string;
  /** Each success writes WAL. */
  alwaysWrites?: boolean;
  /** Returns at most one row. Absent: only PostgreSQL can do it. */
  sqlite?: string;
  /** Runs after `sqlite`. */
  sqliteCleanup?: string;
  /** Completes the row with a further query, before the transaction's next statement of Trilha. */
  complete?(row: Row, queries: Queries, values: Values): Promise<Row>;
  /** An error for a row aborts the transaction. */
  refusalOf?(row: Row): TrilhaError | undefined;
  /** Returns the error that the caller gets for a failure. */
  explain?(error: TrilhaError, values: Values): TrilhaError;
  /** Set once a query function has turned out to run on SQLite. */
  seenOnSqlite?: boolean;
}

/** @internal With a `refusal`, the values are NULLs and the transaction must fail. */
export interface Call {
  values: Values;
  refusal?: TrilhaError;
}

interface Dialect {
  /** Unless `open`, it first checks that a transaction is open. A failure aborts the transaction. */
  run(connection: Connection, open: boolean, statement: Statement, call: Call): Promise<Row>;
  /** Returns the number of the last callback that was not rolled back, or 0. */
  addCallback(connection: Connection, number: number): Promise<number>;
  /** Fails if the transaction cannot commit. */
  refuseAborted(connection: Connection): Promise<unknown>;
  /** Returns the last callback's number, and fails in an aborted transaction. `marked`: it had a callback or a failure.
   * If Trilha `commits` it, that will wait for a standby. */
  beforeCommit(connection: Connection, marked: boolean, commits: boolean, xid?: string): Promise<number>;
}

const MARK_OPEN = "SELECT pg_catalog.set_config('trilha.in_transaction', 'on', true) AS mark";
const IF_OPEN = " WHERE pg_catalog.current_setting('trilha.in_transaction', true) = 'on'";
const LAST_CALLBACK = "SELECT pg_catalog.current_setting('trilha.after_commit', true) AS mark";
const ADD_CALLBACK = `WITH earlier AS MATERIALIZED (${LAST_CALLBACK}) SELECT mark, pg_catalog.set_config('trilha.after_commit', $1::text, true) FROM earlier`;

/**
 * @internal `lease` is outbox_enqueue's answer to a request for leases, unless that was rolled back.
 * No claim flushes the WAL before a leased message is sent, so its commit must.
 */
export const LAST_STATEMENT = `${LAST_CALLBACK}, pg_catalog.pg_current_xact_id_if_assigned()::text AS xid,
  pg_catalog.current_setting('trilha.lease', true) AS lease, ${STANDBY_SETTINGS},
  CASE WHEN pg_catalog.current_setting('synchronous_commit') = 'off'
    AND pg_catalog.strpos(pg_catalog.current_setting('trilha.lease', true), '{') > 0 THEN pg_catalog.set_config('synchronous_commit', 'local', true) END AS flushed`;

/** @internal After an effect's own ROLLBACK, a COMMIT succeeds with nothing to commit. `last` is LAST_STATEMENT's row. */
export async function refuseRolledBack(connection: Pick<Queries, 'query'>, last: Row, xid?: string): Promise<void> {
  if (!xid || xid === last.xid) return;
  const [{ status }] = await connection.query('SELECT pg_catalog.pg_xact_status($1::text::xid8) AS status', [xid]);
  if (status === 'committed') return;
  const message = "the effect rolled back the inbox's transaction, so nothing was stored: use a savepoint, or throw";
  throw new TrilhaError({ code: 'TRANSACTION_ABORTED', kind: 'conflict', message });
}

/** @internal Whether two statements in a row run in one PostgreSQL transaction. It writes nothing. */
export async function staysInTransaction(connection: Queries): Promise<boolean> {
  await connection.query(MARK_OPEN, []);
  return (await connection.query(`SELECT 'on' AS mark${IF_OPEN}`, [])).length > 0;
}

const postgres: Dialect = {
  async run(connection, open, { postgres: sql }, { values }) {
    // Both statements are queued at once, so that the caller's COMMIT cannot come between them.
    const rows = open
      ? await connection.query(sql, values)
      : (await Promise.all([connection.query(MARK_OPEN, []), connection.query(sql + IF_OPEN, values)]))[1];
    if (rows.length === 0) throw notInTransaction('this connection');
    return rows[0];
  },
  async addCallback(connection, number) {
    return Number((await connection.query(ADD_CALLBACK, [String(number)]))[0].mark);
  },
  refuseAborted: (connection) => connection.query(LAST_CALLBACK, []),
  async beforeCommit(connection, _marked, commits, xid) {
    const [last] = await connection.query(commits ? LAST_STATEMENT : LAST_CALLBACK, []);
    await refuseRolledBack(connection, last, xid);
    if (last.readonly === 'off' && last.xid === null) await connection.execute(WAL_RECORD);
    return Number(last.mark);
  },
};

// An error in SQLite undoes only its statement. A failure's row breaks this foreign key, so that any COMMIT fails.
const MARKS = `CREATE TEMP TABLE IF NOT EXISTS trilha_mark
  (callback INTEGER UNIQUE, failure INTEGER REFERENCES trilha_mark (callback) DEFERRABLE INITIALLY DEFERRED)`;

async function runOnSqlite(connection: Connection, statement: Statement, { values, refusal }: Call): Promise<Row> {
  if (refusal !== undefined) throw refusal;
  if (statement.sqlite === undefined) {
    const message = "a cursor moves only in a transaction of the bus's PostgreSQL database: on SQLite, use an Inbox";
    throw new TrilhaError({ code: 'RECEIPT_UNSUPPORTED', kind: 'unsupported', message });
  }
  const [row = {}] = await connection.query(statement.sqlite, values);
  if (statement.sqliteCleanup !== undefined) await connection.query(statement.sqliteCleanup, []);
  return row;
}

async function markFailure(connection: Connection): Promise<void> {
  try {
    await connection.execute(MARKS);
    await connection.execute('INSERT INTO temp.trilha_mark (failure) VALUES (0)');
  } catch {
    await connection.execute('ROLLBACK').catch(() => undefined); // the transaction has ended already
  }
}

async function lastMark(connection: Connection): Promise<number> {
  await connection.execute(MARKS);
  const last = 'SELECT CAST(max(callback) AS TEXT) AS mark, CAST(max(failure) AS TEXT) AS failure';
  const [{ mark, failure }] = await connection.query(`${last} FROM temp.trilha_mark`, []);
  if (failure !== null) throw abortedError('the commit');
  return Number(mark);
}

const sqlite: Dialect = {
  async run(connection, _open, statement, call) {
    try {
      return await runOnSqlite(connection, statement, call);
    } catch (error) {
      await markFailure(connection);
      throw error;
    }
  },
  async addCallback(connection, number) {
    await connection.execute(MARKS);
    const [{ mark }] = await connection.query('SELECT CAST(max(callback) AS TEXT) AS mark FROM temp.trilha_mark', []);
    await connection.execute(`INSERT INTO temp.trilha_mark (callback) VALUES (${number})`);
    return Number(mark);
  },
  refuseAborted: lastMark,
  async beforeCommit(connection, marked) {
    if (!marked) return 0;
    const mark = await lastMark(connection);
    await connection.execute('DELETE FROM temp.trilha_mark');
    return mark;
  },
};

/** SQL has no other way to ask SQLite. */
async function requireSqliteTransaction(connection: Connection): Promise<void> {
  try {
    await connection.execute('BEGIN');
  } catch (error) {
    if (sqliteErrorOf(error)?.includes('within a transaction')) return;
    throw error;
  }
  await connection.execute('COMMIT');
  throw notInTransaction('this connection');
}

/**
 * A query function does not name its database, so PostgreSQL's form is tried until SQLite refuses it, which is harmless.
 * A failure on SQLite leaves no mark, since an unknown library might keep the write lock after a failed COMMIT.
 */
const unknown: Dialect = {
  ...postgres,
  async run(connection, open, statement, call) {
    try {
      if (!statement.seenOnSqlite) return await postgres.run(connection, open, statement, call);
    } catch (error) {
      if (sqliteErrorOf(error) === undefined) throw error;
      statement.seenOnSqlite = true;
    }
    await requireSqliteTransaction(connection);
    return runOnSqlite(connection, statement, call);
  },
};

const DIALECTS = { postgres, sqlite, unknown };

/** @internal Calls `step` at once, and turns a driver's error into a TrilhaError about `what`. */
export async function inDialect<R>(
  what: string,
  connection: Connection,
  step: (dialect: Dialect) => Promise<R>,
): Promise<R> {
  try {
    return await step(DIALECTS[connection.dialect]);
  } catch (error) {
    throw trilhaErrorOf(what, error);
  }
}

/** @internal An ORM wraps the refusals of a joined connection. */
export function trilhaErrorOf(what: string, error: unknown): TrilhaError {
  const { driverError, cause } = Object(error) as { driverError?: unknown; cause?: unknown };
  return [error, driverError, cause].find((each) => each instanceof TrilhaError) ?? databaseError(what, error);
}
