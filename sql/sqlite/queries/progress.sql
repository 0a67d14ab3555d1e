-- What the health checks need to judge progress. ?20 is the wall clock in microseconds.

-- name: lease_set_limit
-- Needs the write transaction. Index: the primary key.
UPDATE core_consumer_lease
SET limit_token = token, limit_ms = ?4
WHERE colonia = ?1 AND grupo = ?2 AND token = ?3;

-- name: lease_limits
-- No locks. Reads the leases, one for each colony and group.
SELECT l.colonia, l.holder, l.limit_ms
FROM core_consumer_lease l
WHERE l.limit_token = l.token AND (?1 IS NULL OR l.colonia = ?1);

-- name: lease_end_once
-- Needs the write transaction. Index: the primary key.
UPDATE core_consumer_lease
SET once_token = token
WHERE colonia = ?1 AND grupo = ?2 AND token = ?3;

-- name: leases_ended_once
-- No locks. Reads the leases, one for each colony and group.
SELECT l.colonia, l.grupo
FROM core_consumer_lease l
WHERE l.once_token = l.token AND (?1 IS NULL OR l.colonia = ?1);

-- name: request_progress
-- Needs the write transaction. Index: core_reprocess_request_unfinished_idx.
UPDATE core_reprocess_request
SET reprocessados = coalesce(reprocessados, 0) + ?4, failed = ?5
WHERE colonia = ?1 AND grupo = ?2 AND status IN ('open', 'taken') AND status = 'taken' AND token = ?3;

-- name: try_report
-- Needs the write transaction, and changes no row.
INSERT INTO core_service_instance (instance, seen_us, report)
SELECT 'trial report', seen_us, report
FROM core_service_instance
LIMIT 1;
DELETE FROM core_service_instance WHERE instance = 'trial report';

-- name: worker_set_hung
-- Needs the write transaction. Index: the primary key.
UPDATE {{p}}outbox_worker SET hung_calls = ?2 WHERE worker = ?1;

-- name: hung_workers
-- No locks. Reads the workers.
SELECT w.worker, h.key, h.value = 'PROCESS_BLOCKED', json_extract(c.value, '$.calls'),
    json_extract(c.value, '$.seconds'), json_extract(c.value, '$.message_id')
FROM {{p}}outbox_worker w, json_each(w.holds) h
LEFT JOIN json_each(w.hung_calls) c ON c.key = h.key
WHERE w.expected_us >= ?20 AND (h.value = 'PROCESS_BLOCKED' OR c.key IS NOT NULL)
ORDER BY w.worker, h.key;

