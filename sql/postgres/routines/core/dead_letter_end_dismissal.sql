-- Trigger that deletes the record of a dead letter's dismissal.
CREATE OR REPLACE FUNCTION core.dead_letter_end_dismissal() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM core.dead_letter_dismissal x WHERE x.dead_letter_id = NEW.id;
    RETURN NULL;
END
$$;
