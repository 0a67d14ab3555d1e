-- What the health checks need to judge progress. src/store/operator.h lists the parameters and columns.

-- name: lease_set_limit
-- Locks the lease's row. Index: consumer_lease_pkey.
/* acknowledges nothing */
SELECT core.lease_set_limit($1::text, $2::text, $3::int8, $4::int8)::int::int8;

-- name: lease_limits
-- No locks. Reads the leases, one for each colony and group.
SELECT l.colonia, l.holder, l.limit_ms FROM core.consumer_lease l WHERE l.limit_token = l.token AND ($1::text IS NULL OR l.colonia = $1::text);

-- name: try_report
-- Locks only the row that it rolls back.
/* acknowledges nothing */
SELECT core.instance_try_report()::int::int8;

-- name: stalls
-- The routine's file names its locks and index.
SELECT f.destination, f.lanes, f.seconds, f.locked_by FROM {{p}}outbox_stalls() f;
