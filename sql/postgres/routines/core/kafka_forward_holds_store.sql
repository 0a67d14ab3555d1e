-- Stores which topics the forwarder holds.
-- p_holds: an array of [topic, sequence number, code, reason]. A topic that stays held keeps its time.
CREATE OR REPLACE FUNCTION core.kafka_forward_holds_store(p_holds jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    DELETE FROM core.kafka_forward_hold h WHERE h.topic NOT IN (SELECT j ->> 0 FROM jsonb_array_elements(p_holds) j);
    INSERT INTO core.kafka_forward_hold (topic, sequence_number, code, reason)
    SELECT j ->> 0, (j ->> 1)::bigint, j ->> 2, j ->> 3 FROM jsonb_array_elements(p_holds) j
    ON CONFLICT (topic) DO UPDATE SET sequence_number = excluded.sequence_number, code = excluded.code, reason = excluded.reason;
$$;
