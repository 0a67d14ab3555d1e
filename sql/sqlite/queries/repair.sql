-- Dismissing dead letters, retiring consumers, and receivers' answers. PostgreSQL's migrations describe the arguments.
-- ?20 is now; ?21 and ?22 are this boot of the machine and the time since.

-- name: letters_dismiss
-- Needs the write transaction. Index: the primary keys.
INSERT OR REPLACE INTO core_dead_letter_dismissal (dead_letter_id, user_name, reason)
SELECT d.id, ?8, ?3
FROM core_dead_letter_queue d
WHERE d.id IN (SELECT j.value FROM json_each(?2) j)
    AND +d.colonia = ?1
    AND +d.status IN ('pendente', 'failed_permanent');
SELECT changes();
INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata)
SELECT ?4, ?5, ?6, ?7, ?8, json_set(?9, '$.dismissed', CAST(changes() AS TEXT))
WHERE changes() > 0;
UPDATE core_dead_letter_queue
SET status = 'resolved', resolvido_em = substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z'
WHERE id IN (SELECT j.value FROM json_each(?2) j) AND +colonia = ?1 AND +status IN ('pendente', 'failed_permanent');
UPDATE core_kafka_failure AS f
SET running = 0
WHERE colonia = ?1
    AND running
    AND EXISTS (
        SELECT 1
        FROM core_dead_letter_queue d
        JOIN core_dead_letter_dismissal x ON x.dead_letter_id = d.id
        WHERE d.event_id = f.event_id AND d.colonia = ?1);

-- name: letter_dismissals
-- No locks. Index: the primary key.
SELECT x.dead_letter_id, x.dismissed_at, x.user_name, x.reason
FROM core_dead_letter_dismissal x
WHERE x.dead_letter_id IN (SELECT j.value FROM json_each(?1) j)
ORDER BY 1;

-- name: retirements
-- No locks. Reads one row for each retired cursor or topic.
SELECT r.colonia, r.grupo, r.tipo
FROM core_consumer_retirement r
WHERE ?1 IS NULL OR r.colonia = ?1;

-- name: consumers_retire
-- Needs the write transaction. Index: the primary keys. trilha_chosen stays empty if one of the consumers is running.
CREATE TEMP TABLE trilha_chosen AS WITH chosen (grupo, tipo) AS (
    SELECT json_extract(j.value, '$[0]'), json_extract(j.value, '$[1]')
    FROM json_each(?2) j) SELECT * FROM chosen WHERE NOT EXISTS (
        SELECT 1
        FROM core_consumer_lease l
        WHERE l.colonia = ?1
            AND l.boot_id IS ?21
            AND l.boot_us > ?22
            AND ((substr(l.grupo, 1, 5) <> 'live '
                    AND EXISTS (SELECT 1 FROM json_each(l.types) t WHERE t.value IN (SELECT c.tipo FROM chosen c)))
                OR l.grupo IN (
                    SELECT p.member
                    FROM core_kafka_position p
                    WHERE p.colonia = ?1 AND (p.grupo, 'kafka:' || p.topic) IN (SELECT * FROM chosen))));
UPDATE core_fencing SET token = max(token + 1, ?20) WHERE id = 1;
UPDATE core_consumer_lease
SET token = (SELECT f.token FROM core_fencing f)
WHERE colonia = ?1
    AND substr(grupo, 1, 5) <> 'live '
    AND EXISTS (SELECT 1 FROM json_each(types) t WHERE t.value IN (SELECT c.tipo FROM temp.trilha_chosen c));
UPDATE core_kafka_position
SET token = token + 1
WHERE colonia = ?1
    AND member IS NOT NULL
    AND (grupo, 'kafka:' || topic) IN (SELECT * FROM temp.trilha_chosen)
    AND (colonia, grupo, 'kafka:' || topic) NOT IN (SELECT r.colonia, r.grupo, r.tipo FROM core_consumer_retirement r);
