-- Trigger that keeps a table insert-only.
CREATE OR REPLACE FUNCTION {{p}}outbox_refuse_change() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RAISE EXCEPTION '% is insert-only: % refused', TG_TABLE_NAME, TG_OP USING ERRCODE = 'TL001';
END
$$;
