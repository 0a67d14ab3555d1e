-- What keeps the routes from following the builds until an operator acts. The health checks report it.

-- The routes that a build asks to remove, and may not. That of a move's next step is about to be wanted.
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
        WHERE n.type_pattern = r.type_pattern AND n.destination_name = r.destination_name AND n.since_us IS NULL)
    AND r.destination_name NOT IN (SELECT u.destination_name FROM {{p}}outbox_destination_undeclared u);

-- The routes that a build wants, and that are not installed. A wider pattern serves too, unless it is about to go.
CREATE VIEW {{p}}outbox_route_missing AS
SELECT w.build, w.type_pattern, w.destination_name,
    CASE WHEN h.type_pattern IS NULL THEN 'missing' ELSE 'removed' END AS kind
FROM {{p}}outbox_route_wanted w
LEFT JOIN {{p}}outbox_route_history h ON h.type_pattern = w.type_pattern AND h.destination_name = w.destination_name
WHERE NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_route_named r
        WHERE r.type_pattern = w.type_pattern AND r.destination_name = w.destination_name)
    AND NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_route_named r
        WHERE r.destination_name = w.destination_name AND r.type_pattern LIKE '%*'
            AND substr(w.type_pattern, 1, length(r.type_pattern) - 1) || '*' = r.type_pattern
            AND NOT EXISTS (
                SELECT 1
                FROM {{p}}outbox_declared o
                WHERE o.build = w.build AND o.role = 'owner' AND o.name = r.destination_name
                    AND r.type_pattern NOT IN (
                        SELECT k.type_pattern
                        FROM {{p}}outbox_route_wanted k
                        WHERE k.destination_name = r.destination_name)));

-- Why the next step of a move cannot begin: the conditions of outbox_move_due that no deployment meets by itself.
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
WHERE m.since_us IS NULL
    AND c.destination_name NOT IN (SELECT u.destination_name FROM {{p}}outbox_destination_undeclared u);

CREATE VIEW {{p}}outbox_route_obstacle AS
SELECT o.build, o.kind, o.type_pattern, o.destination_name, NULL AS former_name
FROM {{p}}outbox_route_missing o
UNION ALL
SELECT o.build, o.kind, o.type_pattern, o.destination_name, o.former_name
FROM {{p}}outbox_move_obstacle o
WHERE o.kind IS NOT NULL
UNION ALL
SELECT b.build, o.kind, o.type_pattern, o.destination_name, o.place
FROM {{p}}outbox_debt_obstacle o
CROSS JOIN {{p}}outbox_build b
UNION ALL
SELECT o.build, 'surplus', o.type_pattern, o.destination_name, NULL
FROM {{p}}outbox_route_surplus o;
