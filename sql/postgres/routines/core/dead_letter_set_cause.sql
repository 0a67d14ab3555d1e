-- Stores the cause of the failure that this transaction has just recorded, which locked the dead letter. Without a cause it does nothing.
-- Index: dead_letter_queue_event_id_colonia_key.
CREATE OR REPLACE FUNCTION core.dead_letter_set_cause(p_event_id uuid, p_colonia text, p_cause text, p_class text, p_location text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF p_cause IS NULL THEN RETURN; END IF;
    INSERT INTO core.dead_letter_cause (dead_letter_id, cause, error_class, error_location)
    SELECT d.id, p_cause, p_class, p_location FROM core.dead_letter_queue d WHERE d.event_id = p_event_id AND d.colonia || '' = p_colonia
    ON CONFLICT (dead_letter_id) DO UPDATE SET cause = excluded.cause, error_class = excluded.error_class, error_location = excluded.error_location;
END
$$;