INSERT OR IGNORE INTO core_consumer_retirement (colonia, grupo, tipo)
SELECT ?1, c.grupo, c.tipo
FROM temp.trilha_chosen c;
SELECT iif(EXISTS (SELECT 1 FROM temp.trilha_chosen), changes(), -1);
INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata)
SELECT ?3, ?4, ?5, ?6, ?7, ?8
WHERE changes() > 0;
DROP TABLE temp.trilha_chosen;

-- name: letters_of_retired
-- No locks.
-- Index: the one on status and colonia. Leaves out the types that a running process or another Kafka group still
-- handles.
WITH chosen (grupo, tipo) AS (
    SELECT json_extract(j.value, '$[0]'), json_extract(j.value, '$[1]')
    FROM json_each(?2) j
), kafka AS (
    SELECT DISTINCT k.tipo, (k.grupo, 'kafka:' || k.topic) IN (SELECT * FROM chosen) AS is_chosen
    FROM core_kafka_type k
    WHERE k.colonia = ?1
        AND ((k.grupo, 'kafka:' || k.topic) IN (SELECT * FROM chosen)
            OR (k.colonia, k.grupo, 'kafka:' || k.topic) NOT IN (
                SELECT r.colonia, r.grupo, r.tipo FROM core_consumer_retirement r))
), letters AS MATERIALIZED (
    SELECT d.id, coalesce((SELECT tipo FROM core_event_position WHERE sequence_number = d.sequence_number), '') AS tipo
    FROM core_dead_letter_queue d INDEXED BY core_dead_letter_queue_status_colonia_idx
    WHERE d.status IN ('pendente', 'failed_permanent') AND d.colonia = ?1
)
SELECT e.id
FROM letters e
WHERE (?3 OR e.tipo IN (SELECT c.tipo FROM chosen c UNION SELECT k.tipo FROM kafka k))
    AND e.tipo NOT IN (SELECT k.tipo FROM kafka k WHERE NOT k.is_chosen)
    AND e.tipo NOT IN (
        SELECT t.value
        FROM core_consumer_lease l, json_each(l.types) t
        WHERE l.colonia = ?1
            AND substr(l.grupo, 1, 5) = 'live '
            AND substr(l.grupo, 1, 11) <> 'live kafka:'
            AND l.boot_id IS ?21
            AND l.boot_us > ?22)
ORDER BY e.id;

-- name: answers_store
-- Needs the write transaction. Index: the primary keys.
INSERT OR REPLACE INTO {{p}}outbox_answer
    (aggregate_id, aggregate_sequence, destination, at_us, error_code, status, duration_ms, body)
WITH a AS MATERIALIZED (
    SELECT json_extract(j.value, '$.aggregate') AS aggregate_id,
        json_extract(j.value, '$.sequence') AS aggregate_sequence, json_extract(j.value, '$.token') AS token,
        json_extract(j.value, '$.code') AS code, json_extract(j.value, '$.status') AS status,
        json_extract(j.value, '$.duration_ms') AS duration_ms, json_extract(j.value, '$.body') AS body
    FROM json_each(?2) j
)
SELECT a.aggregate_id, a.aggregate_sequence, l.destination, ?20, a.code, a.status, a.duration_ms, a.body
FROM a
CROSS JOIN {{p}}outbox_lane l
WHERE l.destination = (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = ?1)
    AND l.aggregate_id = a.aggregate_id
    AND l.state = 'L'
    AND l.lease_token = a.token
    AND (a.duration_ms IS NOT NULL
        OR a.body <> coalesce((
            SELECT printf(c.cause, CAST(substr(a.body, c.number_at) AS INTEGER))
            FROM {{p}}outbox_public_cause c
            WHERE coalesce(a.code, '') GLOB c.code_pattern AND a.body GLOB c.text_pattern
            ORDER BY c.id
            LIMIT 1),
            a.body));

-- name: attempts_reveal
-- Needs the write transaction. Index: the one on message_id, and the primary keys.
INSERT INTO {{p}}outbox_operation
    (at_us, action, aggregate_id, aggregate_sequence, message_id, user_name, reason, reconciliation)
SELECT ?20, 'trilha.outbox-message.revealed', m.aggregate_id, m.aggregate_sequence, ?1, ?2, ?3,
    'error texts and answers'
