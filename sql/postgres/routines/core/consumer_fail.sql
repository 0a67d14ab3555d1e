-- dead_letter_fail for a durable consumer, which also counts the holder's write. NULL: refused, and nothing was changed.
CREATE OR REPLACE FUNCTION core.consumer_fail(p_event_id uuid, p_sequence bigint, p_colonia text, p_handler text, p_message text, p_stack text,
    p_max bigint, p_grupo text, p_token bigint, p_writes bigint) RETURNS integer
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM 1 FROM core.consumer_lease WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token FOR KEY SHARE;
    IF NOT FOUND OR NOT core.lease_is_continuous(p_colonia, p_token, p_writes, p_event_id, ARRAY[p_sequence]) THEN RETURN NULL; END IF;
    UPDATE core.cursor_anchor a SET token = p_token, writes = p_writes + 1
    WHERE a.colonia = p_colonia AND a.tipo = (SELECT e.tipo FROM core.event_position_of(p_event_id) e);
    RETURN core.dead_letter_fail(p_event_id, p_sequence, p_colonia, p_handler, p_message, p_stack, p_max, NULL, NULL);
END
$$;
