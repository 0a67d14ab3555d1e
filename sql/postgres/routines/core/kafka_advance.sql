-- core.kafka_fence. p_next must be -1.
-- replaced in: 0.8.0
CREATE OR REPLACE FUNCTION core.kafka_advance(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_next bigint, p_end bigint,
    p_record_us bigint, p_attempt bigint, p_in_kafka boolean, p_release boolean, p_ids uuid[], p_strict boolean) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF p_next >= 0 THEN
        RAISE EXCEPTION 'STORE_NEWER: the log was upgraded; restart this process with a newer version of Trilha' USING ERRCODE = 'feature_not_supported';
    END IF;
    RETURN core.kafka_fence(p_colonia, p_grupo, p_topic, p_part, p_token);
END
$$;
