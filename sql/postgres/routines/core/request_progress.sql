-- Stores what a consumer did for its reprocessing requests before it stopped. The next holder tries the failed rows again, so only successes add up.
CREATE OR REPLACE FUNCTION core.request_progress(p_colonia text, p_grupo text, p_token bigint, p_reprocessados bigint, p_failed bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE core.reprocess_request SET reprocessados = coalesce(reprocessados, 0) + p_reprocessados, failed = p_failed
    WHERE colonia = p_colonia AND grupo = p_grupo AND status IN ('open', 'taken') AND status = 'taken' AND token = p_token
$$;
