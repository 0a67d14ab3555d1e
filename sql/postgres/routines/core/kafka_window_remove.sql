-- Removes the rows of the given types below an offset that the position has reached. A row with a failed call stays for a day, since a late transaction
-- with an old snapshot would not see that the position has passed it.
CREATE OR REPLACE FUNCTION core.kafka_window_remove(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_below bigint, p_types jsonb)
    RETURNS void LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    DELETE FROM core.kafka_window w WHERE (w.colonia, w.grupo, w.topic, w.part) = (p_colonia, p_grupo, p_topic, p_part) AND w.record_offset < p_below
        AND p_types ? w.tipo AND (w.failed_calls = 0 OR w.created_at < now() - interval '1 day')
        AND EXISTS (SELECT FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token)
            AND p.next_offset >= p_below)
$$;
