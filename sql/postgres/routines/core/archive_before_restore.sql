-- Prepares the partitions for a range of events that returns from the archive.
-- The returning events may be outside a closed partition's range of timestamps; maintenance records it again.
CREATE OR REPLACE FUNCTION core.archive_before_restore(p_first bigint, p_last bigint) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET lock_timeout = '3s' AS $$
DECLARE
    part record;
BEGIN
    IF core.partition_layout() <> 'partitioned' THEN RETURN; END IF;
    LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE;
    FOR part IN SELECT p.id, core.partition_table(p.id) AS name FROM core.event_log_partition p WHERE p.end_sequence > p_first AND p.first_sequence <= p_last LOOP
        IF part.name IS NULL THEN
            PERFORM core.partition_create(part.id);
        ELSIF EXISTS (SELECT FROM pg_constraint c WHERE c.conrelid = part.name AND c.conname = 'event_log_closed') THEN
            EXECUTE format('ALTER TABLE %s DROP CONSTRAINT event_log_closed', part.name);
        END IF;
    END LOOP;
END
$$;
