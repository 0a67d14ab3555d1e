-- What a relay asks while its destination is in outbox_transition. The PostgreSQL file describes the rows.

-- name: transition
-- Indexes: the primary keys of messages and lanes.
WITH here AS MATERIALIZED (
    SELECT t.destination FROM {{p}}outbox_destination t WHERE t.name = ?1
), step AS MATERIALIZED (
    SELECT s.type_pattern, s.move, s.step, s.since_us, s.shared, s.places, t.destination, t.name = ?1 AS is_here
    FROM {{p}}outbox_move s
    JOIN {{p}}outbox_destination t ON t.name = s.destination_name
    WHERE (s.type_pattern, s.move) IN (SELECT d.type_pattern, d.move FROM {{p}}outbox_declared d)
        AND (s.type_pattern, s.move) IN (
            SELECT n.type_pattern, n.move FROM {{p}}outbox_move n WHERE n.destination_name = ?1)
), moving AS MATERIALIZED (
    SELECT s.type_pattern, s.move, sum(DISTINCT 1 << s.destination) AS destinations,
        iif(substr(s.type_pattern, -1) = '*', substr(s.type_pattern, 1, length(s.type_pattern) - 1), NULL) AS prefix,
        char(10) || group_concat(s.places, '') AS places,
        max(s.is_here AND s.shared) AS is_shared,
        max(s.is_here AND s.since_us IS NOT NULL) AS has_begun,
        max(s.step) FILTER (WHERE s.is_here) < max(s.step) AS goes_on, max(s.since_us) AS moved_us,
        max(s.step) FILTER (WHERE s.is_here AND s.since_us IS NOT NULL)
            IS max(s.step) FILTER (WHERE s.since_us IS NOT NULL) AS is_current
    FROM step s
    GROUP BY s.type_pattern, s.move
), other AS MATERIALIZED (
    SELECT DISTINCT s.destination FROM step s WHERE NOT s.is_here
    LIMIT 63 -- all of them; with a larger estimate the planner scans every message for a Bloom filter
), placed AS MATERIALIZED (
    SELECT r.key AS run, g.aggregate_id, g.aggregate_sequence, g.message_type, v.move, v.destinations, v.is_shared,
        v.goes_on OR g.created_us < v.moved_us AS goes_on, (
            SELECT c.is_here
            FROM (
                SELECT s.is_here, s.destination, iif(s.since_us <= g.created_us, s.step, -1 - s.step) AS rank
                FROM step s
                WHERE s.type_pattern = v.type_pattern AND s.move = v.move
                    AND (g.destinations >> s.destination) & 1 = 1) c
            ORDER BY c.rank DESC, c.destination
            LIMIT 1) AS runs_here
    FROM here
    CROSS JOIN json_each(?2) r
    CROSS JOIN {{p}}outbox_message g ON g.aggregate_id = json_extract(r.value, '$[0]')
        AND g.aggregate_sequence BETWEEN json_extract(r.value, '$[1]') AND json_extract(r.value, '$[2]')
        AND (g.destinations >> here.destination) & 1 = 1
    LEFT JOIN moving v ON v.type_pattern = g.message_type OR v.prefix = substr(g.message_type, 1, length(v.prefix))
), judged AS (
    SELECT p.run, p.aggregate_sequence,
        group_concat(p.move, char(10)) FILTER (WHERE NOT p.runs_here) AS elsewhere,
        max(p.runs_here AND p.goes_on) AS is_awaited,
        max(NOT p.runs_here AND NOT p.is_shared) AS is_vacated,
        max(EXISTS (
            SELECT 1
            FROM other o
            CROSS JOIN {{p}}outbox_lane l ON l.destination = o.destination AND l.aggregate_id = p.aggregate_id
            CROSS JOIN {{p}}outbox_message e ON e.aggregate_id = l.aggregate_id
                AND e.aggregate_sequence >= l.head_sequence AND e.aggregate_sequence < p.aggregate_sequence
                AND (e.destinations >> o.destination) & 1 = 1
            CROSS JOIN moving v
                ON v.type_pattern = e.message_type OR v.prefix = substr(e.message_type, 1, length(v.prefix))
            WHERE (v.is_current OR (p.runs_here AND (p.destinations >> o.destination) & 1 = 1))
                AND o.destination = (
                    SELECT c.destination
                    FROM (
                        SELECT s.destination, iif(s.since_us <= e.created_us, s.step, -1 - s.step) AS rank
                        FROM step s
                        WHERE s.type_pattern = v.type_pattern AND s.move = v.move
                            AND (e.destinations >> s.destination) & 1 = 1) c
                    ORDER BY c.rank DESC, c.destination
                    LIMIT 1))) AS waits
    FROM placed p
    GROUP BY p.run, p.aggregate_sequence
)
SELECT j.run, j.aggregate_sequence, j.elsewhere, j.waits, j.is_awaited, j.is_vacated, NULL, NULL, NULL, NULL, 0
FROM judged j
WHERE j.elsewhere IS NOT NULL OR j.waits OR j.is_awaited
UNION ALL
SELECT NULL, NULL, NULL, 0, 0, 0,
    t.message_type, d.build, coalesce(v.move, char(10) || d.place), v.move, d.move IS NULL AND v.move IS NOT NULL
FROM (SELECT DISTINCT p.message_type FROM placed p) t
JOIN {{p}}outbox_declared d ON d.type_pattern = t.message_type OR (substr(d.type_pattern, -1) = '*'
    AND substr(t.message_type, 1, length(d.type_pattern) - 1) || '*' = d.type_pattern)
LEFT JOIN moving v ON v.type_pattern = d.type_pattern AND (v.move = d.move OR (
    d.move IS NULL AND v.has_begun AND NOT v.is_current AND instr(v.places, char(10) || d.place || char(10)) > 0))
WHERE d.role IN ('handler', 'listener', 'retired') AND (d.name = ?1 OR (v.move = d.move AND v.has_begun))
ORDER BY 7, 8, 9;

-- name: transition_wake
-- Index: the primary key of lanes.
UPDATE {{p}}outbox_lane
SET due_us = ?20
WHERE destination IN (SELECT t.destination FROM {{p}}outbox_destination t)
    AND aggregate_id IN (SELECT a.value FROM json_each(?1) a)
    AND +state = 'R' AND +due_us > ?20 AND error_code = 'HANDLER_MOVING';
SELECT changes();
