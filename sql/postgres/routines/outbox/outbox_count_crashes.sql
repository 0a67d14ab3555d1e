-- Counts a crash against each of these leased lanes, ends their leases, and returns the new addresses of their rows.
-- Every crash is counted here, whether a lease expired or its owner is known to be dead.
--
-- A lane is due at once after its first two crashes. From the third it rests for 15 minutes, or three maximum backoffs if
-- that is less, and at least until its lease ends. The rest must outlast a restart's delay, which reaches 5 minutes in
-- Kubernetes, and the 10 minutes after which that delay is forgotten. At p_crashes_max a lane is due at once again,
-- because the next claim only makes it a dead letter.
--
-- The caller has locked the lanes and set the search path. Further locks: as outbox_space_crashes.
CREATE OR REPLACE FUNCTION {{p}}outbox_count_crashes(p_rows tid[], p_backoff_ms bigint, p_backoff_max_ms bigint,
    p_crashes_max bigint) RETURNS tid[] LANGUAGE plpgsql AS $$
DECLARE
    begun constant timestamptz := clock_timestamp();
    rest constant interval := least(interval '15 min', 3 * p_backoff_max_ms * interval '1 ms');
    rows_at tid[];
    crashed_again smallint[];
BEGIN
    WITH counted AS (
        UPDATE {{p}}outbox_lane l SET
            state = 'R',
            lease_owner = NULL,
            spared = NULL,
            expired_leases = coalesce(l.expired_leases, 0) + 1,
            attempts = {{p}}outbox_lease_expired(l.destination, l.aggregate_id, l.head_sequence, least(l.due_at, begun),
                l.lease_owner, l.attempts),
            due_at = CASE WHEN l.expired_leases + 1 BETWEEN 3 AND p_crashes_max - 1
                THEN greatest(l.due_at, begun + rest)
                ELSE least(l.due_at, begun) END
        WHERE l.ctid = ANY (p_rows)
        RETURNING l.ctid AS row_at, l.destination, l.expired_leases)
    SELECT array_agg(c.row_at), array_agg(DISTINCT c.destination) FILTER (WHERE c.expired_leases > 1)
    INTO rows_at, crashed_again
    FROM counted c;
    PERFORM {{p}}outbox_space_crashes(d, p_backoff_ms, p_backoff_max_ms) FROM unnest(crashed_again) d;
    RETURN coalesce(rows_at, '{}');
END
$$;
