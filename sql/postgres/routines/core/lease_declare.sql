-- Records the guarantees of a consumer's handlers.
-- False: the token is not the current one. Writes nothing where it was said before.
CREATE OR REPLACE FUNCTION core.lease_declare(p_colonia text, p_grupo text, p_token bigint, p_guarantee text, p_because text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM 1 FROM core.consumer_lease WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token FOR SHARE;
    IF NOT FOUND THEN RETURN false; END IF;
    INSERT INTO core.handler_guarantee AS g (colonia, grupo, guarantee, because, declared_at)
    VALUES (p_colonia, p_grupo, p_guarantee, p_because, clock_timestamp())
    ON CONFLICT (colonia, grupo) DO UPDATE SET guarantee = excluded.guarantee, because = excluded.because, declared_at = excluded.declared_at
    WHERE (g.guarantee, g.because) IS DISTINCT FROM (excluded.guarantee, excluded.because);
    RETURN true;
END
$$;
