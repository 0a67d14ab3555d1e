-- name: status
-- ?1 now_us. A destination is held for a reason in outbox_hold, or while each of its live workers reports one. A
-- tenant's own hold ranks between `stop` and `code`.
WITH hold (name, stop, code) AS MATERIALIZED (
    SELECT h.name, coalesce(h.dispatch, nullif(w.code, '')),
        coalesce(CASE WHEN w.code IS NULL THEN h.route END,
            (SELECT 'BREAKER_OPEN' FROM {{p}}outbox_outage u WHERE u.name = h.name AND u.holds_all))
    FROM {{p}}outbox_hold h
    LEFT JOIN (
        SELECT j.key, min(j.value) AS code
        FROM {{p}}outbox_worker o, json_each(o.holds) j
        WHERE o.expected_us >= ?1
        GROUP BY j.key) w
        ON w.key = h.name
), grouped AS MATERIALIZED (
    SELECT *
    FROM {{p}}outbox_lane_group
    UNION ALL
    SELECT destination, tenant_id, 'R', 0, min(due_us), NULL, NULL, NULL, NULL, count(*)
    FROM {{p}}outbox_lane_plain
    WHERE destination IN (SELECT destination FROM {{p}}outbox_tenant_hold)
    GROUP BY destination, tenant_id
    UNION ALL
    SELECT destination, NULL, 'R', 0, min(due_us), NULL, NULL, NULL, NULL, count(*)
    FROM {{p}}outbox_lane_plain
    WHERE destination IN (
        SELECT destination
        FROM {{p}}outbox_destination
        EXCEPT
        SELECT destination
        FROM {{p}}outbox_tenant_hold)
    GROUP BY destination
), head AS MATERIALIZED (
    SELECT s.destination, min(s.head_us) AS head_us, max(s.is_partial) AS is_partial
    FROM {{p}}outbox_lane_sample s
    GROUP BY s.destination
), lane AS (
    SELECT d.name, d.destination, l.state, l.attempts, l.lanes,
        min(l.due_us, coalesce(l.failed_us, l.due_us),
            coalesce(iif(l.attempts > 0, l.failing_since_us, NULL), l.due_us)) AS waits_since_us,
        CASE
            WHEN l.state = 'R' AND l.due_us >= 253402214400000000 THEN l.error_code
            WHEN l.state = 'R' OR (l.state = 'L' AND l.due_us <= ?1)
                THEN coalesce(h.stop, (
                    SELECT t.code
                    FROM {{p}}outbox_tenant_hold t
                    WHERE t.destination = l.destination AND t.tenant_id = l.tenant_id
                        AND (t.code = 'TENANT_PAUSED' OR h.code IS NOT 'ROUTE_REMOVED')),
                    h.code)
        END AS held
    FROM {{p}}outbox_destination d
    LEFT JOIN hold h ON h.name = d.name
    LEFT JOIN grouped l ON l.destination = d.destination
)
SELECT x.name, coalesce(sum(x.lanes) FILTER (WHERE x.state = 'R' AND x.attempts = 0 AND x.held IS NULL), 0),
    coalesce(sum(x.lanes) FILTER (WHERE x.state = 'R' AND x.attempts > 0 AND x.held IS NULL), 0),
    coalesce(sum(x.lanes) FILTER (WHERE x.state = 'L' AND x.held IS NULL), 0),
    coalesce(sum(x.lanes) FILTER (WHERE x.state = 'X'), 0),
    iif(s.is_partial, min(coalesce(s.head_us, min(x.waits_since_us)), min(x.waits_since_us)), s.head_us),
    coalesce(sum(x.lanes) FILTER (WHERE x.held IS NOT NULL), 0), replace(group_concat(DISTINCT x.held), ',', ', ')
FROM lane x
LEFT JOIN head s ON s.destination = x.destination
GROUP BY x.name
ORDER BY x.name;

