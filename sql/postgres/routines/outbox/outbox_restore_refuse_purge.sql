-- Trigger that refuses a purge during a restore.
-- Every batch of a purge records itself in its own transaction, so refusing the record undoes the batch.
CREATE OR REPLACE FUNCTION {{p}}outbox_restore_refuse_purge() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF EXISTS (SELECT FROM {{p}}outbox_restore_open) THEN
        RAISE EXCEPTION 'nothing is purged during a restore: run `trilha restore finish` first' USING ERRCODE = 'TL030';
    END IF;
    RETURN NEW;
END
$$;
