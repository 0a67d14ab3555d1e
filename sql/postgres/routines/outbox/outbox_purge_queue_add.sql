-- Trigger that queues a message and its aggregate for a later purge.
CREATE OR REPLACE FUNCTION {{p}}outbox_purge_queue_add() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    INSERT INTO {{p}}outbox_purge_queue VALUES ('message', NEW.at, NEW.aggregate_id, NEW.aggregate_sequence),
        ('aggregate', NEW.at, NEW.aggregate_id, NEW.aggregate_sequence) ON CONFLICT DO NOTHING;
    RETURN NULL;
END
$$;
