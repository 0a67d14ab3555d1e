-- Stores where a new holder starts, with its types and their offsets. p_reset, unless it is -1, replaces the offsets of all other types.
-- Returns false if the token is not the partition's.
-- A reset or a replay also removes the rows of records that must be delivered again.
CREATE OR REPLACE FUNCTION core.kafka_start(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_next bigint, p_end bigint, p_attempt bigint,
    p_reset bigint, p_replay_until bigint, p_lost bigint, p_anchors bigint[], p_cluster text, p_problem text, p_types text[], p_offsets bigint[]) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    before bigint;
    begins_replay boolean;
BEGIN
    SELECT p.next_offset, p.moved_from >= p.next_offset INTO before, begins_replay FROM core.kafka_position p
    WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token) FOR UPDATE;
    IF NOT FOUND THEN RETURN false; END IF;
    IF p_reset >= 0 OR begins_replay THEN
        DELETE FROM core.kafka_window w
        WHERE (w.colonia, w.grupo, w.topic, w.part) = (p_colonia, p_grupo, p_topic, p_part) AND (p_reset >= 0 OR w.record_offset < p_replay_until);
    END IF;
    UPDATE core.kafka_type t SET next_offset = coalesce(nullif(p_reset, -1), greatest(t.next_offset, before)), active = false
    WHERE (t.colonia, t.grupo, t.topic, t.part) = (p_colonia, p_grupo, p_topic, p_part) AND (t.active OR p_reset >= 0);
    INSERT INTO core.kafka_type SELECT p_colonia, p_grupo, p_topic, p_part, t.tipo, t.at, true FROM unnest(p_types, p_offsets) t (tipo, at)
    ON CONFLICT ON CONSTRAINT kafka_type_pkey DO UPDATE SET next_offset = excluded.next_offset, active = true;
    UPDATE core.kafka_position p SET next_offset = p_next, end_offset = greatest(p_end, p_next), attempt = p_attempt,
        behind_since = CASE WHEN p_end > p_next THEN coalesce(p.behind_since, clock_timestamp()) END, updated_at = clock_timestamp(),
        moved_at = CASE WHEN p_next <> p.next_offset OR p.moved_at IS NULL THEN clock_timestamp() ELSE p.moved_at END,
        anchor_offset = p_anchors[1], anchor_hash = p_anchors[2], anchor_end = p_anchors[3], last_offset = p_anchors[4], last_hash = p_anchors[5],
        anchor_seen_us = p_anchors[6], last_seen_us = p_anchors[7],
        cluster_id = p_cluster, problem = p_problem, lost_records = p_lost, moved_from = NULL, replay_until = p_replay_until
    WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part);
    RETURN true;
END
$$;
