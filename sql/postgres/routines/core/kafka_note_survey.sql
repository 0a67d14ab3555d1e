-- Stores a survey of Kafka partitions.
-- p_survey is an array of rows of core.kafka_partition. A topic whose request failed keeps its earlier rows.
-- The member `unread` of a row maps offsets to their since_us in core.kafka_unread.
CREATE OR REPLACE FUNCTION core.kafka_note_survey(p_survey jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    WITH given AS (SELECT * FROM jsonb_populate_recordset(NULL::core.kafka_partition, p_survey))
    INSERT INTO core.kafka_partition SELECT g.topic, g.part, g.first_offset, g.end_offset, g.expiring_offset, g.code, g.reason, now() FROM given g
    ORDER BY g.topic, g.part ON CONFLICT ON CONSTRAINT kafka_partition_pkey DO UPDATE SET first_offset = excluded.first_offset, end_offset = excluded.end_offset,
        expiring_offset = excluded.expiring_offset, code = excluded.code, reason = excluded.reason, asked_at = excluded.asked_at;
    DELETE FROM core.kafka_partition WHERE ctid = ANY (ARRAY(SELECT k.ctid FROM core.kafka_partition k WHERE k.asked_at <> now()
        AND k.topic IN (SELECT x.topic FROM core.kafka_partition x WHERE x.asked_at = now() AND x.part = 0) FOR UPDATE SKIP LOCKED));
    INSERT INTO core.kafka_unread SELECT g.topic, g.part, u.key::bigint, u.value::bigint
    FROM jsonb_to_recordset(p_survey) g (topic text, part bigint, unread jsonb), jsonb_each_text(g.unread) u ORDER BY 1, 2, 3 ON CONFLICT DO NOTHING;
    DELETE FROM core.kafka_unread WHERE ctid = ANY (ARRAY(SELECT u.ctid FROM core.kafka_unread u WHERE NOT EXISTS (
        SELECT FROM core.kafka_position p JOIN core.kafka_partition k USING (topic, part)
        WHERE (p.topic, p.part, p.next_offset) = (u.topic, u.part, u.record_offset) AND k.end_offset > u.record_offset) FOR UPDATE SKIP LOCKED));
    -- The survey matters most while the positions are locked, and is complete without them.
    BEGIN
        LOCK core.kafka_position IN ROW EXCLUSIVE MODE NOWAIT;
    EXCEPTION WHEN lock_not_available THEN
        RETURN;
    END;
    -- SKIP LOCKED: a handler's open transaction must not hold up the lag of other partitions.
    UPDATE core.kafka_position p SET end_offset = due.end_offset, behind_since = coalesce(p.behind_since, clock_timestamp())
    FROM (SELECT x.colonia, x.grupo, x.topic, x.part, k.end_offset FROM core.kafka_position x JOIN core.kafka_partition k USING (topic, part)
        WHERE k.asked_at = now() AND x.end_offset < k.end_offset FOR UPDATE OF x SKIP LOCKED) due
    WHERE (p.colonia, p.grupo, p.topic, p.part) = (due.colonia, due.grupo, due.topic, due.part);
END
$$;
