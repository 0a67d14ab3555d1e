-- The log as the destination of an outbox.

-- name: aggregate_sequence_taken
-- ?1 event, ?2 origem, ?3 tenant, ?4 aggregate type, ?5 key, ?6 sequence.
-- Indexes: core_event_log_aggregate_sequence_idx, core_event_log_event_id_key. With ?7, an outbox that has passed the
-- number, also a row if the event may be known only to the files, which the caller then reads.
SELECT 1
FROM core_event_log INDEXED BY core_event_log_aggregate_sequence_idx
WHERE aggregate_key = ?5
    AND aggregate_sequence = ?6
    AND tenant_id = ?3
    AND aggregate_type = ?4
    AND origem = ?2
    AND NOT EXISTS (SELECT 1 FROM core_event_position WHERE event_id = ?1)
UNION ALL
SELECT 1
FROM core_archived_event
WHERE aggregate = json_array(?2, ?3, ?4, ?5, ?6) AND NOT EXISTS (SELECT 1 FROM core_event_position WHERE event_id = ?1)
UNION ALL
SELECT 1
FROM core_archive_horizon h
WHERE ?7 <> 0 AND h.last_sequence > 0 AND NOT EXISTS (SELECT 1 FROM core_event_position WHERE event_id = ?1)
LIMIT 1;

-- name: outbox_progress_reached
-- ?3 to ?6 as in aggregate_sequence_taken, ?7 the outbox's id. Index: the primary key.
SELECT 1
FROM core_outbox_progress
WHERE outbox_id = ?7 AND aggregate_key = ?5 AND aggregate_type = ?4 AND tenant_id = ?3 AND aggregate_sequence >= ?6;

-- name: outbox_progress_store
-- The same parameters. In the transaction that stores the event.
INSERT INTO core_outbox_progress (outbox_id, aggregate_key, aggregate_type, tenant_id, aggregate_sequence, relayed_day)
VALUES (?7, ?5, ?4, ?3, ?6, strftime('%s', 'now') / 86400)
ON CONFLICT DO UPDATE
SET aggregate_sequence = max(aggregate_sequence, ?6), relayed_day = max(relayed_day, excluded.relayed_day);
