-- name: total
-- ?1 sent, ?2 failed, ?3 dead letters, ?4 fenced.
UPDATE {{p}}outbox_total
SET sent = sent + ?1, failed = failed + ?2, dead_letters = dead_letters + ?3, fenced = fenced + ?4
WHERE id = 1;

-- name: gauges
-- ?1 now_us. A row for each number: its name, what it is of, its value. The rule is that of PostgreSQL's
-- outbox_backlogs.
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
    GROUP BY destination, tenant_id
), lane AS MATERIALIZED (
    SELECT d.name AS destination, d.destination AS number, l.tenant_id, l.state, l.attempts, l.lanes,
        l.due_us > ?1 AS ahead, iif(l.attempts > 0, l.failing_since_us, NULL) AS failing_since_us,
        min(l.due_us, coalesce(l.failed_us, l.due_us),
            coalesce(iif(l.attempts > 0, l.failing_since_us, NULL), l.due_us)) AS waits_since_us,
        l.due_us >= 253402214400000000
            OR coalesce(h.stop, (
                SELECT t.code
                FROM {{p}}outbox_tenant_hold t
                WHERE t.destination = l.destination AND t.tenant_id = l.tenant_id),
                h.code) IS NOT NULL AS held
    FROM {{p}}outbox_destination d
    LEFT JOIN hold h ON h.name = d.name
    LEFT JOIN grouped l ON l.destination = d.destination
), sampled AS MATERIALIZED (
    SELECT l.*,
        CASE
            -- the lane may span a jump of the sequence
            WHEN l.head_sequence < (SELECT s.minimum_sequence FROM {{p}}outbox_state s)
                THEN (
                    SELECT count(*) - 1
                    FROM {{p}}outbox_message m
                    WHERE m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence)
            ELSE (
                SELECT a.last_sequence - l.head_sequence
                FROM {{p}}outbox_aggregate a
                WHERE a.aggregate_id = l.aggregate_id)
        END AS span
    FROM {{p}}outbox_lane_sample l
), measured AS MATERIALIZED (
    SELECT l.*,
        CASE
            WHEN l.span > 0 AND (SELECT sum(o.span) FROM sampled o) <= 10000
                THEN (
                    SELECT max(count(*) - 1, 0)
                    FROM {{p}}outbox_message m
                    WHERE m.aggregate_id = l.aggregate_id
                        AND m.aggregate_sequence >= l.head_sequence
                        AND (m.destinations >> l.destination) & 1 = 1)
            ELSE l.span
        END AS behind
    FROM sampled l
), scaled AS MATERIALIZED (
    SELECT s.destination, min(s.head_us) AS head_us, max(s.is_partial) AS is_partial, sum(s.messages) AS messages,
        sum(s.behind * s.is_dead) AS behind_dead
    FROM (
        SELECT l.destination, l.is_dead, l.is_partial, min(l.head_us) AS head_us,
            CAST(round(l.lanes * avg(iif(l.head_us IS NULL, 0, l.behind + 1))) AS INTEGER) AS messages,
            CAST(round(l.lanes * avg(l.behind)) AS INTEGER) AS behind
        FROM measured l
        GROUP BY l.destination, l.is_dead) s
    GROUP BY s.destination
), place AS MATERIALIZED (
    SELECT l.destination,
        coalesce(sum(l.lanes) FILTER (WHERE l.state = 'R' AND l.attempts = 0 AND NOT l.held), 0) AS ready,
        coalesce(sum(l.lanes) FILTER (WHERE l.state = 'R' AND l.attempts > 0 AND NOT l.held), 0) AS waiting,
        coalesce(sum(l.lanes) FILTER (WHERE l.state = 'R' AND l.held), 0) AS held,
        coalesce(sum(l.lanes) FILTER (WHERE l.state = 'L' AND l.ahead), 0) AS leased,
        coalesce(sum(l.lanes) FILTER (WHERE l.state = 'L' AND NOT l.ahead), 0) AS expired,
        coalesce(sum(l.lanes) FILTER (WHERE l.state = 'X'), 0) AS dead, coalesce(s.behind_dead, 0) AS behind_dead,
        coalesce(s.messages, 0) AS backlog,
        max(coalesce(?1 - s.head_us, 0), iif(s.is_partial, ?1 - min(l.waits_since_us), 0), 0) AS head_age_us,
        max(coalesce(?1 - min(l.failing_since_us) FILTER (WHERE l.state <> 'X' AND NOT l.held), 0), 0) AS failing_age_us
    FROM lane l
    LEFT JOIN scaled s ON s.destination = l.number
    GROUP BY l.destination
), failing AS MATERIALIZED (
    SELECT d.name, f.tenant_id
    FROM {{p}}outbox_failing_tenant f
    JOIN {{p}}outbox_destination d ON d.destination = f.destination
    JOIN hold h ON h.name = d.name
    WHERE h.stop IS NULL
        AND (
            SELECT t.code
            FROM {{p}}outbox_tenant_hold t
            WHERE t.destination = f.destination AND t.tenant_id = f.tenant_id
                AND (t.code = 'TENANT_PAUSED' OR h.code IS NOT 'ROUTE_REMOVED')) <> 'TENANT_PAUSED'
), applied AS MATERIALIZED (
    SELECT max(f.stated_us - m.created_us, 0) AS us
    FROM (
        SELECT r.aggregate_id, r.aggregate_sequence, r.stated_us
        FROM {{p}}outbox_receipt r
        WHERE r.fact = 'Applied'
        ORDER BY r.id DESC
        LIMIT 1000) f
    JOIN {{p}}outbox_message m ON m.aggregate_id = f.aggregate_id AND m.aggregate_sequence = f.aggregate_sequence
)
SELECT 'ready', destination, ready
FROM place
UNION ALL
SELECT 'waiting', destination, waiting
FROM place
UNION ALL
SELECT 'held', destination, held
FROM place
UNION ALL
SELECT 'leased', destination, leased
FROM place
UNION ALL
SELECT 'expired', destination, expired
FROM place
UNION ALL
SELECT 'dead', destination, dead
FROM place
UNION ALL
SELECT 'behind_dead', destination, behind_dead
FROM place
UNION ALL
SELECT 'backlog', destination, backlog
FROM place
UNION ALL
SELECT 'head_age_us', destination, head_age_us
FROM place
UNION ALL
SELECT 'failing_age_us', destination, failing_age_us
FROM place
UNION ALL
SELECT 'breaker_open', name, name IN (SELECT u.name FROM {{p}}outbox_outage u WHERE u.only_tenant IS NULL)
FROM hold
UNION ALL
SELECT 'tenants_failing', h.name, (SELECT count(*) FROM failing f WHERE f.name = h.name)
FROM hold h
UNION ALL
SELECT *
FROM (SELECT 'tenant_failing', tenant_id, count(*) FROM failing GROUP BY tenant_id ORDER BY 2 LIMIT 100)
UNION ALL
SELECT *
FROM (
    SELECT 'tenant', tenant_id, sum(lanes)
    FROM lane
    WHERE tenant_id IS NOT NULL
    GROUP BY tenant_id
    ORDER BY 3 DESC, 2
    LIMIT 100)
