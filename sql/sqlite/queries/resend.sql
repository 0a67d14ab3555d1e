-- The statements that compare an outbox with a destination and send messages again. Times are microseconds since 1970.
-- ?1 is the destination's name, and ?20 the wall clock.

-- name: resend_range
-- No locks. Index: the primary keys, and the unique one on message_id.
SELECT x.low, (
    SELECT max(a.aggregate_id)
    FROM (SELECT g.aggregate_id FROM {{p}}outbox_aggregate g WHERE g.aggregate_id > x.low ORDER BY 1 LIMIT ?3) a)
FROM (
    SELECT CASE
        WHEN ?5 IS NOT NULL
            THEN (SELECT m.aggregate_id - 1 FROM {{p}}outbox_message m WHERE m.message_id = ?5 AND m.aggregate_id > ?2)
        WHEN ?4
            THEN (
                SELECT min(l.aggregate_id) - 1
                FROM {{p}}outbox_lost l
                WHERE l.destination = d.destination AND l.aggregate_id > ?2)
        ELSE ?2
    END AS low
    FROM {{p}}outbox_destination d
    WHERE d.name = ?1) x;

-- name: resend_plan
-- No locks. Index: the primary keys.
WITH chosen AS MATERIALIZED (
    SELECT v.aggregate_id, min(v.aggregate_sequence) AS first, count(*) AS selected
    FROM {{p}}outbox_delivered v
    WHERE v.aggregate_id > ?2
        AND v.aggregate_id <= ?3
        AND v.destination = (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = ?1)
        AND v.delivered_us >= ?5
        AND (?7 IS NULL OR v.message_id = ?7)
        AND (NOT ?6
            OR EXISTS (
                SELECT 1
                FROM {{p}}outbox_lost x
                WHERE x.destination = v.destination
                    AND x.aggregate_id = v.aggregate_id
                    AND x.aggregate_sequence = v.aggregate_sequence))
    GROUP BY 1
)
SELECT a.aggregate_id, c.first, coalesce(c.selected, 0), (
    SELECT count(*)
    FROM {{p}}outbox_delivered v
    WHERE v.aggregate_id = c.aggregate_id AND v.destination = d.destination AND v.aggregate_sequence >= c.first),
    (
        SELECT count(DISTINCT r.aggregate_sequence)
        FROM {{p}}outbox_revision r
        CROSS JOIN {{p}}outbox_delivered v
        WHERE r.aggregate_id = c.aggregate_id
            AND r.aggregate_sequence >= c.first
            AND v.aggregate_id = r.aggregate_id
            AND v.destination = d.destination
            AND v.aggregate_sequence = r.aggregate_sequence
            AND r.at_us > v.delivered_us),
    l.state IS 'X', l.state IS 'L' AND l.due_us > ?20, p.aggregate_id IS NOT NULL
FROM {{p}}outbox_destination d
CROSS JOIN {{p}}outbox_aggregate a
LEFT JOIN chosen c ON c.aggregate_id = a.aggregate_id
LEFT JOIN {{p}}outbox_lane l ON l.destination = d.destination AND l.aggregate_id = a.aggregate_id
LEFT JOIN {{p}}outbox_purged_last p ON ?7 IS NULL
    AND p.aggregate_id = a.aggregate_id
    AND p.destination = d.destination
    AND p.delivered_us >= ?5
    AND (p.lost OR NOT ?6)
WHERE d.name = ?1
    AND a.aggregate_id > ?2
    AND a.aggregate_id <= ?3
    AND (?4 IS NULL OR +a.tenant_id = ?4)
    AND (c.first IS NOT NULL OR p.aggregate_id IS NOT NULL)
ORDER BY a.aggregate_id;

-- name: resend_risks
-- No locks. Index: the primary keys.
SELECT count(*) FILTER (WHERE min(m.created_us, v.delivered_us) < ?3
    AND NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_lost x
        WHERE x.destination = v.destination
            AND x.aggregate_id = v.aggregate_id
            AND x.aggregate_sequence = v.aggregate_sequence)),
    count(*) FILTER (WHERE EXISTS (
            SELECT 1
            FROM {{p}}outbox_revision r
            WHERE r.aggregate_id = v.aggregate_id
                AND r.aggregate_sequence = v.aggregate_sequence
                AND r.at_us > v.delivered_us)
        AND m.payload = '{"trilha_apagado":{}}')
