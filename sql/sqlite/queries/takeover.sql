-- The leases of dead processes, and the messages and events that may have ended them. PostgreSQL's routines describe
-- the rules. ?20 is the wall clock in microseconds, and ?22 the time since boot.

-- name: count_crashes
-- As outbox_count_crashes and outbox_space_crashes. The lanes stay leased until the last update, so that each statement
-- finds the same ones. Needs the write transaction.
-- Index: outbox_lane_leased; after a repeated crash, it reads the destination's lanes.
INSERT INTO {{p}}outbox_attempt (aggregate_id, aggregate_sequence, destination, attempt, at_us, worker, error_code)
SELECT h.aggregate_id, h.head, h.destination, (
    SELECT coalesce(max(a.attempt), 0) + 1
    FROM {{p}}outbox_attempt a
    WHERE a.aggregate_id = h.aggregate_id AND a.aggregate_sequence = h.head AND a.destination = h.destination),
    min(h.due_us, ?20), h.lease_owner, 'LEASE_EXPIRED'
FROM (
    SELECT l.aggregate_id, l.destination, l.due_us, l.lease_owner, (
        SELECT min(m.aggregate_sequence)
        FROM {{p}}outbox_message m
        WHERE m.aggregate_id = l.aggregate_id
            AND m.aggregate_sequence >= l.head_sequence
            AND (m.destinations >> l.destination) & 1 = 1) AS head
    FROM {{p}}outbox_lane l INDEXED BY {{p}}outbox_lane_leased
    WHERE l.state = 'L'
        AND iif(?1 IS NULL,
            l.destination = (SELECT n.destination FROM {{p}}outbox_destination n WHERE n.name = ?2) AND l.due_us <= ?20,
            l.lease_owner = ?1)) h
WHERE h.head IS NOT NULL;
UPDATE {{p}}outbox_lane AS l INDEXED BY {{p}}outbox_lane_leased
SET expired_leases = coalesce(expired_leases, 0) + 1, attempts = attempts + 1
WHERE l.state = 'L'
    AND iif(?1 IS NULL,
        l.destination = (SELECT n.destination FROM {{p}}outbox_destination n WHERE n.name = ?2) AND l.due_us <= ?20,
        l.lease_owner = ?1);
WITH suspect AS MATERIALIZED (
    SELECT l.destination, l.aggregate_id, l.expired_leases >= 3 AS is_blamed, (
        SELECT m.message_type
        FROM {{p}}outbox_message m
        WHERE m.aggregate_id = l.aggregate_id
            AND m.aggregate_sequence >= l.head_sequence
            AND (m.destinations >> l.destination) & 1 = 1
        ORDER BY m.aggregate_sequence
        LIMIT 1) AS message_type
    FROM (
        SELECT DISTINCT o.destination
        FROM {{p}}outbox_lane o INDEXED BY {{p}}outbox_lane_leased
        WHERE o.expired_leases > 1
            AND o.state = 'L'
            AND iif(?1 IS NULL,
                o.destination = (SELECT n.destination FROM {{p}}outbox_destination n WHERE n.name = ?2)
                    AND o.due_us <= ?20,
                o.lease_owner = ?1)) d
    CROSS JOIN {{p}}outbox_lane l ON l.destination = d.destination
    WHERE l.expired_leases > 0 AND l.attempts > 0 AND (l.state <> 'X' OR l.failed_us > ?20 - 3600000000)
)
UPDATE {{p}}outbox_lane
SET due_us = ?20 + expired_leases
WHERE state = 'R'
    AND due_us < ?20
    AND (destination, aggregate_id) IN (
        SELECT s.destination, s.aggregate_id
        FROM suspect s
        WHERE (s.destination, s.message_type) IN (
            SELECT b.destination, b.message_type FROM suspect b WHERE b.is_blamed));
WITH blamed AS (
    SELECT l.destination, count(*) AS heads
    FROM (
        SELECT DISTINCT o.destination
        FROM {{p}}outbox_lane o INDEXED BY {{p}}outbox_lane_leased
        WHERE o.expired_leases > 1
            AND o.state = 'L'
            AND iif(?1 IS NULL,
                o.destination = (SELECT n.destination FROM {{p}}outbox_destination n WHERE n.name = ?2)
                    AND o.due_us <= ?20,
                o.lease_owner = ?1)) d
    CROSS JOIN {{p}}outbox_lane l ON l.destination = d.destination
    WHERE l.expired_leases >= 3 AND l.attempts > 0 AND (l.state <> 'X' OR l.failed_us > ?20 - 3600000000)
    GROUP BY l.destination
)
UPDATE {{p}}outbox_destination AS d
SET crash_pause_until_us = ?20 + min((5 * ?3) << min(b.heads - 2, 20), ?4) * 1000
FROM blamed b
WHERE b.destination = d.destination AND b.heads >= 2;
DELETE FROM {{p}}outbox_worker WHERE worker = ?1;
UPDATE {{p}}outbox_lane AS l INDEXED BY {{p}}outbox_lane_leased
SET state = 'R', lease_owner = NULL, spared = NULL,
    due_us = CASE
        WHEN expired_leases BETWEEN 3 AND ?5 - 1 THEN max(due_us, ?20 + min(900000, 3 * ?4) * 1000)
        WHEN expired_leases > 1 THEN ?20 + expired_leases
        ELSE min(due_us, ?20)
    END
