// Makes the commit of a transaction() wait for a synchronous standby, and notices when PostgreSQL gives up that wait.
import { databaseError } from '../foundation/database-errors.js';
import { TrilhaError } from '../foundation/errors.js';
import type { Connection } from './connection.js';

const HAS_STANDBY = "pg_catalog.current_setting('synchronous_standby_names') <> ''";

/** @internal A column with the settings of require_standby(). They suffice after a write, and any role may make them. */
export const STANDBY_SETTINGS = `CASE WHEN ${HAS_STANDBY} THEN pg_catalog.set_config('client_min_messages', 'warning', true) ||
  CASE WHEN pg_catalog.current_setting('synchronous_commit') IN ('off', 'local') THEN pg_catalog.set_config('synchronous_commit', 'on', true) END
  END AS settings`;

const DURABLE = `SELECT pg_catalog.pg_current_xact_id_if_assigned()::text AS xid, pg_catalog.current_setting('transaction_read_only') AS read_only,
  ${STANDBY_SETTINGS}`;

/** @internal The function require_standby() of the log or of an outbox. Both names are checked identifiers. */
export interface StandbyFunction {
  schema: string;
  name: string;
}

/**
 * A commit that wrote nothing would not wait, although the work that it found done may be missing on the standby.
 * Every duty may set its schema's sequence. Only a role without one needs the empty large object.
 */
const WAL_RECORD = `DO $$ BEGIN
  PERFORM pg_catalog.setval(c.oid, 0) FROM pg_catalog.pg_class c WHERE c.relname IN ('event_log_wal_record', 'outbox_wal_record')
    AND CASE WHEN c.relkind = 'S' THEN pg_catalog.has_sequence_privilege(c.oid, 'UPDATE') END LIMIT 1;
  IF NOT FOUND THEN PERFORM pg_catalog.lo_unlink(pg_catalog.lo_create(0)); END IF;
END $$`;

/** @internal One commit's wait for the standby. */
export class StandbyWait {
  #connection: Connection | undefined;
  #cancelled = false;
  readonly #onNotice = ({ routine }: { routine?: string }): void =>
    void (this.#cancelled ||= routine === 'SyncRepWaitForLSN');

  /** That of the schema which the transaction used last. */
  function: StandbyFunction | undefined;

  get #call(): string {
    return `"${this.function?.schema}".${this.function?.name}()`;
  }

  /**
   * A column for the last statement before the commit: NULL without a standby, and otherwise the `way` for start().
   * The function may be denied after SET ROLE.
   */
  get column(): string {
    const callable =
      this.function === undefined
        ? 'false'
        : `CASE WHEN pg_catalog.has_schema_privilege('${this.function.schema}', 'USAGE')
          THEN pg_catalog.has_function_privilege('${this.#call}', 'EXECUTE') END`;
    return `CASE WHEN NOT ${HAS_STANDBY} THEN NULL WHEN ${callable} THEN 'function' ELSE 'statements' END AS way`;
  }

  /** Call it just before the commit, and stop() after it. */
  async start(connection: Connection, way: string): Promise<void> {
    try {
      if (way === 'function') {
        await connection.query(`SELECT ${this.#call}::text AS required`, []);
      } else {
        const [{ xid, read_only: readOnly }] = await connection.query(DURABLE, []);
        if (xid === null && readOnly === 'off') await connection.execute(WAL_RECORD);
      }
    } catch (error) {
      throw databaseError('the commit', error);
    }
    this.listen(connection);
  }

  /** In place of start(), for a commit that follows STANDBY_SETTINGS. */
  listen(connection: Connection): void {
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
