-- Failures with their causes. A lane's cause is that of PostgreSQL's outbox_head_cause.
-- ?20 is the wall clock in microseconds. A lane that is due on 9999-12-31 is set aside.

-- name: attempts
-- No locks. Index: the unique one on message_id, then the primary key.
SELECT d.name, a.attempt, a.at_us, a.worker, a.error_code,
    coalesce((
        SELECT printf(c.cause, CAST(substr(a.error_text, c.number_at) AS INTEGER))
        FROM {{p}}outbox_public_cause c
        WHERE coalesce(a.error_code, '') GLOB c.code_pattern AND a.error_text GLOB c.text_pattern
        ORDER BY c.id
        LIMIT 1), a.error_text),
    a.cause, a.error_class, a.error_location
FROM {{p}}outbox_message m
LEFT JOIN {{p}}outbox_attempt a ON a.aggregate_id = m.aggregate_id AND a.aggregate_sequence = m.aggregate_sequence
LEFT JOIN {{p}}outbox_destination d ON d.destination = a.destination
WHERE m.message_id = ?1
ORDER BY a.at_us, d.name, a.attempt;

-- name: waits
-- No locks. The rule is that of PostgreSQL's outbox_waits, but untried lanes that nothing holds may have no tenant,
-- and with ?1 other tenants' untried lanes may be left out.
WITH set_aside (due_us) AS (
    SELECT strftime('%s', '9999-12-31') * 1000000
), worker_hold AS (
    SELECT j.key AS name, min(j.value) AS code, max(w.drain_us IS NULL) AS has_worker
    FROM {{p}}outbox_worker w, json_each(w.holds) j
    WHERE w.expected_us >= ?20
    GROUP BY j.key
), hold AS MATERIALIZED (
    -- `stop` takes precedence over a tenant's hold, and `code` yields to it.
    SELECT d.destination, h.name, coalesce(w.has_worker, 0) AS has_worker,
        EXISTS (SELECT 1 FROM {{p}}outbox_outage u WHERE u.name = h.name AND u.only_tenant IS NULL) AS is_down,
        coalesce(h.dispatch, nullif(w.code, '')) AS stop,
        coalesce(CASE WHEN w.code IS NULL THEN h.route END,
            (SELECT 'BREAKER_OPEN' FROM {{p}}outbox_outage u WHERE u.name = h.name AND u.holds_all)) AS code
    FROM {{p}}outbox_hold h
    JOIN {{p}}outbox_destination d ON d.name = h.name
    LEFT JOIN worker_hold w ON w.name = h.name
), by_tenant AS MATERIALIZED (
    SELECT h.destination FROM hold h WHERE coalesce(?1, h.stop, h.code) IS NOT NULL
    UNION
    SELECT t.destination FROM {{p}}outbox_tenant_hold t
), lane_group AS (
    SELECT *
    FROM {{p}}outbox_lane_group
    UNION ALL
    SELECT destination, tenant_id, 'R', 0, min(due_us), NULL, NULL, NULL, NULL, count(*)
    FROM {{p}}outbox_lane_plain
    WHERE (?1 IS NULL OR tenant_id = ?1) AND destination IN by_tenant
    GROUP BY destination, tenant_id
    UNION ALL
    SELECT destination, NULL, 'R', 0, min(due_us), NULL, NULL, NULL, NULL, count(*)
    FROM {{p}}outbox_lane_plain
    WHERE destination IN (SELECT destination FROM hold EXCEPT SELECT destination FROM by_tenant)
    GROUP BY destination
), grouped AS MATERIALIZED (
    SELECT g.*,
        iif(g.failed_us IS NULL, NULL, printf('%d/%d/%s', g.destination, g.state = 'X', g.error_code)) AS failure
    FROM lane_group g
), examined AS MATERIALIZED (
    SELECT g.failure, g.destination
    FROM grouped g
    WHERE g.failure IS NOT NULL
    GROUP BY g.failure
    HAVING ?2 IS NULL OR sum(g.lanes) <= ?2
), lane_or_group AS (
    SELECT l.destination, l.tenant_id, l.state, l.attempts, l.due_us, l.failed_us, l.failing_since_us, l.error_code,
        l.error_text, 1 AS lanes, l.aggregate_id, l.head_sequence
    FROM {{p}}outbox_lane l
    WHERE l.destination IN (SELECT e.destination FROM examined e)
        AND l.failed_us IS NOT NULL
        AND printf('%d/%d/%s', l.destination, l.state = 'X', l.error_code) IN (SELECT e.failure FROM examined e)
    UNION ALL
    SELECT g.destination, g.tenant_id, g.state, g.attempts, g.due_us, g.failed_us, g.failing_since_us, g.error_code,
        g.error_text, g.lanes, NULL, NULL
    FROM grouped g
    WHERE g.failure IS NULL OR g.failure NOT IN (SELECT e.failure FROM examined e)
), lane AS (
    SELECT l.*, h.has_worker,
        CASE WHEN l.state = 'X' THEN iif(h.stop IS NULL AND h.code = 'ROUTE_REMOVED', h.code, NULL)
            WHEN l.due_us >= (SELECT due_us FROM set_aside) THEN l.error_code
            ELSE coalesce(h.stop, (
                SELECT t.code
                FROM {{p}}outbox_tenant_hold t
                WHERE t.destination = l.destination AND t.tenant_id = l.tenant_id
                    AND (t.code = 'TENANT_PAUSED' OR h.code IS NOT 'ROUTE_REMOVED')), h.code) END AS held,
        CASE WHEN l.aggregate_id IS NOT NULL THEN (
            SELECT m.message_type
            FROM {{p}}outbox_message m
            WHERE m.aggregate_id = l.aggregate_id
                AND m.aggregate_sequence >= l.head_sequence
                AND (m.destinations >> l.destination) & 1 = 1
            ORDER BY m.aggregate_sequence
            LIMIT 1) END AS message_type
    FROM lane_or_group l
    CROSS JOIN hold h ON h.destination = l.destination
    LIMIT -1 -- keeps each subquery to one run for a lane
), merged AS (
    SELECT l.destination, l.tenant_id,
        CASE
            WHEN l.state = 'X' THEN 'dead'
            WHEN l.failed_us IS NOT NULL THEN 'failed'
            WHEN l.attempts > 0 AND l.error_code IS NULL THEN 'crashed'
            ELSE 'untried'
        END AS state,
        l.held, l.error_code,
        CASE WHEN l.failed_us IS NULL OR l.aggregate_id IS NOT NULL THEN coalesce(c.cause, 'none') END AS cause,
        min(c.error_class) AS error_class, min(c.error_location) AS error_location, l.message_type,
        min(l.error_text) AS error_text, sum(l.lanes) AS lanes,
        min(CASE
            WHEN l.failed_us IS NOT NULL THEN min(l.failed_us, coalesce(l.failing_since_us, l.failed_us), coalesce((
                SELECT a.at_us
                FROM {{p}}outbox_attempt a
                WHERE (c.cause IS NOT NULL OR l.error_code = 'NO_HANDLER')
                    AND a.aggregate_id = l.aggregate_id
                    AND a.aggregate_sequence = l.head_sequence
                    AND a.destination = l.destination
                    AND coalesce(a.cause, a.error_code) = coalesce(c.cause, l.error_code)
                ORDER BY a.attempt
                LIMIT 1), l.failed_us))
            WHEN l.due_us <= ?20 THEN l.due_us
        END) AS since_us,
        min(l.due_us) FILTER (WHERE l.state = 'R') AS next_us, max(l.attempts) > 0 AS used_attempts
    FROM lane l
    LEFT JOIN {{p}}outbox_attempt c
        ON c.aggregate_id = l.aggregate_id AND c.aggregate_sequence = l.head_sequence AND c.destination = l.destination
        AND c.attempt = (
            SELECT a.attempt
            FROM {{p}}outbox_attempt a
            WHERE l.failed_us IS NOT NULL
                AND a.aggregate_id = l.aggregate_id
                AND a.aggregate_sequence = l.head_sequence
                AND a.destination = l.destination
                AND a.error_code <> 'LEASE_EXPIRED'
            ORDER BY a.attempt DESC
            LIMIT 1)
    WHERE l.state <> 'L'
        OR l.failed_us IS NOT NULL
        OR l.due_us <= ?20
        OR l.held IN ('BREAKER_OPEN', 'ENDPOINT_GONE')
        OR NOT l.has_worker
    GROUP BY 1, 2, 3, l.held, l.error_code, 6, l.message_type
)
SELECT h.name, l.tenant_id, l.state, l.held, l.error_code, l.cause, l.error_class, l.error_location, l.message_type,
    l.error_text, l.lanes, l.since_us, l.next_us, h.has_worker,
    h.is_down OR coalesce(h.stop, h.code, '') IN ('BREAKER_OPEN', 'ENDPOINT_GONE'),
    coalesce(h.stop, h.code) IS 'BREAKER_OPEN' OR t.state IS 'held', l.used_attempts,
    coalesce(b.error_code, t.error_code), coalesce(b.failing_since_us, t.failing_since_us),
    coalesce(b.probe_us, t.probe_us)
