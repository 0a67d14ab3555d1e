-- name: destination
-- ?1 name.
SELECT destination FROM {{p}}outbox_destination WHERE name = ?1;

-- name: destination_add
-- ?1 name. With the smallest number that is free, or else in place of an unused destination; none is left: no row.
WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 62),
slot (i) AS MATERIALIZED (SELECT coalesce((SELECT min(i) FROM n WHERE i NOT IN (SELECT destination FROM {{p}}outbox_destination)),
    (SELECT min(destination) FROM {{p}}outbox_destination_unused)))
INSERT INTO {{p}}outbox_destination (destination, name) SELECT i, ?1 FROM slot WHERE i IS NOT NULL ON CONFLICT (destination) DO UPDATE SET name = ?1;

-- name: route_add
-- ?1 pattern, ?2 destination.
INSERT INTO {{p}}outbox_route (type_pattern, destination) VALUES (?1, ?2) ON CONFLICT DO NOTHING;

-- name: route_remove
-- ?1 pattern, ?2 destination's name.
DELETE FROM {{p}}outbox_route WHERE type_pattern = ?1 AND destination = (SELECT destination FROM {{p}}outbox_destination WHERE name = ?2);

-- name: routes
SELECT r.type_pattern, d.name FROM {{p}}outbox_route r JOIN {{p}}outbox_destination d ON d.destination = r.destination ORDER BY 1, 2;
