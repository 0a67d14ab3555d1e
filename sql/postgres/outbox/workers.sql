-- name: worker_beat
-- $1 worker, $2 its destinations, $3 threads, $4 by when the next beat is expected, in ms; since the last: $5 sent, $6
-- failed, $7 dead letters, $8 fenced; $9 what it holds; $10 its quota for one tenant, $11 whether each thread has that
-- for itself; $12 its build, $13 whether its heartbeats are steady.
SELECT b.drain, {{p}}outbox_worker_build($1::text, $12::text, $13::int8 <> 0), {{p}}outbox_backfill_is_due(),
    pg_catalog.pg_postmaster_start_time(), {{p}}outbox_worker_quota_scope($1::text, $11::int8 <> 0)
FROM {{p}}outbox_worker_beat($1::text, $2::text, $3::int8, $4::int8, $5::int8, $6::int8, $7::int8, $8::int8, $9::text,
    $10::int8) b (drain);

-- name: quotas
/* only reads */
SELECT q.destination, q.quota, q.tenants, q.tenant_id, q.leases
FROM {{p}}outbox_quotas() q;

-- name: worker_end
-- $1 worker; since its last beat: $2 sent, $3 failed, $4 dead letters, $5 fenced.
SELECT {{p}}outbox_worker_end($1::text, $2::int8, $3::int8, $4::int8, $5::int8);

-- name: workers
/* only reads */
SELECT w.worker, w.status, w.destinations, w.threads, w.leases, w.started_at, w.seen_at, w.expected_by, w.drain_at,
    w.drain_user, w.drain_reason, (w.worker IN (SELECT o.worker FROM {{p}}outbox_route_obstacles() o))::int::int8
FROM {{p}}outbox_workers() w;

-- name: worker_drain
-- $1 worker, $2 user, $3 reason.
SELECT {{p}}outbox_worker_drain($1::text, $2::text, $3::text);
