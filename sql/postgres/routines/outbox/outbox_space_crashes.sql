-- Follows a repeated crash at a destination. A head is blamed from its third crash on, and until it has been a dead letter for an hour.
-- Due suspects of a blamed type go behind the others, which are more likely to be innocent, in the order of their crashes.
-- Two blamed heads pause the destination for five backoffs, and each further one doubles that. The caller has set the search path.
-- Locks: lanes, skipping locked ones, then the breaker's row. Reads the destination's lanes by outbox_lane_due and outbox_lane_dead.
CREATE OR REPLACE FUNCTION {{p}}outbox_space_crashes(p_destination smallint, p_backoff_ms bigint, p_backoff_max_ms bigint) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    begun constant timestamptz := clock_timestamp();
    blamed bigint;
    similar_rows tid[];
BEGIN
    WITH suspect AS (SELECT l.ctid AS row_at, l.expired_leases >= 3 AS is_blamed, (SELECT m.message_type FROM {{p}}outbox_message m
            WHERE m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence AND (m.destinations >> l.destination) & 1 = 1
            ORDER BY m.aggregate_sequence LIMIT 1) AS message_type
        FROM {{p}}outbox_lane l WHERE l.destination = p_destination AND l.expired_leases > 0 AND l.attempts > 0
            AND (l.state <> 'X' OR l.state = 'X' AND l.failed_at > begun - interval '1 hour'))
    SELECT count(*) FILTER (WHERE s.is_blamed), array_agg(s.row_at) INTO blamed, similar_rows FROM suspect s
    WHERE s.message_type IN (SELECT b.message_type FROM suspect b WHERE b.is_blamed);
    UPDATE {{p}}outbox_lane o SET due_at = begun + o.expired_leases * interval '1 us' WHERE o.ctid = ANY (ARRAY(SELECT l.ctid FROM {{p}}outbox_lane l
        WHERE l.ctid = ANY (similar_rows) AND l.state = 'R' AND l.due_at < begun FOR UPDATE SKIP LOCKED));
    IF blamed < 2 THEN RETURN; END IF;
    INSERT INTO {{p}}outbox_breaker (destination, version, crash_pause_until)
    VALUES (p_destination, 0, begun + least(5 * p_backoff_ms * 2 ^ least(blamed - 2, 20), p_backoff_max_ms) * interval '1 ms')
    ON CONFLICT (destination) DO UPDATE SET crash_pause_until = EXCLUDED.crash_pause_until;
END
$$;
