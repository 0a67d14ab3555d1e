-- name: total
-- ?1 sent, ?2 failed, ?3 dead letters, ?4 fenced.
UPDATE {{p}}outbox_total SET sent = sent + ?1, failed = failed + ?2, dead_letters = dead_letters + ?3, fenced = fenced + ?4 WHERE id = 1;

-- name: gauges
-- ?1 now_us. A row for each number: its name, what it is of, its value. What it costs grows with the lanes that have work, an entry of two indexes each,
-- and never with the messages.
-- A lane's span of sequences includes messages for other destinations, so its own are counted while all spans together are at most 10,000.
WITH hold (name, stop, code) AS MATERIALIZED (SELECT h.name, coalesce(h.dispatch, nullif(w.code, '')),
        coalesce((SELECT 'BREAKER_OPEN' FROM {{p}}outbox_outage u WHERE u.name = h.name AND u.holds_all), CASE WHEN w.code IS NULL THEN h.route END) FROM {{p}}outbox_hold h
    LEFT JOIN (SELECT j.key, min(j.value) AS code FROM {{p}}outbox_worker o, json_each(o.holds) j WHERE o.expected_us >= ?1 GROUP BY j.key) w ON w.key = h.name),
lane AS MATERIALIZED (
    SELECT d.name AS destination, l.destination AS number, l.aggregate_id, l.head_sequence, l.tenant_id, l.state, l.attempts, l.due_us > ?1 AS ahead,
        l.state = 'R' AND (l.due_us >= 253402214400000000
            OR coalesce(h.stop, (SELECT t.code FROM {{p}}outbox_tenant_hold t WHERE t.destination = l.destination AND t.tenant_id = l.tenant_id), h.code) IS NOT NULL) AS held,
        CASE WHEN l.state <> 'X' AND l.attempts > 0 AND l.due_us < 253402214400000000
            AND coalesce(h.stop, (SELECT t.code FROM {{p}}outbox_tenant_hold t WHERE t.destination = l.destination AND t.tenant_id = l.tenant_id), h.code) IS NULL
            THEN l.failing_since_us END AS failing_since_us,
        CASE WHEN l.head_sequence < (SELECT s.minimum_sequence FROM {{p}}outbox_state s) -- the lane may span a jump of the sequence
            THEN (SELECT count(*) - 1 FROM {{p}}outbox_message m WHERE m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence)
            ELSE a.last_sequence - l.head_sequence END AS span,
        (SELECT m.created_us FROM {{p}}outbox_message m WHERE m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence
            AND (m.destinations >> l.destination) & 1 = 1 ORDER BY m.aggregate_sequence LIMIT 1) AS head_us
    FROM {{p}}outbox_destination d LEFT JOIN hold h ON h.name = d.name LEFT JOIN {{p}}outbox_lane l ON l.destination = d.destination
    LEFT JOIN {{p}}outbox_aggregate a ON a.aggregate_id = l.aggregate_id),
place AS MATERIALIZED (
    SELECT destination, count(*) FILTER (WHERE state = 'R' AND attempts = 0 AND held IS NOT 1) AS ready,
        count(*) FILTER (WHERE state = 'R' AND attempts > 0 AND held IS NOT 1) AS waiting, count(*) FILTER (WHERE held) AS held,
        count(*) FILTER (WHERE state = 'L' AND ahead) AS leased, count(*) FILTER (WHERE state = 'L' AND NOT ahead) AS expired,
        count(*) FILTER (WHERE state = 'X') AS dead, coalesce(sum(behind) FILTER (WHERE state = 'X'), 0) AS behind_dead,
        coalesce(sum(behind + 1) FILTER (WHERE head_us IS NOT NULL), 0) AS backlog, max(coalesce(?1 - min(head_us), 0), 0) AS head_age_us,
        max(coalesce(?1 - min(failing_since_us), 0), 0) AS failing_age_us
    FROM (SELECT l.*, CASE WHEN l.span > 0 AND (SELECT sum(o.span) FROM lane o) <= 10000
            THEN (SELECT max(count(*) - 1, 0) FROM {{p}}outbox_message m WHERE m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence
                AND (m.destinations >> l.number) & 1 = 1) ELSE l.span END AS behind FROM lane l) GROUP BY destination),
