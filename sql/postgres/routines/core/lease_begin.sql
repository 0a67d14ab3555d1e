-- Records that the holder begins to deliver, anchors its cursors, and returns what the previous holder left. Waits for open transactions that moved
-- one of the cursors. No row: the token is not the current one.
CREATE OR REPLACE FUNCTION core.lease_begin(p_colonia text, p_grupo text, p_token bigint)
    RETURNS TABLE (working_token bigint, suspect_sequence bigint, suspect_attempt bigint)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    found_lease core.consumer_lease%ROWTYPE;
BEGIN
    SELECT l.* INTO found_lease FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token FOR KEY SHARE;
    IF NOT FOUND THEN RETURN; END IF;
    PERFORM 1 FROM core.cursor_anchor a WHERE a.colonia = p_colonia AND a.tipo = ANY (found_lease.types) FOR UPDATE;
    EXECUTE format('INSERT INTO core.cursor_anchor AS a (colonia, tipo, last_sequence, event_id, recorded_at) '
        'SELECT $1, o.tipo_evento, o.last_sequence, '
        '(SELECT e.event_id FROM core.event_position e WHERE e.sequence_number <= o.last_sequence ORDER BY e.sequence_number DESC LIMIT 1), o.updated_at '
        'FROM %I.consumer_offset o WHERE o.tipo_evento = ANY ($2) '
        'ON CONFLICT (colonia, tipo) DO UPDATE SET last_sequence = excluded.last_sequence, event_id = excluded.event_id, recorded_at = excluded.recorded_at '
        'WHERE a.last_sequence <> excluded.last_sequence',
        (SELECT s.schema_name FROM core.colony_schema s WHERE s.colonia = p_colonia)) USING p_colonia, found_lease.types;
    UPDATE core.consumer_lease l SET working_token = p_token,
        suspect_sequence = CASE WHEN l.working_token IS NOT NULL THEN l.suspect_sequence END
    WHERE l.colonia = p_colonia AND l.grupo = p_grupo;
    RETURN QUERY SELECT found_lease.working_token, found_lease.suspect_sequence, found_lease.suspect_attempt;
END
$$;
