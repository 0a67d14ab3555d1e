-- Records an expired lease as a failed attempt, and returns the lane's new count.
CREATE OR REPLACE FUNCTION {{p}}outbox_lease_expired(p_destination smallint, p_aggregate bigint, p_head bigint, p_at timestamptz, p_worker text, p_attempts integer)
    RETURNS integer LANGUAGE plpgsql AS $$
BEGIN
    PERFORM {{p}}outbox_attempt_add(p_destination, p_aggregate, p_head, p_at, p_worker, 'LEASE_EXPIRED', NULL);
    RETURN p_attempts + 1;
END
$$;
