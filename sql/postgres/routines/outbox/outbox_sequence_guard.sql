-- Trigger that keeps a table's sequence ahead of its rows.
-- Without arguments for the column `id` of the trigger's table; with one, for outbox_aggregate.
CREATE OR REPLACE FUNCTION {{p}}outbox_sequence_guard() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF TG_NARGS = 0 THEN
        PERFORM {{p}}outbox_sequence_advance(TG_RELID, 'id', true);
    ELSE
        PERFORM {{p}}outbox_sequence_advance('{{p}}outbox_aggregate', 'aggregate_id', true);
    END IF;
    RETURN NULL;
END
$$;
