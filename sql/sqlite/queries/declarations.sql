-- What the running processes declare. The PostgreSQL routines of the same names give the reasons.

-- name: declarations
-- No locks. Reads the lanes of a move's destinations and their waiting messages by their primary keys.
SELECT iif(h.unwanted AND (r.type_pattern IS NOT NULL OR EXISTS (
        SELECT 1
        FROM (
            SELECT g.message_type
            FROM {{p}}outbox_destination t
            CROSS JOIN {{p}}outbox_lane l ON l.destination = t.destination
            CROSS JOIN {{p}}outbox_message g ON g.aggregate_id = l.aggregate_id
                AND g.aggregate_sequence >= l.head_sequence AND (g.destinations >> l.destination) & 1 = 1
            WHERE t.name = h.destination_name
            LIMIT 1000) sample
        WHERE h.type_pattern = sample.message_type OR (substr(h.type_pattern, -1) = '*'
            AND substr(sample.message_type, 1, length(h.type_pattern) - 1) || '*' = h.type_pattern))),
        'leaving', 'route'),
    h.type_pattern, h.destination_name, '', '', 0, r.type_pattern IS NOT NULL,
    EXISTS (SELECT 1 FROM {{p}}outbox_handler s WHERE s.destination = r.destination),
    r.type_pattern IS NULL AND EXISTS (
        SELECT 1
        FROM {{p}}outbox_destination t
        JOIN {{p}}outbox_lane l ON l.destination = t.destination
        WHERE t.name = h.destination_name),
    '', ''
FROM {{p}}outbox_route_history h
LEFT JOIN {{p}}outbox_route_named r ON r.type_pattern = h.type_pattern AND r.destination_name = h.destination_name
UNION ALL
SELECT 'known', k.type_pattern, k.name, k.place, '', 0, k.is_latest, k.is_retired, k.ended_us IS NULL,
    k.lineage, k.inbox
FROM {{p}}outbox_known_handler k
UNION ALL
SELECT 'schedule', s.message_type, s.name, s.destinations, '', 0,
    coalesce(b.starts_us, 0) > ?20
        OR EXISTS (SELECT 1 FROM {{p}}outbox_worker w WHERE w.build = b.build AND w.expected_us > ?20),
    0, 0, '', ''
FROM {{p}}outbox_declared_schedule s
JOIN {{p}}outbox_build b ON b.build = s.build
UNION ALL
SELECT 'step', m.type_pattern, m.destination_name, m.places, m.move, m.step, m.since_us IS NOT NULL, m.shared,
    last.settled_us > ?20 OR EXISTS (
        SELECT 1
        FROM {{p}}outbox_destination t
        CROSS JOIN {{p}}outbox_lane l ON l.destination = t.destination
        CROSS JOIN {{p}}outbox_message g ON g.aggregate_id = l.aggregate_id AND g.aggregate_sequence = l.head_sequence
        WHERE t.name = m.destination_name AND g.created_us < last.settled_us)
    OR (NOT m.shared AND m.since_us IS NOT NULL AND m.destination_name NOT IN (
            SELECT c.destination_name
            FROM {{p}}outbox_move_current c
            WHERE c.type_pattern = m.type_pattern AND c.move = m.move)
        AND EXISTS (
            SELECT 1
            FROM {{p}}outbox_destination t
            CROSS JOIN {{p}}outbox_lane l ON l.destination = t.destination
            WHERE t.name = m.destination_name AND EXISTS (
                SELECT 1
                FROM {{p}}outbox_message g
                WHERE g.aggregate_id = l.aggregate_id AND g.aggregate_sequence >= l.head_sequence
                    AND (g.destinations >> l.destination) & 1 = 1
                    AND (m.type_pattern = g.message_type OR (substr(m.type_pattern, -1) = '*'
                        AND substr(g.message_type, 1, length(m.type_pattern) - 1) || '*' = m.type_pattern))))),
    '', ''
FROM {{p}}outbox_move m
JOIN (
    SELECT n.type_pattern, n.move, max(n.since_us) + ?1 * 1000 AS settled_us
    FROM {{p}}outbox_move n
    GROUP BY n.type_pattern, n.move) last ON last.type_pattern = m.type_pattern AND last.move = m.move
