-- Failures with their causes. A lane's cause is that of PostgreSQL's outbox_head_cause. ?20 is the wall clock in microseconds.
-- The first three extend attempts, blocked and lanes, which also run on an outbox that is not upgraded. Change each pair together.

-- name: attempt_causes
-- No locks. Index: the unique one on message_id, then the primary key.
SELECT d.name, a.attempt, a.at_us, a.worker, a.error_code,
    coalesce((SELECT printf(c.cause, CAST(substr(a.error_text, c.number_at) AS INTEGER)) FROM {{p}}outbox_public_cause c
        WHERE coalesce(a.error_code, '') GLOB c.code_pattern AND a.error_text GLOB c.text_pattern ORDER BY c.id LIMIT 1), a.error_text),
    a.cause, a.error_class, a.error_location
FROM {{p}}outbox_message m
LEFT JOIN {{p}}outbox_attempt a ON a.aggregate_id = m.aggregate_id AND a.aggregate_sequence = m.aggregate_sequence
LEFT JOIN {{p}}outbox_destination d ON d.destination = a.destination
WHERE m.message_id = ?1 ORDER BY a.at_us, d.name, a.attempt;

-- name: blocked_causes
-- No locks. Reads every lane, and the head of each that has failed. held: as in status. A lane stays in its group while it is being retried.
WITH hold (destination, name, stop, code) AS MATERIALIZED (
    SELECT d.destination, h.name, coalesce(h.dispatch, nullif(w.code, '')),
        coalesce((SELECT 'BREAKER_OPEN' FROM {{p}}outbox_outage u WHERE u.name = h.name AND u.holds_all), CASE WHEN w.code IS NULL THEN h.route END)
    FROM {{p}}outbox_hold h JOIN {{p}}outbox_destination d ON d.name = h.name
    LEFT JOIN (SELECT j.key, min(j.value) AS code FROM {{p}}outbox_worker o, json_each(o.holds) j WHERE o.expected_us >= ?20 GROUP BY j.key) w ON w.key = h.name)
SELECT x.name, CASE WHEN x.state = 'X' THEN 'dead' WHEN x.held IS NOT NULL THEN 'held' ELSE 'failing' END, coalesce(x.held, x.error_code), count(*),
    min(coalesce(x.failed_us, CASE WHEN x.due_us <= ?20 THEN x.due_us END)), min(x.error_text),
    count(DISTINCT x.tenant_id), CASE WHEN min(x.tenant_id) = max(x.tenant_id) THEN min(x.tenant_id) END,
    CASE WHEN min(x.message_type) = max(x.message_type) THEN min(x.message_type) END,
    min(x.failing_since_us) FILTER (WHERE x.attempts > 0), min(x.due_us) FILTER (WHERE x.state = 'R' AND x.held IS NULL),
    CASE WHEN x.held IS NULL THEN coalesce(c.cause, 'none') END,
    CASE WHEN min(c.cause) = max(c.cause) THEN min(c.error_class) END, CASE WHEN min(c.cause) = max(c.cause) THEN min(c.error_location) END
FROM (SELECT h.name, l.*, CASE WHEN l.state = 'X' THEN NULL WHEN l.due_us >= 253402214400000000 THEN l.error_code
            ELSE coalesce(h.stop, (SELECT t.code FROM {{p}}outbox_tenant_hold t WHERE t.destination = l.destination AND t.tenant_id = l.tenant_id), h.code) END AS held,
        CASE WHEN l.failed_us IS NOT NULL THEN (SELECT m.message_type FROM {{p}}outbox_message m WHERE m.aggregate_id = l.aggregate_id
                AND m.aggregate_sequence >= l.head_sequence AND (m.destinations >> l.destination) & 1 = 1 ORDER BY m.aggregate_sequence LIMIT 1) END AS message_type
    FROM hold h CROSS JOIN {{p}}outbox_lane l ON l.destination = h.destination
    WHERE ?1 IS NULL OR l.tenant_id = ?1 LIMIT -1) x -- the limit keeps each subquery to one run
LEFT JOIN {{p}}outbox_attempt c ON c.aggregate_id = x.aggregate_id AND c.aggregate_sequence = x.head_sequence AND c.destination = x.destination
    AND c.attempt = (SELECT o.attempt FROM {{p}}outbox_attempt o WHERE x.failed_us IS NOT NULL AND o.aggregate_id = x.aggregate_id
        AND o.aggregate_sequence = x.head_sequence AND o.destination = x.destination AND o.error_code <> 'LEASE_EXPIRED' ORDER BY o.attempt DESC LIMIT 1)
WHERE x.state = 'X' OR x.failed_us IS NOT NULL OR x.held IN ('BREAKER_OPEN', 'ENDPOINT_GONE')
    OR ((x.held IS NOT NULL OR x.attempts > 0) AND (x.state = 'R' OR x.due_us <= ?20))
GROUP BY 1, 2, 3, 12 ORDER BY 2, 4 DESC, 1, 3, 12 LIMIT ?2;

-- name: lane_causes
-- No locks. Reads every lane, causes until the page is full, and messages only for the page.
WITH hold (name, stop, code) AS MATERIALIZED (SELECT h.name, coalesce(h.dispatch, nullif(w.code, '')),
        coalesce((SELECT 'BREAKER_OPEN' FROM {{p}}outbox_outage u WHERE u.name = h.name AND u.holds_all), CASE WHEN w.code IS NULL THEN h.route END) FROM {{p}}outbox_hold h
    LEFT JOIN (SELECT j.key, min(j.value) AS code FROM {{p}}outbox_worker o, json_each(o.holds) j WHERE o.expected_us >= ?20 GROUP BY j.key) w ON w.key = h.name)
