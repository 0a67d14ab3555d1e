-- Replaces the foreign key of core.dead_letter_queue, which cannot refer to two tables.
CREATE OR REPLACE FUNCTION core.require_dead_letter_event() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
BEGIN
    IF NEW.sequence_number <= core.archive_horizon() THEN LOCK TABLE core.archive_part IN ROW EXCLUSIVE MODE; END IF;
    IF EXISTS (SELECT FROM core.event_position e WHERE e.event_id = NEW.event_id) THEN RETURN NULL; END IF;
    RAISE EXCEPTION 'insert or update on table "dead_letter_queue" violates foreign key constraint "dead_letter_queue_event_id_fkey"'
        USING ERRCODE = 'foreign_key_violation', SCHEMA = 'core', TABLE = 'dead_letter_queue', CONSTRAINT = 'dead_letter_queue_event_id_fkey';
END
$$;