UNION ALL
SELECT 'tenants_rest', NULL, max(count(DISTINCT tenant_id) - 100, 0)
FROM lane
UNION ALL
SELECT 'sent', NULL, sent
FROM {{p}}outbox_total
UNION ALL
SELECT 'failed', NULL, failed
FROM {{p}}outbox_total
UNION ALL
SELECT 'dead_letters', NULL, dead_letters
FROM {{p}}outbox_total
UNION ALL
SELECT 'fenced', NULL, fenced
FROM {{p}}outbox_total
UNION ALL
SELECT 'workers', NULL, count(*)
FROM {{p}}outbox_worker
WHERE expected_us >= ?1
UNION ALL
SELECT 'workers_silent', NULL, count(*)
FROM {{p}}outbox_worker
WHERE expected_us < ?1
UNION ALL
SELECT 'inbox_duplicates', NULL, count(*)
FROM (SELECT 1 FROM {{p}}inbox_repeat WHERE outcome = 'duplicate' LIMIT 10000)
UNION ALL
SELECT 'inbox_conflicts', NULL, count(*)
FROM (SELECT 1 FROM {{p}}inbox_repeat WHERE outcome = 'conflict' LIMIT 10000)
UNION ALL
SELECT 'applied_us', NULL, us
FROM (SELECT us FROM applied ORDER BY us LIMIT 1 OFFSET (SELECT (count(*) - 1) / 2 FROM applied));
