-- name: destination
-- ?1 name.
SELECT destination FROM {{p}}outbox_destination WHERE name = ?1;

-- name: route_add
-- ?1 pattern, ?2 destination's name.
INSERT INTO {{p}}outbox_route_add (type_pattern, destination_name) VALUES (?1, ?2);

-- name: route_remove
-- ?1 pattern, ?2 destination's name.
INSERT INTO {{p}}outbox_route_remove (type_pattern, destination_name) VALUES (?1, ?2);

-- name: has_view
-- ?1 name without the prefix.
SELECT 1 FROM sqlite_schema WHERE type = 'view' AND name = '{{p}}' || ?1;

-- name: route_views_drop
-- This and the next two are for an outbox that has not been upgraded.
DROP VIEW {{p}}outbox_route_add;
DROP VIEW {{p}}outbox_route_remove;

-- name: none_unused_create
-- An outbox of 0.2.0 or earlier never reuses a destination's number.
CREATE VIEW {{p}}outbox_destination_unused (destination) AS SELECT NULL WHERE 0;

-- name: none_unused_drop
DROP VIEW {{p}}outbox_destination_unused;

-- name: routes
SELECT r.type_pattern, d.name FROM {{p}}outbox_route r JOIN {{p}}outbox_destination d ON d.destination = r.destination ORDER BY 1, 2;
