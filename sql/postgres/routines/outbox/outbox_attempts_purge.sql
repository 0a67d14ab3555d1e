-- A purge deletes a message's answers, and so does an erasure, which is the only change of a payload.
CREATE OR REPLACE FUNCTION {{p}}outbox_attempts_purge() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM {{p}}outbox_attempt a USING gone g WHERE a.aggregate_id = g.aggregate_id AND a.aggregate_sequence = g.aggregate_sequence;
    DELETE FROM {{p}}outbox_answer w USING gone g WHERE w.aggregate_id = g.aggregate_id AND w.aggregate_sequence = g.aggregate_sequence;
    RETURN NULL;
END
$$;
