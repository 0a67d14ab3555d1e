-- name: watch_events
-- ?1 type, ?3 sequence number. A row if the type has a later event, or the log ends earlier.
-- Index: core_event_log_tipo_idx.
SELECT 1
FROM core_event_log INDEXED BY core_event_log_tipo_idx
WHERE tipo = ?1 AND sequence_number > ?3
UNION ALL
SELECT 1
FROM core_event_log
WHERE sequence_number = (SELECT max(sequence_number) FROM core_event_log) AND sequence_number < ?3
LIMIT 1;

-- name: watch_request
-- ?1 colony, ?2 group, ?3 token. A row if a request waits. Index: core_reprocess_request_unfinished_idx.
SELECT 1
FROM core_reprocess_request
WHERE colonia = ?1 AND grupo = ?2 AND status IN ('open', 'taken') AND (status = 'open' OR token <> ?3)
LIMIT 1;

-- name: watch_pause
-- ?1 colony. Index: the primary key.
SELECT 1 FROM core_consumer_pause WHERE colonia = ?1;

-- name: watch_retries
-- Index: core_dead_letter_queue_status_colonia_idx.
SELECT 1 FROM core_dead_letter_queue WHERE status = 'retrying' LIMIT 1;
