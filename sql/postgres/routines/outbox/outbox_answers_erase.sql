-- Trigger that deletes the destinations' answers to an erased message.
CREATE OR REPLACE FUNCTION {{p}}outbox_answers_erase() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM {{p}}outbox_answer w WHERE w.aggregate_id = NEW.aggregate_id AND w.aggregate_sequence = NEW.aggregate_sequence;
    RETURN NULL;
END
$$;
