-- Facts for `trilha doctor`, as rows of (name, value, detail). {{p}} is an outbox's quoted schema and a dot.

-- name: database
-- No locks; reads the catalog and the statistics views. Other roles' transactions show only with pg_read_all_stats.
/* acknowledges nothing */
SELECT 'server_version', pg_catalog.current_setting('server_version_num')::int8,
    pg_catalog.current_setting('server_version')
UNION ALL
SELECT 'fsync', pg_catalog.current_setting('fsync')::bool::int4, NULL
UNION ALL
SELECT 'full_page_writes', pg_catalog.current_setting('full_page_writes')::bool::int4, NULL
UNION ALL
SELECT 'connections_free', pg_catalog.current_setting('max_connections')::int8 - sum(s.numbackends)::int8, NULL
FROM pg_catalog.pg_stat_database s
UNION ALL
SELECT 'connections_of_server',
    pg_catalog.current_setting('max_connections')::int8
        - pg_catalog.current_setting('superuser_reserved_connections')::int8
        - coalesce(pg_catalog.current_setting('reserved_connections', true)::int8, 0),
    extract(epoch FROM pg_catalog.pg_postmaster_start_time())::text
UNION ALL
SELECT 'connections_of_role', r.rolconnlimit, pg_catalog.quote_ident(r.rolname)
FROM pg_catalog.pg_roles r
WHERE r.rolname = session_user AND r.rolconnlimit >= 0 AND NOT r.rolsuper
UNION ALL
SELECT 'connections_of_database', d.datconnlimit, pg_catalog.quote_ident(d.datname)
FROM pg_catalog.pg_database d, pg_catalog.pg_roles r
WHERE d.datname = pg_catalog.current_database() AND d.datconnlimit >= 0 AND r.rolname = session_user AND NOT r.rolsuper
UNION ALL
SELECT 'xid_age', pg_catalog.age(d.datfrozenxid), NULL
FROM pg_catalog.pg_database d
WHERE d.datname = pg_catalog.current_database()
UNION ALL (
    SELECT 'transaction_seconds', extract(epoch FROM pg_catalog.clock_timestamp() - a.xact_start)::int8, a.pid::text
    FROM pg_catalog.pg_stat_activity a
    WHERE a.datname = pg_catalog.current_database()
        AND a.backend_type = 'client backend'
        AND a.xact_start IS NOT NULL
        AND a.pid <> pg_catalog.pg_backend_pid()
    ORDER BY a.xact_start
    LIMIT 1)
UNION ALL (
    SELECT 'hidden_snapshot_age', greatest(pg_catalog.age(a.backend_xmin), pg_catalog.age(a.backend_xid)), a.pid::text
    FROM pg_catalog.pg_stat_activity a
    WHERE a.datname = pg_catalog.current_database()
        AND a.backend_type IS NULL
        AND a.usesysid IS NOT NULL
        AND coalesce(a.backend_xmin, a.backend_xid) IS NOT NULL
    ORDER BY 2 DESC
    LIMIT 1)
UNION ALL (
    SELECT 'prepared_seconds', extract(epoch FROM pg_catalog.clock_timestamp() - x.prepared)::int8,
        pg_catalog.quote_literal(x.gid)
    FROM pg_catalog.pg_prepared_xacts x
    WHERE x.database = pg_catalog.current_database()
    ORDER BY x.prepared
    LIMIT 1)
UNION ALL
SELECT 'read_only', 1,
    CASE s.source
        WHEN 'database' THEN 'DATABASE ' || pg_catalog.quote_ident(pg_catalog.current_database())
        WHEN 'user' THEN 'ROLE ' || pg_catalog.quote_ident(session_user)
        WHEN 'database user'
            THEN 'ROLE ' || pg_catalog.quote_ident(session_user) || ' IN DATABASE '
                || pg_catalog.quote_ident(pg_catalog.current_database())
        WHEN 'global' THEN 'ROLE ALL'
        WHEN 'client' THEN NULL
        ELSE 'SYSTEM'
    END
FROM pg_catalog.pg_settings s
WHERE s.name = 'default_transaction_read_only' AND s.reset_val = 'on' AND NOT pg_catalog.pg_is_in_recovery()
UNION ALL
SELECT 'standby', 1, NULL
WHERE pg_catalog.pg_is_in_recovery()
UNION ALL
SELECT 'standbys_connected', (SELECT count(*) FROM pg_catalog.pg_stat_replication), NULL
WHERE pg_catalog.current_setting('synchronous_standby_names') <> '' AND NOT pg_catalog.pg_is_in_recovery();

