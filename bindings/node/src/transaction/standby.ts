// Makes the commit of a transaction() wait for a synchronous standby, and notices when PostgreSQL gives up that wait.
import { TrilhaError } from '../foundation/errors.js';
import type { Connection } from './connection.js';

/**
 * @internal A column that makes the settings of require_standby(), as any role may. They suffice after a write.
 * It is NULL without a standby, and otherwise says whether the transaction is read-only.
 */
export const STANDBY_SETTINGS = `CASE WHEN pg_catalog.current_setting('synchronous_standby_names') <> '' THEN
  pg_catalog.current_setting('transaction_read_only') || pg_catalog.left(pg_catalog.set_config('client_min_messages', 'warning', true) ||
    CASE WHEN pg_catalog.current_setting('synchronous_commit') IN ('off', 'local') THEN pg_catalog.set_config('synchronous_commit', 'on', true) ELSE '' END, 0)
  END AS readonly`;

/**
 * @internal A commit that wrote nothing would not wait, although the work that it found done may be missing on the standby.
 * Every duty may set its schema's sequence. Only a role without one needs the empty large object.
 */
export const WAL_RECORD = `DO $$ BEGIN
  PERFORM pg_catalog.setval(c.oid, 0) FROM pg_catalog.pg_class c WHERE c.relname IN ('event_log_wal_record', 'outbox_wal_record')
    AND CASE WHEN c.relkind = 'S' THEN pg_catalog.has_sequence_privilege(c.oid, 'UPDATE') END LIMIT 1;
  IF NOT FOUND THEN PERFORM pg_catalog.lo_unlink(pg_catalog.lo_create(0)); END IF;
END $$`;

/** @internal One commit's wait for the standby. */
export class StandbyWait {
  wasCancelled = false;
  #connection: Connection | undefined;
  readonly #onNotice = ({ routine }: { routine?: string }): void =>
    void (this.wasCancelled ||= routine === 'SyncRepWaitForLSN');

  /** Call it just before the commit, and stop() after it. */
  listen(connection: Connection): void {
    this.#connection = connection;
    connection.client?.on?.('notice', this.#onNotice);
  }

  stop(): void {
    this.#connection?.client?.off?.('notice', this.#onNotice);
  }

  /** PostgreSQL reports success for a commit whose wait was cancelled, and only warns. */
  check(): void {
    if (!this.wasCancelled) return;
    const message =
      'the primary committed, but its wait for the synchronous standby was cancelled, so a failover may lose the transaction: ' +
      'check the standby, and retry it if it is idempotent';
    throw new TrilhaError({ code: 'COMMIT_UNKNOWN', kind: 'outcome unknown', message });
  }
}
