-- name: service_may
-- $1 credential (NULL: the login), $2 destination; arrays: $3 tenants, $4 companies or NULL, $5 operations.
/* only reads */
SELECT m.credential, m.proven, m.granted
FROM {{p}}outbox_service_may($1::text, {{p}}outbox_destination_number($2::text), $3::text[], $4::text[], $5::text[]) m;

-- name: service_set
-- $1 grant or revoke, $2 credential, $3 destination, $4 tenant, $5 company or NULL, $6 operation, $7 user, $8 reason.
SELECT {{p}}outbox_service_set($1::bool, $2::text, $3::text, $4::text, $5::text, $6::text, $7::text, $8::text);

-- name: service_grants
/* only reads */
SELECT g.credential, g.destination, g.tenant_id, g.company_id, g.operation, g.granted, g.at, g.user_name, g.reason
FROM {{p}}outbox_service_grants() g;

-- name: handler_declare
-- $1 destination, $2 guarantee, $3 because or NULL, $4 worker.
SELECT {{p}}outbox_handler_declare($1::text, $2::text, $3::text, $4::text);

-- name: handlers
/* only reads */
SELECT h.destination, h.guarantee, h.because, h.worker, h.declared_at
FROM {{p}}outbox_handlers() h;
