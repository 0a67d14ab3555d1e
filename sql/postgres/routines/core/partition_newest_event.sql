-- core.newest_event for a partitioned log. Reads the closed partitions only if the open one is empty.
CREATE OR REPLACE FUNCTION core.partition_newest_event() RETURNS TABLE (sequence_number bigint, event_id uuid)
    LANGUAGE plpgsql STABLE ROWS 1 SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY SELECT e.sequence_number, e.event_id FROM core.event_log e WHERE e.sequence_number >= core.partition_open_from()
        ORDER BY e.sequence_number DESC LIMIT 1;
    IF NOT FOUND THEN RETURN QUERY SELECT e.sequence_number, e.event_id FROM core.event_log e ORDER BY e.sequence_number DESC LIMIT 1; END IF;
END
$$;
