-- Moves a Kafka position for an operator.
-- Returns the previous offset, which it adds to the audit row. Waits for a handler's open transaction; the new token refuses the holder's next write.
CREATE OR REPLACE FUNCTION core.kafka_move(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_next bigint, p_end bigint, p_entity text, p_entity_id text,
    p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS bigint LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    before bigint;
BEGIN
    INSERT INTO core.kafka_position (colonia, grupo, topic, part, next_offset) VALUES (p_colonia, p_grupo, p_topic, p_part, 0) ON CONFLICT DO NOTHING;
    SELECT greatest(p.next_offset, 0) INTO before FROM core.kafka_position p
    WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part) FOR UPDATE;
    UPDATE core.kafka_position p SET moved_from = coalesce(p.moved_from, before), next_offset = p_next, end_offset = p_end, token = p.token + 1, attempt = 0,
        problem = NULL, lost_records = 0, behind_since = CASE WHEN p_end > p_next THEN clock_timestamp() END, updated_at = clock_timestamp(), moved_at = clock_timestamp()
    WHERE (p.colonia, p.grupo, p.topic, p.part) = (p_colonia, p_grupo, p_topic, p_part);
    -- In a partition that was never read, the group's types would otherwise begin at 0.
    INSERT INTO core.kafka_type (colonia, grupo, topic, part, tipo, next_offset, active)
    SELECT p_colonia, p_grupo, p_topic, p_part, t.tipo, p_next, bool_or(t.active) FROM core.kafka_type t
    WHERE (t.colonia, t.grupo, t.topic) = (p_colonia, p_grupo, p_topic) GROUP BY t.tipo ON CONFLICT DO NOTHING;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata || jsonb_build_object('previous_sequence', before::text));
    RETURN before;
END
$$;
