-- The number and id of the log's last event; no row if the log is empty.
CREATE OR REPLACE FUNCTION core.newest_event() RETURNS TABLE (sequence_number bigint, event_id uuid) LANGUAGE sql STABLE AS $$
    SELECT e.sequence_number, e.event_id FROM core.event_log e ORDER BY e.sequence_number DESC LIMIT 1
$$;

-- layout: partitioned
CREATE OR REPLACE FUNCTION core.newest_event() RETURNS TABLE (sequence_number bigint, event_id uuid) LANGUAGE sql STABLE AS $$
    SELECT * FROM core.partition_newest_event()
$$;
