-- Every cursor of a colony (of p_types, unless NULL), lost ones included, and whether it fits the log. problem: NULL, 'lost', 'ahead' or 'diverged'.
-- resume_after, with a problem: the newest event that the consumer can have seen.
CREATE OR REPLACE FUNCTION core.cursors_check(p_colonia text, p_types text[])
    RETURNS TABLE (tipo text, last_sequence bigint, updated_at timestamptz, problem text, resume_after bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    offsets CONSTANT regclass := (SELECT to_regclass(format('%I.consumer_offset', s.schema_name)) FROM core.colony_schema s WHERE s.colonia = p_colonia);
    log_end CONSTANT bigint := coalesce((SELECT max(e.sequence_number) FROM core.event_position e), 0);
    c record;
    anchor_fits boolean;
BEGIN
    FOR c IN EXECUTE format('SELECT coalesce(o.tipo_evento, a.tipo)::text AS tipo, o.last_sequence AS stored, o.updated_at::timestamptz, '
        'a.last_sequence AS anchored, a.event_id, a.recorded_at::timestamptz '
        'FROM %s o FULL JOIN (SELECT * FROM core.cursor_anchor WHERE colonia = $1) a ON a.tipo = o.tipo_evento '
        'WHERE $2 IS NULL OR coalesce(o.tipo_evento, a.tipo) = ANY ($2)',
        coalesce(offsets::text, '(SELECT NULL::text AS tipo_evento, NULL::bigint AS last_sequence, NULL::timestamptz AS updated_at LIMIT 0)'))
        USING p_colonia, p_types
    LOOP
        tipo := c.tipo;
        last_sequence := coalesce(c.stored, c.anchored);
        updated_at := coalesce(c.updated_at, c.recorded_at, 'epoch');
        anchor_fits := c.anchored <= log_end AND coalesce((SELECT e.event_id IS NOT DISTINCT FROM c.event_id OR c.anchored <= core.archive_horizon() FROM core.event_position e
            WHERE e.sequence_number <= c.anchored ORDER BY e.sequence_number DESC LIMIT 1), true);
        problem := CASE
            WHEN c.stored IS NULL THEN 'lost'
            WHEN c.stored > log_end THEN 'ahead'
            WHEN c.anchored <= c.stored AND NOT anchor_fits THEN 'diverged'
            -- Moved without its anchor: no consumer has seen an event that is newer than the move. Both times are rounded to 1/100 s.
            WHEN c.anchored IS DISTINCT FROM c.stored AND (SELECT e.criado_em FROM core.event_position e WHERE e.sequence_number <= c.stored
                ORDER BY e.sequence_number DESC LIMIT 1) > c.updated_at + interval '15 milliseconds' THEN 'diverged'
            END;
        resume_after := CASE WHEN anchor_fits AND c.anchored <= last_sequence THEN c.anchored ELSE 0 END;
        IF problem IS NOT NULL THEN
            resume_after := coalesce((SELECT e.sequence_number FROM core.event_position e WHERE e.sequence_number > resume_after
                AND e.sequence_number <= last_sequence AND e.criado_em < updated_at ORDER BY e.sequence_number DESC LIMIT 1), resume_after);
        END IF;
        RETURN NEXT;
    END LOOP;
END
$$;
