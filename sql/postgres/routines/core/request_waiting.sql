-- Looks for a consumer's waiting reprocessing request.
-- NULL: nothing waits. Those that an earlier holder of the group took and did not finish wait again.
CREATE OR REPLACE FUNCTION core.request_waiting(p_colonia text, p_grupo text, p_token bigint) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT max(r.request) FROM core.reprocess_request r
    WHERE r.colonia = p_colonia AND r.grupo = p_grupo AND r.status IN ('open', 'taken') AND (r.status = 'open' OR r.token <> p_token)
$$;
