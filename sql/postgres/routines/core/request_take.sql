-- Takes a consumer's reprocessing requests.
-- NULL: the token is not the current one.
CREATE OR REPLACE FUNCTION core.request_take(p_colonia text, p_grupo text, p_token bigint) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    newest bigint;
BEGIN
    PERFORM 1 FROM core.consumer_lease WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token FOR SHARE;
    IF NOT FOUND THEN RETURN NULL; END IF;
    WITH taken AS (UPDATE core.reprocess_request r SET status = 'taken', token = p_token
        WHERE r.colonia = p_colonia AND r.grupo = p_grupo AND r.status IN ('open', 'taken') RETURNING r.request)
    SELECT coalesce(max(t.request), 0) INTO newest FROM taken t;
    RETURN newest;
END
$$;