FROM json_each(?2) j
CROSS JOIN {{p}}outbox_delivered v
CROSS JOIN {{p}}outbox_message m
WHERE v.aggregate_id = json_extract(j.value, '$[0]')
    AND v.destination = (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = ?1)
    AND v.aggregate_sequence >= json_extract(j.value, '$[1]')
    AND m.aggregate_id = v.aggregate_id
    AND m.aggregate_sequence = v.aggregate_sequence;

-- name: resend_former_state
-- No locks. Reads outbox_operation.
WITH recent AS MATERIALIZED (
    SELECT t.name, o.at_us
    FROM {{p}}outbox_operation o
    CROSS JOIN {{p}}outbox_destination t ON t.destination = o.destination
    WHERE o.action = 'trilha.outbox-message.resent' AND o.at_us > ?20 - 3600000000 AND t.name IN (?1, ?2))
SELECT coalesce(min(r.at_us), 0), EXISTS (
    SELECT 1
    FROM {{p}}outbox_declared d
    WHERE d.type_pattern = ?3 AND d.name = ?1 AND d.role IN ('handler', 'listener')
    GROUP BY d.build
    HAVING count(d.move) = 0
), EXISTS (
    SELECT 1
    FROM {{p}}outbox_declared d
    WHERE d.type_pattern = ?3 AND d.name = ?1 AND d.move = ?4 AND d.role <> 'retired'
), 2 = (
    SELECT count(*)
    FROM {{p}}outbox_pause q
    JOIN {{p}}outbox_destination t ON t.destination = q.destination
    WHERE t.name IN (?1, ?2))
FROM recent r
WHERE r.name = ?2 AND r.at_us > (SELECT coalesce(max(n.at_us), 0) FROM recent n WHERE n.name = ?1);

-- name: resend_former
-- No locks. Index: the primary keys.
SELECT EXISTS (
        SELECT 1
        FROM {{p}}outbox_delivery y
        CROSS JOIN {{p}}outbox_message g ON g.aggregate_id = y.aggregate_id
            AND g.aggregate_sequence BETWEEN y.sequence_from AND y.sequence_to
            AND (g.destinations >> y.destination) & 1 = 1
        WHERE y.aggregate_id > ?2 AND y.aggregate_id <= ?3 AND +y.destination = d.destination
            AND y.delivered_us >= ?5 AND (?6 = 0 OR y.delivered_us < ?6) AND (?4 IS NULL OR +g.tenant_id = ?4)
            AND (?9 = +g.message_type
                OR (substr(?9, -1) = '*' AND substr(g.message_type, 1, length(?9) - 1) || '*' = ?9))
            AND (NOT ?7 OR EXISTS (
                SELECT 1
                FROM {{p}}outbox_lost x
                WHERE x.destination = y.destination AND x.aggregate_id = y.aggregate_id
                    AND x.aggregate_sequence = g.aggregate_sequence))
            AND y.destination = (
                SELECT c.destination
                FROM (
                    SELECT t.destination, iif(s.since_us <= g.created_us, s.step, -1 - s.step) AS rank
                    FROM {{p}}outbox_move s
                    CROSS JOIN {{p}}outbox_destination t ON t.name = s.destination_name
                    WHERE s.type_pattern = ?9 AND s.move = ?10 AND (g.destinations >> t.destination) & 1 = 1) c
                ORDER BY c.rank DESC, c.destination
                LIMIT 1))
    OR (?8 AND EXISTS (
        SELECT 1
        FROM {{p}}outbox_purged_last p
        CROSS JOIN {{p}}outbox_aggregate a ON a.aggregate_id = p.aggregate_id
        WHERE p.aggregate_id > ?2 AND p.aggregate_id <= ?3 AND +p.destination = d.destination AND p.delivered_us >= ?5
            AND (p.lost OR NOT ?7) AND (?4 IS NULL OR +a.tenant_id = ?4)))
FROM {{p}}outbox_destination d
WHERE d.name = ?1;

