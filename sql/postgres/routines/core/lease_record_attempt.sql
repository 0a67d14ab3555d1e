-- Records on the lease which event its holder is attempting.
-- False: the token is not the current one.
CREATE OR REPLACE FUNCTION core.lease_record_attempt(p_colonia text, p_grupo text, p_token bigint, p_sequence bigint, p_attempt bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.consumer_lease SET suspect_sequence = p_sequence, suspect_attempt = p_attempt
    WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token;
    RETURN FOUND;
END
$$;
