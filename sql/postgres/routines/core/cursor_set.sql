-- Moves one cursor to any position, recreates it where it was lost, and voids the lease of its consumer. A move that does not go forward asks for a
-- replay, so it also forgets the events that were finished beyond the cursor. False: the colony never consumed this type.
CREATE OR REPLACE FUNCTION core.cursor_set(p_colonia text, p_tipo text, p_sequence bigint, p_entity text, p_entity_id text, p_change text, p_action text,
    p_user text, p_metadata jsonb) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    home CONSTANT text := (SELECT s.schema_name FROM core.colony_schema s WHERE s.colonia = p_colonia);
    replays boolean;
BEGIN
    IF home IS NULL OR NOT EXISTS (SELECT FROM core.cursors_check(p_colonia, ARRAY[p_tipo])) THEN RETURN false; END IF;
    -- The holder keeps the row: only a new token makes it read the cursors again.
    UPDATE core.consumer_lease l SET token = greatest(core.fencing_token_next(), l.token + 1)
    WHERE l.colonia = p_colonia AND l.grupo NOT LIKE 'live %' AND p_tipo = ANY (l.types);
    IF to_regclass(format('%I.consumer_offset', home)) IS NULL THEN
        DELETE FROM core.colony_schema s WHERE s.colonia = p_colonia;
        PERFORM core.cursors_prepare(p_colonia, home);
    END IF;
    EXECUTE format('SELECT EXISTS (SELECT FROM %I.consumer_offset o WHERE o.tipo_evento = $1 AND o.last_sequence >= $2 '
        'AND EXISTS (SELECT FROM core.cursor_anchor a WHERE a.colonia = $3 AND a.tipo = $1 AND a.last_sequence >= $2))', home)
        INTO replays USING p_tipo, p_sequence, p_colonia;
    IF replays THEN
        DELETE FROM core.consumer_progress p WHERE p.colonia = p_colonia AND p.tipo = p_tipo;
    END IF;
    INSERT INTO core.cursor_anchor (colonia, tipo, last_sequence, event_id, recorded_at)
    VALUES (p_colonia, p_tipo, p_sequence,
        (SELECT e.event_id FROM core.event_position e WHERE e.sequence_number <= p_sequence ORDER BY e.sequence_number DESC LIMIT 1), clock_timestamp())
    ON CONFLICT (colonia, tipo) DO UPDATE SET last_sequence = excluded.last_sequence, event_id = excluded.event_id, recorded_at = excluded.recorded_at;
    EXECUTE format('INSERT INTO %I.consumer_offset (tipo_evento, last_sequence, updated_at) VALUES ($1, $2, clock_timestamp()) '
        'ON CONFLICT (tipo_evento) DO UPDATE SET last_sequence = excluded.last_sequence, updated_at = excluded.updated_at', home) USING p_tipo, p_sequence;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
    RETURN true;
END
$$;
