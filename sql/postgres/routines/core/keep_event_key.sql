-- Records each new event's id in core.event_key, and refuses a repeated one.
-- An AFTER trigger, so that a row which ON CONFLICT skips leaves no key. An event that returns from the archive has its key already.
-- It runs for every event, so it has no SET search_path and qualifies every name.
-- A subscription that copies core.event_key brings each key itself.
CREATE OR REPLACE FUNCTION core.keep_event_key() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
BEGIN
    IF pg_catalog.current_setting('session_replication_role') OPERATOR(pg_catalog.=) 'replica' THEN
        PERFORM FROM pg_catalog.pg_subscription_rel s WHERE s.srrelid OPERATOR(pg_catalog.=) 'core.event_key'::pg_catalog.regclass::pg_catalog.oid;
        IF FOUND THEN RETURN NULL; END IF;
    END IF;
    INSERT INTO core.event_key VALUES (NEW.event_id, NEW.sequence_number) ON CONFLICT DO NOTHING;
    IF FOUND THEN RETURN NULL; END IF;
    PERFORM FROM core.event_key k WHERE k.event_id OPERATOR(pg_catalog.=) NEW.event_id AND k.sequence_number OPERATOR(pg_catalog.=) NEW.sequence_number;
    IF FOUND THEN RETURN NULL; END IF;
    RAISE EXCEPTION 'duplicate key value violates unique constraint "event_log_event_id_key"' USING ERRCODE = 'unique_violation',
        DETAIL = pg_catalog.format('Key (event_id)=(%s) already exists.', NEW.event_id), SCHEMA = 'core', TABLE = 'event_log', CONSTRAINT = 'event_log_event_id_key';
END
$$;