FROM merged l
CROSS JOIN hold h ON h.destination = l.destination
LEFT JOIN {{p}}outbox_breaker b ON b.destination = l.destination AND h.is_down AND ?1 IS NULL
LEFT JOIN {{p}}outbox_tenant_breaker t
    ON t.destination = l.destination AND t.tenant_id = l.tenant_id AND t.state IN ('open', 'held');

-- name: lanes
-- The rule is that of PostgreSQL's outbox_lanes.
-- No locks. Reads every lane, causes until the page is full, and messages only for the page.
WITH set_aside (due_us) AS (
    SELECT strftime('%s', '9999-12-31') * 1000000
), worker_hold AS (
    SELECT j.key AS name, min(j.value) AS code
    FROM {{p}}outbox_worker w, json_each(w.holds) j
    WHERE w.expected_us >= ?20
    GROUP BY j.key
), hold AS MATERIALIZED (
    -- `stop` takes precedence over a tenant's hold, and `code` yields to it.
    SELECT h.name,
        coalesce(h.dispatch, nullif(w.code, '')) AS stop,
        coalesce(CASE WHEN w.code IS NULL THEN h.route END,
            (SELECT 'BREAKER_OPEN' FROM {{p}}outbox_outage u WHERE u.name = h.name AND u.holds_all)) AS code
    FROM {{p}}outbox_hold h
    LEFT JOIN worker_hold w ON w.name = h.name
), lane AS (
    SELECT l.*, a.aggregate_type, a.aggregate_key, d.name,
        l.aggregate_id * 64 + l.destination AS place,
        l.state = 'R' AND l.due_us >= (SELECT due_us FROM set_aside) AS aside,
        CASE WHEN l.state = 'R' AND l.due_us >= (SELECT due_us FROM set_aside) THEN l.error_code
            WHEN l.state = 'R' OR (l.state = 'L' AND l.due_us <= ?20) THEN coalesce(h.stop, (
                SELECT t.code
                FROM {{p}}outbox_tenant_hold t
                WHERE t.destination = l.destination AND t.tenant_id = l.tenant_id
                    AND (t.code = 'TENANT_PAUSED' OR h.code IS NOT 'ROUTE_REMOVED')), h.code) END AS held,
        CASE WHEN l.state = 'X' THEN 'DeadLettered'
            WHEN l.state = 'L' AND l.due_us > ?20 THEN 'Dispatching'
            WHEN l.attempts > 0 THEN 'Failed'
            ELSE 'Pending' END AS status
    FROM {{p}}outbox_lane l
    JOIN {{p}}outbox_destination d ON d.destination = l.destination
    LEFT JOIN hold h ON h.name = d.name
    CROSS JOIN {{p}}outbox_aggregate a ON a.aggregate_id = l.aggregate_id
), matching AS (
    SELECT l.*
    FROM lane l
    WHERE (?1 IS NULL OR l.tenant_id = ?1)
        AND (?2 IS NULL OR l.name = ?2)
        AND (?3 IS NULL OR l.status = ?3 OR (?3 = 'Retriable'
            AND (l.state = 'X' OR (l.failed_us IS NOT NULL AND coalesce(l.held = 'BREAKER_OPEN', 1)))))
        AND (?6 IS NULL OR l.error_code = ?6 OR l.held = ?6)
        AND (?7 IS NULL OR l.failed_us < ?7 OR (?3 = 'Retriable' AND l.state <> 'X'))
        AND (?8 IS NULL OR l.place > ?8)
    ORDER BY CASE WHEN ?8 IS NOT NULL THEN l.place END, l.state = 'X' DESC, l.attempts > 0 DESC, l.failed_us,
        l.tenant_id, l.aggregate_type, l.aggregate_key, l.name
    LIMIT iif(?5 IS NULL, ?4, -1)
), page AS (
    SELECT l.*, c.cause, c.error_class, c.error_location
    FROM matching l
    LEFT JOIN {{p}}outbox_attempt c
        ON c.aggregate_id = l.aggregate_id AND c.aggregate_sequence = l.head_sequence AND c.destination = l.destination
        AND c.attempt = (
            SELECT a.attempt
            FROM {{p}}outbox_attempt a
            WHERE l.failed_us IS NOT NULL
                AND a.aggregate_id = l.aggregate_id
                AND a.aggregate_sequence = l.head_sequence
                AND a.destination = l.destination
                AND a.error_code <> 'LEASE_EXPIRED'
            ORDER BY a.attempt DESC
            LIMIT 1)
    WHERE ?5 IS NULL OR coalesce(c.cause, 'none') = ?5
    LIMIT ?4
)
SELECT l.name, l.tenant_id, l.aggregate_type, l.aggregate_key, l.status,
    coalesce(head.aggregate_sequence, l.head_sequence), head.message_id, head.message_type, l.attempts,
    CASE WHEN l.state <> 'X' AND NOT l.aside THEN l.due_us END, l.lease_owner, l.error_code, l.error_text,
    (SELECT count(*) FROM (
        SELECT 1
        FROM {{p}}outbox_message m
        WHERE m.aggregate_id = l.aggregate_id
            AND m.aggregate_sequence > head.aggregate_sequence
            AND (m.destinations >> l.destination) & 1 = 1
        LIMIT 1000)),
    head.created_us, l.failed_us, l.place, l.held, l.cause, l.error_class, l.error_location
