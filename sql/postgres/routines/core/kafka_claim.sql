-- Fences the partition's previous holder and returns the row as it was. The new token is the larger of p_token and the old one plus 1.
-- Waits for an open transaction that advanced it. A holder with other types leaves all types where they are, until core.kafka_start activates its own.
CREATE OR REPLACE FUNCTION core.kafka_claim(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_member text)
    RETURNS core.kafka_position LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    before core.kafka_position;
BEGIN
    INSERT INTO core.kafka_position (colonia, grupo, topic, part) VALUES (p_colonia, p_grupo, p_topic, p_part) ON CONFLICT DO NOTHING;
    SELECT * INTO before FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part) FOR UPDATE;
    UPDATE core.kafka_position p SET token = greatest(p.token + 1, p_token), member = p_member, types_mark = substr(p_member, 21, 8),
        server_started = pg_postmaster_start_time()
    WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part);
    IF before.types_mark <> substr(p_member, 21, 8) THEN
        UPDATE core.kafka_type t SET next_offset = greatest(t.next_offset, before.next_offset), active = false
        WHERE (t.colonia, t.grupo, t.topic, t.part) = (p_colonia, p_grupo, p_topic, p_part) AND t.active;
    END IF;
    RETURN before;
END
$$;
