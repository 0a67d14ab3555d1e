-- name: destination
-- ?1 name.
SELECT destination FROM {{p}}outbox_destination WHERE name = ?1;

-- name: route_add
-- ?1 pattern, ?2 destination's name.
INSERT INTO {{p}}outbox_route_add (type_pattern, destination_name) VALUES (?1, ?2);

-- name: route_remove
-- ?1 pattern, ?2 destination's name.
DELETE FROM {{p}}outbox_route
WHERE type_pattern = ?1 AND destination = (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = ?2);

-- name: routes
SELECT r.type_pattern, d.name
FROM {{p}}outbox_route r
JOIN {{p}}outbox_destination d ON d.destination = r.destination
ORDER BY 1, 2;
