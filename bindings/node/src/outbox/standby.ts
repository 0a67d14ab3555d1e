// Makes the commit of a transaction() wait for a synchronous standby, and notices when PostgreSQL gives up that wait.
import { TrilhaError } from '../errors.js';
import type { Connection } from './database.js';
import { databaseError } from './database-errors.js';

/** @internal A column for the last statement before the commit. */
export const STANDBYS = "pg_catalog.current_setting('synchronous_standby_names') AS standbys";

const DURABLE = `SELECT pg_catalog.pg_current_xact_id_if_assigned()::text AS xid, pg_catalog.current_setting('transaction_read_only') AS read_only,
  pg_catalog.set_config('client_min_messages', 'warning', true) AS messages,
  pg_catalog.set_config('synchronous_commit', CASE WHEN pg_catalog.current_setting('synchronous_commit') IN ('off', 'local') THEN 'on'
    ELSE pg_catalog.current_setting('synchronous_commit') END, true) AS level`;

/** A commit that wrote nothing would not wait, although the work that it found done may be missing on the standby. */
async function writeWalRecord(connection: Connection): Promise<void> {
  await connection.query('SAVEPOINT trilha_wal_record', []);
  try {
    await connection.query("SELECT pg_catalog.pg_logical_emit_message(true, 'trilha', '')::text", []);
  } catch {
    // A hosted server may refuse that function.
    await connection.query('ROLLBACK TO SAVEPOINT trilha_wal_record', []);
    await connection.query('SELECT pg_catalog.lo_unlink(pg_catalog.lo_create(0))::text', []);
  }
}

/** @internal One commit's wait for the standby. */
export class StandbyWait {
  #connection: Connection | undefined;
  #cancelled = false;
  readonly #onNotice = ({ routine }: { routine?: string }): void =>
    void (this.#cancelled ||= routine === 'SyncRepWaitForLSN');

  /** Call it just before the commit, and stop() after it. */
  async start(connection: Connection): Promise<void> {
    try {
      const [{ xid, read_only: readOnly }] = await connection.query(DURABLE, []);
      if (xid === null && readOnly === 'off') await writeWalRecord(connection);
    } catch (error) {
      throw databaseError('the commit', error);
    }
    this.#connection = connection;
    connection.client?.on?.('notice', this.#onNotice);
  }

  stop(): void {
    this.#connection?.client?.off?.('notice', this.#onNotice);
  }

  /** PostgreSQL reports success for a commit whose wait was cancelled, and only warns. */
  check(): void {
    if (!this.#cancelled) return;
    const message =
      'the primary committed, but its wait for the synchronous standby was cancelled, so a failover may lose the transaction: ' +
      'check the standby, and retry it if it is idempotent';
    throw new TrilhaError({ code: 'COMMIT_UNKNOWN', kind: 'outcome unknown', message });
  }
}
