-- Trigger that keeps a table's sequence ahead of its rows.
-- The trigger's argument is the column.
CREATE OR REPLACE FUNCTION core.sequence_guard() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM core.sequence_advance(TG_RELID, TG_ARGV[0], true);
    RETURN NULL;
END
$$;
