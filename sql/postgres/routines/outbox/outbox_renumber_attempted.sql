-- At the commit of the settle that recorded the attempt, when the lane has its new state. A lane whose aggregate stays locked is left to `outbox retry`.
CREATE OR REPLACE FUNCTION {{p}}outbox_renumber_attempted() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF {{p}}outbox_is_conflict(NEW.error_code, NEW.error_text) IS NOT TRUE THEN RETURN NULL; END IF;
    IF NOT {{p}}outbox_pass_erased(NEW.destination, NEW.aggregate_id, NEW.aggregate_sequence) THEN
        PERFORM {{p}}outbox_renumber(NEW.destination, NEW.aggregate_id, NEW.aggregate_sequence);
    END IF;
    RETURN NULL;
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    RETURN NULL;
END
$$;
