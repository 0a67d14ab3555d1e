-- Opens this month's partition by moving the sequence into it, and returns its id; NULL: it is open already. Takes the append lock.
CREATE OR REPLACE FUNCTION core.partition_open() RETURNS integer LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    this_month CONSTANT date := core.partition_month();
    clock_us CONSTANT bigint := extract(epoch FROM clock_timestamp()) * 1000000;
    number bigint := core.partition_last_number();
    here core.event_log_partition;
BEGIN
    SELECT p.* INTO here FROM core.event_log_partition p WHERE p.end_sequence > number ORDER BY p.first_sequence LIMIT 1;
    IF here.month >= this_month THEN RETURN NULL; END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    PERFORM core.sequence_advance('core.event_log', 'sequence_number', true);
    number := core.partition_last_number();
    SELECT p.* INTO here FROM core.event_log_partition p WHERE p.end_sequence > number ORDER BY p.first_sequence LIMIT 1;
    IF here.month >= this_month THEN RETURN NULL; END IF;
    -- Without a month it was reached by overflow, by a restore, or by a call that failed after its setval.
    IF here.month IS NOT NULL THEN
        -- A restore continues at the clock in microseconds, and relies on no earlier number being above the clock.
        IF clock_us BETWEEN number AND here.end_sequence THEN RETURN NULL; END IF;
        SELECT p.* INTO STRICT here FROM core.event_log_partition p WHERE p.first_sequence = here.end_sequence;
        PERFORM setval('core.event_log_sequence_number_seq', here.first_sequence);
    END IF;
    UPDATE core.event_log_partition p SET month = this_month WHERE p.id = here.id;
    PERFORM core.partition_adapt_routines();
    RETURN here.id;
END
$$;
