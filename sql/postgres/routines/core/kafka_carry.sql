-- Creates or raises the offsets of types that the group does not read yet. p_offsets is an array of objects with part, tipo, next_offset and stops.
-- With stops, the partition waits for an operator's move.
-- Positions of release 0.2.0 have no types, and get them from core.kafka_seed_types first.
CREATE OR REPLACE FUNCTION core.kafka_carry(p_colonia text, p_grupo text, p_topic text, p_offsets jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    INSERT INTO core.kafka_colony VALUES (p_colonia, p_grupo) ON CONFLICT DO NOTHING;
    PERFORM FROM core.kafka_colony c WHERE c.colonia = p_colonia FOR UPDATE;
    IF NOT EXISTS (SELECT FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic) = (p_colonia, p_grupo, p_topic)) THEN
        DELETE FROM core.kafka_type t WHERE (t.colonia, t.grupo, t.topic) = (p_colonia, p_grupo, p_topic);
        INSERT INTO core.kafka_position (colonia, grupo, topic, part, next_offset, end_offset)
        SELECT p_colonia, p_grupo, p_topic, o.part, min(o.next_offset), max(o.next_offset)
        FROM jsonb_to_recordset(p_offsets) o (part bigint, next_offset bigint) GROUP BY o.part ON CONFLICT DO NOTHING;
    ELSIF NOT EXISTS (SELECT FROM core.kafka_type t WHERE (t.colonia, t.grupo, t.topic) = (p_colonia, p_grupo, p_topic)) THEN
        RETURN;
    END IF;
    PERFORM FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic) = (p_colonia, p_grupo, p_topic) ORDER BY p.part FOR KEY SHARE;
    INSERT INTO core.kafka_type AS t SELECT p_colonia, p_grupo, p_topic, o.part, o.tipo, o.next_offset, false
    FROM jsonb_to_recordset(p_offsets) o (part bigint, tipo text, next_offset bigint)
    ON CONFLICT ON CONSTRAINT kafka_type_pkey DO UPDATE SET next_offset = excluded.next_offset WHERE NOT t.active AND t.next_offset < excluded.next_offset;
    UPDATE core.kafka_position p SET problem = 'KAFKA_OFFSET_GONE' WHERE (p.colonia, p.grupo, p.topic) = (p_colonia, p_grupo, p_topic) AND p.moved_from IS NULL
        AND p.part IN (SELECT o.part FROM jsonb_to_recordset(p_offsets) o (part bigint, stops boolean) WHERE o.stops);
    DELETE FROM core.consumer_retirement r WHERE (r.colonia, r.grupo, r.tipo) = (p_colonia, p_grupo, 'kafka:' || p_topic);
END
$$;
