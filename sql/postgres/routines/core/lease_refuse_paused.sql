-- A paused colony's lease can be neither acquired nor renewed. Its token stays valid, so the holder can still store what it has done.
CREATE OR REPLACE FUNCTION core.lease_refuse_paused() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF NEW.grupo NOT LIKE 'live %' AND EXISTS (SELECT FROM core.consumer_pause p WHERE p.colonia = NEW.colonia) THEN RETURN NULL; END IF;
    RETURN NEW;
END
$$;
