-- In a handler's transaction. The position is checked after the insert, because a row that was removed no longer conflicts. The position's lock
-- makes a claim or a move wait for this transaction, but not the holder's own writes.
CREATE OR REPLACE FUNCTION core.kafka_finish(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_offset bigint, p_event_id uuid, p_tipo text,
    p_call bigint, p_deduplicate boolean) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    INSERT INTO core.kafka_window AS w (colonia, grupo, topic, part, record_offset, event_id, tipo, finished)
    VALUES (p_colonia, p_grupo, p_topic, p_part, p_offset, p_event_id, p_tipo, true)
    ON CONFLICT ON CONSTRAINT kafka_window_pkey DO UPDATE SET finished = true WHERE NOT w.finished AND w.failed_calls < p_call;
    IF FOUND THEN
        PERFORM FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token)
            AND p.next_offset <= p_offset AND p.server_started = pg_postmaster_start_time() FOR KEY SHARE;
    END IF;
    IF FOUND AND p_deduplicate THEN
        INSERT INTO core.kafka_inbox (event_id, colonia) VALUES (p_event_id, core.kafka_inbox_name(p_colonia, p_grupo)) ON CONFLICT DO NOTHING;
    END IF;
    IF NOT FOUND THEN
        RAISE EXCEPTION 'LEASE_LOST: this delivery is over, or another member took the partition over or handled the event' USING ERRCODE = '55000',
            HINT = 'Roll back. Confirm each delivery once, within its time limit.';
    END IF;
    RETURN true;
END
$$;
