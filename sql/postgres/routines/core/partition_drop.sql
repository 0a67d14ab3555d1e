-- Drops the oldest partition that archiving has emptied and that nothing is attached to, and returns its id, or NULL.
CREATE OR REPLACE FUNCTION core.partition_drop(p_archived bigint) RETURNS integer
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    oldest CONSTANT bigint := (SELECT min(e.sequence_number) FROM core.event_log e WHERE e.sequence_number > p_archived);
    part record;
    held bigint;
    dropping boolean := false;
BEGIN
    FOR part IN SELECT p.id, t.name FROM core.event_log_partition p CROSS JOIN core.partition_table(p.id) t (name)
        WHERE p.end_sequence <= oldest AND t.name IS NOT NULL AND t.name NOT IN (SELECT a.relation FROM core.log_attachments('drop') a)
        ORDER BY p.first_sequence
    LOOP
        LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
        IF EXISTS (SELECT FROM core.archive_part a WHERE a.state = 'restoring') THEN RETURN NULL; END IF;
        EXECUTE format('SELECT min(e.sequence_number) FROM %s e', part.name) INTO held;
        IF held IS NOT NULL THEN RETURN NULL; END IF;
        IF NOT core.partition_outwait_readers() THEN RAISE lock_not_available; END IF;
        PERFORM core.partition_lock('core.event_log', part.name::text);
        IF EXISTS (SELECT FROM core.log_attachments('drop') a WHERE a.relation = part.name) THEN RAISE lock_not_available; END IF;
        dropping := true;
        EXECUTE format('DROP TABLE %s', part.name);
        RETURN part.id;
    END LOOP;
    RETURN NULL;
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    RAISE;
WHEN OTHERS THEN
    -- A dependent object or an event trigger has refused the drop, with any SQLSTATE. That must not undo the removal of the rows.
    IF dropping THEN RETURN NULL; END IF;
    RAISE;
END
$$;
