-- Dismissing dead letters, retiring consumers, and receivers' answers. The functions' migrations describe their
-- arguments, locks and indexes.

-- name: letters_dismiss
-- statement: writes
-- params: colonia text, ids json, reason text, audit audit
-- row: dismissed int
-- Locks the dead letters. Index: the primary keys.
SELECT core.dead_letters_dismiss($1::text, $2::text::jsonb, $3::text, $4::text, $5::text, $6::text, $7::text, $8::text,
    $9::text::jsonb);

-- name: letter_dismissals
-- statement: reads
-- params: ids json
-- row: id int, dismissed_at time, user text, reason text
-- No locks. Index: the primary key.
SELECT x.dead_letter_id, x.dismissed_at, x.user_name, x.reason
FROM core.dead_letter_dismissal x
WHERE x.dead_letter_id = ANY (ARRAY(SELECT pg_catalog.jsonb_array_elements_text($1::text::jsonb)::int8))
ORDER BY 1;

-- name: retirements
-- statement: reads
-- params: colonia text
-- row: colonia text, grupo text, tipo text
-- No locks. Reads one row for each retired cursor or topic.
SELECT r.colonia, r.grupo, r.tipo
FROM core.consumer_retirement r
WHERE $1::text IS NULL OR r.colonia = $1::text;

-- name: consumers_retire
-- statement: writes
-- params: colonia text, chosen json, audit audit
-- row: retired int
-- `chosen` is an array of [group, type]. Counts those that were not retired before; -1: one is running.
-- Locks the colony's registration, leases and positions. Index: the primary keys.
SELECT core.consumers_retire($1::text, $2::text::jsonb, $3::text, $4::text, $5::text, $6::text, $7::text,
    $8::text::jsonb);

-- name: letters_of_retired
-- statement: reads
-- params: colonia text, chosen json, whole_colony bool
-- row: id int
-- No locks.
-- Index: the one on status and colonia. Leaves out the types that a running process or another Kafka group still
-- handles.
WITH chosen AS (
    SELECT e ->> 0 AS grupo, e ->> 1 AS tipo
    FROM pg_catalog.jsonb_array_elements($2::text::jsonb) e
), kafka AS (
    SELECT DISTINCT k.tipo, (k.grupo::text, 'kafka:' || k.topic) IN (SELECT * FROM chosen) AS chosen
    FROM core.kafka_type k
    WHERE k.colonia = $1::text
        AND ((k.grupo::text, 'kafka:' || k.topic) IN (SELECT * FROM chosen)
            OR NOT EXISTS (
                SELECT FROM core.consumer_retirement r
                WHERE (r.colonia, r.grupo, r.tipo) = (k.colonia, k.grupo, 'kafka:' || k.topic)))
)
SELECT d.id
FROM core.dead_letter_queue d
CROSS JOIN LATERAL (
    SELECT coalesce(
        (SELECT p.tipo::text FROM core.event_position p WHERE p.sequence_number = d.sequence_number LIMIT 1), '')
        AS tipo OFFSET 0) e
WHERE d.status IN ('pendente', 'failed_permanent')
    AND d.colonia = $1::text
    AND ($3::int8 <> 0 OR e.tipo IN (SELECT c.tipo FROM chosen c UNION SELECT k.tipo FROM kafka k))
    AND e.tipo NOT IN (SELECT k.tipo FROM kafka k WHERE NOT k.chosen)
    AND e.tipo NOT IN (
        SELECT pg_catalog.unnest(l.types)
        FROM core.consumer_lease l
        WHERE l.colonia = $1::text
            AND l.grupo LIKE 'live %'
            AND l.grupo NOT LIKE 'live kafka:%'
            AND l.expires_at > pg_catalog.clock_timestamp())
ORDER BY d.id + 0;

-- name: answers_store
-- statement: writes
-- params: destination text, answers json
-- Share-locks the lanes. Index: outbox_lane_leased.
/* acknowledges nothing */
SELECT {{p}}outbox_answers_store($1::text, $2::text::jsonb);

-- name: attempts_reveal
-- statement: writes
-- params: message_id uuid, user text, reason text
-- row: destination text, attempt int?, at time, worker text, error_code text, content text, status int,
-- row: duration_ms int?, cause text, error_class text, error_location text
-- A row of NULLs if the message exists, then its attempts and answers.
-- No locks. Index: the one on message_id, and the primary keys.
SELECT f.destination, f.attempt, f.at, f.worker, f.error_code, f.content, f.status, f.duration_ms, a.cause,
    a.error_class, a.error_location
FROM {{p}}outbox_attempts_reveal($1::uuid, $2::text, $3::text) WITH ORDINALITY f
LEFT JOIN {{p}}outbox_attempts($1::uuid, NULL) a ON a.destination = f.destination AND a.attempt = f.attempt
ORDER BY f.ordinality;

-- name: last_answered
-- statement: reads
-- row: destination text, message_id text
-- No locks. Reads the answers once for each open breaker.
SELECT f.destination, f.message_id::text FROM {{p}}outbox_last_answered() f;

-- name: unreconciled
-- statement: reads
-- params: destination text, message_ids json
-- row: unknown int, refused int
-- No locks. Index: the one on message_id, and those of the lanes.
SELECT f.unknown, f.refused FROM {{p}}outbox_unreconciled($1::text, $2::text::jsonb) f;

-- name: only_refused
-- statement: reads
-- params: destination text, message_ids json
-- row: message_id text
-- No locks. Index: outbox_lane_dead.
SELECT f.id::text FROM {{p}}outbox_only_refused($1::text, $2::text::jsonb) f (id);

-- name: letters_purgeable
-- statement: reads
-- params: as letters_purge
-- row: count int
-- No locks. Index: dead_letter_queue_resolved_idx.
SELECT count(*)
FROM core.dead_letters_purgeable(pg_catalog.clock_timestamp() - $1::int8 * interval '1 millisecond', NULL);

-- name: letters_purge
-- statement: writes
-- params: age_ms int, limit int, user text
-- row: count int
-- Locks the dead letters that it deletes. Index: dead_letter_queue_resolved_idx.
SELECT core.dead_letters_purge($1::int8, $2::int8, $3::text);

-- name: wake_failed_heads
-- statement: writes_unsynced
-- params: destination text, lanes int
-- The routine's file names its locks and index.
/* acknowledges nothing */
SELECT FROM {{p}}outbox_wake_failed_heads($1::text, $2::int8);
