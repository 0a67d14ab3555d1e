// Begins the transactions of transaction() on SQLite.
//
// They run one at a time for each file: drivers share one connection between callers, or block the event loop while they
// wait for the lock. Each takes the write lock first, or a relay's commit between its read and its write would fail it.
import { databaseError } from '../../foundation/database-errors.js';
import { TrilhaError, ignore } from '../../foundation/errors.js';
import { holdingWriteLock, refuseDeadlock, sqliteFileOf } from '../../foundation/sqlite-lock.js';
import { now, sleep } from '../../foundation/timers.js';
import { type Querier, type Queries, queriesThrough } from '../../transaction/connection.js';
import type { Work } from '../../transaction/options.js';
import type { Scope } from '../../transaction/scope.js';
import { markOwn } from '../../transaction/sql-text.js';
import { Gate, gates } from './gate.js';
import { LOCK_WAIT_MS, POLL_MS, queued } from './queue.js';

/** @internal Takes the write lock without naming a table. At most it returns one free page to the file system. */
export const TAKE_WRITE_LOCK = 'PRAGMA main.incremental_vacuum(1)';

const [NORMAL, FULL] = [1, 2];

const durable = new WeakSet<object>();
const files = new WeakMap<object, Promise<string>>();

/** @internal What differs between the libraries. */
export interface SqliteParts {
  /** The object through which all statements of the client pass. */
  owner: object;
  /** Stands for the connection. Default: `owner`. */
  connection?: object;
  /** Makes other callers pass the gate. Absent if borrowSqlite() does that. */
  guard?(gate: Gate): void;
  /** Begins a transaction that has the write lock, in place of the library's own method. */
  begin?(scope: Scope, work: Work): Promise<unknown>;
}

/**
 * @internal better-sqlite3 lowers `synchronous` to NORMAL on a file in WAL mode, which Trilha turns on. A power failure
 * could then undo a commit. OFF is the application's choice, and stays. It must run outside a transaction.
 */
export async function keepDurableOn(connection: object, { query, execute }: Queries): Promise<void> {
  if (durable.has(connection)) return;
  const [{ synchronous }] = await query('PRAGMA synchronous', []);
  if ([NORMAL, FULL].includes(Number(synchronous))) await execute('PRAGMA synchronous = FULL');
  durable.add(connection);
}

/** @internal An outer client on SQLite. */
export class SqliteClient {
  constructor(
    private readonly library: Querier,
    private readonly db: object,
    private readonly parts: SqliteParts,
  ) {}

  /** The real path of its database; '' if that is in memory. */
  file(): Promise<string> {
    const { owner } = this.parts;
    return files.getOrInsertComputed(owner, async () => {
      try {
        const [main] = await queriesThrough(this.library, this.db).query('PRAGMA database_list', []);
        return main.file ? (sqliteFileOf(`sqlite:${main.file}`) as string) : '';
      } catch (error) {
        files.delete(owner);
        throw databaseError('the transaction', error);
      }
    });
  }

  keepDurable(): Promise<void> {
    return keepDurableOn(this.parts.connection ?? this.parts.owner, queriesThrough(this.library, this.db));
  }

  /** Runs a whole transaction. `begin` calls the library's method, or that of a runner, which no other may replace. */
  async transact(
    scope: Scope,
    work: Work,
    begin: (work: Work) => Promise<unknown>,
    { ofRunner, waitMs = LOCK_WAIT_MS }: { ofRunner: boolean; waitMs?: number },
  ): Promise<unknown> {
    const { library, parts } = this;
    const file = await this.file();
    refuseDeadlock(file, 'a second transaction', 'use one client for the file');
    const deadline = now() + waitMs;
    let begun = false;
    const holding: Work = (tx) => ((begun = true), holdingWriteLock(file, () => work(tx)));
    const locking: Work = async (tx) => {
      await queriesThrough(library, tx).execute(markOwn(TAKE_WRITE_LOCK));
      return holding(tx);
    };
    // A driver without a busy timeout fails at once while a relay writes. `work` never runs twice.
    const beginWhenFree = async (): Promise<unknown> => {
      await this.keepDurable().catch(ignore); // the file is locked, so the next transaction tries again
      for (; ; await sleep(POLL_MS)) {
        [scope.fenced, scope.savepoints] = [false, undefined]; // of a try that found the file locked
        try {
          return await (parts.begin && !ofRunner ? parts.begin(scope, holding) : begin(locking));
        } catch (error) {
          if (begun || error instanceof TrilhaError) throw error;
          const failure = databaseError('the transaction', error);
          if (failure.code !== 'STORE_BUSY') throw error;
          if (now() >= deadline) throw failure;
        }
      }
    };
    return queued(file, waitMs, () => this.#gate(file).closedDuring(scope, deadline, beginWhenFree));
  }

  #gate(file: string): Gate {
    return gates.getOrInsertComputed(this.parts.owner, (owner) => {
      const gate = new Gate(file, owner);
      this.parts.guard?.(gate);
      return gate;
    });
  }
}
