-- Installs the two triggers. The first call locks the log for a moment; after a lock timeout, call it again.
CREATE OR REPLACE FUNCTION core.archive_prepare() RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET lock_timeout = '500ms' AS $$
BEGIN
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    IF EXISTS (SELECT FROM pg_constraint c WHERE c.conrelid = 'core.dead_letter_queue'::regclass AND c.confrelid = 'core.event_log'::regclass
            AND c.conname = 'dead_letter_queue_event_id_fkey') THEN
        ALTER TABLE core.dead_letter_queue DROP CONSTRAINT dead_letter_queue_event_id_fkey;
        CREATE TRIGGER dead_letter_queue_event AFTER INSERT OR UPDATE OF event_id ON core.dead_letter_queue
            FOR EACH ROW EXECUTE FUNCTION core.require_dead_letter_event();
    END IF;
    IF NOT EXISTS (SELECT FROM pg_trigger t WHERE t.tgrelid = 'core.event_log'::regclass AND t.tgname = 'event_log_archived_id') THEN
        CREATE TRIGGER event_log_archived_id AFTER INSERT ON core.event_log REFERENCING NEW TABLE AS inserted
            FOR EACH STATEMENT EXECUTE FUNCTION core.refuse_archived_id();
        ALTER TABLE core.event_log ENABLE ALWAYS TRIGGER event_log_archived_id;
    END IF;
END
$$;