-- name: message
-- ?1 its id, ?2 now_us. A row for each destination. The payload of the last revision, for its size and digest.
-- dispatched_revision: the one that was current when the destination acknowledged; a correction is refused while a
-- lease on the message lives.
WITH hold (name, stop, code) AS (
    SELECT h.name, coalesce(h.dispatch, nullif(w.code, '')),
        coalesce(CASE WHEN w.code IS NULL THEN h.route END,
            (SELECT 'BREAKER_OPEN' FROM {{p}}outbox_outage u WHERE u.name = h.name AND u.holds_all))
    FROM {{p}}outbox_hold h
    LEFT JOIN (
        SELECT j.key, min(j.value) AS code
        FROM {{p}}outbox_worker o, json_each(o.holds) j
        WHERE o.expected_us >= ?2
        GROUP BY j.key) w
        ON w.key = h.name
)
SELECT m.tenant_id, m.company_id, m.aggregate_type, m.aggregate_key, m.aggregate_sequence, m.message_type, m.version,
    m.origin, m.correlation_id, m.causation_id, m.traceparent, m.occurred_us, m.created_us,
    coalesce((
        SELECT r.payload
        FROM {{p}}outbox_revision r
        WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence
        ORDER BY r.revision DESC
        LIMIT 1),
        m.payload),
    coalesce((
        SELECT max(r.revision)
        FROM {{p}}outbox_revision r
        WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence),
        1),
    v.destination, v.status, v.attempts, CASE WHEN v.next_attempt_us < 253402214400000000 THEN v.next_attempt_us END,
    v.lease_until_us, a.delivered_us,
    CASE
        WHEN a.delivered_us IS NOT NULL
            THEN coalesce((
                SELECT max(r.revision)
                FROM {{p}}outbox_revision r
                WHERE r.aggregate_id = m.aggregate_id
                    AND r.aggregate_sequence = m.aggregate_sequence
                    AND r.at_us <= a.delivered_us),
                1)
    END,
    (
        SELECT min(f.stated_us)
        FROM {{p}}outbox_receipt f
        WHERE f.message_id = m.message_id
            AND f.aggregate_id = m.aggregate_id
            AND f.aggregate_sequence = m.aggregate_sequence
            AND f.destination = d.destination
            AND f.fact = 'Received'),
    (
        SELECT min(f.stated_us)
        FROM {{p}}outbox_receipt f
        WHERE f.message_id = m.message_id
            AND f.aggregate_id = m.aggregate_id
            AND f.aggregate_sequence = m.aggregate_sequence
            AND f.destination = d.destination
            AND f.fact = 'Applied'),
    s.fact, s.recorded_us,
    CASE
        WHEN v.next_attempt_us >= 253402214400000000
            THEN (
                SELECT l.error_code
                FROM {{p}}outbox_lane l
                WHERE l.destination = d.destination AND l.aggregate_id = m.aggregate_id)
        WHEN v.next_attempt_us IS NOT NULL OR v.lease_until_us <= ?2
            THEN (
                SELECT coalesce(h.stop, (
                    SELECT t.code
                    FROM {{p}}outbox_tenant_hold t
                    WHERE t.destination = d.destination AND t.tenant_id = m.tenant_id
                        AND (t.code = 'TENANT_PAUSED' OR h.code IS NOT 'ROUTE_REMOVED')),
                    h.code)
                FROM hold h
                WHERE h.name = d.name)
    END
FROM {{p}}outbox_message m
JOIN {{p}}producer_outbox v ON v.message_id = m.message_id
JOIN {{p}}outbox_destination d ON d.name = v.destination
LEFT JOIN {{p}}outbox_delivery a ON a.aggregate_id = m.aggregate_id
    AND a.destination = d.destination
    AND m.aggregate_sequence BETWEEN a.sequence_from AND a.sequence_to
