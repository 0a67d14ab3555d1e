-- Replaces the rows of core.kafka_topic. p_topics says for each topic's name whether it is compacted; null keeps the last answer.
CREATE OR REPLACE FUNCTION core.kafka_note_topics(p_topics jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    INSERT INTO core.kafka_topic SELECT j.key, coalesce(j.value::boolean, k.compacted, false), clock_timestamp()
    FROM jsonb_each_text(p_topics) j LEFT JOIN core.kafka_topic k ON k.topic = j.key ORDER BY j.key
    ON CONFLICT (topic) DO UPDATE SET compacted = excluded.compacted, asked_at = excluded.asked_at;
    DELETE FROM core.kafka_topic WHERE topic IN (SELECT k.topic FROM core.kafka_topic k WHERE NOT p_topics ? k.topic FOR UPDATE SKIP LOCKED);
$$;