ORDER BY 2, 5, 6, 3, 4;

-- name: declare
-- Under the write lock. The tables have a few rows for each handler, and need no index beyond their keys.
SELECT ?3 IS NULL OR (?3 = (SELECT count(m.since_us) FROM {{p}}outbox_move m WHERE m.step > 0)
    AND json_extract(?2, '$.namesakes') = (
        SELECT count(*)
        FROM json_each(?2, '$.schedules') s
        JOIN {{p}}outbox_declared_schedule o
            ON o.name = json_extract(s.value, '$.name') AND o.message_type <> json_extract(s.value, '$.type')));
INSERT INTO {{p}}outbox_build (build, changes_routes, starts_us)
VALUES (?1, json_extract(?2, '$.routes') = 'change', ?20 + ?4 * 1000)
ON CONFLICT (build) DO UPDATE
SET starts_us = excluded.starts_us;
INSERT INTO {{p}}outbox_declared (build, type_pattern, name, place, lineage, role, move, label, inbox)
SELECT ?1, json_extract(d.value, '$.type'), json_extract(d.value, '$.name'), json_extract(d.value, '$.place'),
    json_extract(d.value, '$.lineage'), json_extract(d.value, '$.role'), json_extract(d.value, '$.move'),
    json_extract(d.value, '$.label'), json_extract(d.value, '$.inbox')
FROM json_each(?2, '$.declared') d
WHERE true
ON CONFLICT DO NOTHING;
INSERT INTO {{p}}outbox_declared_schedule (build, name, cron, time_zone, message_type, destinations, since_us)
SELECT ?1, json_extract(s.value, '$.name'), json_extract(s.value, '$.cron'), json_extract(s.value, '$.time_zone'),
    json_extract(s.value, '$.type'), json_extract(s.value, '$.destinations'), ?20
FROM json_each(?2, '$.schedules') s
WHERE true
ON CONFLICT DO NOTHING;
INSERT INTO {{p}}outbox_move (type_pattern, move, step, destination_name, places, shared, since_us)
SELECT json_extract(s.value, '$.type'), json_extract(s.value, '$.move'), json_extract(s.value, '$.step'),
    json_extract(s.value, '$.name'), json_extract(s.value, '$.places'), json_extract(s.value, '$.shared'),
    CASE WHEN json_extract(s.value, '$.step') = 0 THEN 0 WHEN json_extract(s.value, '$.begun') THEN ?20 + 1 END
FROM json_each(?2, '$.steps') s
WHERE true
ON CONFLICT (type_pattern, move, step, destination_name) DO UPDATE
SET shared = shared OR excluded.shared, places = excluded.places;
UPDATE {{p}}outbox_known_handler
SET is_latest = 0
WHERE (type_pattern, name) IN (
    SELECT json_extract(k.value, '$.type'), json_extract(k.value, '$.name') FROM json_each(?2, '$.known') k);
INSERT INTO {{p}}outbox_known_handler (type_pattern, name, place, is_latest, lineage, inbox, is_retired)
SELECT json_extract(k.value, '$.type'), json_extract(k.value, '$.name'), json_extract(k.value, '$.place'), 1,
    json_extract(k.value, '$.lineage'), json_extract(k.value, '$.inbox'), json_extract(k.value, '$.role') = 'retired'
FROM json_each(?2, '$.known') k
WHERE true
ON CONFLICT (type_pattern, name, place) DO UPDATE
SET is_latest = 1, lineage = excluded.lineage, inbox = excluded.inbox, is_retired = excluded.is_retired;
UPDATE {{p}}outbox_known_handler
SET ended_us = NULL, is_retired = 0
WHERE (type_pattern, name, place) IN (
    SELECT a.type_pattern, a.known_name, a.known_place
    FROM {{p}}outbox_known_as a
    WHERE a.build = ?1 AND a.role = 'listener');
