-- Call it in the effect's transaction. Records the event as finished and resolves its dead letter. It locks the lease's row FOR KEY SHARE and the
-- event's own row, so concurrent handlers never wait for each other. p_after_sequence: an event that must be finished already; 0: none.
-- False: roll back.
CREATE OR REPLACE FUNCTION core.event_finish(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_tipo text, p_sequence bigint, p_event_id uuid,
    p_fences bigint, p_after_tipo text, p_after_sequence bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
BEGIN
    PERFORM 1 FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token FOR KEY SHARE;
    IF NOT FOUND OR NOT core.lease_is_continuous(p_colonia, p_token, p_writes, p_event_id, ARRAY[p_sequence]) THEN RETURN false; END IF;
    IF p_after_sequence > 0
        AND NOT EXISTS (SELECT FROM core.consumer_progress p
            WHERE p.colonia = p_colonia AND p.tipo = p_after_tipo AND p.sequence_number = p_after_sequence AND p.finished)
        AND NOT EXISTS (SELECT FROM core.cursor_anchor a WHERE a.colonia = p_colonia AND a.tipo = p_after_tipo AND a.last_sequence >= p_after_sequence) THEN
        RETURN false;
    END IF;
    INSERT INTO core.consumer_progress AS p (colonia, tipo, sequence_number, event_id, finished) VALUES (p_colonia, p_tipo, p_sequence, p_event_id, true)
    ON CONFLICT (colonia, tipo, sequence_number) DO UPDATE SET finished = true WHERE NOT p.finished AND p.fences <= p_fences;
    -- The cursor is read after the insert, which waits for a checkpoint that is deleting the row.
    IF NOT FOUND OR EXISTS (SELECT FROM core.cursor_anchor a WHERE a.colonia = p_colonia AND a.tipo = p_tipo AND a.last_sequence >= p_sequence) THEN
        RETURN false;
    END IF;
    IF EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.event_id = p_event_id AND d.colonia = p_colonia) THEN
        PERFORM core.dead_letter_resolve(p_event_id, p_colonia);
    END IF;
    RETURN true;
END
$$;
