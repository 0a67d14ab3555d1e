-- A migration skips the index of a large table, which is built concurrently after the commit. The marks are those of locks.sql, and
-- {{index}}, {{table}} and {{definition}}.

-- name: is_large
-- A smaller table is indexed within about 50 ms. A partitioned table has size 0: PostgreSQL cannot index it concurrently.
pg_relation_size(to_regclass('{{p}}{{table}}')) > 4 * 1024 * 1024;

-- name: index_if_small
-- Stands for a migration's CREATE INDEX.
DO $index$
DECLARE
    is_valid CONSTANT boolean := (SELECT i.indisvalid FROM pg_index i WHERE i.indexrelid = to_regclass('{{p}}{{index}}') AND i.indrelid = '{{p}}{{table}}'::regclass);
BEGIN
    IF is_valid THEN
        RETURN;
    ELSIF NOT is_valid OR {{is_large}} THEN
        RAISE WARNING 'the index {{schema}}.{{index}} is not built yet, because writers would wait: run `%` afterwards',
            CASE WHEN {{is_log}} THEN 'trilha init' ELSE 'trilha outbox install --schema {{schema}}' END;
    ELSE
        CREATE INDEX {{index}} ON {{p}}{{table}} {{definition}};
    END IF;
END
$index$;

-- name: index_state
-- No row if the index is valid or its table does not exist. Otherwise: is there an invalid index; may this role build it; is the table large;
-- its rows; is another upgrade building an index of it?
SELECT i.indexrelid IS NOT NULL, pg_has_role(t.relowner, 'USAGE'), {{is_large}}, {{rows}},
    EXISTS (SELECT FROM pg_locks l JOIN pg_stat_activity a ON a.pid = l.pid AND a.datname = current_database()
        WHERE l.relation = t.oid AND l.mode = 'ShareUpdateExclusiveLock' AND starts_with(a.query, '/* trilha index '))
FROM pg_class t JOIN pg_namespace n ON n.oid = t.relnamespace
LEFT JOIN (pg_index i JOIN pg_class x ON x.oid = i.indexrelid AND x.relname = '{{index}}') ON i.indrelid = t.oid
WHERE n.nspname = '{{schema}}' AND t.relname = '{{table}}' AND t.relkind = 'r' AND i.indisvalid IS NOT TRUE;

-- name: index_session
-- Only on a session that is not shared, and is closed afterwards. The payload index uses it too.
-- A build may take hours. It ends soon after its client has gone, so that the next attempt need not wait for it.
SET search_path = pg_catalog, pg_temp;
SET statement_timeout = 0;
SET lock_timeout = 0;
SELECT set_config('transaction_timeout', '0', false) WHERE current_setting('transaction_timeout', true) IS NOT NULL;
DO $$ BEGIN SET client_connection_check_interval = '100ms'; EXCEPTION WHEN invalid_parameter_value THEN NULL; END $$;

-- name: index_read_write
-- A concurrent build cannot run inside BEGIN READ WRITE.
SET default_transaction_read_only = off;

-- name: index_build
-- {{body}} is a unique tag by which index_watch finds the statement, also behind a pooler.
/* trilha index {{body}} */ CREATE INDEX CONCURRENTLY {{index}} ON {{p}}{{table}} {{definition}};

-- name: unique_index_build
-- As index_build.
/* trilha index {{body}} */ CREATE UNIQUE INDEX CONCURRENTLY {{index}} ON {{p}}{{table}} {{definition}};

-- name: index_drop
-- An interrupted build leaves an invalid index.
/* trilha index {{body}} */ DROP INDEX CONCURRENTLY IF EXISTS {{p}}{{index}};

-- name: index_watch
-- On a second connection. Returns the session that the build waits for or delays, and whether the build was cancelled. It is cancelled when it
-- delays a session that locks the whole table, as a purge does; when another upgrade started first; or when it waits and $1 is true.
SELECT {{session}} || l.reason, CASE WHEN l.yields OR $1::bool THEN pg_cancel_backend(b.pid) ELSE false END
FROM pg_stat_activity b, LATERAL (
    SELECT w.pid, ' needs {{schema}}.{{table}}', true FROM pg_locks w
    WHERE CASE WHEN NOT w.granted AND w.locktype = 'relation' AND w.mode <> 'ShareUpdateExclusiveLock' THEN b.pid = ANY (pg_blocking_pids(w.pid)) END
    UNION ALL
    SELECT nullif(p, 0), ' has a transaction that must end first', b.wait_event = 'relation' AND EXISTS (SELECT FROM pg_stat_activity o
        WHERE o.pid = p AND starts_with(o.query, '/* trilha index ')) FROM unnest(pg_blocking_pids(b.pid)) p
    ORDER BY 3 DESC NULLS LAST LIMIT 1) l(pid, reason, yields)
WHERE b.state = 'active' AND b.backend_type = 'client backend' AND starts_with(b.query, '/* trilha index {{body}} ');

-- name: aggregate_ids_indexed
-- This and the next two serve the one released migration that makes a large table's column unique. Its index may have been built beforehand.
EXISTS (SELECT FROM pg_index i WHERE i.indexrelid = to_regclass('{{p}}outbox_sequence_behind_run_trilha_restore_acknowledge') AND i.indisvalid);

-- name: aggregate_ids_check
IF {{aggregate_ids_indexed}} THEN RETURN; END IF;

-- name: aggregate_ids_constraint
DO $index$
BEGIN
    IF {{aggregate_ids_indexed}} THEN
        ALTER TABLE {{p}}outbox_aggregate ADD UNIQUE USING INDEX outbox_sequence_behind_run_trilha_restore_acknowledge;
        RETURN;
    ELSIF to_regclass('{{p}}outbox_sequence_behind_run_trilha_restore_acknowledge') IS NOT NULL THEN
        DROP INDEX {{p}}outbox_sequence_behind_run_trilha_restore_acknowledge;
    END IF;
    ALTER TABLE {{p}}outbox_aggregate ADD CONSTRAINT outbox_sequence_behind_run_trilha_restore_acknowledge UNIQUE (aggregate_id);
END
$index$;
