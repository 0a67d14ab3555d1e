-- The event log. Row queries give the columns in the order in which row.c reads them.

-- name: event_append
-- Takes the log's turn, see the procedure's migration. Index: event_log_event_id_key.
CALL core.event_append($1::uuid[], $2::text[], $3::text[], $4::timestamptz[], $5::text[], $6::uuid[], $7::jsonb[],
    $8::text[], $9::text[], $10::text[], $11::text[], $12::int8[], $13::uuid[], $14::text[], $15::text[], $16::text[],
    $17::text[], $18::int8, $19::bool, $20::bool, $21::bool, NULL, NULL, NULL, NULL);

-- name: event_append_one
-- As event_append, for one event.
CALL core.event_append_one($1::uuid, $2::text, $3::text, $4::timestamptz, $5::text, $6::uuid, $7::jsonb, $8::text, $9::text,
    $10::text, $11::text, $12::int8, $13::uuid, $14::text, $15::text, $16::text, $17::text, $18::int8, $19::bool, $20::bool,
    $21::bool, NULL, NULL, NULL);

-- name: log_position
-- No locks. In a transaction, after its snapshot was used: 0 when all it can see is on disk, else the position in the WAL up to which
-- it must be. The commit of what is visible lies before the end of the WAL. What a standby shows, its primary had written to disk before
-- sending it.
SELECT CASE WHEN pg_catalog.pg_is_in_recovery() OR pg_catalog.pg_current_wal_flush_lsn() >= pg_catalog.pg_current_wal_insert_lsn() THEN 0
    ELSE pg_catalog.pg_wal_lsn_diff(pg_catalog.pg_current_wal_insert_lsn(), '0/0')::int8 END;

-- name: log_position_unless_flushed
-- No locks. As log_position, but also 0 when a publisher has recorded that the log's last event is on disk.
SELECT CASE WHEN pg_catalog.pg_is_in_recovery() OR pg_catalog.pg_current_wal_flush_lsn() >= pg_catalog.pg_current_wal_insert_lsn() THEN 0
    WHEN core.event_log_is_flushed() THEN 0 ELSE pg_catalog.pg_wal_lsn_diff(pg_catalog.pg_current_wal_insert_lsn(), '0/0')::int8 END;

-- name: log_reached
-- $1: a position from log_position. No locks. Whether the WAL is on disk up to there.
SELECT pg_catalog.pg_wal_lsn_diff(pg_catalog.pg_current_wal_flush_lsn(), '0/0') >= $1::int8;

-- name: log_positions_public
-- No locks. Fails if this role cannot read the WAL positions. True if every role may.
SELECT pg_catalog.has_function_privilege('public', 'pg_catalog.pg_current_wal_flush_lsn()', 'EXECUTE')
    AND pg_catalog.has_function_privilege('public', 'pg_catalog.pg_current_wal_insert_lsn()', 'EXECUTE')
    AND pg_catalog.has_function_privilege('public', 'pg_catalog.pg_wal_lsn_diff(pg_catalog.pg_lsn, pg_catalog.pg_lsn)', 'EXECUTE'),
    CASE WHEN NOT pg_catalog.pg_is_in_recovery()
        THEN pg_catalog.pg_wal_lsn_diff(pg_catalog.pg_current_wal_insert_lsn(), pg_catalog.pg_current_wal_flush_lsn()) END;

-- name: event_is_lost
-- $1 sequence number, $2 id and $3 criado_em of an acknowledged event. No locks. Index: event_log_pkey. No row if the log or its archive has the
-- event, or if this is a standby, which may only be behind. Otherwise the last event below $4 that is no younger, or NULLs.
SELECT s.sequence_number, s.event_id, s.criado_em
FROM (SELECT) AS one LEFT JOIN LATERAL (SELECT e.sequence_number, e.event_id, e.criado_em FROM core.event_log e
    WHERE e.sequence_number < $4::int8 AND e.criado_em <= $3::timestamptz ORDER BY e.sequence_number DESC LIMIT 1) s ON true
WHERE NOT pg_catalog.pg_is_in_recovery()
    AND (SELECT e.event_id FROM core.event_log e WHERE e.sequence_number = $1::int8) IS DISTINCT FROM $2::uuid
    AND coalesce((SELECT p.last_sequence FROM core.archive_part p WHERE p.state <> 'planned' ORDER BY p.last_sequence DESC LIMIT 1), 0) < $1::int8;

-- name: events_by_ids
-- No locks. Index: event_log_event_id_key, one descent per id. In no order.
SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload,
    e.criado_em, e.tenant_id, e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id,
    e.traceparent, e.tracestate, e.digest, e.sealed