-- name: resend
-- Needs the write transaction.
-- Index: the primary keys. The audit rows come first and name the lanes for the other statements: those of this call
-- are among the newest, and have the time ?5. A worker goes on sending what it has fetched until its lease ends, so a
-- live lease is fenced and left to run out.
INSERT INTO {{p}}outbox_operation
    (at_us, action, destination, aggregate_id, aggregate_sequence, user_name, reason, reconciliation)
SELECT ?5, 'trilha.outbox-message.abandoned', p.destination, p.aggregate_id, p.last_sequence, ?3, ?4,
    printf('purged messages of %s %s %s up to sequence %d', a.tenant_id, a.aggregate_type, a.aggregate_key,
        p.last_sequence)
FROM json_each(?2) j
CROSS JOIN {{p}}outbox_purged p
CROSS JOIN {{p}}outbox_aggregate a
WHERE json_extract(j.value, '$[2]')
    AND p.aggregate_id = json_extract(j.value, '$[0]')
    AND p.destination = (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = ?1)
    AND a.aggregate_id = p.aggregate_id;
INSERT INTO {{p}}outbox_operation
    (at_us, action, destination, aggregate_id, aggregate_sequence, message_id, user_name, reason, reconciliation)
SELECT ?5, 'trilha.outbox-message.resent', v.destination, v.aggregate_id, min(v.aggregate_sequence), v.message_id, ?3,
    ?4, 'delivered messages from this one on: ' || count(*)
FROM json_each(?2) j
CROSS JOIN {{p}}outbox_delivered v
WHERE v.aggregate_id = json_extract(j.value, '$[0]')
    AND v.destination = (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = ?1)
    AND v.aggregate_sequence >= json_extract(j.value, '$[1]')
GROUP BY v.aggregate_id;
DELETE FROM {{p}}outbox_purged
WHERE (aggregate_id, destination) IN (
    SELECT o.aggregate_id, o.destination
    FROM {{p}}outbox_resend_recent o
    WHERE o.at_us = ?5 AND o.head IS NULL);
DELETE FROM {{p}}outbox_lost
WHERE (destination, aggregate_id, aggregate_sequence) IN (
    SELECT x.destination, x.aggregate_id, x.aggregate_sequence
    FROM {{p}}outbox_resend_recent o
    CROSS JOIN {{p}}outbox_lost x
    WHERE o.at_us = ?5
        AND x.destination = o.destination
        AND x.aggregate_id = o.aggregate_id
        AND coalesce(x.aggregate_sequence >= o.head, x.aggregate_sequence <= o.aggregate_sequence));
UPDATE {{p}}outbox_fencing SET token = max(token + 1, ?5) WHERE id = 1;
INSERT OR IGNORE INTO {{p}}outbox_lane (destination, aggregate_id, tenant_id, due_us, head_sequence)
SELECT o.destination, o.aggregate_id, a.tenant_id, ?5, o.head
FROM {{p}}outbox_resend_recent o
CROSS JOIN {{p}}outbox_aggregate a
WHERE o.at_us = ?5 AND o.head IS NOT NULL AND a.aggregate_id = o.aggregate_id;
UPDATE {{p}}outbox_lane AS l
SET head_sequence = min(coalesce(o.head, l.head_sequence), l.head_sequence), attempts = 0, error_code = NULL,
    error_text = NULL, failed_us = NULL, lease_token = (SELECT f.token FROM {{p}}outbox_fencing f),
    state = iif(l.state = 'L' AND l.due_us > ?20, 'L', 'R'),
    lease_owner = iif(l.state = 'L' AND l.due_us > ?20, l.lease_owner, NULL),
    due_us = iif(l.state = 'L' AND l.due_us > ?20, l.due_us, ?20)
FROM (
    SELECT r.destination, r.aggregate_id, min(r.head) AS head
    FROM {{p}}outbox_resend_recent r
    WHERE r.at_us = ?5
    GROUP BY 1, 2) o
WHERE l.destination = o.destination AND l.aggregate_id = o.aggregate_id;
UPDATE {{p}}outbox_message
SET destinations = destinations & ~(1 << (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = ?1))
WHERE (aggregate_id, aggregate_sequence) IN (
    SELECT x.aggregate_id, x.aggregate_sequence
    FROM {{p}}outbox_resend_recent o
    CROSS JOIN {{p}}outbox_operation x
    WHERE o.at_us = ?5
        AND x.aggregate_id = o.aggregate_id
        AND x.aggregate_sequence > o.head
        AND x.destination = o.destination
        AND x.action = 'trilha.outbox-message.discarded');
