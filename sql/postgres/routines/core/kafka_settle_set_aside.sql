-- Asks for the chosen set-aside records again, or discards them and the chosen pending ones. A NULL or -1 chooses any. Returns how many records that was,
-- and for a retry how many more the brokers no longer have. A record that only waits for an earlier one is discarded only by its offset.
CREATE OR REPLACE FUNCTION core.kafka_settle_set_aside(p_colonia text, p_code text, p_topic text, p_part bigint, p_offset bigint, p_discard boolean, p_entity text,
    p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb, OUT records bigint, OUT gone bigint)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF p_discard THEN
        WITH aside AS (DELETE FROM core.kafka_set_aside a WHERE a.colonia = coalesce(p_colonia, a.colonia) AND a.code = coalesce(p_code, a.code)
                AND a.topic = coalesce(p_topic, a.topic) AND p_part IN (-1, a.part) AND p_offset IN (-1, a.record_offset) RETURNING 1),
            pending AS (DELETE FROM core.kafka_pending k WHERE k.colonia = coalesce(p_colonia, k.colonia) AND k.topic = coalesce(p_topic, k.topic)
                AND p_part IN (-1, k.part) AND p_offset IN (-1, k.record_offset) AND k.key_hash IS NOT NULL
                AND CASE WHEN p_code IS NULL THEN p_offset >= 0 WHEN k.versao IS NULL THEN p_code = 'KAFKA_KEY_WAITING' AND p_offset >= 0
                    ELSE p_code = 'KAFKA_VERSION_WAITING' AND (p_offset >= 0 OR NOT EXISTS (SELECT FROM core.event_type_version v
                        WHERE v.tipo = k.tipo AND v.versao = k.versao AND v.schema IS NOT NULL)) END RETURNING 1)
        SELECT (SELECT count(*) FROM aside) + (SELECT count(*) FROM pending), 0 INTO records, gone;
    ELSE
        WITH chosen AS (SELECT a.*, a.code = 'KAFKA_RECORD_GONE' OR a.record_offset < coalesce(s.first_offset, 0) AS is_gone
                FROM core.kafka_set_aside a LEFT JOIN core.kafka_partition s ON (s.topic, s.part) = (a.topic, a.part)
                WHERE a.colonia = coalesce(p_colonia, a.colonia) AND a.code = coalesce(p_code, a.code) AND a.topic = coalesce(p_topic, a.topic)
                    AND p_part IN (-1, a.part) AND p_offset IN (-1, a.record_offset)),
            due AS (SELECT c.colonia, p.grupo, c.topic, c.part, c.record_offset, -(extract(epoch FROM c.at) * 1e6)::bigint AS record_us
                FROM chosen c JOIN core.kafka_position p USING (colonia, topic, part) WHERE NOT c.is_gone),
            added AS (INSERT INTO core.kafka_pending (colonia, grupo, topic, part, record_offset, record_us) SELECT * FROM due ON CONFLICT DO NOTHING)
        SELECT (SELECT count(DISTINCT (d.colonia, d.topic, d.part, d.record_offset)) FROM due d), (SELECT count(*) FROM chosen c WHERE c.is_gone)
        INTO records, gone;
    END IF;
    IF records = 0 THEN RETURN; END IF;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (p_entity, p_entity_id, p_change, p_action, p_user, p_metadata || jsonb_build_object('records', records));
END
$$;
