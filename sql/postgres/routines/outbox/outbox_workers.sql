-- Who runs. leases: lanes it holds now. Index: outbox_lane_leased, which has an entry for each lane in flight.
CREATE OR REPLACE FUNCTION {{p}}outbox_workers()
    RETURNS TABLE (worker text, status text, destinations text, threads bigint, leases bigint, started_at timestamptz, seen_at timestamptz,
        expected_by timestamptz, drain_at timestamptz, drain_user text, drain_reason text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT w.worker, CASE WHEN w.expected_by < clock_timestamp() THEN 'silent' WHEN w.drain_at IS NOT NULL THEN 'draining' ELSE 'running' END,
        w.destinations, w.threads, coalesce(h.leases, 0), w.started_at, w.seen_at, w.expected_by, w.drain_at, w.drain_user, w.drain_reason
    FROM {{p}}outbox_worker w
    LEFT JOIN (SELECT l.lease_owner, count(*) AS leases FROM {{p}}outbox_lane l WHERE l.state = 'L' AND l.due_at > clock_timestamp()
        GROUP BY l.lease_owner) h ON h.lease_owner = w.worker
    ORDER BY w.started_at, w.worker
$$;
