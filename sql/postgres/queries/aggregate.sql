-- The log as the destination of an outbox.

-- name: aggregate_sequence_taken
-- No locks. Index: event_log_aggregate_sequence_idx. $1 event, $2 origem, $3 tenant, $4 aggregate type, $5 key, $6 sequence.
SELECT core.aggregate_sequence_taken($1::uuid, $2::text, $3::text, $4::text, $5::text, $6::int8);
