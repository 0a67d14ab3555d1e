-- Extends the lease of a dead letter's retry.
-- False: the row is not being retried under this token.
CREATE OR REPLACE FUNCTION core.dead_letter_extend(p_id bigint, p_token bigint, p_lease_ms bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM core.dead_letter_lease WHERE dead_letter_id = p_id AND token = p_token
        AND NOT EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.id = p_id AND d.status = 'retrying');
    UPDATE core.dead_letter_lease SET expires_at = clock_timestamp() + p_lease_ms * interval '1 millisecond'
    WHERE dead_letter_id = p_id AND token = p_token;
    RETURN FOUND;
END
$$;
