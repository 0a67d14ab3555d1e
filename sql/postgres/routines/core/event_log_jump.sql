-- Moves the sequence so that the next event gets p_next, and makes room for it in a partitioned log. The caller holds the append lock.
CREATE OR REPLACE FUNCTION core.event_log_jump(p_next bigint) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF core.partition_layout() <> 'plain' THEN
        PERFORM core.partition_cover(p_next);
        -- This makes the setval transactional. Otherwise a rollback would take the partitions away and leave the sequence beyond the last one.
        ALTER SEQUENCE core.event_log_sequence_number_seq RESTART;
    END IF;
    PERFORM setval('core.event_log_sequence_number_seq', p_next - 1);
END
$$;
