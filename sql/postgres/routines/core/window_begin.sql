-- Call it before core.lease_begin. p_cursors: [[type, sequence]]. Deletes the rows that no longer count and returns the others. A row without a type
-- comes first, with the window of a previous holder that did not release the lease. No row: the token is not the current one.
CREATE OR REPLACE FUNCTION core.window_begin(p_colonia text, p_grupo text, p_token bigint, p_cursors jsonb, p_window bigint)
    RETURNS TABLE (tipo text, sequence_number bigint, finished boolean, crashes bigint)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    c record;
BEGIN
    SELECT CASE WHEN l.working_token = l.window_token THEN l.window_events ELSE 0 END INTO sequence_number
    FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token FOR KEY SHARE;
    IF NOT FOUND THEN RETURN; END IF;
    RETURN NEXT;
    UPDATE core.consumer_lease l SET window_token = p_token, window_events = p_window, concurrency = NULL
    WHERE l.colonia = p_colonia AND l.grupo = p_grupo;
    FOR c IN SELECT j ->> 0 AS tipo, (j ->> 1)::bigint AS at FROM jsonb_array_elements(p_cursors) j LOOP
        DELETE FROM core.consumer_progress p WHERE p.colonia = p_colonia AND p.tipo = c.tipo AND (p.sequence_number <= c.at
            OR NOT (p.finished OR p.crashes > 0)
            OR NOT EXISTS (SELECT FROM core.cursor_anchor a WHERE a.colonia = p_colonia AND a.tipo = c.tipo AND a.progress_after <= c.at
                AND a.last_sequence <= c.at)
            OR NOT EXISTS (SELECT FROM core.event_position e WHERE e.sequence_number = p.sequence_number AND e.event_id = p.event_id));
        UPDATE core.consumer_progress p SET fences = 0 WHERE p.colonia = p_colonia AND p.tipo = c.tipo AND p.fences > 0;
    END LOOP;
    RETURN QUERY SELECT p.tipo::text, p.sequence_number, p.finished, p.crashes FROM core.consumer_progress p
    WHERE p.colonia = p_colonia AND p.tipo = ANY (ARRAY(SELECT j ->> 0 FROM jsonb_array_elements(p_cursors) j)) ORDER BY p.sequence_number;
END
$$;
