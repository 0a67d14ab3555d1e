-- What a relay asks while its destination is in outbox_transition. The PostgreSQL file describes the rows.

-- name: transition
-- Indexes: the primary keys of messages and lanes.
WITH here AS MATERIALIZED (
    SELECT t.destination FROM {{p}}outbox_destination t WHERE t.name = ?1
), debt AS MATERIALIZED (
    SELECT b.type_pattern, b.move, b.destination_name, b.until_us, own.destination, shared.destination AS shared,
        b.destination_name = ?1 AS is_to_here, b.shared_name = ?1 AS is_from_here,
        (b.type_pattern, b.move) IN (SELECT a.type_pattern, a.move FROM {{p}}outbox_debt_absent a) AS is_absent
    FROM {{p}}outbox_debt b
    JOIN {{p}}outbox_destination shared ON shared.name = b.shared_name
    LEFT JOIN {{p}}outbox_destination own ON own.name = b.destination_name
), step AS MATERIALIZED (
    SELECT s.type_pattern, s.move, s.step, s.since_us, s.shared, s.places, t.destination, t.name = ?1 AS is_here
    FROM {{p}}outbox_move s
    JOIN {{p}}outbox_destination t ON t.name = s.destination_name
    WHERE (s.type_pattern, s.move) IN (
            SELECT d.type_pattern, d.move FROM {{p}}outbox_declared d
            UNION
            SELECT b.type_pattern, b.move FROM debt b)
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
            IS max(s.step) FILTER (WHERE s.since_us IS NOT NULL) AS is_current,
        (s.type_pattern, s.move) IN (SELECT b.type_pattern, b.move FROM debt b) AS is_owed,
        (s.type_pattern, s.move) IN (SELECT b.type_pattern, b.move FROM debt b WHERE b.is_absent) AS is_absent
    FROM step s
    GROUP BY s.type_pattern, s.move
), sibling AS MATERIALIZED (
    SELECT DISTINCT v.type_pattern, v.move, v.is_current, c.type_pattern AS own_pattern, t.destination,
        iif(substr(c.type_pattern, -1) = '*', substr(c.type_pattern, 1, length(c.type_pattern) - 1), NULL) AS prefix,
        c.name = ?1 AS is_here
    FROM moving v
    CROSS JOIN {{p}}outbox_declared d ON d.type_pattern = v.type_pattern AND d.move = v.move
    CROSS JOIN {{p}}outbox_declared c ON c.build = d.build AND c.name = d.name AND c.type_pattern <> d.type_pattern
    CROSS JOIN {{p}}outbox_destination t ON t.name = c.name
    WHERE NOT v.is_owed AND c.move IS NULL AND c.role IN ('handler', 'listener', 'retired')
), named AS MATERIALIZED (
    SELECT DISTINCT d.type_pattern, d.move, t.destination,
        t.destination IN (SELECT q.destination FROM {{p}}outbox_pause q) AS is_paused
    FROM moving v
    CROSS JOIN {{p}}outbox_declared d ON d.type_pattern = v.type_pattern AND d.move = v.move
    CROSS JOIN {{p}}outbox_destination t ON t.name = d.name
    WHERE t.name <> ?1
), other AS MATERIALIZED (
    SELECT DISTINCT s.destination FROM step s WHERE NOT s.is_here
    LIMIT 63 -- all of them; with a larger estimate the planner scans every message for a Bloom filter
), placed AS MATERIALIZED (
    SELECT r.key AS run, g.aggregate_id, g.aggregate_sequence, g.message_type, v.move, v.destinations, v.is_shared,
        v.type_pattern, g.destinations AS routed_to, g.created_us, g.tenant_id,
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
), indebted AS MATERIALIZED (
    SELECT p.run, p.aggregate_sequence, p.move,
        group_concat(b.destination_name, char(10))
            FILTER (WHERE (b.is_from_here OR b.is_to_here) AND (p.routed_to >> b.destination) & 1 = 1) AS given_to,
        max(1 << b.destination)
            FILTER (WHERE b.is_from_here AND b.is_absent AND p.runs_here AND p.created_us <= b.until_us) AS owed_to,
        max((b.is_from_here AND b.is_absent AND p.runs_here AND p.created_us <= b.until_us AND b.destination IS NULL)
            OR (b.is_to_here AND EXISTS (
                SELECT 1
                FROM {{p}}outbox_lane l
                WHERE l.destination = b.shared AND l.aggregate_id = p.aggregate_id
                    AND l.head_sequence <= p.aggregate_sequence))) AS waits,
        p.type_pattern
    FROM debt b
    CROSS JOIN placed p ON p.type_pattern = b.type_pattern AND p.move = b.move
    GROUP BY p.run, p.aggregate_sequence, p.type_pattern, p.move
), judged AS MATERIALIZED (
    SELECT p.run, p.aggregate_sequence,
        group_concat(iif(p.runs_here, k.given_to, p.move || coalesce(char(10) || k.given_to, '')), char(10))
            FILTER (WHERE p.runs_here IS NOT NULL) AS elsewhere,
        max((p.runs_here AND p.goes_on) OR k.given_to IS NOT NULL OR EXISTS (
            SELECT 1
            FROM sibling b
            WHERE iif(b.is_here,
                NOT b.is_current
                    AND (b.own_pattern = p.message_type OR b.prefix = substr(p.message_type, 1, length(b.prefix))),
                p.runs_here AND b.type_pattern = p.type_pattern AND b.move = p.move))) AS is_awaited,
        coalesce(sum(DISTINCT k.owed_to), 0) AS owed_to,
        max(NOT p.runs_here AND NOT p.is_shared) AS is_vacated,
        max(k.waits IS TRUE OR EXISTS (
            SELECT 1
            FROM named n
            WHERE p.runs_here AND n.type_pattern = p.type_pattern AND n.move = p.move AND (n.is_paused OR EXISTS (
                SELECT 1
                FROM {{p}}outbox_tenant_pause q
                WHERE q.destination = n.destination AND q.tenant_id = p.tenant_id))
        ) OR EXISTS (
            SELECT 1
            FROM sibling b
            CROSS JOIN {{p}}outbox_lane l ON l.destination = b.destination AND l.aggregate_id = p.aggregate_id
            CROSS JOIN {{p}}outbox_message e ON e.aggregate_id = l.aggregate_id
                AND e.aggregate_sequence >= l.head_sequence AND e.aggregate_sequence < p.aggregate_sequence
                AND (e.destinations >> b.destination) & 1 = 1
            WHERE p.runs_here AND NOT b.is_here AND b.type_pattern = p.type_pattern AND b.move = p.move
                AND (b.own_pattern = e.message_type OR b.prefix = substr(e.message_type, 1, length(b.prefix)))
        ) OR EXISTS (
            SELECT 1
            FROM other o
            CROSS JOIN {{p}}outbox_lane l ON l.destination = o.destination AND l.aggregate_id = p.aggregate_id
            CROSS JOIN {{p}}outbox_message e ON e.aggregate_id = l.aggregate_id
                AND e.aggregate_sequence >= l.head_sequence AND e.aggregate_sequence < p.aggregate_sequence
                AND (e.destinations >> o.destination) & 1 = 1
            CROSS JOIN moving v
                ON v.type_pattern = e.message_type OR v.prefix = substr(e.message_type, 1, length(v.prefix))
            WHERE NOT v.is_absent AND (v.is_current OR (p.runs_here AND (p.destinations >> o.destination) & 1 = 1)
                    OR EXISTS (
                        SELECT 1
                        FROM sibling b
                        WHERE b.is_here AND b.type_pattern = v.type_pattern AND b.move = v.move AND (
                            b.own_pattern = p.message_type OR b.prefix = substr(p.message_type, 1, length(b.prefix)))))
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
    LEFT JOIN indebted k USING (run, aggregate_sequence, type_pattern, move)
    GROUP BY p.run, p.aggregate_sequence
)
SELECT j.run, j.aggregate_sequence, j.elsewhere, j.waits, j.is_awaited, j.is_vacated, j.owed_to,
    NULL, NULL, NULL, NULL, 0, 0, NULL, 0
FROM judged j
WHERE j.elsewhere IS NOT NULL OR j.waits OR j.is_awaited OR j.owed_to <> 0
UNION ALL
SELECT NULL, NULL, NULL, 0, 0, 0, 0,
    t.message_type, d.build, coalesce(v.move, char(10) || d.place), v.move, d.move IS NULL AND v.move IS NOT NULL,
    max((SELECT coalesce(max(w.expected_us), 0) FROM {{p}}outbox_worker w WHERE w.build = d.build),
        (SELECT coalesce(max(b.ended_us), 0)
        FROM {{p}}outbox_build b
        WHERE b.build = d.build AND b.ended_us < 9223372036854775807),
        (SELECT coalesce(max(b.until_us), 0) FROM debt b WHERE b.type_pattern = d.type_pattern)),
    d.place, coalesce(k.ended_us, 0)
FROM (SELECT DISTINCT p.message_type FROM placed p) t
JOIN {{p}}outbox_declared d ON d.type_pattern = t.message_type OR (substr(d.type_pattern, -1) = '*'
    AND substr(t.message_type, 1, length(d.type_pattern) - 1) || '*' = d.type_pattern)
LEFT JOIN {{p}}outbox_retiring k
    ON (k.build, k.type_pattern, k.name, k.place) = (d.build, d.type_pattern, d.name, d.place)
LEFT JOIN moving v ON v.type_pattern = d.type_pattern AND (v.move = d.move OR (
    d.move IS NULL AND v.has_begun AND (v.is_owed OR NOT v.is_current)
    AND instr(v.places, char(10) || d.lineage || char(10)) > 0))
WHERE d.role IN ('handler', 'listener', 'retired') AND (d.name = ?1 OR (v.move = d.move AND v.has_begun))
ORDER BY 8, 9, 10;

-- name: transition_owe
-- Needs the write transaction. Indexes: the primary keys and outbox_operation_discarded.
-- Freed pages must keep no copy of a payload, which a later erasure would miss.
PRAGMA secure_delete = ON;
CREATE TEMP TABLE trilha_owed AS
SELECT m.rowid AS message, m.aggregate_id, m.aggregate_sequence, m.tenant_id, t.destination
FROM json_each(?1) o
CROSS JOIN {{p}}outbox_message m
    ON m.aggregate_id = json_extract(o.value, '$[0]') AND m.aggregate_sequence = json_extract(o.value, '$[1]')
CROSS JOIN {{p}}outbox_destination t ON (json_extract(o.value, '$[2]') >> t.destination) & 1 = 1
WHERE t.name IN (SELECT b.destination_name FROM {{p}}outbox_debt b);
UPDATE {{p}}outbox_message AS m
SET destinations = m.destinations | o.mask
FROM (SELECT k.message, sum(DISTINCT 1 << k.destination) AS mask FROM temp.trilha_owed k GROUP BY k.message) o
WHERE m.rowid = o.message;
INSERT INTO {{p}}outbox_lane (destination, aggregate_id, tenant_id, due_us, head_sequence)
SELECT o.destination, o.aggregate_id, o.tenant_id, ?20, max(min(o.aggregate_sequence),
    (SELECT coalesce(max(y.sequence_to), 0) + 1
    FROM {{p}}outbox_delivery y
    WHERE y.aggregate_id = o.aggregate_id AND y.destination = o.destination),
    (SELECT coalesce(max(x.aggregate_sequence), 0) + 1
    FROM {{p}}outbox_operation x
    WHERE x.aggregate_id = o.aggregate_id AND x.destination = o.destination
        AND x.action = 'trilha.outbox-message.discarded'))
FROM temp.trilha_owed o
WHERE true
GROUP BY o.destination, o.aggregate_id
ON CONFLICT DO NOTHING;
DROP TABLE temp.trilha_owed;

-- name: transition_withdraw
-- Needs the write transaction. Index: the primary key. Freed pages must keep no copy of a payload.
PRAGMA secure_delete = ON;
UPDATE {{p}}outbox_message AS m
SET destinations = m.destinations & ~(1 << t.destination)
FROM {{p}}outbox_destination t
WHERE t.name = ?1 AND (m.destinations >> t.destination) & 1 = 1 AND m.destinations <> 1 << t.destination
    AND (m.aggregate_id, m.aggregate_sequence) IN (
        SELECT json_extract(o.value, '$[0]'), json_extract(o.value, '$[1]') FROM json_each(?2) o);

-- name: transition_wake
-- Index: the primary key of lanes.
UPDATE {{p}}outbox_lane
SET due_us = ?20
WHERE destination IN (SELECT t.destination FROM {{p}}outbox_destination t)
    AND aggregate_id IN (SELECT a.value FROM json_each(?1) a)
    AND +state = 'R' AND +due_us > ?20 AND error_code = 'HANDLER_MOVING';
SELECT changes();