LEFT JOIN {{p}}outbox_receipt s ON s.id = (
    SELECT max(f.id)
    FROM {{p}}outbox_receipt f
    WHERE f.message_id = m.message_id
        AND f.aggregate_id = m.aggregate_id
        AND f.aggregate_sequence = m.aggregate_sequence
        AND f.destination = d.destination)
WHERE m.message_id = ?1
ORDER BY v.destination;

-- name: revisions
-- ?1 message. The enqueued content first.
SELECT 1, m.created_us, NULL, NULL, m.payload, NULL, NULL
FROM {{p}}outbox_message m
WHERE m.message_id = ?1
UNION ALL
SELECT r.revision, r.at_us, r.user_name, r.reason, r.payload, r.diff, r.accepted
FROM {{p}}outbox_revision r
WHERE r.message_id = ?1
    AND NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_message m
        WHERE m.message_id = ?1 AND (m.aggregate_id, m.aggregate_sequence) <> (r.aggregate_id, r.aggregate_sequence))
ORDER BY 1;

-- name: receipts
-- ?1 message.
SELECT (
    SELECT n.name
    FROM {{p}}outbox_destination_name n
    WHERE n.destination = f.destination AND n.until_us >= f.recorded_us
    ORDER BY n.until_us
    LIMIT 1),
    f.fact, f.revision, f.operation_id, f.stated_us, f.recorded_us, f.source, f.user_name, f.note
FROM {{p}}outbox_receipt f
WHERE f.message_id = ?1
    AND NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_message m
        WHERE m.message_id = ?1 AND (m.aggregate_id, m.aggregate_sequence) <> (f.aggregate_id, f.aggregate_sequence))
ORDER BY f.id;

-- name: content
-- ?1 message, ?2 revision (NULL: the last).
SELECT x.revision, x.payload
FROM (
    SELECT 1 AS revision, m.payload
    FROM {{p}}outbox_message m
    WHERE m.message_id = ?1
    UNION ALL
    SELECT r.revision, r.payload
    FROM {{p}}outbox_revision r
    JOIN {{p}}outbox_message m ON r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence
    WHERE m.message_id = ?1) x
WHERE ?2 IS NULL OR x.revision = ?2
ORDER BY x.revision DESC
LIMIT 1;

-- name: place
-- ?1 message, ?2 now_us: where it stands; its last revision; whether a live lease covers it; how many destinations wait
-- for it; those that have it.
SELECT m.aggregate_id, m.aggregate_sequence,
    coalesce((
        SELECT max(r.revision)
        FROM {{p}}outbox_revision r
        WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence),
        1),
    EXISTS (
        SELECT 1
        FROM {{p}}outbox_lane l
        WHERE l.aggregate_id = m.aggregate_id
            AND l.state = 'L'
            AND l.due_us > ?2
            AND l.head_sequence <= m.aggregate_sequence
            AND (m.destinations >> l.destination) & 1 = 1),
    (
        SELECT count(*)
        FROM {{p}}producer_outbox v
        WHERE v.message_id = m.message_id AND v.status NOT IN ('Dispatched', 'Discarded')),
    (
        SELECT group_concat(v.destination, ', ')
        FROM (
            SELECT x.destination
            FROM {{p}}producer_outbox x
            WHERE x.message_id = m.message_id AND x.status = 'Dispatched'
            ORDER BY 1) v)
FROM {{p}}outbox_message m
WHERE m.message_id = ?1;

-- name: conflicts
-- ?1 message, ?2 its revision, ?3 now_us, ?4 user. Destinations that acknowledged it hold other content from now on.
-- Before revise.
INSERT INTO {{p}}outbox_receipt (message_id, aggregate_id, aggregate_sequence, destination, revision, fact, stated_us,
    recorded_us, source, user_name, note)
SELECT ?1, m.aggregate_id, m.aggregate_sequence, d.destination, ?2, 'Conflict', ?3, ?3, 'correction', ?4,
    'acknowledged an earlier revision'
