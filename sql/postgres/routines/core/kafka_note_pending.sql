-- Updates a partition's pending records.
-- p_records is an array of objects. Each removes the pending row with its record_offset and `was` as record_us, if it has `was`; adds a pending row, if it
-- has a key_hash; sets a row's attempt, if it has one; and removes the set-aside row, if `settled` is true.
-- A row that reports a loss stays: it is about another record at that offset.
CREATE OR REPLACE FUNCTION core.kafka_note_pending(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_records jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    DELETE FROM core.kafka_pending k USING jsonb_to_recordset(p_records) r (record_offset bigint, was bigint)
    WHERE (k.colonia, k.grupo, k.topic, k.part, k.record_offset, k.record_us) = (p_colonia, p_grupo, p_topic, p_part, r.record_offset, r.was);
    INSERT INTO core.kafka_pending (colonia, grupo, topic, part, record_offset, record_us, key_hash, tipo, versao)
    SELECT p_colonia, p_grupo, p_topic, p_part, r.* FROM jsonb_to_recordset(p_records) r (record_offset bigint, record_us bigint, key_hash bigint, tipo text, versao text)
    WHERE r.key_hash IS NOT NULL ON CONFLICT DO NOTHING;
    UPDATE core.kafka_pending k SET attempt = r.attempt FROM jsonb_to_recordset(p_records) r (record_offset bigint, attempt bigint)
    WHERE r.attempt IS NOT NULL AND (k.colonia, k.grupo, k.topic, k.part, k.record_offset) = (p_colonia, p_grupo, p_topic, p_part, r.record_offset);
    DELETE FROM core.kafka_set_aside a USING jsonb_to_recordset(p_records) r (record_offset bigint, settled boolean)
    WHERE r.settled AND a.code <> 'KAFKA_RECORD_GONE' AND (a.colonia, a.topic, a.part, a.record_offset) = (p_colonia, p_topic, p_part, r.record_offset);
$$;
