-- Records on a lease that its holder is retrying.
-- p_failures 0: the retries are over. p_ms: the time since the first failure. False: the token is not the current one.
CREATE OR REPLACE FUNCTION core.lease_set_retry(p_colonia text, p_grupo text, p_token bigint, p_tipo text, p_sequence bigint, p_failures bigint, p_ms bigint)
    RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.consumer_lease SET retry_token = CASE WHEN p_failures > 0 THEN token END, retry_tipo = p_tipo, retry_sequence = p_sequence,
        retry_failures = p_failures, retry_since = clock_timestamp() - p_ms * interval '1 millisecond'
    WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token;
    RETURN FOUND;
END
$$;
