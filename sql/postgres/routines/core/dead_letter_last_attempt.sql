-- Marks the running retry of a dead letter as its last.
-- If this retry's process dies, the dead letter becomes failed_permanent. False: the row is not being retried under this token.
CREATE OR REPLACE FUNCTION core.dead_letter_last_attempt(p_id bigint, p_token bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.dead_letter_lease SET last_attempt = true WHERE dead_letter_id = p_id AND token = p_token;
    RETURN FOUND;
END
$$;