-- name: stalls
-- No locks. The rule is that of PostgreSQL's outbox_stalls. Reads a destination's lanes only if it has delivered
-- nothing lately.
WITH served AS MATERIALIZED (
    SELECT d.destination, d.name, ?20 - max(w.expected_us - w.seen_us) AS horizon
    FROM {{p}}outbox_worker w, json_each(w.holds) j
    JOIN {{p}}outbox_destination d ON d.name = j.key
    WHERE w.expected_us >= ?20
    GROUP BY d.destination
    HAVING min(j.value) = '' AND min(w.started_us) <= horizon
), undelivered AS MATERIALIZED (
    SELECT s.*
    FROM served s
    JOIN {{p}}outbox_hold h ON h.name = s.name
    WHERE h.dispatch IS NULL
        AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_outage u WHERE u.name = s.name AND u.holds_all)
        AND NOT EXISTS (
            SELECT 1
            FROM (SELECT action, at_us FROM {{p}}outbox_upkeep ORDER BY id DESC LIMIT 100) u
            WHERE u.action = 'trilha.outbox-destination.resumed' AND u.at_us > s.horizon)
        AND NOT EXISTS (
            SELECT 1
            FROM {{p}}outbox_delivery x
            WHERE x.delivered_us > s.horizon AND +x.destination = s.destination)
), idle AS MATERIALIZED (
    SELECT s.*, max(l.state = 'L' AND l.due_us > ?20) AS sending
    FROM undelivered s
    CROSS JOIN {{p}}outbox_lane l ON l.destination = s.destination
    GROUP BY s.destination
    HAVING coalesce(max(l.failed_us), 0) <= s.horizon
)
SELECT x.name, count(*), (?20 - min(x.since)) / 1000000, NULL
FROM (
    SELECT s.name, s.horizon,
        CASE
            WHEN l.state = 'R' THEN l.due_us
            ELSE coalesce((
                SELECT e.at_us
                FROM (
                    SELECT a.at_us, row_number() OVER (ORDER BY a.at_us DESC) AS n
                    FROM {{p}}outbox_attempt a
                    WHERE a.aggregate_id = l.aggregate_id AND a.destination = l.destination) e
                WHERE e.n <= l.expired_leases
                ORDER BY 1),
                l.due_us)
                - (?20 - s.horizon) + 5000000
        END AS since
    FROM idle s
    CROSS JOIN {{p}}outbox_lane l ON l.destination = s.destination
    WHERE (l.state = 'L' OR (l.state = 'R' AND NOT s.sending))
        AND (
            SELECT t.code
            FROM {{p}}outbox_tenant_hold t
            WHERE t.destination = l.destination AND t.tenant_id = l.tenant_id) IS NULL) x
WHERE x.since < x.horizon
GROUP BY x.name
ORDER BY x.name;

-- name: backlog_types
-- No locks. The rule is that of PostgreSQL's outbox_backlog_types. Indexes: the primary keys, and outbox_delayed_due.
WITH later AS MATERIALIZED (
    SELECT message_type, version, destinations, count(*) AS messages
    FROM (
        SELECT *
        FROM (
            SELECT message_type, version, destinations
            FROM {{p}}outbox_delayed
            ORDER BY due_us
            LIMIT iif(?1, 0, 10000))
        UNION ALL
        SELECT *
        FROM (SELECT message_type, version, destinations FROM {{p}}outbox_delayed LIMIT iif(?1, -1, 0)))
    GROUP BY 1, 2, 3
), routed AS MATERIALIZED (
    SELECT x.*, (
        SELECT sum(DISTINCT 1 << r.destination)
        FROM {{p}}outbox_route r
        WHERE r.type_pattern IN (x.message_type, substr(x.message_type, 1, length(r.type_pattern) - 1) || '*')
            AND NOT EXISTS (
                SELECT 1
                FROM {{p}}outbox_path h
                WHERE h.type_pattern IN (x.message_type,
                    substr(x.message_type, 1, length(h.type_pattern) - 1) || '*'))) AS targets
    FROM later x
), found AS (
    SELECT d.name, m.message_type, m.version, 1 AS waiting, 0 AS delayed
    FROM {{p}}outbox_destination d
    CROSS JOIN {{p}}outbox_message m
    WHERE m.rowid IN (
        SELECT o.rowid
        FROM {{p}}outbox_lane l
        CROSS JOIN {{p}}outbox_message o
        WHERE l.destination = d.destination
            AND o.aggregate_id = l.aggregate_id
            AND o.aggregate_sequence >= l.head_sequence
            AND (o.destinations >> l.destination) & 1 = 1
        LIMIT 10000)
    UNION ALL
    SELECT d.name, x.message_type, x.version, 0, x.messages
    FROM routed x
    JOIN {{p}}outbox_destination d ON (coalesce(x.targets, x.destinations) >> d.destination) & 1 = 1
)
SELECT name, message_type, version, 0, sum(waiting), sum(delayed)
FROM found
GROUP BY 1, 2, 3
UNION ALL
SELECT name, type_pattern, NULL, max(installed), 0, 0
FROM (
    SELECT d.name, r.type_pattern, 1 AS installed
    FROM {{p}}outbox_route r
    JOIN {{p}}outbox_destination d ON d.destination = r.destination
    UNION ALL
    SELECT destination_name, type_pattern, 0
    FROM {{p}}outbox_route_history)