DELETE FROM {{p}}outbox_delivery
WHERE (aggregate_id, destination, sequence_from) IN (
    SELECT y.aggregate_id, y.destination, y.sequence_from
    FROM {{p}}outbox_resend_recent o
    CROSS JOIN {{p}}outbox_delivery y
    WHERE o.at_us = ?5
        AND y.aggregate_id = o.aggregate_id
        AND y.destination = o.destination
        AND y.sequence_from >= o.head);
UPDATE {{p}}outbox_delivery AS y
SET sequence_to = o.head - 1
FROM (SELECT r.* FROM {{p}}outbox_resend_recent r WHERE r.at_us = ?5 LIMIT -1) o
WHERE y.aggregate_id = o.aggregate_id AND y.destination = o.destination AND y.sequence_to >= o.head;
WITH moved AS MATERIALIZED (
    SELECT r.aggregate_id, r.head
    FROM {{p}}outbox_resend_recent r
    WHERE r.at_us = ?5 AND r.head IS NOT NULL
)
SELECT json_extract(j.value, '$[0]'), o.head
FROM json_each(?2) j
LEFT JOIN moved o ON o.aggregate_id = json_extract(j.value, '$[0]');

-- name: delivered_page
-- No locks. Index: the primary keys.
SELECT v.aggregate_id, v.sequence_from, v.aggregate_sequence, v.message_id, v.tenant_id, v.aggregate_type,
    v.aggregate_key, (
        SELECT count(*)
        FROM {{p}}outbox_lost x
        WHERE x.destination = v.destination
            AND x.aggregate_id = v.aggregate_id
            AND x.aggregate_sequence = v.aggregate_sequence)
FROM {{p}}outbox_delivered v
WHERE (v.aggregate_id, v.destination, v.sequence_from) >=
        (?3, (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = ?1), ?4)
    AND v.aggregate_id <= ?6
    AND +v.destination = (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = ?1)
    AND v.delivered_us >= ?2
    AND (v.aggregate_id > ?3 OR v.aggregate_sequence > ?5)
ORDER BY v.aggregate_id, v.destination, v.sequence_from, v.aggregate_sequence
LIMIT ?7;

-- name: purged_page
-- No locks. Index: the primary keys.
SELECT p.aggregate_id, p.last_sequence,
    coalesce((
        SELECT r.sent_sequence
        FROM {{p}}outbox_renumbered r
        WHERE r.aggregate_id = p.aggregate_id
            AND r.destination = p.destination
            AND r.aggregate_sequence = p.last_sequence),
        p.last_sequence),
    NULL, a.tenant_id, a.aggregate_type, a.aggregate_key, p.lost
FROM {{p}}outbox_purged_last p
CROSS JOIN {{p}}outbox_aggregate a ON a.aggregate_id = p.aggregate_id
WHERE p.destination = (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = ?1)
    AND p.aggregate_id > ?3
    AND p.aggregate_id <= ?4
    AND p.delivered_us >= ?2
ORDER BY 1;

-- name: lost_set
-- Needs the write transaction.
-- Index: the primary keys. Finding an aggregate's last purged message clears the purged ones before it.
INSERT OR IGNORE INTO {{p}}outbox_lost (destination, aggregate_id, aggregate_sequence)
SELECT (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = ?1), json_extract(j.value, '$[0]'),
    json_extract(j.value, '$[1]')
FROM json_each(?2) j
WHERE json_extract(j.value, '$[2]');
INSERT INTO {{p}}outbox_receipt (message_id, aggregate_id, aggregate_sequence, destination, revision, fact, stated_us,
    recorded_us, source, user_name, note)
SELECT m.message_id, m.aggregate_id, m.aggregate_sequence, d.destination,
    coalesce((
        SELECT min(f.revision)
        FROM {{p}}outbox_receipt f
        WHERE f.message_id = m.message_id AND f.destination = d.destination AND f.source = 'correction'),
        (
            SELECT max(r.revision)
            FROM {{p}}outbox_revision r
            WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence),
        1),
    'Unknown', ?20, ?20, 'query', ?3, 'lost by the destination'