FROM {{p}}producer_outbox v
JOIN {{p}}outbox_destination d ON d.name = v.destination
JOIN {{p}}outbox_message m ON m.message_id = ?1
WHERE v.message_id = ?1 AND v.status = 'Dispatched';

-- name: revise
-- ?1 message, ?2 revision, ?3 now_us, ?4 user, ?5 reason, ?6 diff, ?7 accepted, ?8 payload. No row: it breaks a rule of
-- enqueue.
INSERT INTO {{p}}outbox_revision (message_id, aggregate_id, aggregate_sequence, revision, at_us, user_name, reason,
    diff, accepted, payload, refused_by)
SELECT ?1, m.aggregate_id, m.aggregate_sequence, ?2, ?3, ?4, ?5, ?6, ?7, ?8, (
    SELECT sum(1 << d.destination)
    FROM {{p}}outbox_destination d
    WHERE EXISTS (
        SELECT 1
        FROM {{p}}outbox_refusing_lane r
        WHERE r.destination = d.destination
            AND r.aggregate_id = m.aggregate_id
            AND r.head_sequence = m.aggregate_sequence))
FROM {{p}}outbox_message m
WHERE m.message_id = ?1
    AND length(CAST(?8 AS BLOB)) <= 1048576
    AND CASE WHEN json_valid(?8) THEN json_type(?8) END IS 'object';

-- name: fence_off
-- ?1 aggregate, ?2 sequence, ?3 now_us. Who held a lease that ran out may have sent what stood here before, and may
-- wake up: nothing of it is settled any more. Before corrected.
UPDATE {{p}}outbox_lane
SET state = 'R', attempts = attempts + 1, lease_owner = NULL, due_us = ?3
WHERE aggregate_id = ?1
    AND head_sequence <= ?2
    AND state = 'L'
    AND ((
        SELECT m.destinations
        FROM {{p}}outbox_message m
        WHERE m.aggregate_id = ?1 AND m.aggregate_sequence = ?2) >> destination) & 1 = 1;

-- name: corrected
-- ?1 aggregate, ?2 sequence, ?3 now_us. Its dead and failing heads become due.
UPDATE {{p}}outbox_lane
SET state = 'R', attempts = 0, due_us = ?3, error_code = NULL, error_text = NULL, failed_us = NULL
WHERE aggregate_id = ?1
    AND head_sequence = ?2
    AND (state = 'X' OR (state = 'R' AND attempts > 0))
    AND ((
        SELECT m.destinations
        FROM {{p}}outbox_message m
        WHERE m.aggregate_id = ?1 AND m.aggregate_sequence = ?2) >> destination) & 1 = 1;

-- name: receipt_add
-- ?1 message, ?2 destination, ?3 fact, ?4 revision (NULL: the one it had acknowledged when the message was corrected,
-- else the last), ?5 operation, ?6 stated_us, ?7 now_us, ?8 source, ?9 user, ?10 note. No row: it was known, or the
-- message does not go there.
INSERT INTO {{p}}outbox_receipt (message_id, aggregate_id, aggregate_sequence, destination, revision, fact,
    operation_id, stated_us, recorded_us, source, user_name, note)
SELECT m.message_id, m.aggregate_id, m.aggregate_sequence, ?2,
    coalesce(?4, (
        SELECT min(f.revision)
        FROM {{p}}outbox_receipt f
        WHERE f.message_id = ?1
            AND f.aggregate_id = m.aggregate_id
            AND f.aggregate_sequence = m.aggregate_sequence
            AND f.destination = ?2
            AND f.source = 'correction'),
        (
            SELECT max(r.revision)
            FROM {{p}}outbox_revision r
            WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence),
        1),
    ?3, ?5, ?6, ?7, ?8, ?9, ?10
FROM {{p}}outbox_message m
WHERE m.message_id = ?1 AND (m.destinations >> ?2) & 1 = 1
ON CONFLICT DO NOTHING;

