-- Gives a group its first positions in a topic, one offset for each partition. Does nothing if it has any.
CREATE OR REPLACE FUNCTION core.kafka_seed(p_colonia text, p_grupo text, p_topic text, p_offsets bigint[]) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    INSERT INTO core.kafka_position (colonia, grupo, topic, part, next_offset, end_offset)
    SELECT p_colonia, p_grupo, p_topic, o.n - 1, o.at, o.at FROM unnest(p_offsets) WITH ORDINALITY o (at, n)
    WHERE NOT EXISTS (SELECT FROM core.kafka_position p WHERE p.colonia = p_colonia AND p.grupo = p_grupo AND p.topic = p_topic)
    ON CONFLICT DO NOTHING
$$;
