-- Moves a position and records the handled ids. Returns the new position, or NULL if the token is not the partition's or, with p_strict, an id was
-- handled before; the caller must then roll back. p_next -1 only reads the position and adds 1 to the token.
-- A batch of ids is first tried as a plain insert: ON CONFLICT descends the index twice for each, and repeats are rare.
CREATE OR REPLACE FUNCTION core.kafka_advance(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_next bigint, p_end bigint,
    p_record_us bigint, p_attempt bigint, p_in_kafka boolean, p_release boolean, p_ids uuid[], p_strict boolean) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    stored bigint;
    fresh bigint;
BEGIN
    IF p_next < 0 THEN
        UPDATE core.kafka_position p SET token = p.token + 1
        WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token) RETURNING p.next_offset INTO stored;
        RETURN stored;
    END IF;
    UPDATE core.kafka_position p SET next_offset = p_next, end_offset = greatest(p_end, p_next), attempt = p_attempt, in_kafka = p_in_kafka,
        behind_since = CASE WHEN p_end > p_next THEN coalesce(to_timestamp(nullif(p_record_us, 0) / 1e6), p.behind_since, clock_timestamp()) END,
        member = CASE WHEN NOT p_release THEN p.member END, updated_at = clock_timestamp()
    WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token) AND (p.next_offset < p_next OR NOT p_strict);
    IF NOT FOUND THEN RETURN NULL; END IF;
    IF cardinality(p_ids) >= 32 THEN -- fewer are not worth a subtransaction
        BEGIN
            INSERT INTO core.kafka_inbox (event_id, colonia) SELECT i, p_colonia FROM unnest(p_ids) i ORDER BY i;
            RETURN p_next;
        EXCEPTION WHEN unique_violation THEN
            IF p_strict THEN RETURN NULL; END IF;
        END;
    END IF;
    INSERT INTO core.kafka_inbox (event_id, colonia) SELECT i, p_colonia FROM unnest(p_ids) i ORDER BY i ON CONFLICT DO NOTHING;
    GET DIAGNOSTICS fresh = ROW_COUNT;
    RETURN CASE WHEN fresh = cardinality(p_ids) OR NOT p_strict THEN p_next END;
END
$$;