-- name: goes_to
-- ?1 message, ?2 destination: its last revision, when it goes there.
SELECT coalesce((
    SELECT max(r.revision)
    FROM {{p}}outbox_revision r
    WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence),
    1)
FROM {{p}}outbox_message m
WHERE m.message_id = ?1 AND (m.destinations >> ?2) & 1 = 1;

-- name: said
-- ?1 message, ?2 destination, ?3 since. What the destination says of it since then.
SELECT f.fact || coalesce(': ' || f.note, '')
FROM {{p}}outbox_receipt f
JOIN {{p}}outbox_message m ON m.message_id = f.message_id
WHERE f.message_id = ?1
    AND f.aggregate_id = m.aggregate_id
    AND f.aggregate_sequence = m.aggregate_sequence
    AND f.destination = ?2
    AND f.recorded_us >= ?3
ORDER BY f.id DESC
LIMIT 1;

-- name: find
-- ?1 message, ?2 destination: its lane's head and state, when it is at the head; NULLs otherwise. The last column: it
-- has failed, and waits for its next attempt.
SELECT m.aggregate_id, m.aggregate_sequence, l.state, l.failed_us, l.due_us, l.lease_token,
    l.state = 'R' AND (l.failed_us IS NOT NULL OR l.attempts > 0) AND l.due_us < 253402214400000000
FROM {{p}}outbox_message m
LEFT JOIN {{p}}outbox_lane l ON l.destination = ?2
    AND l.aggregate_id = m.aggregate_id
    AND m.aggregate_sequence = (
        SELECT o.aggregate_sequence
        FROM {{p}}outbox_message o
        WHERE o.aggregate_id = m.aggregate_id
            AND o.aggregate_sequence >= l.head_sequence
            AND (o.destinations >> ?2) & 1 = 1
        ORDER BY 1
        LIMIT 1)
WHERE m.message_id = ?1;

-- name: revive
-- ?1 destination, ?2 aggregate, ?3 head, ?4 now_us.
UPDATE {{p}}outbox_lane
SET state = 'R', attempts = 0, due_us = ?4, lease_owner = NULL, error_code = NULL, error_text = NULL, failed_us = NULL,
    head_sequence = ?3
WHERE destination = ?1 AND aggregate_id = ?2;

-- name: end_backoff
-- The parameters of revive. The head keeps its count of attempts.
UPDATE {{p}}outbox_lane
SET due_us = min(due_us, ?4)
WHERE destination = ?1 AND aggregate_id = ?2;

-- name: park_discarded
-- ?1 destination, ?2 aggregate, ?3 head. Deletes the lane if no message is left: it may have no worker.
DELETE FROM {{p}}outbox_lane
WHERE destination = ?1
    AND aggregate_id = ?2
    AND NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_message
        WHERE aggregate_id = ?2 AND aggregate_sequence >= ?3 AND (destinations >> ?1) & 1 = 1);

-- name: wake_moving
-- ?1 now_us, ?2 aggregate. Ends the pause of its lanes that may have waited for a discarded message.
-- Index: the primary key.
UPDATE {{p}}outbox_lane
SET due_us = min(due_us, ?1)
WHERE destination IN (
        SELECT d.destination
        FROM {{p}}outbox_transition t
        CROSS JOIN {{p}}outbox_destination d ON d.name = t.destination_name)
    AND aggregate_id = ?2
    AND state = 'R'
    AND error_code = 'HANDLER_MOVING';

-- name: operation
-- ?1 now_us, ?2 action, ?3 destination, ?4 aggregate, ?5 sequence, ?6 message, ?7 user, ?8 reason, ?9 reconciliation.
INSERT INTO {{p}}outbox_operation
    (at_us, action, destination, aggregate_id, aggregate_sequence, message_id, user_name, reason, reconciliation)
VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9);