FROM core.events_with_ids($1::uuid[]) e;

-- name: events_last
-- No locks. Index: event_log_pkey, its right end.
SELECT e.sequence_number, e.event_id FROM core.newest_event() e;

-- name: events_after
-- $1 after, $2 limit. No locks. Index: event_log_pkey.
SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload,
    e.criado_em, e.tenant_id, e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id,
    e.traceparent, e.tracestate, e.digest, e.sealed
FROM core.events_after($1::int8, $2::int8) e;

-- name: events_after_of_types
-- $1 after, $2 limit, $3 types. No locks. Index: event_log_tipo_sequence_idx, one descent per type, then event_log_pkey.
SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload,
    e.criado_em, e.tenant_id, e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id,
    e.traceparent, e.tracestate, e.digest, e.sealed
FROM core.events_of_types($3::text[], $1::int8, $2::int8) e;

-- name: events_page_of_type
-- $1 type, $2 after, $3 limit. No locks. Index: event_log_tipo_sequence_idx.
SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload,
    e.criado_em, e.tenant_id, e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id,
    e.traceparent, e.tracestate, e.digest, e.sealed
FROM core.events_of_type($1::text, $2::int8, $3::int8) e;

-- name: events_count
-- $1 tipo, $2 origem, $3 correlacao_id, $4 and $5 timestamps from and to, $6 and $7 sequence from and to; NULL: any. No locks.
-- Planned anew each time with its values, so that the absent filters fold away and the fitting index is chosen.
SELECT count(*) FROM core.event_log e
WHERE ($1::text IS NULL OR e.tipo = $1) AND ($2::text IS NULL OR e.origem = $2)
    AND ($3::uuid IS NULL OR e.correlacao_id = $3)
    AND ($4::timestamptz IS NULL OR e.timestamp >= $4) AND ($5::timestamptz IS NULL OR e.timestamp <= $5)
    AND ($6::int8 IS NULL OR e.sequence_number >= $6) AND ($7::int8 IS NULL OR e.sequence_number <= $7);

-- name: events_count_all
-- No locks. The whole log, by whichever of its indexes or itself is smallest.
SELECT count(*) FROM core.event_log;

-- name: events_page_in_order
-- As events_count, $8 limit, $9 offset; only for filters by type and sequence, which an index gives in the order of the log.
-- No locks. Index: event_log_tipo_sequence_idx or event_log_pkey. Planned anew each time, so that the CASE folds away. ANY as in core.events_of_types.
SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload,
    e.criado_em, e.tenant_id, e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id,
    e.traceparent, e.tracestate, e.digest, e.sealed
FROM core.event_log e
WHERE ($1::text IS NULL OR e.tipo = ANY (ARRAY[$1])) AND ($2::text IS NULL OR e.origem = $2)
    AND ($3::uuid IS NULL OR e.correlacao_id = $3)
    AND ($4::timestamptz IS NULL OR e.timestamp >= $4) AND ($5::timestamptz IS NULL OR e.timestamp <= $5)
    AND ($6::int8 IS NULL OR e.sequence_number >= $6) AND ($7::int8 IS NULL OR e.sequence_number <= $7)
ORDER BY CASE WHEN $1 IS NOT NULL THEN e.tipo END, e.sequence_number LIMIT $8::int8 OFFSET $9::int8;

-- name: events_page_filtered
-- As events_page_in_order, for any filter. No locks. The "+ 0" hides that event_log_pkey gives the order: walking the whole
-- log in order until a page of rare matches is full is what a planner without statistics chooses. So the matches are
-- found by their own index (as the count finds them) and sorted, numbers only. Planned anew each time.
SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload,
    e.criado_em, e.tenant_id, e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id,
    e.traceparent, e.tracestate, e.digest, e.sealed
FROM (SELECT h.sequence_number FROM core.event_log h
        WHERE ($1::text IS NULL OR h.tipo = $1) AND ($2::text IS NULL OR h.origem = $2)
            AND ($3::uuid IS NULL OR h.correlacao_id = $3)
            AND ($4::timestamptz IS NULL OR h.timestamp >= $4) AND ($5::timestamptz IS NULL OR h.timestamp <= $5)
            AND ($6::int8 IS NULL OR h.sequence_number >= $6) AND ($7::int8 IS NULL OR h.sequence_number <= $7)
        ORDER BY h.sequence_number + 0 LIMIT $8::int8 OFFSET $9::int8) page
JOIN core.event_log e ON e.sequence_number = page.sequence_number
ORDER BY page.sequence_number;
