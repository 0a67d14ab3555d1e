-- After a failed call: keeps its transaction from finishing the event later. 0: done; 1: it has finished the event; 2: it is still open, so ask
-- again. NULL: the token is not the current one.
CREATE OR REPLACE FUNCTION core.window_fence(p_colonia text, p_grupo text, p_token bigint, p_tipo text, p_sequence bigint, p_event_id uuid, p_fences bigint)
    RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET lock_timeout = '5ms' AS $$
DECLARE
    is_finished boolean;
BEGIN
    PERFORM 1 FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token;
    IF NOT FOUND THEN RETURN NULL; END IF;
    INSERT INTO core.consumer_progress AS p (colonia, tipo, sequence_number, event_id, fences) VALUES (p_colonia, p_tipo, p_sequence, p_event_id, p_fences)
    ON CONFLICT (colonia, tipo, sequence_number) DO UPDATE SET fences = p_fences RETURNING p.finished INTO is_finished;
    -- The next holder counts fences from 0.
    PERFORM 1 FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token FOR KEY SHARE;
    IF NOT FOUND THEN RAISE lock_not_available; END IF;
    RETURN is_finished::integer;
EXCEPTION WHEN lock_not_available THEN
    RETURN 2;
END
$$;
