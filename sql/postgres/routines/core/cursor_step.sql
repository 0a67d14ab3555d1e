-- core.cursors_advance for one event, committed asynchronously. Other sessions see the move at once, so it survives the death of its consumer. A crash
-- of the server may lose it, together with its anchor and its count of writes; the holder's next write is then refused. False: nothing was changed.
-- Locks: the lease's row FOR KEY SHARE, then the anchor's and the cursor's.
CREATE OR REPLACE FUNCTION core.cursor_step(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_tipo text, p_sequence bigint, p_event_id uuid,
    p_lock_timeout_ms bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off
    SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    home text;
BEGIN
    home := set_config('synchronous_commit', 'off', true) || set_config('lock_timeout', p_lock_timeout_ms::text, true);
    -- The usual case in one statement: this anchor has the holder's last write, and the event has no dead letter.
    UPDATE core.cursor_anchor a SET last_sequence = p_sequence, event_id = p_event_id, recorded_at = clock_timestamp(), writes = p_writes + 1
    WHERE a.colonia = p_colonia AND a.tipo = p_tipo AND a.token = p_token AND a.writes = p_writes
        AND EXISTS (SELECT FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token FOR KEY SHARE)
        AND (SELECT e.event_id FROM core.event_log e WHERE e.sequence_number = p_sequence) = p_event_id
        AND NOT EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.event_id = p_event_id AND d.colonia = p_colonia)
    RETURNING (SELECT s.schema_name FROM core.colony_schema s WHERE s.colonia = p_colonia) INTO home;
    IF NOT FOUND THEN
        RETURN core.cursors_advance(p_colonia, p_grupo, p_token, ARRAY[p_tipo], ARRAY[p_sequence, p_writes], ARRAY[p_event_id]);
    END IF;
    EXECUTE format('UPDATE %I.consumer_offset SET last_sequence = $2, updated_at = clock_timestamp() WHERE tipo_evento = $1 AND last_sequence < $2', home)
        USING p_tipo, p_sequence;
    RETURN true;
END
$$;
