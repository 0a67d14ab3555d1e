-- Returns how many of the records are finished now; -1: a handler's open transaction has one of the rows; NULL: another token holds the position.
CREATE OR REPLACE FUNCTION core.kafka_window_store(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_records jsonb) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    usual_timeout CONSTANT text := current_setting('lock_timeout');
    result bigint;
BEGIN
    PERFORM FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token) FOR KEY SHARE;
    IF NOT FOUND THEN RETURN NULL; END IF;
    BEGIN
        -- Only a failed call can have left a transaction open, and the other keys must not wait for it.
        IF (p_records -> 0 ->> 'fence')::boolean THEN PERFORM set_config('lock_timeout', '20ms', true); END IF;
        WITH stored AS (INSERT INTO core.kafka_window AS w (colonia, grupo, topic, part, record_offset, event_id, tipo, finished, failed_calls, attempt)
            SELECT p_colonia, p_grupo, p_topic, p_part, r.record_offset, r.event_id, r.tipo, r.finished, r.failed_calls, r.attempt
            FROM jsonb_to_recordset(p_records) r (record_offset bigint, event_id uuid, tipo text, finished boolean, failed_calls bigint, attempt bigint)
            ON CONFLICT ON CONSTRAINT kafka_window_pkey DO UPDATE
            SET finished = w.finished OR excluded.finished, failed_calls = excluded.failed_calls, attempt = excluded.attempt RETURNING w.finished)
        SELECT count(*) FILTER (WHERE s.finished) INTO result FROM stored s;
        PERFORM set_config('lock_timeout', usual_timeout, true);
    EXCEPTION WHEN lock_not_available THEN
        IF (p_records -> 0 ->> 'fence')::boolean IS NOT TRUE THEN RAISE; END IF;
        result := -1;
    END;
    RETURN result;
END
$$;
