-- Adds 1 to a position's token, so that no delivery under the old one can commit. Returns the position, or NULL if the token is not the partition's.
CREATE OR REPLACE FUNCTION core.kafka_fence(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint) RETURNS bigint
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE core.kafka_position p SET token = p.token + 1
    WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token) RETURNING p.next_offset
$$;