INSERT INTO {{p}}outbox_known_handler (type_pattern, name, place, is_latest, lineage)
SELECT json_extract(k.value, '$.type'), json_extract(k.value, '$.name'), json_extract(k.value, '$.place'), 0,
    json_extract(k.value, '$.lineage')
FROM json_each(?2, '$.former') k
WHERE true
ON CONFLICT DO NOTHING;
-- A restored route stays unwanted, so it does not go through the view.
INSERT INTO {{p}}outbox_route (type_pattern, destination)
SELECT w.type_pattern, t.destination
FROM {{p}}outbox_route_wanted w
JOIN {{p}}outbox_route_history h ON h.type_pattern = w.type_pattern AND h.destination_name = w.destination_name
JOIN {{p}}outbox_destination t ON t.name = w.destination_name
WHERE w.build = ?1 AND json_extract(?2, '$.routes') <> 'keep'
ON CONFLICT DO NOTHING;
INSERT INTO {{p}}outbox_route_add (type_pattern, destination_name)
SELECT DISTINCT w.type_pattern, w.destination_name
FROM {{p}}outbox_route_wanted w
LEFT JOIN {{p}}outbox_route_history h ON h.type_pattern = w.type_pattern AND h.destination_name = w.destination_name
LEFT JOIN {{p}}outbox_route_named r ON r.type_pattern = w.type_pattern AND r.destination_name = w.destination_name
WHERE w.build = ?1 AND r.destination IS NULL
    AND CASE json_extract(?2, '$.routes') WHEN 'change' THEN 1 WHEN 'restore' THEN h.unwanted IS NOT NULL END
ORDER BY w.destination_name, w.type_pattern;
INSERT INTO {{p}}outbox_route_add (type_pattern, destination_name)
SELECT min(d.type_pattern), d.name
FROM {{p}}outbox_declared d
WHERE json_extract(?2, '$.routes') = 'change' AND d.build = ?1 AND d.role = 'handler'
    AND d.name NOT IN (SELECT t.name FROM {{p}}outbox_destination t)
GROUP BY d.name;
DELETE FROM {{p}}outbox_route
WHERE json_extract(?2, '$.routes') = 'change' AND (type_pattern, destination) IN (
    SELECT d.type_pattern, t.destination
    FROM {{p}}outbox_declared_at d
    JOIN {{p}}outbox_move m ON m.type_pattern = d.type_pattern AND m.move = d.move AND m.destination_name = d.name
    JOIN {{p}}outbox_destination t ON t.name = d.name
    WHERE d.build = ?1 AND d.role = 'handler' AND m.since_us IS NULL AND NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_route_wanted w
        WHERE w.type_pattern = d.type_pattern AND w.destination_name = d.name));
-- A handler's next destination is made with a route that no type can have.
INSERT INTO {{p}}outbox_route_add (type_pattern, destination_name)
SELECT DISTINCT char(1), d.name
FROM {{p}}outbox_declared d
WHERE json_extract(?2, '$.routes') = 'change' AND d.build = ?1 AND d.role = 'handler'
    AND d.name NOT IN (SELECT t.name FROM {{p}}outbox_destination t);
DELETE FROM {{p}}outbox_route WHERE type_pattern = char(1);
DELETE FROM {{p}}outbox_route_history WHERE type_pattern = char(1);

-- name: routes_add
-- Under the write lock.
INSERT INTO {{p}}outbox_route_add (type_pattern, destination_name)
SELECT json_extract(r.value, '$.type'), json_extract(r.value, '$.name')
FROM json_each(?1) r;
INSERT INTO {{p}}outbox_known_handler (type_pattern, name, place, is_latest, lineage)
SELECT r.type_pattern, r.name, r.place, 1, r.place
FROM (
    SELECT json_extract(j.value, '$.type') AS type_pattern, json_extract(j.value, '$.name') AS name,
        json_extract(j.value, '$.place') AS place
    FROM json_each(?1) j) r
WHERE r.place IS NOT NULL AND NOT EXISTS (
    SELECT 1 FROM {{p}}outbox_known_handler k WHERE k.type_pattern = r.type_pattern AND k.name = r.name);

