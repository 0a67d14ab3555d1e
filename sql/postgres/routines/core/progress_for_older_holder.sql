-- Release 0.2.0 does not read core.consumer_progress, but it skips an event whose dead letter is resolved. So when it begins a turn, each finished event
-- gets such a row, with no attempts. core.window_begin deletes them again.
CREATE OR REPLACE FUNCTION core.progress_for_older_holder() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM core.consumer_progress p WHERE p.colonia = NEW.colonia) THEN RETURN NULL; END IF;
    INSERT INTO core.dead_letter_queue (event_id, sequence_number, colonia, mensagem_erro, tentativas, status, resolvido_em)
    SELECT p.event_id, p.sequence_number, p.colonia, 'no failure: a concurrent consumer has handled this event', 0, 'resolved', clock_timestamp()
    FROM core.consumer_progress p JOIN core.cursor_anchor a ON a.colonia = p.colonia AND a.tipo = p.tipo
    WHERE p.colonia = NEW.colonia AND p.tipo = ANY (NEW.types) AND p.finished AND p.sequence_number > a.last_sequence
        AND a.last_sequence >= a.progress_after AND EXISTS (SELECT FROM core.event_position e WHERE e.sequence_number = p.sequence_number AND e.event_id = p.event_id)
    ON CONFLICT (event_id, colonia) DO NOTHING;
    RETURN NULL;
END
$$;