FROM {{p}}outbox_destination d
CROSS JOIN json_each(?2) j
CROSS JOIN {{p}}outbox_message m
WHERE d.name = ?1
    AND json_extract(j.value, '$[2]')
    AND m.aggregate_id = json_extract(j.value, '$[0]')
    AND m.aggregate_sequence = json_extract(j.value, '$[1]');
DELETE FROM {{p}}outbox_lost
WHERE (destination, aggregate_id, aggregate_sequence) IN (
    SELECT x.destination, x.aggregate_id, x.aggregate_sequence
    FROM json_each(?2) j
    CROSS JOIN {{p}}outbox_lost x
    WHERE NOT json_extract(j.value, '$[2]')
        AND x.destination = (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = ?1)
        AND x.aggregate_id = json_extract(j.value, '$[0]')
        AND x.aggregate_sequence <= json_extract(j.value, '$[1]')
        AND (x.aggregate_sequence = json_extract(j.value, '$[1]')
            OR json_extract(j.value, '$[1]') = (
                SELECT p.last_sequence
                FROM {{p}}outbox_purged p
                WHERE p.aggregate_id = x.aggregate_id AND p.destination = x.destination)));

-- name: losses
-- No locks. Reads outbox_lost, which is empty unless a destination lost something.
SELECT d.name, sum(p.aggregate_id IS NULL), count(DISTINCT p.aggregate_id)
FROM {{p}}outbox_lost x
JOIN {{p}}outbox_destination d ON d.destination = x.destination
LEFT JOIN {{p}}outbox_purged p
    ON p.aggregate_id = x.aggregate_id AND p.destination = x.destination AND p.last_sequence >= x.aggregate_sequence
GROUP BY d.name
ORDER BY d.name;

-- name: inbox_position
-- No locks. Index: inbox_order_pkey.
SELECT o.last_sequence
FROM {{p}}inbox_order o
WHERE o.tenant_id = ?1 AND o.consumer = ?2 AND o.aggregate_type = ?3 AND o.aggregate_key = ?4;

-- name: inbox_history
-- No locks. Reads outbox_restore_step and outbox_upkeep. First the last write before a restore that was answered within
-- the last week, or an earlier time.
SELECT (
    SELECT min(coalesce(
        (SELECT min(s.newest_us) FROM {{p}}outbox_restore_step s WHERE s.id > a.previous_id AND s.id < a.id),
        a.previous_us))
    FROM (
        SELECT s.id, s.at_us, lag(s.id, 1, 0) OVER w AS previous_id, lag(s.at_us, 1, 0) OVER w AS previous_us
        FROM {{p}}outbox_restore_step s
        WHERE s.action IN ('finished', 'acknowledged')
        WINDOW w AS (ORDER BY s.id)) a
    WHERE a.at_us > ?20 - 7 * 86400000000),
    EXISTS (SELECT 1 FROM {{p}}inbox_message) OR EXISTS (SELECT 1 FROM {{p}}inbox_order),
    (SELECT max(u.older_than_us) FROM {{p}}outbox_upkeep u WHERE u.action = 'trilha.inbox-message.purged'),
    (SELECT max(u.older_than_us) FROM {{p}}outbox_upkeep u WHERE u.action = 'trilha.outbox-aggregate.purged');

-- name: log_history
-- No locks. Reads core_restore_step, and one entry of the index on aggregate sequences.
SELECT (
    SELECT min(coalesce((SELECT min(s.newest_us) FROM core_restore_step s WHERE s.id > a.previous_id AND s.id < a.id),
        a.previous_us))
    FROM (
        SELECT s.id, s.at_us, lag(s.id, 1, 0) OVER w AS previous_id, lag(s.at_us, 1, 0) OVER w AS previous_us
        FROM core_restore_step s
        WHERE s.action IN ('finished', 'acknowledged')
        WINDOW w AS (ORDER BY s.id)) a
    WHERE a.at_us > ?20 - 7 * 86400000000),
    EXISTS (SELECT 1 FROM core_event_log e WHERE e.aggregate_sequence IS NOT NULL), NULL, NULL;
