-- Records the topics in which the colony reads each type. For a type that an earlier release dropped, those are all in which it has an offset.
CREATE OR REPLACE FUNCTION core.kafka_note_sources(p_colonia text) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    INSERT INTO core.kafka_source SELECT DISTINCT t.colonia, t.tipo, t.topic FROM core.kafka_type t
    WHERE t.colonia = p_colonia AND (t.active OR t.tipo NOT IN (SELECT a.tipo FROM core.kafka_type a WHERE a.colonia = p_colonia AND a.active
        UNION SELECT s.tipo FROM core.kafka_source s WHERE s.colonia = p_colonia))
    ORDER BY 2, 3 ON CONFLICT DO NOTHING
$$;
