-- The last value of the log's sequence.
CREATE OR REPLACE FUNCTION core.partition_last_number() RETURNS bigint LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT s.last_value FROM core.event_log_sequence_number_seq s
$$;