-- name: waits
-- No locks; reads pg_locks, so it runs only when something is stalled. Trilha's sessions are those with the application
-- name of this one. The blocker is the head of the queue in which one of them waits, or else whoever keeps one of
-- Trilha's tables from being written: a session that has timed out waits no more.
-- Row locks are not in pg_locks, so the oldest foreign transaction that may hold some is only a suspect.
/* acknowledges nothing */
WITH RECURSIVE session AS MATERIALIZED (
    SELECT a.*, a.application_name IN ('trilha', pg_catalog.current_setting('application_name')) AS ours
    FROM pg_catalog.pg_stat_activity a
    WHERE a.datname = pg_catalog.current_database() AND a.pid <> pg_catalog.pg_backend_pid()
), lock AS MATERIALIZED (
    SELECT l.pid, l.granted, l.mode, l.waitstart, l.locktype, s.ours, s.xact_start,
        n.nspname || '.' || c.relname AS name,
        n.nspname = 'core' OR c.relname ~ '^(outbox_|inbox_|consumer_offset$)' AS of_trilha
    FROM pg_catalog.pg_locks l
    JOIN session s ON s.pid = l.pid
    LEFT JOIN pg_catalog.pg_class c ON c.oid = l.relation
    LEFT JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
), queue (pid, name, waitstart) AS (
    SELECT pg_catalog.unnest(pg_catalog.pg_blocking_pids(l.pid)),
        coalesce(l.name, (SELECT min(t.name) FROM lock t WHERE t.pid = l.pid AND t.locktype = 'tuple')), l.waitstart
    FROM lock l
    WHERE l.ours AND NOT l.granted
    UNION
    SELECT pg_catalog.unnest(pg_catalog.pg_blocking_pids(q.pid)), q.name, q.waitstart
    FROM queue q
), blocker AS (
    SELECT 1 AS rank, q.pid, q.name, q.waitstart
    FROM queue q
    LEFT JOIN session s ON s.pid = q.pid
    WHERE pg_catalog.pg_blocking_pids(q.pid) = '{}'
        AND coalesce(s.xact_start, q.waitstart) < pg_catalog.clock_timestamp() - interval '3 s'
    UNION ALL
    SELECT 2, l.pid, l.name, l.xact_start
    FROM lock l
    WHERE l.granted
        AND l.of_trilha
        AND l.locktype = 'relation'
        AND l.mode IN ('ShareLock', 'ShareRowExclusiveLock', 'ExclusiveLock', 'AccessExclusiveLock')
        AND coalesce(l.xact_start < pg_catalog.clock_timestamp() - interval '3 s', l.name <> 'core.event_log_turn')
    ORDER BY 1, 4, 3
    LIMIT 1
)
SELECT 'blocker', b.pid::int8, b.name
FROM blocker b
UNION ALL
SELECT 'session', s.pid,
    pg_catalog.concat_ws(', ', s.usename, nullif(s.application_name, ''), s.state,
        extract(epoch FROM pg_catalog.clock_timestamp() - s.xact_start)::int8 || ' s')
FROM session s
WHERE s.backend_xid IS NOT NULL OR s.pid IN (SELECT b.pid FROM blocker b)
UNION ALL (
    SELECT 'waiting', s.pid, s.wait_event_type || ':' || s.wait_event
    FROM session s
    WHERE s.ours
        AND s.state = 'active'
        AND s.wait_event IS NOT NULL
        AND s.query_start < pg_catalog.clock_timestamp() - interval '3 s'
    ORDER BY s.query_start
    LIMIT 1)
UNION ALL (
    SELECT 'suspect', l.pid, l.name
    FROM lock l
    JOIN session s ON s.pid = l.pid
    WHERE NOT l.ours
        AND l.granted
        AND l.mode IN ('RowShareLock', 'RowExclusiveLock')
        AND l.name ~ '[.](outbox_(lane|delayed|aggregate)|consumer_(offset|lease))$'
        AND s.backend_xid IS NOT NULL
        AND coalesce(s.xact_start < pg_catalog.clock_timestamp() - interval '15 s', true)
    ORDER BY pg_catalog.age(s.backend_xid) DESC, l.name
    LIMIT 1);

-- name: slots
-- No locks. Apart from the rest, because a hosted server may refuse the WAL position.
/* acknowledges nothing */
SELECT 'slot_bytes', pg_catalog.pg_wal_lsn_diff(pg_catalog.pg_current_wal_lsn(), s.restart_lsn)::int8, s.slot_name::text
FROM pg_catalog.pg_replication_slots s
WHERE NOT s.active AND s.restart_lsn IS NOT NULL AND NOT pg_catalog.pg_is_in_recovery()
ORDER BY s.restart_lsn
LIMIT 1;

-- name: aggregates
-- No locks. Reads outbox_message_pkey, and one row for each aggregate that has messages.
/* acknowledges nothing */
SELECT 'aggregates_behind', count(*), NULL::text
FROM (SELECT m.aggregate_id, max(m.aggregate_sequence) AS highest FROM {{p}}outbox_message m GROUP BY m.aggregate_id) x
WHERE x.highest > (
    SELECT greatest(a.last_sequence, s.minimum_sequence - 1)
    FROM {{p}}outbox_aggregate a, {{p}}outbox_state s
    WHERE a.aggregate_id = x.aggregate_id);

-- name: aggregates_sample
-- No locks. A sample, so that the cost does not grow: the aggregates of the 100 messages with the highest ids, and of
-- the first and last 100 of the primary key.
/* acknowledges nothing */
SELECT 'aggregates_behind', count(*), NULL::text
FROM (
    SELECT *
    FROM (SELECT m.aggregate_id FROM {{p}}outbox_message m ORDER BY m.message_id DESC LIMIT 100) newest
    UNION
    SELECT *
    FROM (
        SELECT m.aggregate_id
        FROM {{p}}outbox_message m
        ORDER BY m.aggregate_id, m.aggregate_sequence
        LIMIT 100) lowest
    UNION
    SELECT *
    FROM (
        SELECT m.aggregate_id
        FROM {{p}}outbox_message m
        ORDER BY m.aggregate_id DESC, m.aggregate_sequence DESC
        LIMIT 100) highest) x
WHERE (SELECT max(m.aggregate_sequence) FROM {{p}}outbox_message m WHERE m.aggregate_id = x.aggregate_id) > (
    SELECT greatest(a.last_sequence, s.minimum_sequence - 1)
    FROM {{p}}outbox_aggregate a, {{p}}outbox_state s
    WHERE a.aggregate_id = x.aggregate_id);
