-- The log as the destination of an outbox.

-- name: aggregate_sequence_taken
-- No locks.
-- Index: event_log_aggregate_sequence_idx. Arrays of $1 event, $2 origem, $3 tenant, $4 aggregate type, $5 key, $6
-- sequence.
SELECT e.ordinal, core.aggregate_sequence_taken(e.id, e.origin, e.tenant, e.type, e.key, e.sequence)
FROM ROWS
FROM (pg_catalog.unnest($1::uuid[]), pg_catalog.unnest($2::text[]), pg_catalog.unnest($3::text[]),
    pg_catalog.unnest($4::text[]), pg_catalog.unnest($5::text[]), pg_catalog.unnest($6::int8[])) WITH ORDINALITY e
    (id, origin, tenant, type, key, sequence, ordinal);

-- name: outbox_sequence_reused
-- As aggregate_sequence_taken; $7 the outbox's id. Its commit waits for no flush: the event's commit comes later in the
-- WAL. A volatile function runs after the sort, so two batches lock their rows of core.outbox_progress in the same
-- order.
SELECT e.ordinal, core.outbox_sequence_reused($7::int8, e.id, e.origin, e.tenant, e.type, e.key, e.sequence),
    pg_catalog.set_config('synchronous_commit', 'off', true)
FROM ROWS
FROM (pg_catalog.unnest($1::uuid[]), pg_catalog.unnest($2::text[]), pg_catalog.unnest($3::text[]),
    pg_catalog.unnest($4::text[]), pg_catalog.unnest($5::text[]), pg_catalog.unnest($6::int8[])) WITH ORDINALITY e
    (id, origin, tenant, type, key, sequence, ordinal)
ORDER BY e.key COLLATE "C", e.type COLLATE "C", e.tenant COLLATE "C";
