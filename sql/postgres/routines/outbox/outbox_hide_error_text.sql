-- Trigger that hides the error texts which may quote a payload.
-- The trigger of the lanes runs after the update, since one before it would lock every claimed row twice.
CREATE OR REPLACE FUNCTION {{p}}outbox_hide_error_text() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET jit = off AS $$
DECLARE
    cause CONSTANT text := {{p}}outbox_public_cause(NEW.error_code, NEW.error_text);
BEGIN
    IF TG_WHEN = 'BEFORE' THEN
        NEW.error_text := cause;
    ELSIF cause <> NEW.error_text THEN
        UPDATE {{p}}outbox_lane l SET error_text = cause WHERE l.ctid = NEW.ctid;
    END IF;
    RETURN NEW;
END
$$;
