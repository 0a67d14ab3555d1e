-- The first key that a consumer which is not retired has yet to handle. Its lag and its cursor need the keys from there on.
CREATE OR REPLACE FUNCTION core.archive_first_awaited() RETURNS TABLE (sequence_number bigint, colonia text) LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT k.sequence_number, c.colonia::text FROM core.cursor_anchor c
    CROSS JOIN LATERAL (SELECT a.sequence_number FROM core.archived_event a WHERE a.tipo = ANY (ARRAY[c.tipo]) AND a.sequence_number > c.last_sequence
        ORDER BY a.tipo, a.sequence_number LIMIT 1) k
    WHERE NOT EXISTS (SELECT FROM core.consumer_retirement r WHERE (r.colonia, r.grupo, r.tipo) = (c.colonia, '', c.tipo))
    ORDER BY 1, 2 LIMIT 1
$$;
