-- The state of the partitions.
-- No locks that block. `room` is how many more events fit without maintenance.
-- `room` ends at the first range without a table.
CREATE OR REPLACE FUNCTION core.partition_state() RETURNS TABLE (layout text, partitions bigint, room bigint, month text, overdue boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    number bigint := core.partition_last_number();
    gap bigint;
BEGIN
    layout := core.partition_layout();
    IF layout = 'partitioned' THEN
        SELECT greatest(number, max(p.first_sequence)) INTO number FROM core.event_log_partition p WHERE p.month IS NOT NULL;
        SELECT min(p.first_sequence) INTO gap FROM core.event_log_partition p WHERE p.end_sequence - 1 > number AND core.partition_table(p.id) IS NULL;
        SELECT count(core.partition_table(p.id)), greatest(coalesce(gap, max(p.end_sequence)) - 1 - number, 0), to_char(max(p.month), 'YYYY-MM'),
            max(p.month) < date_trunc('month', (now() - interval '1 day') AT TIME ZONE 'UTC') OR max(p.first_sequence) <= number OR gap IS NOT NULL
        INTO partitions, room, month, overdue FROM core.event_log_partition p;
    END IF;
    RETURN NEXT;
END
$$;
