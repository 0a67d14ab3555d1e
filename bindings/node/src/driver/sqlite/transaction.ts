// Begins the transactions of transaction() on SQLite.
//
// They run one at a time for each file: drivers share one connection between callers, or block the event loop while they
// wait for the lock. Each takes the write lock first, or a relay's commit between its read and its write would fail it.
import { TrilhaError } from '../../foundation/errors.js';
import { holdingWriteLock, refuseDeadlock, sqliteFileOf } from '../../foundation/sqlite-lock.js';
import { now, sleep } from '../../foundation/timers.js';
import {
  type Queries,
  type Shapes,
  type Work,
  begin,
  connectionOf,
  dataSourceOf,
  isRunner,
  isSynchronous,
  libraryOf,
  queriesOf,
  synchronousTransactions,
} from '../../client/adapters.js';
import type { BeginOptions } from '../../orm/adapter.js';
import { databaseError } from '../../foundation/database-errors.js';
import type { Scope } from '../../transaction/scope.js';
import { alone, shareSynchronous } from './gate.js';
import { LOCK_WAIT_MS, queued } from './queue.js';

const RETRY_MS = 2;
/** Takes the write lock without naming a table. At most it returns one free page to the file system. */
const TAKE_WRITE_LOCK = 'PRAGMA main.incremental_vacuum(1)';

const [NORMAL, FULL] = [1, 2];

const durable = new WeakSet<object>();
const files = new WeakMap<object, Promise<string>>();

/** @internal The real path of an outer client's database; '' if it is in memory. */
export function fileOf(db: object): Promise<string> {
  const file =
    files.get(db) ??
    queriesOf(db)
      .query('PRAGMA database_list', [])
      .then(
        ([main]) => (main.file ? (sqliteFileOf(`sqlite:${main.file}`) as string) : ''),
        (error) => {
          files.delete(db);
          throw databaseError('the transaction', error);
        },
      );
  files.set(db, file);
  return file;
}

/**
 * @internal better-sqlite3 lowers `synchronous` to NORMAL on a file in WAL mode, which Trilha turns on. A power failure
 * could then undo a commit. OFF is the application's choice, and stays. It must run outside a transaction.
 */
export async function keepDurable(db: Shapes): Promise<void> {
  const connection = dataSourceOf(db)?.driver?.databaseConnection ?? db._engine ?? db.session?.client ?? db;
  await keepDurableOn(connection, queriesOf(dataSourceOf(db) ?? db));
}

/** @internal */
export async function keepDurableOn(connection: object, { query, execute }: Queries): Promise<void> {
  if (durable.has(connection)) return;
  const [{ synchronous }] = await query('PRAGMA synchronous', []);
  if ([NORMAL, FULL].includes(Number(synchronous))) await execute('PRAGMA synchronous = FULL');
  durable.add(connection);
}

/** The transaction method of a synchronous driver commits when its callback returns, without awaiting the result. */
async function beginSynchronous(scope: Scope, db: Required<Shapes>, work: Work): Promise<unknown> {
  const connection = (db.session?.client ?? db) as Required<Shapes>;
  const client = shareSynchronous(scope, connection);
  const tx: object =
    libraryOf(db) === 'drizzle'
      ? (Object.create(db.session, { client: { value: client } }) as Required<Shapes>).transaction((own: object) => own)
      : { prepare: client.prepare, exec: client.exec };
  connection.exec('BEGIN IMMEDIATE');
  try {
    synchronousTransactions.add((tx as Shapes).session ?? tx);
    const result = await work(tx);
    scope.fenced = true;
    connection.exec('COMMIT');
    return result;
  } catch (error) {
    // At once, since a synchronous write cannot wait for the outcome.
    [scope.fenced, scope.state] = [true, 'failed'];
    await queriesOf(connection)
      .execute('ROLLBACK')
      .catch(() => undefined); // some errors end the transaction themselves
    throw error;
  } finally {
    synchronousTransactions.delete((tx as Shapes).session ?? tx);
  }
}

interface LibsqlClient {
  transaction(mode: 'deferred'): Promise<{ executeMultiple(sql: string): Promise<void>; close(): void }>;
}

/**
 * libsql does not reset a statement that found the file locked, and its pooled connection then fails every COMMIT.
 * So Drizzle's session gets a client that takes the lock with executeMultiple(), which leaves no statement behind.
 */
function beginWithLibsql(session: { client: LibsqlClient }, work: Work): Promise<unknown> {
  const client: LibsqlClient = {
    async transaction() {
      const tx = await session.client.transaction('deferred');
      try {
        await tx.executeMultiple(TAKE_WRITE_LOCK);
        return tx;
      } catch (error) {
        tx.close();
        throw error;
      }
    },
  };
  return (Object.create(session, { client: { value: client } }) as Required<Shapes>).transaction(work);
}

function beginLocked(db: Shapes, work: Work, options: BeginOptions): Promise<unknown> {
  const locked: Work = async (tx) => {
    await connectionOf(tx).execute(TAKE_WRITE_LOCK);
    return work(tx);
  };
  return begin(db, locked, { ...options, isolationLevel: undefined });
}

/** A driver without a busy timeout fails at once while a relay writes. `work` never runs twice. */
async function beginWhenFree(
  scope: Scope,
  db: Shapes,
  work: Work,
  options: BeginOptions,
  deadline: number,
): Promise<unknown> {
  let begun = false;
  const noted: Work = (tx) => {
    begun = true;
    return work(tx);
  };
  for (; ; await sleep(RETRY_MS)) {
    [scope.fenced, scope.savepoints] = [false, undefined]; // of a try that found the file locked
    try {
      if (isRunner(db as object)) return await beginLocked(db, noted, options);
      if (isSynchronous(db)) return await beginSynchronous(scope, db as Required<Shapes>, noted);
      if (libraryOf(db) === 'drizzle' && 'executeMultiple' in Object(db.session?.client))
        return await beginWithLibsql(db.session as { client: LibsqlClient }, noted);
      return await beginLocked(db, noted, options);
    } catch (error) {
      if (begun || error instanceof TrilhaError) throw error;
      const failure = databaseError('the transaction', error);
      if (failure.code !== 'STORE_BUSY') throw error;
      if (now() >= deadline) throw failure;
    }
  }
}

/** @internal Every transaction of SQLite is serializable, whatever level is asked for. */
export async function beginOnSqlite(scope: Scope, db: object, work: Work, options: BeginOptions): Promise<unknown> {
  const client = isRunner(db) ? db.tx : db;
  const file = await fileOf(client);
  refuseDeadlock(file, 'a second transaction', 'use one client for the file');
  const waitMs = options.maxWaitMs ?? LOCK_WAIT_MS;
  const deadline = now() + waitMs;
  const holding: Work = (tx) => holdingWriteLock(file, () => work(tx));
  return queued(file, waitMs, () =>
    alone(scope, client, file, deadline, async () => {
      await keepDurable(client).catch(() => undefined); // the file is locked, so the next transaction tries again
      return await beginWhenFree(scope, db, holding, options, deadline);
    }),
  );
}
