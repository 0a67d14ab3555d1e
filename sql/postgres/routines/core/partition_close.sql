-- Takes one step towards a CHECK on the timestamps of each closed partition, by which the planner skips it. No row: all have one.
CREATE OR REPLACE FUNCTION core.partition_close() RETURNS TABLE (step text, id integer) LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    number CONSTANT bigint := core.partition_last_number();
    part record;
    earliest timestamptz;
    latest timestamptz;
BEGIN
    IF EXISTS (SELECT FROM core.archive_part a WHERE a.state = 'restoring') THEN RETURN; END IF;
    FOR part IN SELECT p.id, t.name, c.convalidated FROM core.event_log_partition p CROSS JOIN core.partition_table(p.id) t (name)
        LEFT JOIN pg_constraint c ON c.conrelid = t.name AND c.conname = 'event_log_closed'
        WHERE p.end_sequence <= number AND t.name IS NOT NULL AND c.convalidated IS NOT TRUE ORDER BY p.id
    LOOP
        IF NOT part.convalidated THEN
            EXECUTE format('ALTER TABLE %s VALIDATE CONSTRAINT event_log_closed', part.name);
            RETURN QUERY VALUES ('closed', part.id);
            RETURN;
        END IF;
        PERFORM core.partition_lock(part.name::text);
        EXECUTE format('SELECT min(e.timestamp), max(e.timestamp) FROM %s e', part.name) INTO earliest, latest;
        EXECUTE format('ALTER TABLE %s ADD CONSTRAINT event_log_closed CHECK ("timestamp" BETWEEN %L AND %L) NOT VALID', part.name,
            coalesce(earliest, 'infinity'), coalesce(latest, 'infinity'));
        RETURN QUERY VALUES ('closing', part.id);
        RETURN;
    END LOOP;
END
$$;
