-- Kafka consumers that handle several records at once: the state of records that their partition's position has not passed.

CREATE TABLE core.kafka_window (
    colonia       VARCHAR(100) NOT NULL,
    grupo         VARCHAR(100) NOT NULL,
    topic         TEXT         NOT NULL,
    part          BIGINT       NOT NULL,
    record_offset BIGINT       NOT NULL,
    event_id      UUID         NOT NULL, -- a recreated topic has another event at the offset
    tipo          TEXT         NOT NULL,
    finished      BOOLEAN      NOT NULL,
    failed_calls  BIGINT       NOT NULL DEFAULT 0, -- calls up to this number can no longer confirm the delivery
    attempt       BIGINT       NOT NULL DEFAULT 0, -- stored before a call that may end the process
    created_at    TIMESTAMPTZ  NOT NULL DEFAULT clock_timestamp(),
    CONSTRAINT kafka_window_pkey PRIMARY KEY (colonia, grupo, topic, part, record_offset, event_id),
    CONSTRAINT kafka_window_position_fkey FOREIGN KEY (colonia, grupo, topic, part) REFERENCES core.kafka_position ON DELETE CASCADE
);

-- In a handler's transaction. The position is checked after the insert, because a row that was removed no longer conflicts. The position's lock
-- makes a claim or a move wait for this transaction, but not the holder's own writes.
CREATE FUNCTION core.kafka_finish(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_offset bigint, p_event_id uuid, p_tipo text,
    p_call bigint, p_deduplicate boolean) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    INSERT INTO core.kafka_window AS w (colonia, grupo, topic, part, record_offset, event_id, tipo, finished)
    VALUES (p_colonia, p_grupo, p_topic, p_part, p_offset, p_event_id, p_tipo, true)
    ON CONFLICT ON CONSTRAINT kafka_window_pkey DO UPDATE SET finished = true WHERE NOT w.finished AND w.failed_calls < p_call;
    IF FOUND THEN
        PERFORM FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token)
            AND p.next_offset <= p_offset FOR KEY SHARE;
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

CREATE OR REPLACE FUNCTION core.kafka_confirm(p_receipt jsonb) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    r record;
BEGIN
    SELECT * INTO r FROM jsonb_to_record(p_receipt) j (colonia text, grupo text, topic text, part bigint, token bigint, from_offset bigint, next_offset bigint,
        end_offset bigint, record_us bigint, in_kafka boolean, anchors bigint[], events uuid[], sequences bigint[],
        record_offset bigint, event_id uuid, tipo text, call_number bigint, deduplicate boolean);
    IF r.call_number IS NOT NULL THEN
        RETURN core.kafka_finish(r.colonia, r.grupo, r.topic, r.part, r.token, r.record_offset, r.event_id, r.tipo, r.call_number, r.deduplicate);
    ELSIF r.anchors IS NULL THEN
        RETURN core.kafka_advance(r.colonia, r.grupo, r.topic, r.part, r.token, r.next_offset, r.end_offset, r.record_us, 0, r.in_kafka, false, r.events, true) IS NOT NULL;
    END IF;
    RETURN core.kafka_step(r.colonia, r.grupo, r.topic, r.part, r.token, r.from_offset, r.next_offset, r.end_offset, r.record_us, 0, r.in_kafka, false, r.anchors,
        r.events, r.sequences, true);
END
$$;

-- Returns how many of the records are finished now; -1: a handler's open transaction has one of the rows; NULL: another token holds the position.
CREATE FUNCTION core.kafka_window_store(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_records jsonb) RETURNS bigint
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

-- Removes the rows below an offset: those of the given types, or all if there are none. Of the given types, a row with a failed call stays for a day,
-- since a late transaction with an old snapshot would not see that the position has passed it.
CREATE FUNCTION core.kafka_window_remove(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_below bigint, p_types jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    DELETE FROM core.kafka_window w WHERE (w.colonia, w.grupo, w.topic, w.part) = (p_colonia, p_grupo, p_topic, p_part) AND w.record_offset < p_below
        AND (p_types IS NULL OR (p_types ? w.tipo AND (w.failed_calls = 0 OR w.created_at < now() - interval '1 day')))
        AND EXISTS (SELECT FROM core.kafka_position p WHERE (p.colonia, p.grupo, p.topic, p.part, p.token) = (p_colonia, p_grupo, p_topic, p_part, p_token)
            AND (p_types IS NULL OR p.next_offset >= p_below))
$$;
