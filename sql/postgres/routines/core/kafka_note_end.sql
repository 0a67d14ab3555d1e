-- Records the end offsets of Kafka partitions.
-- SKIP LOCKED: a handler's open transaction must not hold up the lag of other partitions.
CREATE OR REPLACE FUNCTION core.kafka_note_end(p_topic text, p_part bigint, p_end bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE core.kafka_position p SET end_offset = p_end, behind_since = coalesce(p.behind_since, clock_timestamp())
    WHERE (p.colonia, p.grupo, p.topic, p.part) IN (SELECT x.colonia, x.grupo, x.topic, x.part FROM core.kafka_position x
        WHERE x.topic = p_topic AND x.part = p_part AND x.end_offset < p_end FOR UPDATE SKIP LOCKED)
$$;
