-- What the health checks need to judge progress.

-- name: lease_set_limit
-- statement: writes
-- params: lease lease, limit_ms int
-- Locks the lease's row. Index: consumer_lease_pkey.
/* acknowledges nothing */
SELECT FROM core.lease_set_limit($1::text, $2::text, $3::int8, $4::int8);

-- name: lease_limits
-- statement: reads
-- params: colonia text
-- row: colonia text, holder text, limit_ms int
-- No locks. Reads the leases, one for each colony and group.
SELECT l.colonia, l.holder, l.limit_ms
FROM core.consumer_lease l
WHERE l.limit_token = l.token AND ($1::text IS NULL OR l.colonia = $1::text);

-- name: lease_end_once
-- statement: writes_unsynced
-- params: lease lease
-- Locks the lease's row. Index: consumer_lease_pkey.
/* acknowledges nothing */
SELECT FROM core.lease_end_once($1::text, $2::text, $3::int8);

-- name: leases_ended_once
-- statement: reads
-- params: colonia text
-- row: colonia text, grupo text
-- No locks. Reads the leases, one for each colony and group.
SELECT l.colonia, l.grupo
FROM core.consumer_lease l
WHERE l.once_token = l.token AND ($1::text IS NULL OR l.colonia = $1::text);

-- name: request_progress
-- statement: writes
-- params: lease lease, reprocessados int, failed int
-- Locks the requests that the lease has taken. Index: reprocess_request_unfinished_idx.
SELECT FROM core.request_progress($1::text, $2::text, $3::int8, $4::int8, $5::int8);

-- name: try_report
-- statement: writes
-- Locks only the row that it rolls back. That write gives the transaction an id, so its commit would wait for a
-- synchronous standby.
/* acknowledges nothing */
SELECT FROM core.instance_try_report(), pg_catalog.set_config('synchronous_commit', 'local', true);

-- name: worker_set_hung
-- statement: writes_unsynced
-- params: worker text, calls text
-- Locks the worker's row.
/* acknowledges nothing */
SELECT FROM {{p}}outbox_worker_set_hung($1::text, $2::text::jsonb);

-- name: hung_workers
-- statement: reads
-- row: worker text, destination text, blocked bool, calls int, seconds int, message_id text
-- No locks. Reads the workers.
SELECT f.worker, f.destination, f.blocked::int::int8, f.calls, f.seconds, f.message_id
FROM {{p}}outbox_hung_workers() f;

-- name: stalls
-- statement: reads
-- row: destination text, lanes int, seconds int, locked_by int
-- The routine's file names its locks and index.
SELECT f.destination, f.lanes, f.seconds, f.locked_by FROM {{p}}outbox_stalls() f;

-- name: backlog_types
-- statement: reads
-- params: all_delayed bool
-- row: destination text, message_type text, version text, routed bool, waiting int, delayed int
-- The routine's file names its locks and index.
SELECT f.destination, f.message_type, f.version, f.routed::int::int8, f.waiting, f.delayed
FROM {{p}}outbox_backlog_types($1::int8 <> 0) f;

-- name: route_obstacles
-- statement: reads
-- row: kind text, type_pattern text, destination text, former text
-- No locks. Reads the declarations and the routes.
SELECT o.kind, o.type_pattern, o.destination_name, o.former_name
FROM {{p}}outbox_route_obstacles() o
GROUP BY o.kind, o.type_pattern, o.destination_name, o.former_name
ORDER BY o.kind COLLATE "C", o.destination_name COLLATE "C", o.type_pattern COLLATE "C";

-- name: declared_handlers
-- statement: reads
-- row: name text, type_pattern text, place text, is_retired bool, destination text, workers text
-- No locks. Reads the declarations and the workers.
SELECT h.name, h.type_pattern, h.place, h.is_retired::int::int8, h.destination_name, h.workers
FROM {{p}}outbox_declared_handlers() h
ORDER BY h.name COLLATE "C", h.type_pattern COLLATE "C", h.place COLLATE "C" NULLS FIRST, h.is_retired;

-- name: worker_set_limits
-- statement: writes_unsynced
-- params: worker text, limits text
-- Locks the worker's row.
/* acknowledges nothing */
SELECT FROM {{p}}outbox_worker_set_limits($1::text, $2::text::jsonb);

-- name: rate_refund
-- statement: writes_unsynced
-- params: destination text, tenant text, claimed_us int
-- The routine's file names its locks and index.
/* acknowledges nothing */
SELECT FROM {{p}}outbox_rate_refund($1::text, $2::text, 'epoch'::timestamptz + $3::int8 * interval '1 us');

-- name: destination_limits
-- statement: reads
-- row: destination text, workers text, timeout_ms int, attempts_max int, retry_ms int, backoff_ms int,
-- row: backoff_max_ms int, concurrency int, rate int, period_ms int, per_tenant bool, is_waiting bool
-- The routine's file names its locks and index.
SELECT f.destination, f.workers, v.timeout_ms, v.attempts_max, v.retry_ms, v.backoff_ms, v.backoff_max_ms,
    v.concurrency, v.rate, v.period_ms, v.per_tenant::int::int8, f.is_waiting::int::int8
FROM {{p}}outbox_limits() f,
    pg_catalog.jsonb_to_record(f.limits) v (timeout_ms int8, attempts_max int8, retry_ms int8, backoff_ms int8,
        backoff_max_ms int8, concurrency int8, rate int8, period_ms int8, per_tenant bool)
ORDER BY f.destination COLLATE "C", f.workers COLLATE "C";
