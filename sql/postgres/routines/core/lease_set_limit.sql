-- Records on a lease the time limit of its holder's handler calls; 0: none. False: the token is not the current one.
CREATE OR REPLACE FUNCTION core.lease_set_limit(p_colonia text, p_grupo text, p_token bigint, p_ms bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.consumer_lease SET limit_token = token, limit_ms = p_ms WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token;
    RETURN FOUND;
END
$$;
