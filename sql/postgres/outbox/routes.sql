-- name: route_add
-- $1 pattern, $2 destination.
SELECT {{p}}outbox_route_add($1::text, $2::text);

-- name: route_remove
-- $1 pattern, $2 destination.
SELECT {{p}}outbox_route_delete($1::text, $2::text);

-- name: routes
/* only reads */
SELECT r.type_pattern, r.destination FROM {{p}}outbox_routes() r;
