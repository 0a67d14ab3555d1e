-- Refuses an event whose id is in the archive.
-- An AFTER trigger: the unique index has waited for a removal of this id, whose result a new snapshot then has. An older snapshot still has the
-- removed row, and the view covers both. It runs for every insert, so it has no SET search_path and qualifies every name.
CREATE OR REPLACE FUNCTION core.refuse_archived_id() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET enable_seqscan = off SET jit = off AS $$
BEGIN
    IF pg_catalog.current_setting('transaction_isolation') OPERATOR(pg_catalog.=) 'read committed' THEN
        PERFORM FROM inserted n WHERE (SELECT a.sequence_number FROM core.archived_event a WHERE a.event_id OPERATOR(pg_catalog.=) n.event_id)
            OPERATOR(pg_catalog.<>) n.sequence_number;
    ELSE
        PERFORM FROM inserted n WHERE (SELECT pg_catalog.min(e.sequence_number) FROM core.event_position e WHERE e.event_id OPERATOR(pg_catalog.=) n.event_id)
            OPERATOR(pg_catalog.<>) n.sequence_number;
    END IF;
    IF NOT FOUND THEN RETURN NULL; END IF;
    RAISE EXCEPTION 'duplicate key value violates unique constraint "event_log_event_id_key"' USING ERRCODE = 'unique_violation',
        DETAIL = 'An archived event has this event_id.', SCHEMA = 'core', TABLE = 'event_log', CONSTRAINT = 'event_log_event_id_key';
END
$$;
