-- What operators see. Returns 1 if p_check and some session waits to lock a lease or a Kafka position, else 0. NULL: the token is not the current one.
CREATE OR REPLACE FUNCTION core.window_report(p_colonia text, p_grupo text, p_token bigint, p_concurrency bigint, p_window bigint, p_in_flight bigint,
    p_used bigint, p_oldest bigint, p_oldest_ms bigint, p_check boolean) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.consumer_lease SET window_token = token, concurrency = p_concurrency, window_events = p_window, in_flight = p_in_flight,
        window_used = p_used, oldest_sequence = p_oldest, oldest_since = clock_timestamp() - p_oldest_ms * interval '1 millisecond'
    WHERE colonia = p_colonia AND grupo = p_grupo AND token = p_token;
    IF NOT FOUND THEN RETURN NULL; END IF;
    IF NOT p_check THEN RETURN 0; END IF;
    -- A waiter that follows an updated row has no tuple lock, so it is known by its lock on the table.
    RETURN EXISTS (SELECT FROM pg_locks k GROUP BY k.pid
        HAVING bool_or(NOT k.granted) AND bool_or(k.mode = 'RowExclusiveLock' AND k.database = (SELECT d.oid FROM pg_database d WHERE d.datname = current_database())
            AND k.relation IN ('core.consumer_lease'::regclass, 'core.kafka_position'::regclass)))::integer;
END
$$;
