-- The lanes that simply wait for their turn. A backlog consists of these, so a statement groups them only as far as it
-- must. They are read from the table: SQLite would look up each entry of a partial index there.
CREATE VIEW {{p}}outbox_lane_plain AS
SELECT destination, tenant_id, due_us
FROM {{p}}outbox_lane
WHERE +state = 'R' AND attempts = 0 AND failed_us IS NULL AND error_code IS NULL;

-- The other lanes, merged as by PostgreSQL's outbox_lane_groups.
-- Leases are not merged, because a view has no clock to tell the expired ones.
CREATE VIEW {{p}}outbox_lane_group AS
SELECT destination, tenant_id, state, min(min(attempts), 1) AS attempts, min(due_us) AS due_us,
    min(failed_us) AS failed_us, min(failing_since_us) AS failing_since_us, error_code, min(error_text) AS error_text,
    count(*) AS lanes
FROM {{p}}outbox_lane
WHERE NOT (state = 'R' AND attempts = 0 AND failed_us IS NULL AND error_code IS NULL)
GROUP BY +destination, tenant_id, state, error_code, attempts > 0, failed_us IS NULL, due_us >= 253402214400000000,
    iif(state = 'L', due_us, NULL);

-- The lanes whose messages are read for a destination's figures, by the rule of PostgreSQL's outbox_backlogs.
-- `lanes` is the number of those that each stands among: the destination's dead ones, or its others.
CREATE VIEW {{p}}outbox_lane_sample AS
WITH total AS MATERIALIZED (
    SELECT destination, count(*) AS lanes, sum(state = 'X') AS dead
    FROM {{p}}outbox_lane
    GROUP BY destination
), counted AS (
    SELECT destination, 1 AS is_dead, dead AS lanes FROM total
    UNION ALL
    SELECT destination, 0, lanes - dead FROM total
), stratum AS MATERIALIZED (
    SELECT c.*, iif(sum(c.lanes) OVER () <= 10000, 4294967296, min(4294967296000 / c.lanes, 4294967296)) AS threshold
    FROM counted c
    WHERE c.lanes > 0
)
SELECT s.destination, s.is_dead, s.lanes, s.threshold < 4294967296 AS is_partial, l.aggregate_id, l.head_sequence, (
        SELECT m.created_us
        FROM {{p}}outbox_message m
        WHERE m.aggregate_id = l.aggregate_id
            AND m.aggregate_sequence >= l.head_sequence
            AND (m.destinations >> l.destination) & 1 = 1
        ORDER BY m.aggregate_sequence
        LIMIT 1) AS head_us
FROM stratum s
CROSS JOIN {{p}}outbox_lane l ON l.destination = s.destination
WHERE ((l.aggregate_id & 2147483647) * 2654435761) & 4294967295 < s.threshold AND (l.state = 'X') = s.is_dead;
