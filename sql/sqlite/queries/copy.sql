-- The statements that hold or detach a copy of a database. ?1 of a `detach` is true for a dry run.
-- ?20 is the wall clock in microseconds, ?21 the boot id and ?22 the time since boot.

-- name: log_activity
-- No locks. Reads the leases.
SELECT coalesce(max(l.boot_us), 0)
FROM core_consumer_lease l
WHERE l.boot_id IS ?21 AND l.boot_us > ?22 AND l.holder <> 'trilha restore';

-- name: log_written
-- Whether it was written to since it was copied or promoted. No locks. Reads a small table.
SELECT action = 'jumped'
FROM core_restore_step
WHERE action IN ('copied', 'jumped')
ORDER BY id DESC
LIMIT 1;

-- name: log_detach
-- Needs the write transaction. Reads the dead letters.
INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata)
SELECT 'restore', 'event-log', 'Updated', 'trilha.restore.detached', ?2,
    json_object('reason', ?3, 'last_sequence', CAST(?4 AS TEXT), 'dead_letters',
        (SELECT count(*) FROM core_dead_letter_queue WHERE status <> 'resolved'), 'requests',
        (SELECT count(DISTINCT request) FROM core_reprocess_request WHERE status IN ('open', 'taken')),
        'kafka_colonies', (SELECT count(DISTINCT colonia) FROM core_kafka_position))
WHERE NOT ?1;
SELECT (SELECT count(*) FROM core_dead_letter_queue WHERE status <> 'resolved'),
    (SELECT count(DISTINCT request) FROM core_reprocess_request WHERE status IN ('open', 'taken')),
    (SELECT count(DISTINCT colonia) FROM core_kafka_position);
INSERT INTO core_copy_detached (at_us, last_sequence, archive_claim)
SELECT ?20, ?4, (SELECT coalesce(max(confirmed), 0) FROM core_archive_claim)
WHERE NOT ?1;
DELETE FROM core_dead_letter_lease WHERE NOT ?1;
INSERT OR REPLACE INTO core_dead_letter_dismissal (dead_letter_id, user_name, reason)
SELECT id, ?2, ?3
FROM core_dead_letter_queue
WHERE NOT ?1 AND status <> 'resolved';
UPDATE core_dead_letter_queue
SET status = 'resolved', resolvido_em = substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z'
WHERE NOT ?1 AND status <> 'resolved';
UPDATE core_reprocess_request
SET status = 'withdrawn'
WHERE NOT ?1 AND status IN ('open', 'taken');
UPDATE core_consumer_lease
SET working_token = NULL, running_sequence = NULL, running_since_us = NULL
WHERE NOT ?1;
INSERT OR IGNORE INTO core_consumer_pause (colonia, user_name, reason)
SELECT DISTINCT colonia, ?2, ?3
FROM core_kafka_position
WHERE NOT ?1;
DELETE FROM core_kafka_position WHERE NOT ?1;

-- name: log_detached
-- No locks. Reads a table that is empty except in a copy.
SELECT count(*) FROM core_copy_detached;

-- name: log_inherited
-- No locks. Reads a table that is empty except in a copy.
SELECT max(last_sequence) FROM core_copy_detached;

-- name: log_inherited_unread
-- As PostgreSQL's inherited_unread(). No locks. Reads a small table, and in a backup one entry of the types' index for
-- each cursor.
WITH copied AS MATERIALIZED (
    SELECT coalesce((SELECT min(j.next_sequence) FROM core_restore_step j WHERE j.action = 'jumped' AND j.id > s.id),
        1 << 62) AS first_own
    FROM (
        SELECT id, action
        FROM core_restore_step
        WHERE action IN ('copied', 'started', 'finished', 'acknowledged')
        ORDER BY id DESC
        LIMIT 1) s
    WHERE s.action = 'copied'
)
SELECT json_extract(c.value, '$[0]')
FROM copied
CROSS JOIN json_each(?1) c
WHERE json_extract(c.value, '$[1]') IS NULL
    OR EXISTS (
        SELECT 1
        FROM core_event_position e
        WHERE e.tipo = json_extract(c.value, '$[1]')
            AND e.sequence_number > json_extract(c.value, '$[2]')
            AND e.sequence_number < copied.first_own);

-- name: outbox_activity
-- No locks. Reads the workers.
SELECT coalesce(max(expected_us), 0) FROM {{p}}outbox_worker WHERE expected_us > ?20;

-- name: outbox_written
-- Whether it was written to since it was copied or promoted. No locks. Reads a small table, and the last delayed
-- message.
SELECT action = 'jumped'
    OR coalesce((SELECT d.written_us FROM {{p}}outbox_delayed d ORDER BY d.id DESC LIMIT 1) > at_us, 0)
FROM {{p}}outbox_restore_step
WHERE action IN ('copied', 'jumped')
ORDER BY id DESC
LIMIT 1;

-- name: outbox_detach
-- Needs the write transaction. Reads every message. Aggregates keep their counters until a purge, and the audit trail
-- stays.
WITH counted (unsettled) AS (
    SELECT (SELECT count(*) FROM {{p}}outbox_delayed) + count(*)
    FROM {{p}}outbox_lane l
    CROSS JOIN {{p}}outbox_message m ON m.aggregate_id = l.aggregate_id
        AND m.aggregate_sequence >= l.head_sequence
        AND (m.destinations >> l.destination) & 1 = 1
)
INSERT INTO {{p}}outbox_restore_step (at_us, action, unsettled, user_name, reason)
SELECT ?20, 'detached', unsettled, ?2, ?3
FROM counted
WHERE NOT ?1;
SELECT (SELECT count(*) FROM {{p}}outbox_message) + (SELECT count(*) FROM {{p}}outbox_delayed),
    (SELECT count(*) FROM {{p}}outbox_delayed) + count(*)
FROM {{p}}outbox_lane l
CROSS JOIN {{p}}outbox_message m ON m.aggregate_id = l.aggregate_id
    AND m.aggregate_sequence >= l.head_sequence
    AND (m.destinations >> l.destination) & 1 = 1;
DELETE FROM {{p}}outbox_delayed WHERE NOT ?1;
DELETE FROM {{p}}outbox_lane WHERE NOT ?1;
DELETE FROM {{p}}outbox_purged WHERE NOT ?1;
DELETE FROM {{p}}outbox_delivery WHERE NOT ?1;
DELETE FROM {{p}}outbox_attempt WHERE NOT ?1;
DELETE FROM {{p}}outbox_lost WHERE NOT ?1;
DELETE FROM {{p}}outbox_message WHERE NOT ?1;
DELETE FROM {{p}}outbox_purge_queue WHERE NOT ?1;
INSERT INTO {{p}}outbox_purge_queue (stage, at_us, aggregate_id, aggregate_sequence)
SELECT 'aggregate', last_created_us, aggregate_id, 0
FROM {{p}}outbox_aggregate
WHERE NOT ?1;
DELETE FROM {{p}}outbox_worker WHERE NOT ?1;
DELETE FROM {{p}}outbox_tenant_breaker WHERE NOT ?1;
UPDATE {{p}}outbox_revision SET payload = NULL WHERE NOT ?1 AND payload IS NOT NULL;
UPDATE {{p}}outbox_breaker
SET probe_us = min(probe_us, ?20), retry_us = NULL, version = version + 1
WHERE NOT ?1 AND probe_us IS NOT NULL;
