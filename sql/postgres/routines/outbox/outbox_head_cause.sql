-- The cause of a lane: that of the attempt which gave the lane its error code. An expired lease leaves that code as it is.
-- It has no settings, so that the planner inlines it. The caller has set the search path. No locks. Index: outbox_attempt_pkey.
CREATE OR REPLACE FUNCTION {{p}}outbox_head_cause(p_destination smallint, p_aggregate bigint, p_head bigint, p_failed_at timestamptz)
    RETURNS TABLE (cause text, error_class text, error_location text) LANGUAGE sql STABLE AS $$
    SELECT a.cause, a.error_class, a.error_location FROM {{p}}outbox_attempt a
    WHERE p_failed_at IS NOT NULL AND a.aggregate_id = p_aggregate AND a.aggregate_sequence = p_head AND a.destination = p_destination
        AND a.error_code <> 'LEASE_EXPIRED'
    ORDER BY a.attempt DESC LIMIT 1
$$;
