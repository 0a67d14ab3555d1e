-- A consumer that keeps up moves one cursor for each event, and the next event waits for that. The colony's table is named at run time, so its statement is
-- planned each time: for one type it needs no join. Dead letters are only written to when an event has one. Locks and answer as before.
CREATE OR REPLACE FUNCTION core.cursors_advance(p_colonia text, p_grupo text, p_token bigint, p_types text[], p_sequences bigint[], p_resolved uuid[])
    RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    home text;
    letters boolean;
    closed bigint[];
BEGIN
    PERFORM 1 FROM core.consumer_lease WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token FOR SHARE;
    IF NOT FOUND THEN RETURN false; END IF;
    SELECT s.schema_name, EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.event_id = ANY (p_resolved)) INTO home, letters
    FROM core.colony_schema s WHERE s.colonia = p_colonia;
    IF cardinality(p_types) = 1 THEN
        EXECUTE format('UPDATE %I.consumer_offset SET last_sequence = $2, updated_at = clock_timestamp() WHERE tipo_evento = $1 AND last_sequence < $2', home)
            USING p_types[1], p_sequences[1];
    ELSE
        EXECUTE format('UPDATE %I.consumer_offset o SET last_sequence = t.last_sequence, updated_at = clock_timestamp() '
            'FROM unnest($1, $2) t(tipo, last_sequence) WHERE o.tipo_evento = t.tipo AND o.last_sequence < t.last_sequence', home) USING p_types, p_sequences;
    END IF;
    IF NOT letters THEN RETURN true; END IF;
    WITH resolved AS (UPDATE core.dead_letter_queue d SET status = 'resolved', resolvido_em = clock_timestamp()
        WHERE d.event_id = ANY (p_resolved) AND d.colonia = p_colonia AND d.status IN ('pendente', 'retrying', 'failed_permanent') RETURNING d.id)
    SELECT array_agg(r.id) INTO closed FROM resolved r;
    IF closed IS NOT NULL THEN DELETE FROM core.dead_letter_lease l WHERE l.dead_letter_id = ANY (closed); END IF;
    RETURN true;
END
$$;
