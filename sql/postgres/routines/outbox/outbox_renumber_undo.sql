-- A head that is discarded was never accepted under its new number, so nothing shows that the messages behind it need theirs.
CREATE OR REPLACE FUNCTION {{p}}outbox_renumber_undo() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM {{p}}outbox_renumbered r WHERE r.aggregate_id = NEW.aggregate_id AND r.destination = NEW.destination AND r.refused_sequence = NEW.aggregate_sequence;
    RETURN NULL;
END
$$;
