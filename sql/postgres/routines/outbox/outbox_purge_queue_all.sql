-- Detaching a copy deletes the marks, and the messages that would have left new ones.
CREATE OR REPLACE FUNCTION {{p}}outbox_purge_queue_all() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM {{p}}outbox_purge_queue;
    INSERT INTO {{p}}outbox_purge_queue SELECT 'aggregate', a.last_created_at, a.aggregate_id, 0 FROM {{p}}outbox_aggregate a;
    RETURN NULL;
END
$$;