FROM {{p}}outbox_message m
WHERE m.message_id = ?1;
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE changes() > 0;
SELECT d.name, x.attempt, x.at_us, x.worker, x.error_code, x.error_text, x.status, x.duration_ms, x.cause,
    x.error_class, x.error_location
FROM (
    SELECT a.destination, a.attempt, a.at_us, a.worker, a.error_code, a.error_text, NULL AS status, NULL AS duration_ms,
        a.cause, a.error_class, a.error_location
    FROM {{p}}outbox_message m
    CROSS JOIN {{p}}outbox_attempt a USING (aggregate_id, aggregate_sequence)
    WHERE m.message_id = ?1
    UNION ALL
    SELECT w.destination, NULL, w.at_us, NULL, w.error_code, w.body, w.status, w.duration_ms, NULL, NULL, NULL
    FROM {{p}}outbox_message m
    CROSS JOIN {{p}}outbox_answer w USING (aggregate_id, aggregate_sequence)
    WHERE m.message_id = ?1) x
JOIN {{p}}outbox_destination d ON d.destination = x.destination
ORDER BY x.attempt IS NULL, x.at_us, d.name, x.attempt;

-- name: last_answered
-- No locks. Reads the answers once for each open breaker.
SELECT d.name, m.message_id
FROM {{p}}outbox_breaker b
CROSS JOIN {{p}}outbox_destination d
CROSS JOIN {{p}}outbox_message m
WHERE b.opened_us IS NOT NULL
    AND d.destination = b.destination
    AND (m.aggregate_id, m.aggregate_sequence) = (
        SELECT w.aggregate_id, w.aggregate_sequence
        FROM {{p}}outbox_answer w
        WHERE w.destination = b.destination AND w.error_code = b.error_code
        ORDER BY w.at_us DESC
        LIMIT 1)
ORDER BY d.name;

-- name: unreconciled
-- No locks. Index: the one on message_id, and the primary keys.
SELECT count(*) FILTER (WHERE h.refused IS NOT 1), count(*) FILTER (WHERE h.refused)
FROM (
    SELECT (
            SELECT min(a.error_code IN ('PAYLOAD_INVALID', 'PAYLOAD_NOT_OBJECT', 'PAYLOAD_TOO_LARGE',
                    'EVENT_TYPE_NOT_FOUND', 'EVENT_TYPE_DEPRECATED', 'EVENT_TYPE_WITHOUT_SCHEMA'))
                AND count(*) = max(a.attempt)
            FROM {{p}}outbox_attempt a
            WHERE (a.aggregate_id, a.aggregate_sequence, a.destination) =
                (m.aggregate_id, m.aggregate_sequence, l.destination))
        AND NOT EXISTS (
            SELECT 1
            FROM {{p}}outbox_operation o
            WHERE o.aggregate_id = m.aggregate_id AND o.action = 'trilha.outbox-message.resent') AS refused
    FROM json_each(?2) j
    CROSS JOIN {{p}}outbox_message m
    CROSS JOIN {{p}}outbox_lane l
    WHERE m.message_id = j.value
        AND l.destination = (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = ?1)
        AND l.aggregate_id = m.aggregate_id
        AND NOT (l.state = 'R' AND l.lease_token = 0)
        AND NOT EXISTS (
            SELECT 1
            FROM {{p}}outbox_receipt f
            WHERE f.message_id = m.message_id
                AND f.destination = l.destination
                AND f.recorded_us >= coalesce(l.failed_us, 0))) h;

-- name: only_refused
-- No locks. Index: the one on message_id, and the primary keys.
SELECT m.message_id
FROM json_each(?2) j
CROSS JOIN {{p}}outbox_message m ON m.message_id = j.value
CROSS JOIN {{p}}outbox_lane l ON m.aggregate_id = l.aggregate_id AND m.aggregate_sequence = l.head_sequence
WHERE l.destination = (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = ?1)
    AND l.state = 'X'
    AND EXISTS (
        SELECT 1
        FROM {{p}}outbox_refusing_lane r
        WHERE r.destination = l.destination AND r.aggregate_id = l.aggregate_id);