-- name: follow_builds
-- Under the write lock, on the same tables.
DELETE FROM {{p}}outbox_build AS b
WHERE coalesce(b.starts_us, 0) <= ?20
    AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_worker w WHERE w.build = b.build AND (NOT ?1 OR w.expected_us > ?20));
DELETE FROM {{p}}outbox_declared
WHERE build NOT IN (SELECT b.build FROM {{p}}outbox_build b);
UPDATE {{p}}outbox_known_handler
SET ended_us = ?20
WHERE (type_pattern, name, place) IN (SELECT d.type_pattern, d.name, d.place FROM {{p}}outbox_handler_end_due d);
DELETE FROM {{p}}outbox_declared_schedule WHERE build NOT IN (SELECT b.build FROM {{p}}outbox_build b);
DELETE FROM {{p}}outbox_move AS m
WHERE m.since_us IS NULL AND NOT EXISTS (
    SELECT 1
    FROM {{p}}outbox_declared d
    WHERE d.type_pattern = m.type_pattern AND d.move = m.move AND d.name = m.destination_name);
DELETE FROM {{p}}outbox_move AS m
WHERE NOT EXISTS (
    SELECT 1 FROM {{p}}outbox_move n WHERE n.type_pattern = m.type_pattern AND n.move = m.move AND n.step > 0);
INSERT INTO {{p}}outbox_route_add (type_pattern, destination_name)
SELECT d.type_pattern, d.destination_name
FROM {{p}}outbox_move_due d;
INSERT INTO {{p}}outbox_known_handler (type_pattern, name, place, is_latest, lineage, is_retired, inbox)
SELECT d.type_pattern, d.name, min(d.place), 1, d.lineage, min(d.role) = 'retired', max(d.inbox)
FROM {{p}}outbox_move_due m
JOIN {{p}}outbox_declared d ON d.type_pattern = m.type_pattern AND d.move = m.move AND d.name = m.destination_name
WHERE d.label IS NOT NULL AND NOT EXISTS (
    SELECT 1
    FROM {{p}}outbox_known_handler k
    WHERE k.type_pattern = d.type_pattern AND k.name = d.name AND k.lineage = d.lineage)
GROUP BY d.type_pattern, d.name, d.lineage
ON CONFLICT DO NOTHING;
UPDATE {{p}}outbox_move
SET since_us = ?20 + 1
WHERE (type_pattern, move, step, destination_name) IN (
    SELECT d.type_pattern, d.move, d.step, d.destination_name FROM {{p}}outbox_move_due d);
DELETE FROM {{p}}outbox_debt
WHERE (type_pattern, destination_name) IN (SELECT p.type_pattern, p.destination_name FROM {{p}}outbox_debt_paid p);
-- A destination is made with a route that no type can have, and only while a number is free.
INSERT INTO {{p}}outbox_route_add (type_pattern, destination_name)
SELECT char(1), b.destination_name
FROM (
    SELECT o.destination_name, row_number() OVER () + (SELECT count(*) FROM {{p}}outbox_destination) - 63 AS lacking
    FROM {{p}}outbox_debt o
    WHERE o.destination_name NOT IN (SELECT t.name FROM {{p}}outbox_destination t)
    GROUP BY o.destination_name) b
WHERE CASE WHEN b.lacking <= 0 THEN 1 ELSE b.lacking <= (SELECT count(*) FROM {{p}}outbox_destination_unused) END;
DELETE FROM {{p}}outbox_route WHERE type_pattern = char(1);
DELETE FROM {{p}}outbox_route_history WHERE type_pattern = char(1);
DELETE FROM {{p}}outbox_route
WHERE (type_pattern, destination) IN (SELECT d.type_pattern, d.destination FROM {{p}}outbox_route_due d);
DELETE FROM {{p}}outbox_transition
WHERE destination_name NOT IN (SELECT t.destination_name FROM {{p}}outbox_transition_due t);
INSERT INTO {{p}}outbox_transition (destination_name)
SELECT t.destination_name
FROM {{p}}outbox_transition_due t
WHERE true
ON CONFLICT DO NOTHING;
