-- name: route_add
-- $1 pattern, $2 destination.
SELECT {{p}}outbox_route_add($1::text, $2::text);

-- name: route_remove
-- $1 pattern, $2 destination. At once, unlike outbox_route_remove. It calls no routine, so it works before a migration.
WITH removed AS (
    DELETE FROM {{p}}outbox_route r
    USING {{p}}outbox_destination d
    WHERE d.destination = r.destination AND r.type_pattern = $1::text AND d.name = $2::text
    RETURNING 1)
SELECT EXISTS (SELECT FROM removed);

-- name: routes
/* only reads */
SELECT r.type_pattern, r.destination FROM {{p}}outbox_routes() r;
