-- The statements that read a story from one outbox. PostgreSQL's routines outbox_story_* describe their results. ?20 is
-- the wall clock.

-- name: story_start
-- No locks. Index: the primary keys.
WITH own (id) AS (
    SELECT a.aggregate_id
    FROM {{p}}outbox_aggregate a
    WHERE a.tenant_id = ?1 AND a.aggregate_type = ?2 AND a.aggregate_key = ?3
)
SELECT n.message_id, n.correlation_id, n.created_us
FROM (
    SELECT m.message_id, m.correlation_id, m.created_us
    FROM {{p}}outbox_message m
    WHERE m.aggregate_id = (SELECT id FROM own)
    ORDER BY m.aggregate_sequence DESC
    LIMIT ?4) n
UNION
SELECT m.message_id, m.correlation_id, m.created_us
FROM {{p}}outbox_destination d
CROSS JOIN {{p}}outbox_lane l ON l.destination = d.destination AND l.aggregate_id = (SELECT id FROM own)
CROSS JOIN {{p}}outbox_message m ON m.aggregate_id = l.aggregate_id AND m.aggregate_sequence = l.head_sequence
UNION
SELECT NULL, NULL, NULL
FROM {{p}}outbox_purged g
WHERE g.aggregate_id = (SELECT id FROM own);

-- name: story_window
-- No locks. Index: those on message_id. Every id sorts between '' and 'g'.
WITH edge (id) AS MATERIALIZED (
    SELECT CASE
        WHEN ?5
            THEN (
                SELECT message_id
                FROM {{p}}outbox_message
                WHERE message_id >= ?4
                UNION ALL
                SELECT message_id
                FROM {{p}}outbox_delayed
                WHERE message_id >= ?4
                ORDER BY 1
                LIMIT 1 OFFSET ?6)
        ELSE (
            SELECT message_id
            FROM {{p}}outbox_message
            WHERE message_id < ?4
            UNION ALL
            SELECT message_id
            FROM {{p}}outbox_delayed
            WHERE message_id < ?4
            ORDER BY 1 DESC
            LIMIT 1 OFFSET ?6 - 1)
    END
), bounds (low, high) AS MATERIALIZED (
    SELECT iif(?5, ?4, coalesce(id, '')), iif(?5, coalesce(id, 'g'), ?4)
    FROM edge
)
SELECT x.message_id, 0
FROM (
    SELECT m.message_id
    FROM bounds b
    CROSS JOIN {{p}}outbox_message m ON m.message_id >= b.low AND m.message_id < b.high
    WHERE +m.correlation_id IN (SELECT value FROM json_each(?1))
        AND (?2 IS NULL OR m.tenant_id IN (SELECT value FROM json_each(?2)))
    UNION ALL
    SELECT d.message_id
    FROM bounds b
    CROSS JOIN {{p}}outbox_delayed d ON d.message_id >= b.low AND d.message_id < b.high
    WHERE +d.correlation_id IN (SELECT value FROM json_each(?1))
        AND (?2 IS NULL OR d.tenant_id IN (SELECT value FROM json_each(?2)))
    LIMIT ?3) x
UNION ALL
SELECT id, 1
FROM edge
WHERE id IS NOT NULL;

-- name: story_waiting
-- No locks. Reads the lanes, and their messages by the primary key.
SELECT m.message_id
FROM {{p}}outbox_lane l
CROSS JOIN {{p}}outbox_message m ON m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence
WHERE (m.destinations >> l.destination) & 1 = 1
    AND +m.correlation_id IN (SELECT value FROM json_each(?1))
    AND (?2 IS NULL OR l.tenant_id IN (SELECT value FROM json_each(?2)))
ORDER BY l.state <> 'X' AND l.attempts = 0 AND l.failed_us IS NULL, m.aggregate_sequence - l.head_sequence, m.message_id
LIMIT ?3;

-- name: story_purged_before
-- No locks. Index: outbox_upkeep_purges.
SELECT max(u.older_than_us)
FROM {{p}}outbox_upkeep u
WHERE u.action = 'trilha.outbox-message.purged';