WHERE l.state = 'L'
    AND iif(?1 IS NULL,
        l.destination = (SELECT n.destination FROM {{p}}outbox_destination n WHERE n.name = ?2) AND l.due_us <= ?20,
        l.lease_owner = ?1);
SELECT changes();

-- name: next_suspect
-- As outbox_next_suspect. No locks. Indexes: outbox_lane_crashed, outbox_lane_leased.
SELECT l.aggregate_id, l.expired_leases, l.due_us, l.accompanied_sequence IS l.head_sequence,
    EXISTS (
        SELECT 1
        FROM {{p}}outbox_lane o INDEXED BY {{p}}outbox_lane_crashed
        WHERE o.destination = l.destination
            AND o.expired_leases > 0
            AND o.expired_leases >= 3
            AND o.attempts > 0
            AND o.state = 'R'),
    EXISTS (
        SELECT 1
        FROM {{p}}outbox_lane o INDEXED BY {{p}}outbox_lane_leased
        WHERE o.destination = d.destination AND o.state = 'L' AND o.due_us <= ?20)
FROM {{p}}outbox_destination d
LEFT JOIN {{p}}outbox_lane l ON l.destination = d.destination
    AND l.aggregate_id = (
        SELECT o.aggregate_id
        FROM {{p}}outbox_lane o INDEXED BY {{p}}outbox_lane_crashed
        WHERE o.destination = d.destination
            AND o.expired_leases > 0
            AND o.expired_leases >= 2
            AND o.attempts > 0
            AND o.state = 'R'
            AND o.due_us <= ?20
            AND (?2 = 0 OR o.failed_us IS NULL OR o.failed_us < ?2)
            AND coalesce(d.crash_pause_until_us, 0) <= ?20
            AND NOT (SELECT s.dispatch_held FROM {{p}}outbox_state s)
            AND d.destination NOT IN (SELECT p.destination FROM {{p}}outbox_pause p)
            AND NOT EXISTS (
                SELECT 1
                FROM {{p}}outbox_breaker b
                CROSS JOIN {{p}}outbox_breaker_hold h
                WHERE b.destination = d.destination
                    AND b.probe_us > ?20
                    AND h.destination = b.destination
                    AND h.failing_since_us = b.failing_since_us)
            AND NOT EXISTS (
                SELECT 1
                FROM {{p}}outbox_tenant_pause p
                WHERE p.destination = d.destination AND p.tenant_id = o.tenant_id)
            AND NOT EXISTS (
                SELECT 1
                FROM {{p}}outbox_tenant_breaker b
                WHERE b.destination = d.destination AND b.tenant_id = o.tenant_id AND b.retry_us > ?20)
            AND (?4 = 0
                OR ?4 > (
                    SELECT count(*)
                    FROM {{p}}outbox_lane q INDEXED BY {{p}}outbox_lane_leased
                    WHERE q.destination = d.destination
                        AND q.tenant_id = o.tenant_id
                        AND q.state = 'L'
                        AND q.due_us > ?20
                        AND q.lease_owner <> ?3))
            AND (json_extract(?5, '$.rate') IS NULL
                OR json_extract(?5, '$.rate') > (
                    SELECT coalesce(sum(r.messages), 0)
                    FROM {{p}}outbox_rate r
                    WHERE r.destination_name IN (SELECT value FROM json_each(?5, '$.destinations'))
                        AND r.tenant_id = iif(json_extract(?5, '$.per_tenant'), o.tenant_id, '')
                        AND r.claimed_us > ?20 - json_extract(?5, '$.period_ms') * 1000))
        ORDER BY o.expired_leases, o.due_us
        LIMIT 1)
WHERE d.name = ?1;

-- name: suspect_accompanied
-- As outbox_suspect_accompanied. Needs the write transaction. Index: the primary key.
UPDATE {{p}}outbox_lane
SET expired_leases = 1, accompanied_sequence = head_sequence
WHERE destination = (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = ?1)
    AND aggregate_id = ?2
    AND expired_leases = 2
    AND lease_token = ?3
    AND state = 'L';

