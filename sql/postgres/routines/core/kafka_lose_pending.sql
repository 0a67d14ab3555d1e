-- Reports all pending records of a partition as lost, because its offsets now count other records.
CREATE OR REPLACE FUNCTION core.kafka_lose_pending(p_colonia text, p_grupo text, p_topic text, p_part bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH lost AS (DELETE FROM core.kafka_pending k WHERE (k.colonia, k.grupo, k.topic, k.part) = (p_colonia, p_grupo, p_topic, p_part) RETURNING k.record_offset)
    INSERT INTO core.kafka_set_aside (colonia, topic, part, record_offset, code, reason)
    SELECT DISTINCT p_colonia, p_topic, p_part, l.record_offset, 'KAFKA_RECORD_GONE', 'the topic was recreated or truncated while the record waited' FROM lost l
    ON CONFLICT (colonia, topic, part, record_offset) DO UPDATE SET code = excluded.code, reason = excluded.reason, at = excluded.at
$$;
