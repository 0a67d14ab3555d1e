-- Lists each cursor with its lag, problem and running handler, followed by the plain subscriptions whose handler has been running for long.
-- The lag is counted up to 10,000 in event_log_tipo_sequence_idx: ANY keeps the type in the ORDER BY, which then only that index gives.
CREATE OR REPLACE FUNCTION core.consumers_status(p_colonia text) RETURNS TABLE (colonia text, grupo text, holder text, live boolean, token bigint,
    tipo text, last_sequence bigint, updated_at timestamptz, lag bigint, oldest timestamptz, problem text, resume_after bigint,
    running_sequence bigint, running_ms bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_sort = off SET enable_incremental_sort = off
    SET enable_seqscan = off SET jit = off AS $$
BEGIN
    RETURN QUERY
    SELECT s.colonia::text, coalesce(l.grupo, '')::text, l.holder, coalesce(l.expires_at > clock_timestamp(), false), coalesce(l.token, 0),
        c.tipo, c.last_sequence, c.updated_at,
        (SELECT count(*) FROM (SELECT 1 FROM core.event_position e WHERE e.tipo = ANY (ARRAY[c.tipo]) AND e.sequence_number > c.last_sequence
            ORDER BY e.tipo, e.sequence_number LIMIT 10000) n),
        (SELECT e.criado_em::timestamptz FROM core.event_position e WHERE e.tipo = ANY (ARRAY[c.tipo]) AND e.sequence_number > c.last_sequence
            ORDER BY e.tipo, e.sequence_number LIMIT 1),
        c.problem, c.resume_after,
        (SELECT e.sequence_number FROM core.event_position e WHERE e.sequence_number = l.running_sequence AND e.tipo || '' = c.tipo),
        (extract(epoch FROM clock_timestamp() - l.running_since) * 1000)::bigint
    FROM core.colony_schema s
    CROSS JOIN LATERAL core.cursors_check(s.colonia, NULL) c
    LEFT JOIN LATERAL (SELECT x.* FROM core.consumer_lease x WHERE x.colonia = s.colonia AND x.grupo NOT LIKE 'live %' AND c.tipo = ANY (x.types)
        ORDER BY x.expires_at DESC LIMIT 1) l ON true
    WHERE p_colonia IS NULL OR s.colonia = p_colonia
    ORDER BY s.colonia COLLATE "C", c.tipo COLLATE "C";
    RETURN QUERY
    SELECT l.colonia::text, l.grupo::text, substr(l.holder, 6), true, l.token,
        (SELECT e.tipo::text FROM core.event_position e WHERE e.sequence_number = l.running_sequence), 0::bigint, l.running_since, 0::bigint,
        NULL::timestamptz, NULL::text, 0::bigint, l.running_sequence, (extract(epoch FROM clock_timestamp() - l.running_since) * 1000)::bigint
    FROM core.consumer_lease l
    WHERE l.grupo LIKE 'live %' AND l.expires_at > clock_timestamp() AND (p_colonia IS NULL OR l.colonia = p_colonia)
        AND EXISTS (SELECT FROM core.event_position e WHERE e.sequence_number = l.running_sequence)
    ORDER BY l.colonia COLLATE "C", l.grupo COLLATE "C";
END
$$;