-- name: suspect_messages
-- As outbox_suspects. No locks. Reads every lane.
SELECT d.name, m.message_id, m.message_type, l.expired_leases, l.state = 'X',
    iif(l.state = 'R', max(l.due_us, coalesce(d.crash_pause_until_us, 0)), NULL),
    iif(row_number() OVER (PARTITION BY l.destination ORDER BY l.expired_leases DESC, l.aggregate_id) = 1
        AND d.crash_pause_until_us > ?20,
        d.crash_pause_until_us, NULL)
FROM (
    SELECT o.destination, o.aggregate_id, o.head_sequence, o.expired_leases, o.state, o.due_us
    FROM {{p}}outbox_lane o
    WHERE o.expired_leases > 0 AND o.attempts > 0
    ORDER BY o.state = 'X', o.expired_leases DESC, o.aggregate_id
    LIMIT 10) l
CROSS JOIN {{p}}outbox_destination d ON d.destination = l.destination
CROSS JOIN {{p}}outbox_message m ON m.aggregate_id = l.aggregate_id
    AND m.aggregate_sequence = (
        SELECT min(h.aggregate_sequence)
        FROM {{p}}outbox_message h
        WHERE h.aggregate_id = l.aggregate_id
            AND h.aggregate_sequence >= l.head_sequence
            AND (h.destinations >> l.destination) & 1 = 1)
ORDER BY l.expired_leases DESC, l.aggregate_id;

-- name: holder_died
-- As core.lease_holder_died; `recorded` is that of suspect_events. Needs the write transaction.
-- Index: the primary keys.
WITH recorded AS (
    SELECT l.colonia, l.grupo, e.event_id, e.tipo, e.sequence_number, l.suspect_attempt AS calls
    FROM core_consumer_lease l
    CROSS JOIN core_event_log e ON e.sequence_number = l.suspect_sequence
    WHERE l.working_token IS NOT NULL
        AND NOT EXISTS (SELECT 1 FROM core_dead_letter_queue d WHERE d.event_id = e.event_id AND d.colonia = l.colonia)
    UNION ALL
    SELECT l.colonia, l.grupo, p.event_id, p.tipo, p.sequence_number, p.crashes
    FROM core_consumer_lease l
    CROSS JOIN json_each(l.types) t
    CROSS JOIN core_consumer_progress p ON p.colonia = l.colonia AND p.tipo = t.value
    WHERE l.working_token IS NOT NULL AND NOT p.finished
), blamed AS (
    SELECT s.event_id
    FROM recorded s
    CROSS JOIN core_cursor_anchor a ON a.colonia = s.colonia AND a.tipo = s.tipo
    WHERE a.last_sequence < s.sequence_number AND s.colonia = ?1 AND s.grupo = ?2 AND s.calls >= 3
)
UPDATE core_consumer_lease
SET boot_us = iif(EXISTS (SELECT 1 FROM blamed), boot_us, min(boot_us, ?22))
WHERE colonia = ?1 AND grupo = ?2 AND holder = ?3 AND boot_us > 0
RETURNING (SELECT event_id FROM blamed);

-- name: suspect_events
-- As core.consumer_suspects. No locks. Reads the leases, and the progress of their windows.
WITH recorded AS (
    SELECT l.colonia, l.grupo, e.event_id, e.tipo, e.sequence_number, l.suspect_attempt AS calls
    FROM core_consumer_lease l
    CROSS JOIN core_event_log e ON e.sequence_number = l.suspect_sequence
    WHERE l.working_token IS NOT NULL
        AND NOT EXISTS (SELECT 1 FROM core_dead_letter_queue d WHERE d.event_id = e.event_id AND d.colonia = l.colonia)
    UNION ALL
    SELECT l.colonia, l.grupo, p.event_id, p.tipo, p.sequence_number, p.crashes
    FROM core_consumer_lease l
    CROSS JOIN json_each(l.types) t
    CROSS JOIN core_consumer_progress p ON p.colonia = l.colonia AND p.tipo = t.value
    WHERE l.working_token IS NOT NULL AND NOT p.finished
)
SELECT s.colonia, s.event_id, s.tipo, max(s.calls) - 1, 0, NULL, NULL
FROM recorded s
CROSS JOIN core_cursor_anchor a ON a.colonia = s.colonia AND a.tipo = s.tipo
WHERE a.last_sequence < s.sequence_number AND s.calls > 1
GROUP BY 1, 2, 3
ORDER BY 4 DESC, 2
LIMIT 10;
