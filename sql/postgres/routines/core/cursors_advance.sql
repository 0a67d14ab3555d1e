-- Moves a consumer's cursors forward.
-- False: the token is not the current one, and nothing was changed. FOR KEY SHARE holds the token until the caller's commit. Cursors never go back.
-- p_sequences may have one element more than p_types: the number of writes that the holder has made under this token. It is not a parameter of its
-- own because colony roles were granted exactly this function.
CREATE OR REPLACE FUNCTION core.cursors_advance(p_colonia text, p_grupo text, p_token bigint, p_types text[], p_sequences bigint[], p_resolved uuid[])
    RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    type_count CONSTANT integer := coalesce(cardinality(p_types), 0);
    earlier_writes CONSTANT bigint := p_sequences[type_count + 1];
    home text;
    letters boolean;
    closed bigint[];
BEGIN
    PERFORM 1 FROM core.consumer_lease WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token FOR KEY SHARE;
    IF NOT FOUND THEN RETURN false; END IF;
    IF earlier_writes IS NOT NULL
        AND NOT core.lease_is_continuous(p_colonia, p_token, earlier_writes, p_resolved[cardinality(p_resolved)], p_sequences[1:type_count]) THEN
        RETURN false;
    END IF;
    SELECT s.schema_name, EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.event_id = ANY (p_resolved)) INTO home, letters
    FROM core.colony_schema s WHERE s.colonia = p_colonia;
    FOR i IN 1 .. type_count LOOP
        UPDATE core.cursor_anchor a SET last_sequence = p_sequences[i], recorded_at = clock_timestamp(), token = p_token,
            writes = coalesce(earlier_writes, 0) + 1,
            event_id = (SELECT e.event_id FROM core.event_position e WHERE e.sequence_number <= p_sequences[i] ORDER BY e.sequence_number DESC LIMIT 1)
        WHERE a.colonia = p_colonia AND a.tipo = p_types[i];
    END LOOP;
    IF type_count = 1 THEN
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
