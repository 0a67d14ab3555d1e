-- The dead letters that were resolved before p_before and that no consumer needs. One that its colony's cursor has not passed keeps the event from
-- being delivered again. p_limit NULL: all.
CREATE OR REPLACE FUNCTION core.dead_letters_purgeable(p_before timestamptz, p_limit bigint) RETURNS SETOF bigint
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_sort = off SET jit = off AS $$
    SELECT d.id::bigint FROM core.dead_letter_queue d WHERE d.status = 'resolved' AND coalesce(d.resolvido_em, d.ultima_tentativa) < p_before
        AND (SELECT 1 FROM core.cursor_anchor c WHERE c.colonia = d.colonia AND c.last_sequence < d.sequence_number
            AND c.tipo = (SELECT e.tipo FROM core.event_position e WHERE e.sequence_number = d.sequence_number LIMIT 1) LIMIT 1) IS NULL
        AND (SELECT 1 FROM core.kafka_failure f WHERE (f.colonia, f.event_id) = (d.colonia, d.event_id) AND f.running LIMIT 1) IS NULL
    ORDER BY coalesce(d.resolvido_em, d.ultima_tentativa) LIMIT p_limit
$$;
