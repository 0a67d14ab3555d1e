-- Extends a consumer's lease.
-- p_lease_ms 0 gives it back. False: the token is not the current one.
CREATE OR REPLACE FUNCTION core.lease_extend(p_colonia text, p_grupo text, p_token bigint, p_lease_ms bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.consumer_lease SET expires_at =
        CASE WHEN p_lease_ms = 0 THEN '-infinity' ELSE clock_timestamp() + p_lease_ms * interval '1 millisecond' END
    WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token;
    RETURN FOUND;
END
$$;
