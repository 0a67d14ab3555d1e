-- Every worker reports its build, so routes and moves wait for none whose handlers are unknown.

-- The handlers that have gone out of service: a build serves their destination, and none has them in service.
DROP VIEW {{p}}outbox_handler_end_due;
CREATE VIEW {{p}}outbox_handler_end_due AS
SELECT k.type_pattern, k.name, k.place
FROM {{p}}outbox_known_handler k
WHERE k.ended_us IS NULL
    AND EXISTS (
        SELECT 1
        FROM {{p}}outbox_declared d
        LEFT JOIN {{p}}outbox_move m ON m.type_pattern = d.type_pattern AND m.move = d.move
        WHERE d.type_pattern = k.type_pattern AND coalesce(m.destination_name, d.name) = k.name
            AND d.role IN ('listener', 'retired'))
    AND NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_known_as a
        WHERE a.type_pattern = k.type_pattern AND a.known_name = k.name AND a.known_place = k.place
            AND a.role IN ('handler', 'listener'));

-- The routes that somebody asked to remove, and that no build needs.
DROP VIEW {{p}}outbox_route_due;
CREATE VIEW {{p}}outbox_route_due AS
SELECT r.type_pattern, r.destination, r.destination_name
FROM (
    SELECT h.type_pattern, h.destination_name, false AS every_type
    FROM {{p}}outbox_route_history h
    WHERE h.unwanted
    UNION ALL
    SELECT d.type_pattern, coalesce(m.destination_name, d.name), d.role = 'owner'
    FROM {{p}}outbox_declared d
    JOIN {{p}}outbox_build b ON b.build = d.build AND b.changes_routes
    LEFT JOIN {{p}}outbox_move m ON m.type_pattern = d.type_pattern AND m.move = d.move AND m.since_us IS NOT NULL
    WHERE (d.role IN ('retired', 'owner') AND d.label IS NULL) OR (d.role = 'handler' AND d.move IS NOT NULL)) asked
JOIN {{p}}outbox_route_named r
    ON r.destination_name = asked.destination_name AND (asked.every_type OR r.type_pattern = asked.type_pattern)
WHERE NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_route_wanted w
        WHERE w.type_pattern = r.type_pattern AND w.destination_name = r.destination_name);

-- The steps that can begin: every build with that handler knows the step, and the new destination can get its route.
-- A handler does not leave a pause or a backfill behind, or the service grants that its new destination lacks.
DROP VIEW {{p}}outbox_move_due;
CREATE VIEW {{p}}outbox_move_due AS
SELECT m.type_pattern, m.move, m.step, m.destination_name
FROM {{p}}outbox_move m
JOIN {{p}}outbox_move_current c ON c.type_pattern = m.type_pattern AND c.move = m.move AND c.step = m.step - 1
LEFT JOIN {{p}}outbox_destination former ON former.name = c.destination_name
WHERE m.since_us IS NULL
    AND EXISTS (
        SELECT 1
        FROM {{p}}outbox_declared d
        JOIN {{p}}outbox_build b ON b.build = d.build
        WHERE d.type_pattern = m.type_pattern AND d.move = m.move AND d.name = m.destination_name
            AND ((d.role = 'handler' AND b.changes_routes) OR EXISTS (
                SELECT 1
                FROM {{p}}outbox_route_named r
                WHERE r.type_pattern = m.type_pattern AND r.destination_name = m.destination_name)))
    AND NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_declared older
        WHERE older.type_pattern = m.type_pattern AND older.role IN ('handler', 'listener', 'retired')
            AND (older.name = c.destination_name OR older.move = m.move)
            AND NOT EXISTS (
                SELECT 1
                FROM {{p}}outbox_declared d
                WHERE d.build = older.build AND d.type_pattern = m.type_pattern AND d.move = m.move
                    AND d.name = m.destination_name))
    AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_pause p WHERE p.destination = former.destination)
    AND NOT EXISTS (
        SELECT 1 FROM {{p}}outbox_backfill k WHERE k.destination_name = c.destination_name AND k.state <> 'ended')
    AND NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_tenant_pause p
        WHERE p.destination = former.destination AND NOT p.everywhere)
    AND (NOT EXISTS (SELECT 1 FROM {{p}}outbox_service_change s WHERE s.destination = former.destination) OR EXISTS (
        SELECT 1
        FROM {{p}}outbox_service_change s
        JOIN {{p}}outbox_destination t ON t.destination = s.destination
        WHERE t.name = m.destination_name));

-- The routes that a build asks to remove, and may not. That of a move's next step is about to be wanted.
DROP VIEW {{p}}outbox_route_surplus;
CREATE VIEW {{p}}outbox_route_surplus AS
SELECT d.build, r.type_pattern, r.destination_name
FROM {{p}}outbox_build b
JOIN {{p}}outbox_declared d ON d.build = b.build
LEFT JOIN {{p}}outbox_move m ON m.type_pattern = d.type_pattern AND m.move = d.move AND m.since_us IS NOT NULL
JOIN {{p}}outbox_route_named r
    ON r.destination_name = coalesce(m.destination_name, d.name)
    AND (d.role = 'owner' OR r.type_pattern = d.type_pattern)
WHERE NOT b.changes_routes AND (d.role IN ('retired', 'owner') OR (d.role = 'handler' AND d.move IS NOT NULL))
    AND NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_route_wanted w
        WHERE w.type_pattern = r.type_pattern AND w.destination_name = r.destination_name)
    AND NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_move n
        WHERE n.type_pattern = r.type_pattern AND n.destination_name = r.destination_name AND n.since_us IS NULL);

-- Why the next step of a move cannot begin: the conditions of outbox_move_due that no deployment meets by itself.
DROP VIEW {{p}}outbox_move_obstacle;
CREATE VIEW {{p}}outbox_move_obstacle AS
SELECT d.build, m.type_pattern, m.destination_name, c.destination_name AS former_name,
    CASE
        WHEN EXISTS (SELECT 1 FROM {{p}}outbox_pause p WHERE p.destination = former.destination) OR EXISTS (
            SELECT 1
            FROM {{p}}outbox_tenant_pause p
            WHERE p.destination = former.destination AND NOT p.everywhere) THEN 'move_paused'
        WHEN NOT (d.role = 'handler' AND b.changes_routes) AND NOT EXISTS (
            SELECT 1
            FROM {{p}}outbox_route_named r
            WHERE r.type_pattern = m.type_pattern AND r.destination_name = m.destination_name) THEN 'move_unrouted'
        WHEN EXISTS (SELECT 1 FROM {{p}}outbox_service_change s WHERE s.destination = former.destination)
            AND NOT EXISTS (
                SELECT 1
                FROM {{p}}outbox_service_change s
                JOIN {{p}}outbox_destination t ON t.destination = s.destination
                WHERE t.name = m.destination_name) THEN 'move_ungranted'
    END AS kind
FROM {{p}}outbox_move m
JOIN {{p}}outbox_declared d ON d.type_pattern = m.type_pattern AND d.move = m.move AND d.name = m.destination_name
JOIN {{p}}outbox_build b ON b.build = d.build
JOIN {{p}}outbox_move_current c ON c.type_pattern = m.type_pattern AND c.move = m.move AND c.step = m.step - 1
LEFT JOIN {{p}}outbox_destination former ON former.name = c.destination_name
WHERE m.since_us IS NULL;

DROP VIEW {{p}}outbox_destination_undeclared;
