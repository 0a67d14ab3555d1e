-- Moves a position and records the handled ids; one with a positive number in p_sequences goes to core.kafka_handled. Returns false, and the caller must
-- roll back, if the token is not the partition's or the database has lost the move to p_from. With p_strict also if these events were handled before.
CREATE OR REPLACE FUNCTION core.kafka_step(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_from bigint, p_next bigint, p_end bigint,
    p_record_us bigint, p_attempt bigint, p_in_kafka boolean, p_release boolean, p_anchors bigint[], p_ids uuid[], p_sequences bigint[], p_strict boolean)
    RETURNS boolean LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    inbox text;
    fresh bigint;
BEGIN
    UPDATE core.kafka_position p SET next_offset = p_next, end_offset = greatest(p_end, p_next), attempt = p_attempt, in_kafka = p_in_kafka,
        behind_since = CASE WHEN p_end > p_next THEN coalesce(to_timestamp(nullif(p_record_us, 0) / 1e6), p.behind_since, clock_timestamp()) END,
        member = CASE WHEN NOT p_release THEN p.member END, updated_at = clock_timestamp(),
        moved_at = CASE WHEN p_next <> p.next_offset OR cardinality(p_ids) > 0 THEN clock_timestamp() ELSE p.moved_at END,
        anchor_offset = p_anchors[1], anchor_hash = p_anchors[2], anchor_end = p_anchors[3], last_offset = p_anchors[4], last_hash = p_anchors[5],
        anchor_seen_us = p_anchors[6], last_seen_us = p_anchors[7]
    WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token) AND p.next_offset >= p_from
        AND (NOT p_strict OR p.next_offset < p_next OR (p.next_offset = p_next AND cardinality(p_ids) > 0 AND 0 >= ALL (p_sequences)));
    IF NOT FOUND THEN RETURN false; END IF;
    IF 0 < ANY (p_sequences) THEN
        INSERT INTO core.kafka_handled (colonia, grupo, first_sequence, last_sequence, event_ids)
        SELECT p_colonia, p_grupo, min(i.n), max(i.n), array_agg(i.id) FROM (SELECT unnest(p_ids), unnest(p_sequences)) i (id, n)
        WHERE i.n > 0 AND i.id IS NOT NULL GROUP BY i.n / 1024;
        IF 0 < ALL (p_sequences) THEN RETURN true; END IF;
        p_ids := ARRAY(SELECT i.id FROM unnest(p_ids, p_sequences) i (id, n) WHERE i.n <= 0);
    END IF;
    IF cardinality(p_ids) = 0 THEN RETURN true; END IF;
    inbox := core.kafka_inbox_name(p_colonia, p_grupo);
    IF cardinality(p_ids) >= 32 THEN -- ON CONFLICT descends the index twice for each id, and repeats are rare; fewer are not worth a subtransaction
        BEGIN
            INSERT INTO core.kafka_inbox (event_id, colonia) SELECT i, inbox FROM unnest(p_ids) i ORDER BY i;
            RETURN true;
        EXCEPTION WHEN unique_violation THEN
            IF p_strict THEN RETURN false; END IF;
        END;
    END IF;
    INSERT INTO core.kafka_inbox (event_id, colonia) SELECT i, inbox FROM unnest(p_ids) i ORDER BY i ON CONFLICT DO NOTHING;
    GET DIAGNOSTICS fresh = ROW_COUNT;
    RETURN fresh = cardinality(p_ids) OR NOT p_strict;
END
$$;