FROM page l
LEFT JOIN {{p}}outbox_message head ON head.aggregate_id = l.aggregate_id AND head.aggregate_sequence = (
    SELECT m.aggregate_sequence
    FROM {{p}}outbox_message m
    WHERE m.aggregate_id = l.aggregate_id
        AND m.aggregate_sequence >= l.head_sequence
        AND (m.destinations >> l.destination) & 1 = 1
    ORDER BY m.aggregate_sequence
    LIMIT 1)
ORDER BY CASE WHEN ?8 IS NOT NULL THEN l.place END, l.state = 'X' DESC, l.attempts > 0 DESC, l.failed_us,
    l.tenant_id, l.aggregate_type, l.aggregate_key, l.name;

-- name: letter_groups
-- No locks. Index: the one on status and colonia, and the causes' primary key. Reads every unresolved dead letter.
WITH by_text AS (
    SELECT d.colonia, c.cause,
        min(substr(d.mensagem_erro, 1, 200)) AS error,
        count(*) AS letters,
        count(*) FILTER (WHERE d.status = 'failed_permanent') AS failed_permanent,
        min(d.criado_em) AS first_at, max(d.ultima_tentativa) AS last_at, max(d.id) AS newest_id,
        min(c.error_class) AS error_class, min(c.error_location) AS error_location
    FROM core_dead_letter_queue d INDEXED BY core_dead_letter_queue_status_colonia_idx
    LEFT JOIN core_dead_letter_cause c ON c.dead_letter_id = iif(?3, d.id, NULL)
    WHERE d.status IN ('pendente', 'retrying', 'failed_permanent')
        AND (?1 IS NULL OR d.colonia = ?1)
        AND (?4 IS NULL
            OR substr(d.mensagem_erro, 1, 200) = ?4
            OR (?4 LIKE '%#%' AND error_shape(substr(d.mensagem_erro, 1, 200)) = ?4))
        AND (?5 IS NULL OR +d.status = ?5)
    GROUP BY d.colonia, c.cause, CASE WHEN c.cause IS NULL THEN substr(d.mensagem_erro, 1, 200) END
)
SELECT t.colonia,
    iif(count(*) = 1, min(t.error), error_shape(min(t.error))) AS group_error,
    sum(t.letters), sum(t.failed_permanent), min(t.first_at), max(t.last_at), max(t.newest_id),
    coalesce(t.cause, 'none') AS group_cause,
    min(t.error_class), min(t.error_location)
FROM by_text t
GROUP BY t.colonia, t.cause, iif(?3, error_shape(t.error), t.error)
ORDER BY sum(t.letters) DESC, t.colonia, group_error, group_cause
LIMIT ?2;

-- name: letter_causes
-- No locks. Index: the primary key.
SELECT c.dead_letter_id, c.cause, c.error_class, c.error_location
FROM core_dead_letter_cause c
WHERE c.dead_letter_id IN (SELECT j.value FROM json_each(?1) j)
ORDER BY 1;
