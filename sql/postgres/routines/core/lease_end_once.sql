-- Records that the holder ends normally at the end of the log. Locks the lease's row.
CREATE OR REPLACE FUNCTION core.lease_end_once(p_colonia text, p_grupo text, p_token bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE core.consumer_lease SET once_token = token WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token
$$;
