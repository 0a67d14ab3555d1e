-- name: worker_seen
-- ?1 worker, ?2 now_us, ?3 by when the next beat is expected, ?4 what it holds. No row: it is not registered. drain_us
-- as it is: SQLite 3.40 gives 1 for RETURNING drain_us IS NOT NULL, whatever it is.
UPDATE {{p}}outbox_worker
SET seen_us = ?2, expected_us = ?3, holds = ?4
WHERE worker = ?1
RETURNING drain_us;

-- name: worker_forget
-- ?1 silent since before this.
DELETE FROM {{p}}outbox_worker WHERE expected_us < ?1;

-- name: worker_begin
-- ?1 worker, ?2 its destinations, ?3 threads, ?4 now_us, ?5 by when the next beat is expected, ?6 what it holds.
INSERT INTO {{p}}outbox_worker (worker, destinations, threads, started_us, seen_us, expected_us, holds)
VALUES (?1, ?2, ?3, ?4, ?4, ?5, ?6);

-- name: worker_quota
-- ?1 worker, ?2 its quota for one tenant, ?3 whether each thread has that for itself.
UPDATE {{p}}outbox_worker
SET tenant_quota = ?2, quota_per_thread = ?3
WHERE worker = ?1 AND tenant_quota IS NOT ?2;

-- name: quotas
-- ?1 now_us. Of each destination that a worker takes lanes for the smallest configured quota, or else the sum of the
-- threads' defaults, and how many tenants hold it while more of theirs is due; then those tenants, up to 100, those
-- with the most leases first.
-- Indexes: outbox_lane_leased, an entry for each lane in flight; outbox_lane_due, the first of a tenant that holds its
-- quota. Never what waits behind it.
WITH quota AS MATERIALIZED (
    SELECT d.destination, d.name,
        coalesce(min(w.tenant_quota) FILTER (WHERE w.quota_per_thread IS NOT TRUE),
            CAST(sum(w.tenant_quota * w.threads) AS bigint)) AS quota
    FROM {{p}}outbox_worker w, json_each(w.holds) j
    JOIN {{p}}outbox_destination d ON d.name = j.key
    WHERE w.expected_us >= ?1 AND w.drain_us IS NULL AND j.value = '' AND w.tenant_quota IS NOT NULL
    GROUP BY d.destination, d.name
), full_hand AS MATERIALIZED (
    SELECT q.destination, q.quota, l.tenant_id, count(*) AS leases
    FROM quota q
    CROSS JOIN {{p}}outbox_lane l INDEXED BY {{p}}outbox_lane_leased
        ON l.destination = q.destination AND l.state = 'L' AND l.due_us > ?1
    GROUP BY q.destination, q.quota, l.tenant_id
    HAVING count(*) >= q.quota
), at_quota AS MATERIALIZED (
    SELECT f.destination, f.tenant_id, f.leases
    FROM full_hand f
    WHERE EXISTS (
        SELECT 1
        FROM {{p}}outbox_lane l INDEXED BY {{p}}outbox_lane_due
        WHERE l.destination = f.destination AND l.tenant_id = f.tenant_id AND l.state <> 'X' AND l.due_us <= ?1)
), told (name, quota, tenants, tenant_id, leases) AS (
    SELECT q.name, q.quota, count(a.tenant_id), NULL, coalesce(sum(a.leases), 0)
    FROM quota q
    LEFT JOIN at_quota a ON a.destination = q.destination
    GROUP BY q.name, q.quota
    UNION ALL
    SELECT *
    FROM (
        SELECT q.name, q.quota, 1, a.tenant_id, a.leases
        FROM at_quota a
        JOIN quota q ON q.destination = a.destination
        ORDER BY a.leases DESC, a.tenant_id
        LIMIT 100)
)
SELECT name, quota, tenants, tenant_id, leases
FROM told
ORDER BY name, tenant_id; -- NULL before all names

-- name: worker_end
-- ?1 worker.
DELETE FROM {{p}}outbox_worker WHERE worker = ?1;

-- name: workers
-- ?1 now_us. Lanes in flight are counted once.
SELECT w.worker,
    CASE WHEN w.expected_us < ?1 THEN 'silent' WHEN w.drain_us IS NOT NULL THEN 'draining' ELSE 'running' END,
    w.destinations, w.threads, coalesce(h.leases, 0), w.started_us, w.seen_us, w.expected_us, w.drain_us, w.drain_user,
    w.drain_reason,
    w.expected_us >= ?1 AND w.build <> '' AND w.build IN (SELECT o.build FROM {{p}}outbox_route_obstacle o)
FROM {{p}}outbox_worker w
LEFT JOIN (
    SELECT l.lease_owner, count(*) AS leases
    FROM {{p}}outbox_lane l
    WHERE l.state = 'L' AND l.due_us > ?1
    GROUP BY l.lease_owner) h
    ON h.lease_owner = w.worker
ORDER BY w.started_us, w.worker;

-- name: worker_drain
-- ?1 worker, ?2 now_us, ?3 user, ?4 reason. No row: no such worker. One that was asked before keeps who asked first.
UPDATE {{p}}outbox_worker
SET drain_user = CASE WHEN drain_us IS NULL THEN ?3 ELSE drain_user END,
    drain_reason = CASE WHEN drain_us IS NULL THEN ?4 ELSE drain_reason END, drain_us = coalesce(drain_us, ?2)
WHERE worker = ?1;

-- name: worker_build
-- ?1 worker, ?2 its build.
UPDATE {{p}}outbox_worker SET build = ?2 WHERE worker = ?1;

-- name: build_started
-- ?2 build.
UPDATE {{p}}outbox_build
SET starts_us = NULL, ended_us = 9223372036854775807
WHERE build = ?2;

-- name: builds_work
-- ?1 the worker's build, ?2 whether its heartbeats are steady, ?3 now_us. Returns a trilha_builds_work, and whether
-- a backfill has not ended.
SELECT CASE
    WHEN ?1 <> '' AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_build b WHERE b.build = ?1) THEN 2
    WHEN EXISTS (
        SELECT 1
        FROM {{p}}outbox_build b
        WHERE coalesce(b.starts_us, 0) <= ?3 AND NOT EXISTS (
            SELECT 1 FROM {{p}}outbox_worker w WHERE w.build = b.build AND (NOT ?2 OR w.expected_us > ?3))) THEN 1
    WHEN EXISTS (SELECT 1 FROM {{p}}outbox_move_due) THEN 1
    WHEN EXISTS (SELECT 1 FROM {{p}}outbox_route_due) THEN 1
    WHEN EXISTS (SELECT 1 FROM {{p}}outbox_retiring) AND EXISTS (SELECT 1 FROM {{p}}outbox_handler_end_due) THEN 1
    WHEN EXISTS (SELECT 1 FROM {{p}}outbox_debt_paid) THEN 1
    ELSE 0 END,
    EXISTS (SELECT 1 FROM {{p}}outbox_backfill k WHERE k.state <> 'ended');