failing AS MATERIALIZED (
    SELECT d.name, f.tenant_id FROM {{p}}outbox_failing_tenant f JOIN {{p}}outbox_destination d ON d.destination = f.destination JOIN hold h ON h.name = d.name
    WHERE h.stop IS NULL AND (SELECT t.code FROM {{p}}outbox_tenant_hold t WHERE t.destination = f.destination AND t.tenant_id = f.tenant_id) <> 'TENANT_PAUSED'),
applied AS MATERIALIZED (
    SELECT max(f.stated_us - m.created_us, 0) AS us FROM (SELECT r.aggregate_id, r.aggregate_sequence, r.stated_us FROM {{p}}outbox_receipt r
        WHERE r.fact = 'Applied' ORDER BY r.id DESC LIMIT 1000) f
    JOIN {{p}}outbox_message m ON m.aggregate_id = f.aggregate_id AND m.aggregate_sequence = f.aggregate_sequence)
SELECT 'ready', destination, ready FROM place
UNION ALL SELECT 'waiting', destination, waiting FROM place
UNION ALL SELECT 'held', destination, held FROM place
UNION ALL SELECT 'leased', destination, leased FROM place
UNION ALL SELECT 'expired', destination, expired FROM place
UNION ALL SELECT 'dead', destination, dead FROM place
UNION ALL SELECT 'behind_dead', destination, behind_dead FROM place
UNION ALL SELECT 'backlog', destination, backlog FROM place
UNION ALL SELECT 'head_age_us', destination, head_age_us FROM place
UNION ALL SELECT 'failing_age_us', destination, failing_age_us FROM place
UNION ALL SELECT 'breaker_open', name, name IN (SELECT u.name FROM {{p}}outbox_outage u WHERE u.only_tenant IS NULL) FROM hold
UNION ALL SELECT 'tenants_failing', h.name, (SELECT count(*) FROM failing f WHERE f.name = h.name) FROM hold h
UNION ALL SELECT * FROM (SELECT 'tenant_failing', tenant_id, count(*) FROM failing GROUP BY tenant_id ORDER BY 2 LIMIT 100)
UNION ALL SELECT * FROM (SELECT 'tenant', tenant_id, count(*) FROM lane WHERE tenant_id IS NOT NULL GROUP BY tenant_id ORDER BY 3 DESC, 2 LIMIT 100)
UNION ALL SELECT 'tenants_rest', NULL, max(count(DISTINCT tenant_id) - 100, 0) FROM lane
UNION ALL SELECT 'sent', NULL, sent FROM {{p}}outbox_total
UNION ALL SELECT 'failed', NULL, failed FROM {{p}}outbox_total
UNION ALL SELECT 'dead_letters', NULL, dead_letters FROM {{p}}outbox_total
UNION ALL SELECT 'fenced', NULL, fenced FROM {{p}}outbox_total
UNION ALL SELECT 'workers', NULL, count(*) FROM {{p}}outbox_worker WHERE expected_us >= ?1
UNION ALL SELECT 'workers_silent', NULL, count(*) FROM {{p}}outbox_worker WHERE expected_us < ?1
UNION ALL SELECT 'inbox_duplicates', NULL, count(*) FROM (SELECT 1 FROM {{p}}inbox_repeat WHERE outcome = 'duplicate' LIMIT 10000)
UNION ALL SELECT 'inbox_conflicts', NULL, count(*) FROM (SELECT 1 FROM {{p}}inbox_repeat WHERE outcome = 'conflict' LIMIT 10000)
UNION ALL SELECT 'applied_us', NULL, us FROM (SELECT us FROM applied ORDER BY us LIMIT 1 OFFSET (SELECT (count(*) - 1) / 2 FROM applied));
