-- Payload search and its optional index. Every statement is planned with its values, so absent filters fold away.

-- name: range
-- $1 first, $2 last. No locks.
-- Index: the primary keys. The third column is a trilha_search_index. In an expired file any number may be an event's.
SELECT greatest(e.last, a.last, x.last) AS sequence_number, least(e.first, a.first, x.first),
    coalesce((
        SELECT CASE WHEN i.indisvalid THEN 3 ELSE 2 END
        FROM pg_catalog.pg_index i
        WHERE i.indexrelid = pg_catalog.to_regclass('core.event_log_payload_idx')),
        1)
FROM (
    SELECT min(sequence_number), max(sequence_number)
    FROM core.event_log
    WHERE sequence_number BETWEEN $1::int8 AND $2::int8) e (first, last),
    (
        SELECT min(sequence_number), max(sequence_number)
        FROM core.archived_event
        WHERE sequence_number BETWEEN $1::int8 AND $2::int8) a (first, last)
LEFT JOIN (
    SELECT min(greatest($1::int8, p.first_sequence)), max(least($2::int8, p.last_sequence))
    FROM core.archive_part p
    WHERE p.keys_swept_to IS NOT NULL AND p.last_sequence >= $1::int8 AND p.first_sequence <= $2::int8) x (first, last)
    ON true;

-- name: in_order
-- $1 first, $2 last, $3 type, $4 origin, $5 correlation, $6 tenant, $7 aggregate type, $8 aggregate key, $9 from, $10
-- to, $11 limit, $12 descending, $13 predicate. No locks.
-- Index: the primary key, or that of a selective filter.
SELECT e.sequence_number, e.event_id
FROM core.event_log e
WHERE e.sequence_number BETWEEN $1::int8 AND $2::int8
    AND ($3::text IS NULL OR e.tipo = $3)
    AND ($4::text IS NULL OR e.origem || '' = $4)
    AND ($5::uuid IS NULL OR e.correlacao_id = $5)
    AND ($6::text IS NULL OR e.tenant_id || '' = $6)
    AND ($7::text IS NULL OR e.aggregate_type || '' = $7)
    AND ($8::text IS NULL OR e.aggregate_key || '' = $8)
    AND ($9::timestamptz IS NULL OR e.timestamp >= $9)
    AND ($10::timestamptz IS NULL OR e.timestamp <= $10)
    AND e.payload @@ $13::text::jsonpath
ORDER BY CASE WHEN $12::bool THEN e.sequence_number END DESC, CASE WHEN NOT $12 THEN e.sequence_number END
LIMIT $11::int8;

-- name: bitmap_scans
-- No locks. A GIN index is read only by bitmap scans, which Trilha's transactions turn off.
SELECT pg_catalog.set_config('enable_bitmapscan', 'on', true), pg_catalog.set_config('enable_indexscan', 'off', true),
    pg_catalog.set_config('max_parallel_workers_per_gather', '0', true);

-- name: by_index
-- As in_order. No locks.
-- Index: event_log_payload_idx. The expressions hide the primary key and the type's index, which the planner would
-- prefer because it cannot estimate how rare a value is.
SELECT e.sequence_number, e.event_id
FROM core.event_log e
WHERE e.sequence_number + 0 BETWEEN $1::int8 AND $2::int8
    AND ($3::text IS NULL OR e.tipo || '' = $3)
    AND ($4::text IS NULL OR e.origem || '' = $4)
    AND ($5::uuid IS NULL OR e.correlacao_id = $5)
    AND ($6::text IS NULL OR e.tenant_id || '' = $6)
    AND ($7::text IS NULL OR e.aggregate_type || '' = $7)
    AND ($8::text IS NULL OR e.aggregate_key || '' = $8)
    AND ($9::timestamptz IS NULL OR e.timestamp >= $9)
    AND ($10::timestamptz IS NULL OR e.timestamp <= $10)
    AND e.payload @@ $13::text::jsonpath
ORDER BY CASE WHEN $12::bool THEN -e.sequence_number ELSE e.sequence_number + 0 END
LIMIT $11::int8;

-- name: audit_lock
-- Makes concurrent searches count one after another, until the commit.
SELECT pg_catalog.pg_advisory_xact_lock(1953655148, 10);