SELECT x.name, x.tenant_id, x.aggregate_type, x.aggregate_key, x.status, coalesce(m.aggregate_sequence, x.head_sequence), m.message_id, m.message_type, x.attempts,
    CASE WHEN x.state <> 'X' AND NOT x.aside THEN x.due_us END, x.lease_owner, x.error_code, x.error_text,
    (SELECT count(*) FROM (SELECT 1 FROM {{p}}outbox_message b WHERE b.aggregate_id = x.aggregate_id AND b.aggregate_sequence > m.aggregate_sequence
        AND (b.destinations >> x.destination) & 1 = 1 LIMIT 1000)), m.created_us, x.failed_us, x.place,
    x.held, x.cause, x.error_class, x.error_location
FROM (SELECT x.*, c.cause, c.error_class, c.error_location FROM (SELECT x.* FROM (SELECT l.*, a.aggregate_type, a.aggregate_key, d.name, l.state = 'R' AND l.due_us >= 253402214400000000 AS aside,
        CASE WHEN l.state = 'R' AND l.due_us >= 253402214400000000 THEN l.error_code WHEN l.state = 'R' OR (l.state = 'L' AND l.due_us <= ?20)
            THEN coalesce(h.stop, (SELECT t.code FROM {{p}}outbox_tenant_hold t WHERE t.destination = l.destination AND t.tenant_id = l.tenant_id), h.code) END AS held,
        l.aggregate_id * 64 + l.destination AS place, CASE WHEN l.state = 'X' THEN 'DeadLettered' WHEN l.state = 'L' AND l.due_us > ?20 THEN 'Dispatching'
            WHEN l.attempts > 0 THEN 'Failed' ELSE 'Pending' END AS status
        FROM {{p}}outbox_lane l JOIN {{p}}outbox_destination d ON d.destination = l.destination LEFT JOIN hold h ON h.name = d.name
        CROSS JOIN {{p}}outbox_aggregate a ON a.aggregate_id = l.aggregate_id) x
    WHERE (?1 IS NULL OR x.tenant_id = ?1) AND (?2 IS NULL OR x.name = ?2) AND (?3 IS NULL OR x.status = ?3)
        AND (?6 IS NULL OR x.error_code = ?6 OR x.held = ?6) AND (?7 IS NULL OR x.failed_us < ?7)
        AND (?8 IS NULL OR x.place > ?8)
    ORDER BY CASE WHEN ?8 IS NOT NULL THEN x.place END, x.state = 'X' DESC, x.attempts > 0 DESC, x.failed_us, x.tenant_id, x.aggregate_type, x.aggregate_key, x.name
    LIMIT iif(?5 IS NULL, ?4, -1)) x
    LEFT JOIN {{p}}outbox_attempt c ON c.aggregate_id = x.aggregate_id AND c.aggregate_sequence = x.head_sequence AND c.destination = x.destination
        AND c.attempt = (SELECT o.attempt FROM {{p}}outbox_attempt o WHERE x.failed_us IS NOT NULL AND o.aggregate_id = x.aggregate_id
            AND o.aggregate_sequence = x.head_sequence AND o.destination = x.destination AND o.error_code <> 'LEASE_EXPIRED' ORDER BY o.attempt DESC LIMIT 1)
    WHERE ?5 IS NULL OR coalesce(c.cause, 'none') = ?5 LIMIT ?4) x
LEFT JOIN {{p}}outbox_message m ON m.aggregate_id = x.aggregate_id AND m.aggregate_sequence = (SELECT o.aggregate_sequence FROM {{p}}outbox_message o
    WHERE o.aggregate_id = x.aggregate_id AND o.aggregate_sequence >= x.head_sequence AND (o.destinations >> x.destination) & 1 = 1 ORDER BY 1 LIMIT 1)
ORDER BY CASE WHEN ?8 IS NOT NULL THEN x.place END, x.state = 'X' DESC, x.attempts > 0 DESC, x.failed_us, x.tenant_id, x.aggregate_type, x.aggregate_key, x.name;

-- name: letter_groups_by_cause
-- Dead letters without a cause are grouped by their text.
-- No locks. Index: the one on status and colonia, and the causes' primary key. Reads every unresolved dead letter.
SELECT d.colonia, min(substr(d.mensagem_erro, 1, 200)), count(*), count(*) FILTER (WHERE d.status = 'failed_permanent'), min(d.criado_em),
    max(d.ultima_tentativa), max(d.id), coalesce(c.cause, 'none'), min(c.error_class), min(c.error_location)
FROM core_dead_letter_queue d INDEXED BY core_dead_letter_queue_status_colonia_idx LEFT JOIN core_dead_letter_cause c ON c.dead_letter_id = d.id
WHERE d.status IN ('pendente', 'retrying', 'failed_permanent') AND (?1 IS NULL OR d.colonia = ?1)
GROUP BY 1, 8, CASE WHEN c.cause IS NULL THEN substr(d.mensagem_erro, 1, 200) END ORDER BY 3 DESC, 1, 2, 8 LIMIT ?2;

-- name: letter_causes
-- No locks. Index: the primary key.
SELECT c.dead_letter_id, c.cause, c.error_class, c.error_location FROM core_dead_letter_cause c
WHERE c.dead_letter_id IN (SELECT j.value FROM json_each(?1) j) ORDER BY 1;
