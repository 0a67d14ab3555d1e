-- Ends the leases and the heartbeat of a worker that is known to be dead, and returns how many lanes it held. Each counts as an expired lease.
-- A lane is due at once after its first two crashes. After later ones it waits for its lease or its backoff, whichever is longer, so that the application
-- serves between crashes. At p_crashes_max it is due at once again, because the next claim only makes it a dead letter.
-- Locks: lanes, skipping locked ones, whose leases then run out; then as outbox_space_crashes. Index: outbox_lane_leased.
CREATE OR REPLACE FUNCTION {{p}}outbox_worker_died(p_worker text, p_backoff_ms bigint, p_backoff_max_ms bigint, p_crashes_max bigint) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    begun constant timestamptz := clock_timestamp();
    rows_at constant tid[] := ARRAY(SELECT l.ctid FROM {{p}}outbox_lane l WHERE l.state = 'L' AND l.lease_owner = p_worker FOR UPDATE SKIP LOCKED);
    crashed_again constant smallint[] := ARRAY(SELECT DISTINCT l.destination FROM {{p}}outbox_lane l WHERE l.ctid = ANY (rows_at) AND l.expired_leases > 0 ORDER BY 1);
BEGIN
    UPDATE {{p}}outbox_lane l SET state = 'R', lease_owner = NULL, spared = NULL, expired_leases = coalesce(l.expired_leases, 0) + 1,
        attempts = {{p}}outbox_lease_expired(l.destination, l.aggregate_id, l.head_sequence, least(l.due_at, begun), p_worker, l.attempts),
        due_at = CASE WHEN l.expired_leases + 1 BETWEEN 3 AND p_crashes_max - 1
            THEN greatest(l.due_at, begun + least(p_backoff_ms * 2 ^ least(l.expired_leases, 30), p_backoff_max_ms) * interval '1 ms') ELSE begun END
    WHERE l.ctid = ANY (rows_at);
    PERFORM {{p}}outbox_space_crashes(d, p_backoff_ms, p_backoff_max_ms) FROM unnest(crashed_again) d;
    DELETE FROM {{p}}outbox_worker w WHERE w.worker = p_worker;
    RETURN cardinality(rows_at);
END
$$;
