-- The log as the destination of an outbox.

-- name: aggregate_sequence_taken
-- No locks. Index: event_log_aggregate_sequence_idx. $1 event, $2 origem, $3 tenant, $4 aggregate type, $5 key, $6 sequence.
SELECT core.aggregate_sequence_taken($1::uuid, $2::text, $3::text, $4::text, $5::text, $6::int8);

-- name: outbox_sequence_reused
-- As aggregate_sequence_taken; $7 the outbox's id. Its commit waits for no flush: the event's commit comes later in the WAL.
SELECT core.outbox_sequence_reused($7::int8, $1::uuid, $2::text, $3::text, $4::text, $5::text, $6::int8),
    pg_catalog.set_config('synchronous_commit', 'off', true);
