-- Lists the cursors for operators. The lag is counted up to 10,000.
-- A consumer's lag is read from event_log_tipo_sequence_idx, whatever statistics say: with few types the planner walked the log, to its end for a
-- type that is rare. ANY keeps the type in the ORDER BY, which then only that index gives.
CREATE OR REPLACE FUNCTION core.consumers_list(p_colonia text) RETURNS TABLE (colonia text, grupo text, holder text, live boolean, token bigint,
    tipo text, last_sequence bigint, updated_at timestamptz, lag bigint, oldest timestamptz)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_sort = off SET enable_incremental_sort = off SET jit = off AS $$
DECLARE
    c record;
BEGIN
    FOR c IN SELECT s.colonia, s.schema_name FROM core.colony_schema s WHERE p_colonia IS NULL OR s.colonia = p_colonia
        ORDER BY s.colonia COLLATE "C" LOOP
        RETURN QUERY EXECUTE format('SELECT $1::text, coalesce(l.grupo, '''')::text, l.holder, coalesce(l.expires_at > clock_timestamp(), false), '
            'coalesce(l.token, 0), o.tipo_evento::text, o.last_sequence, o.updated_at::timestamptz, '
            '(SELECT count(*) FROM (SELECT 1 FROM core.event_position e WHERE e.tipo = ANY (ARRAY[o.tipo_evento]) AND e.sequence_number > o.last_sequence '
            'ORDER BY e.tipo, e.sequence_number LIMIT 10000) n), '
            '(SELECT e.criado_em::timestamptz FROM core.event_position e WHERE e.tipo = ANY (ARRAY[o.tipo_evento]) AND e.sequence_number > o.last_sequence '
            'ORDER BY e.tipo, e.sequence_number LIMIT 1) '
            'FROM %I.consumer_offset o LEFT JOIN LATERAL (SELECT x.* FROM core.consumer_lease x WHERE x.colonia = $1 AND left(x.grupo, 5) <> ''live '' AND o.tipo_evento = ANY (x.types) '
            'ORDER BY x.expires_at DESC LIMIT 1) l ON true ORDER BY o.tipo_evento COLLATE "C"', c.schema_name) USING c.colonia;
    END LOOP;
END
$$;
