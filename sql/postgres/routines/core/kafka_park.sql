-- Stops a group's type where it is. Waits for a handler's open transaction, and a new token refuses a member whose lease has expired.
-- With p_retire, the group is retired from each topic in which that was its last type.
CREATE OR REPLACE FUNCTION core.kafka_park(p_colonia text, p_grupo text, p_tipo text, p_retire boolean) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    topics text[];
BEGIN
    PERFORM FROM core.kafka_colony c WHERE c.colonia = p_colonia FOR UPDATE;
    PERFORM FROM core.kafka_position p JOIN core.kafka_type t USING (colonia, grupo, topic, part)
    WHERE (t.colonia, t.grupo, t.tipo) = (p_colonia, p_grupo, p_tipo) AND t.active ORDER BY p.topic, p.part FOR UPDATE OF p;
    WITH parked AS (UPDATE core.kafka_type t SET next_offset = greatest(t.next_offset, p.next_offset), active = false FROM core.kafka_position p
            WHERE (t.colonia, t.grupo, t.tipo) = (p_colonia, p_grupo, p_tipo) AND t.active
                AND (p.colonia, p.grupo, p.topic, p.part) = (t.colonia, t.grupo, t.topic, t.part) RETURNING t.topic, t.part),
        fenced AS (UPDATE core.kafka_position p SET token = p.token + 1 FROM parked k
            WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, k.topic, k.part) AND p.member IS NOT NULL)
    SELECT array_agg(DISTINCT k.topic) INTO topics FROM parked k;
    INSERT INTO core.consumer_retirement SELECT p_colonia, p_grupo, 'kafka:' || n FROM unnest(topics) n
    WHERE p_retire AND NOT EXISTS (SELECT FROM core.kafka_type t WHERE (t.colonia, t.grupo, t.topic) = (p_colonia, p_grupo, n) AND t.active)
    ON CONFLICT DO NOTHING;
END
$$;