-- name: audit_within_limit
-- $1 to $6 an audit row, $7 the limit. Needs audit_lock.
-- Index: audit_log_action_idx. Only the operator duty may read the trail.
INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
SELECT $1::text, $2::text, $3::text, $4::text, $5::text, $6::text::jsonb
WHERE (
    SELECT count(*)
    FROM core.audit_log a
    WHERE a.action = $4 AND a.created_at > now() - interval '1 minute' AND a.user_name = $5) < $7::int8
RETURNING 1;

-- name: index_lock
-- Held until the session ends. Waiting for it in the server would hold a snapshot, for which the other build waits in
-- turn.
SELECT pg_catalog.pg_try_advisory_lock(1953655148, 11);

-- name: index_lock_timeout
-- $1 true for a step whose lock makes publishers queue while it waits. No locks.
SELECT pg_catalog.set_config('lock_timeout', CASE WHEN $1::bool THEN '100ms' ELSE '0' END, false);

-- name: index_next_step
-- $1 true to drop the index. No locks. The next step's name, table and statement, and whether its lock blocks
-- publishers; no row: done. A partitioned table cannot be indexed concurrently, so its index starts empty and is valid
-- once that of every partition is attached. The publish that fills the pending list merges it while it holds the append
-- lock, so the list has the least size allowed.
WITH log AS (
    SELECT c.oid, c.relkind = 'p' AS partitioned, i.indexrelid AS index, i.indisvalid AS valid,
        'USING gin (payload jsonb_path_ops) WITH (gin_pending_list_limit = 64)' AS definition
    FROM pg_class c
    LEFT JOIN pg_index i ON i.indexrelid = to_regclass('core.event_log_payload_idx')
    WHERE c.oid = 'core.event_log'::regclass
), unattached AS (
    SELECT t.oid, t.relname, t.relname || '_payload_idx' AS name, i.indexrelid AS index, i.indisvalid AS valid
    FROM log l
    JOIN pg_class t ON t.oid IN (
        SELECT l.oid
        WHERE NOT l.partitioned
        UNION ALL
        SELECT h.inhrelid
        FROM pg_inherits h
        WHERE h.inhparent = l.oid)
    LEFT JOIN pg_index i ON i.indexrelid = to_regclass(format('core.%I', t.relname || '_payload_idx'))
    WHERE NOT EXISTS (
        SELECT FROM pg_inherits h
        JOIN pg_index p ON p.indexrelid = h.inhrelid
        WHERE h.inhparent = l.index AND p.indrelid = t.oid)
)
SELECT s.step, s.name::text, s.statement, s.blocks
FROM log l,
    LATERAL (
        -- An invalid index with nothing left to attach lost its last partition to archiving, and would stay invalid.
        SELECT 1,
            CASE WHEN $1::bool THEN 'drop' ELSE 'discard' END, 'event_log', 'DROP INDEX core.event_log_payload_idx',
            true
        WHERE l.partitioned AND l.index IS NOT NULL AND ($1 OR NOT l.valid AND NOT EXISTS (SELECT FROM unattached))
        UNION ALL
        SELECT 2, CASE WHEN $1 THEN 'drop' ELSE 'discard' END, u.relname,
            format('DROP INDEX CONCURRENTLY core.%I', u.name), false
        FROM unattached u
        WHERE u.index IS NOT NULL AND ($1 OR NOT u.valid)
        UNION ALL
        SELECT 3, 'prepare', 'event_log', 'CREATE INDEX event_log_payload_idx ON ONLY core.event_log ' || l.definition,
            true
        WHERE NOT $1 AND l.partitioned AND l.index IS NULL
        UNION ALL
        SELECT 4, 'attach', u.relname,
            format('ALTER INDEX core.event_log_payload_idx ATTACH PARTITION core.%I', u.name), true
        FROM unattached u
        WHERE NOT $1 AND l.partitioned AND u.valid
        UNION ALL
        SELECT 5, 'build', u.relname,
            format('CREATE INDEX CONCURRENTLY %I ON %s %s', u.name, u.oid::regclass, l.definition), false
        FROM unattached u
        WHERE NOT $1 AND u.index IS NULL) s (rank, step, name, statement, blocks)
ORDER BY s.rank, s.name
LIMIT 1;
