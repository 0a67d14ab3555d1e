-- Records a Kafka record that a colony set aside, or updates its reason.
CREATE OR REPLACE FUNCTION core.kafka_set_record_aside(p_colonia text, p_topic text, p_part bigint, p_offset bigint, p_code text, p_reason text) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    INSERT INTO core.kafka_set_aside (colonia, topic, part, record_offset, code, reason) VALUES (p_colonia, p_topic, p_part, p_offset, p_code, p_reason)
    ON CONFLICT (colonia, topic, part, record_offset) DO UPDATE SET code = excluded.code, reason = excluded.reason, at = excluded.at
$$;
