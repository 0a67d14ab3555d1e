-- Ends a destination's expired leases, and returns how many they were. Their owners may be alive, so those keep their
-- other leases and their heartbeats.
-- Locks: the breaker's row, then lanes, skipping locked ones. A late owner that settles locks in the same order.
-- Index: outbox_lane_leased.
CREATE OR REPLACE FUNCTION {{p}}outbox_end_expired_leases(p_destination text, p_backoff_ms bigint,
    p_backoff_max_ms bigint, p_crashes_max bigint) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    d constant smallint := {{p}}outbox_destination_number(p_destination);
    begun constant timestamptz := clock_timestamp();
    rows_at tid[];
BEGIN
    INSERT INTO {{p}}outbox_breaker (destination, version) VALUES (d, 0) ON CONFLICT DO NOTHING;
    PERFORM FROM {{p}}outbox_breaker b WHERE b.destination = d FOR UPDATE;
    rows_at := ARRAY(
        SELECT l.ctid
        FROM {{p}}outbox_lane l
        WHERE l.destination = d AND l.state = 'L' AND l.due_at <= begun
        FOR UPDATE SKIP LOCKED);
    RETURN cardinality({{p}}outbox_count_crashes(rows_at, p_backoff_ms, p_backoff_max_ms, p_crashes_max));
END
$$;
