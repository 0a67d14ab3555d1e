-- Ends the leases and the heartbeat of a worker that is known to be dead, and returns how many lanes it held.
-- Locks: lanes, skipping locked ones, whose leases then run out; then as outbox_count_crashes. Index: outbox_lane_leased.
CREATE OR REPLACE FUNCTION {{p}}outbox_worker_died(p_worker text, p_backoff_ms bigint, p_backoff_max_ms bigint, p_crashes_max bigint) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    rows_at constant tid[] := ARRAY(
        SELECT l.ctid
        FROM {{p}}outbox_lane l
        WHERE l.state = 'L' AND l.lease_owner = p_worker
        FOR UPDATE SKIP LOCKED);
BEGIN
    PERFORM {{p}}outbox_count_crashes(rows_at, p_backoff_ms, p_backoff_max_ms, p_crashes_max);
    DELETE FROM {{p}}outbox_worker w WHERE w.worker = p_worker;
    RETURN cardinality(rows_at);
END
$$;