-- name: letters_purgeable
-- Index: core_dead_letter_queue_resolved_idx.
SELECT count(*)
FROM core_dead_letter_purgeable
WHERE resolved_at < strftime('%Y-%m-%dT%H:%M:%f', 'now', (-?1 / 1000.0) || ' seconds');

-- name: letters_purge
-- Needs the write transaction.
-- Index: core_dead_letter_queue_resolved_idx. The temporary table holds the batch, because each statement has its own
-- 'now'.
CREATE TEMP TABLE trilha_purged AS SELECT * FROM core_dead_letter_purgeable
WHERE resolved_at < strftime('%Y-%m-%dT%H:%M:%f', 'now', (-?1 / 1000.0) || ' seconds') ORDER BY resolved_at LIMIT ?2;
DELETE FROM core_reprocess_request
WHERE id IN (SELECT id FROM core_reprocess_request ORDER BY id LIMIT ?2)
    AND status IN ('done', 'withdrawn')
    AND coalesce(done_at, created_at) < strftime('%Y-%m-%dT%H:%M:%f', 'now', (-?1 / 1000.0) || ' seconds');
DELETE FROM core_dead_letter_lease WHERE dead_letter_id IN (SELECT id FROM trilha_purged);
DELETE FROM core_dead_letter_dismissal
WHERE dead_letter_id IN (SELECT id FROM trilha_purged);
DELETE FROM core_kafka_failure
WHERE (colonia, event_id) IN (SELECT colonia, event_id FROM trilha_purged);
DELETE FROM core_dead_letter_queue WHERE id IN (SELECT id FROM trilha_purged);
UPDATE core_archive_part
SET keys_swept_to = first_sequence - 1
WHERE +keys_swept_to IS NOT NULL
    AND last_sequence IN (
        SELECT (SELECT min(o.last_sequence) FROM core_archive_part o WHERE o.last_sequence >= p.sequence_number)
        FROM trilha_purged p);
INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata)
SELECT 'dead-letter-queue', 'resolved', 'Deleted', 'trilha.dead-letter-queue.purged', ?3,
    json_object('purged', n, 'age_ms', ?1)
FROM (SELECT count(*) AS n FROM trilha_purged)
WHERE n > 0;
SELECT count(*) FROM trilha_purged;
DROP TABLE trilha_purged;

-- name: wake_failed_heads
-- Needs the write transaction. The rule is that of PostgreSQL's outbox_wake_failed_heads.
-- Index: outbox_lane_due, two searches for each tenant, so that a backlog does not lengthen the write lock.
WITH RECURSIVE tenant (destination, id) AS (
    SELECT d.destination, ''
    FROM {{p}}outbox_destination d
    WHERE d.name = ?1
        AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_breaker b WHERE b.destination = d.destination AND b.retry_us > ?20)
    UNION ALL
    SELECT n.destination, (
        SELECT l.tenant_id
        FROM {{p}}outbox_lane l INDEXED BY {{p}}outbox_lane_due
        WHERE l.destination = n.destination AND l.state <> 'X' AND l.tenant_id > n.id
        ORDER BY l.tenant_id
        LIMIT 1)
    FROM tenant n
    WHERE n.id IS NOT NULL
)
UPDATE {{p}}outbox_lane
SET due_us = ?20
WHERE destination = (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = ?1)
    AND aggregate_id IN (
        SELECT l.aggregate_id
        FROM tenant n
        CROSS JOIN {{p}}outbox_lane l INDEXED BY {{p}}outbox_lane_due
            ON l.destination = n.destination AND l.tenant_id = n.id AND l.state <> 'X'
        LEFT JOIN {{p}}outbox_tenant_breaker t ON t.destination = n.destination AND t.tenant_id = n.id
        WHERE l.state = 'R'
            AND l.due_us > ?20
            AND l.due_us < 253402214400000000
            AND l.failed_us IS NOT NULL
            AND coalesce(l.expired_leases, 0) = 0
            AND (t.retry_us > ?20) IS NOT TRUE
            AND (l.spared IS NOT TRUE OR t.state = 'open' OR l.error_code IN ('NO_HANDLER', 'ISOLATION_LEVEL_REQUIRED'))
        LIMIT ?2 + 0);
