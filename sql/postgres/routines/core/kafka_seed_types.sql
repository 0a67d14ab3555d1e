-- Gives a group the positions and types that it lacks in a topic, and returns whether it had no position there. The arrays have one offset for each
-- partition: where a new group starts, and where a new type of an existing group starts. A partition that was added starts at 0.
CREATE OR REPLACE FUNCTION core.kafka_seed_types(p_colonia text, p_grupo text, p_topic text, p_group_mark text, p_types text[], p_group_offsets bigint[],
    p_type_offsets bigint[]) RETURNS boolean LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    fresh boolean;
BEGIN
    INSERT INTO core.kafka_colony VALUES (p_colonia, p_grupo) ON CONFLICT DO NOTHING;
    PERFORM FROM core.kafka_colony c WHERE c.colonia = p_colonia FOR UPDATE;
    fresh := NOT EXISTS (SELECT FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic) = (p_colonia, p_grupo, p_topic));
    IF fresh THEN
        DELETE FROM core.kafka_type t WHERE (t.colonia, t.grupo, t.topic) = (p_colonia, p_grupo, p_topic);
    ELSIF NOT EXISTS (SELECT FROM core.kafka_type t WHERE (t.colonia, t.grupo, t.topic) = (p_colonia, p_grupo, p_topic)) THEN
        INSERT INTO core.kafka_type SELECT p_colonia, p_grupo, p_topic, p.part, t, 0, true
        FROM core.kafka_position p, unnest(coalesce(
            (SELECT array_agg(e.tipo) FROM core.kafka_earlier_type e WHERE (e.colonia, e.group_mark) = (p_colonia, p_group_mark)), p_types)) t
        WHERE (p.colonia, p.grupo, p.topic) = (p_colonia, p_grupo, p_topic);
    END IF;
    INSERT INTO core.kafka_position (colonia, grupo, topic, part, next_offset, end_offset)
    SELECT p_colonia, p_grupo, p_topic, o.n - 1, o.at * fresh::int, o.at * fresh::int FROM unnest(p_group_offsets) WITH ORDINALITY o (at, n)
    WHERE NOT EXISTS (SELECT FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, o.n - 1))
    ON CONFLICT DO NOTHING;
    INSERT INTO core.kafka_type SELECT p_colonia, p_grupo, p_topic, o.n - 1, t, o.at, fresh
    FROM unnest(CASE WHEN fresh THEN p_group_offsets ELSE p_type_offsets END) WITH ORDINALITY o (at, n), unnest(p_types) t
    WHERE NOT EXISTS (SELECT FROM core.kafka_type x WHERE (x.colonia, x.grupo, x.topic, x.tipo) = (p_colonia, p_grupo, p_topic, t)) ON CONFLICT DO NOTHING;
    RETURN fresh;
END
$$;
