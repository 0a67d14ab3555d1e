-- Creates a consumer's missing cursors.
-- How many cursors were absent and exist now; NULL: the token is not the current one. Never overwrites. p_action NULL: not audited.
-- p_token 0: the caller has no lease. Its cursors are anchored at once, and a cursor that was lost is left to the lease's holder.
CREATE OR REPLACE FUNCTION core.cursors_seed(p_colonia text, p_grupo text, p_token bigint, p_types text[], p_sequences bigint[], p_entity text,
    p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    seeded text[];
BEGIN
    IF p_token <> 0 THEN
        PERFORM 1 FROM core.consumer_lease WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token FOR SHARE;
        IF NOT FOUND THEN RETURN NULL; END IF;
    END IF;
    -- In the order of the types, so that two processes which list them differently do not deadlock.
    EXECUTE format('WITH inserted AS (INSERT INTO %I.consumer_offset (tipo_evento, last_sequence, updated_at) '
        'SELECT t.tipo, t.last_sequence, clock_timestamp() FROM unnest($1, $2) t(tipo, last_sequence) '
        'WHERE $3 <> 0 OR NOT EXISTS (SELECT FROM core.cursor_anchor a WHERE a.colonia = $4 AND a.tipo = t.tipo) ORDER BY t.tipo '
        'ON CONFLICT (tipo_evento) DO NOTHING RETURNING tipo_evento::text) SELECT array_agg(tipo_evento) FROM inserted',
        (SELECT s.schema_name FROM core.colony_schema s WHERE s.colonia = p_colonia)) INTO seeded USING p_types, p_sequences, p_token, p_colonia;
    IF seeded IS NULL THEN RETURN 0; END IF;
    -- The events that were finished beyond a deleted cursor are due again.
    UPDATE core.cursor_anchor a SET progress_after = NULL WHERE a.colonia = p_colonia AND a.tipo = ANY (seeded);
    INSERT INTO core.cursor_anchor (colonia, tipo, last_sequence, event_id, recorded_at)
    SELECT p_colonia, t.tipo, t.last_sequence,
        (SELECT e.event_id FROM core.event_position e WHERE e.sequence_number <= t.last_sequence ORDER BY e.sequence_number DESC LIMIT 1), clock_timestamp()
    FROM unnest(p_types, p_sequences) t (tipo, last_sequence) WHERE p_token = 0 AND t.tipo = ANY (seeded)
    ON CONFLICT (colonia, tipo) DO NOTHING;
    IF p_action IS NOT NULL THEN
        INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
        VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata);
    END IF;
    RETURN cardinality(seeded);
END
$$;
