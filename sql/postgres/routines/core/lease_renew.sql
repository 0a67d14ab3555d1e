-- Renews a consumer's lease.
-- p_running_sequence 0: no handler has been running for long. p_lease_ms 0 releases the lease. False: the token is not the current one.
CREATE OR REPLACE FUNCTION core.lease_renew(p_colonia text, p_grupo text, p_token bigint, p_lease_ms bigint, p_running_sequence bigint, p_running_ms bigint)
    RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.consumer_lease SET
        expires_at = CASE WHEN p_lease_ms = 0 THEN '-infinity' ELSE clock_timestamp() + p_lease_ms * interval '1 millisecond' END,
        working_token = CASE WHEN p_lease_ms = 0 THEN nullif(working_token, token) ELSE working_token END,
        running_sequence = nullif(p_running_sequence, 0),
        running_since = CASE WHEN p_running_sequence <> 0 THEN clock_timestamp() - p_running_ms * interval '1 millisecond' END
    WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token;
    RETURN FOUND;
END
$$;
