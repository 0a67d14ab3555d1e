-- Repeats on a subscriber the schema changes that the publisher made along with these rows. It fires only for replicated rows.
CREATE OR REPLACE FUNCTION core.follow_publisher() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF TG_TABLE_NAME = 'event_log_partition' THEN
        IF core.partition_layout() = 'partitioned' THEN PERFORM core.partition_create(NEW.id); END IF;
    ELSIF NEW.state = 'restoring' THEN
        PERFORM core.archive_before_restore(NEW.first_sequence, NEW.last_sequence);
    END IF;
    IF (TG_TABLE_NAME, TG_OP) = ('archive_part', 'INSERT')
        AND NOT EXISTS (SELECT FROM pg_trigger t WHERE t.tgrelid = 'core.event_log'::regclass AND t.tgname = 'event_log_archived_id') THEN
        PERFORM core.archive_prepare();
    END IF;
    RETURN NULL;
END
$$;