GROUP BY 1, 2;

-- name: route_obstacles
-- No locks. Reads the declarations and the routes.
SELECT DISTINCT o.kind, o.type_pattern, o.destination_name, o.former_name
FROM {{p}}outbox_route_obstacle o
WHERE o.build IN (SELECT w.build FROM {{p}}outbox_worker w WHERE w.expected_us >= ?20)
ORDER BY o.kind, o.destination_name, o.type_pattern;

-- name: declared_handlers
-- No locks. Reads the declarations and the workers.
SELECT h.name, h.type_pattern, nullif(h.place, ''), h.is_retired, h.destination_name, group_concat(h.worker, ', ')
FROM (
    SELECT d.name, d.type_pattern, d.place, d.role = 'retired' AS is_retired, d.destination_name, w.worker
    FROM {{p}}outbox_declared_at d
    JOIN {{p}}outbox_worker w ON w.build = d.build AND w.expected_us >= ?20
    WHERE d.role IN ('handler', 'listener', 'retired')
    ORDER BY w.started_us, w.worker) h
GROUP BY h.name, h.type_pattern, h.place, h.is_retired, h.destination_name
ORDER BY h.name, h.type_pattern, h.place, h.is_retired;

-- name: worker_set_limits
-- Needs the write transaction. Index: the primary key.
UPDATE {{p}}outbox_worker SET limits = ?2 WHERE worker = ?1;

-- name: rate_refund
-- Needs the write transaction. Index: the primary key. The rule is that of PostgreSQL's outbox_rate_refund.
UPDATE {{p}}outbox_rate
SET messages = messages - 1
WHERE (destination_name, tenant_id, expires_us, throttled) = (
    SELECT destination_name, tenant_id, expires_us, throttled
    FROM {{p}}outbox_rate
    WHERE destination_name = ?1 AND tenant_id = ?2 AND claimed_us >= ?3
    ORDER BY claimed_us
    LIMIT 1);

-- name: destination_limits
-- No locks. The rule is that of PostgreSQL's outbox_limits.
SELECT x.name, x.workers, json_extract(x.limits, '$.timeout_ms'), json_extract(x.limits, '$.attempts_max'),
    json_extract(x.limits, '$.retry_ms'), json_extract(x.limits, '$.backoff_ms'),
    json_extract(x.limits, '$.backoff_max_ms'), json_extract(x.limits, '$.concurrency'),
    json_extract(x.limits, '$.rate'), json_extract(x.limits, '$.period_ms'), json_extract(x.limits, '$.per_tenant'),
    EXISTS (
        SELECT 1
        FROM {{p}}outbox_rate r
        WHERE r.destination_name IN (SELECT value FROM json_each(x.limits, '$.destinations'))
            AND (r.tenant_id <> '') = json_extract(x.limits, '$.per_tenant')
            AND r.claimed_us > ?20 - json_extract(x.limits, '$.period_ms') * 1250
        GROUP BY r.tenant_id
        HAVING sum(r.messages) >= json_extract(x.limits, '$.rate')
            AND EXISTS (
                SELECT 1
                FROM {{p}}outbox_lane l INDEXED BY {{p}}outbox_lane_due
                WHERE l.destination = (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = x.name)
                    AND l.tenant_id >= r.tenant_id
                    AND r.tenant_id IN ('', l.tenant_id)
                    AND l.state <> 'X'
                    AND l.due_us <= ?20))
FROM (
    SELECT name, limits, group_concat(worker, ', ') AS workers
    FROM (
        SELECT e.key AS name, e.value AS limits, w.worker
        FROM {{p}}outbox_worker w, json_each(w.limits) e
        WHERE w.expected_us >= ?20
        ORDER BY w.started_us, w.worker)
    GROUP BY name, limits) x
ORDER BY x.name, x.workers;
