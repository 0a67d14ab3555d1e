-- Stores the result of the reprocessing requests that a consumer took. False: the token is not the current one.
CREATE OR REPLACE FUNCTION core.request_settle(p_colonia text, p_grupo text, p_token bigint, p_reprocessados bigint, p_failed bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM 1 FROM core.consumer_lease WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token FOR SHARE;
    IF NOT FOUND THEN RETURN false; END IF;
    UPDATE core.reprocess_request SET status = 'done', reprocessados = coalesce(reprocessados, 0) + p_reprocessados, failed = p_failed, done_at = clock_timestamp()
    WHERE colonia = p_colonia AND grupo = p_grupo AND status IN ('open', 'taken') AND status = 'taken' AND token = p_token;
    RETURN true;
END
$$;