-- name: story_messages
-- No locks. Index: those on message_id, and the primary keys. A lane is held as in the statement `status`.
WITH hold (name, stop, code) AS MATERIALIZED (
    SELECT h.name, coalesce(h.dispatch, nullif(w.code, '')),
        coalesce(CASE WHEN w.code IS NULL THEN h.route END,
            (SELECT 'BREAKER_OPEN' FROM {{p}}outbox_outage u WHERE u.name = h.name AND u.holds_all))
    FROM {{p}}outbox_hold h
    LEFT JOIN (
        SELECT j.key, min(j.value) AS code
        FROM {{p}}outbox_worker o, json_each(o.holds) j
        WHERE o.expected_us >= ?20
        GROUP BY j.key) w
        ON w.key = h.name
), delivery AS MATERIALIZED (
    SELECT v.message_id, v.destination, v.status
    FROM {{p}}producer_outbox v
    WHERE v.message_id IN (SELECT value FROM json_each(?1))
)
SELECT m.message_id, m.correlation_id, m.causation_id, m.tenant_id, m.aggregate_type, m.aggregate_key,
    m.aggregate_sequence, m.message_type, m.origin, m.created_us, v.destination, v.status, h.message_id, h.message_type,
    (SELECT s.status FROM {{p}}producer_outbox s WHERE s.message_id = h.message_id AND s.destination = v.destination),
    max(l.attempts, coalesce(c.attempt, 0)),
    CASE WHEN l.state = 'R' AND l.due_us < 253402214400000000 THEN l.due_us END, l.failed_us,
    CASE
        WHEN l.state = 'R' AND l.due_us >= 253402214400000000 THEN l.error_code
        WHEN l.state = 'R' OR (l.state = 'L' AND l.due_us <= ?20)
            THEN (
                SELECT coalesce(k.stop, (
                    SELECT t.code
                    FROM {{p}}outbox_tenant_hold t
                    WHERE t.destination = l.destination AND t.tenant_id = l.tenant_id
                        AND (t.code = 'TENANT_PAUSED' OR k.code IS NOT 'ROUTE_REMOVED')),
                    k.code)
                FROM hold k
                WHERE k.name = v.destination)
    END,
    l.error_code, c.error_class, c.error_location
FROM {{p}}outbox_message m
LEFT JOIN delivery v ON v.message_id = m.message_id
LEFT JOIN {{p}}outbox_destination d ON d.name = v.destination
LEFT JOIN {{p}}outbox_lane l
    ON l.destination = d.destination AND l.aggregate_id = m.aggregate_id AND v.status NOT IN ('Dispatched', 'Discarded')
LEFT JOIN {{p}}outbox_message h ON h.aggregate_id = l.aggregate_id
    AND h.aggregate_sequence = (
        SELECT o.aggregate_sequence
        FROM {{p}}outbox_message o
        WHERE o.aggregate_id = l.aggregate_id
            AND o.aggregate_sequence >= l.head_sequence
            AND (o.destinations >> l.destination) & 1 = 1
        ORDER BY 1
        LIMIT 1)
LEFT JOIN {{p}}outbox_attempt c ON l.failed_us IS NOT NULL
    AND c.aggregate_id = l.aggregate_id
    AND c.aggregate_sequence = l.head_sequence
    AND c.destination = l.destination
    AND c.attempt = (
        SELECT max(a.attempt)
        FROM {{p}}outbox_attempt a
        WHERE a.aggregate_id = l.aggregate_id
            AND a.aggregate_sequence = l.head_sequence
            AND a.destination = l.destination
            AND a.error_code <> 'LEASE_EXPIRED')
WHERE m.message_id IN (SELECT value FROM json_each(?1))
    AND (?2 IS NULL OR m.tenant_id IN (SELECT value FROM json_each(?2)))
UNION ALL
SELECT y.message_id, y.correlation_id, y.causation_id, y.tenant_id, y.aggregate_type, y.aggregate_key, NULL,
    y.message_type, y.origin, y.written_us, d.name, 'delayed', NULL, NULL, NULL, NULL, y.due_us, NULL, NULL, NULL, NULL,
    NULL
FROM {{p}}outbox_delayed y
LEFT JOIN {{p}}outbox_destination d ON (y.destinations >> d.destination) & 1 = 1
WHERE y.message_id IN (SELECT value FROM json_each(?1))
    AND (?2 IS NULL OR y.tenant_id IN (SELECT value FROM json_each(?2)))
ORDER BY 1, 7, 11;
