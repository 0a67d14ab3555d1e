-- Asks a worker to finish what it holds, to take no more and to end. It hears of it at its next beat. Asking again changes nothing.
CREATE OR REPLACE FUNCTION {{p}}outbox_worker_drain(p_worker text, p_user text, p_reason text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM 1 FROM {{p}}outbox_worker w WHERE w.worker = p_worker FOR UPDATE;
    IF NOT FOUND THEN RAISE EXCEPTION 'no worker of this name is registered; `trilha worker list` names them' USING ERRCODE = 'TL012'; END IF;
    UPDATE {{p}}outbox_worker w SET drain_at = clock_timestamp(), drain_user = p_user, drain_reason = p_reason
    WHERE w.worker = p_worker AND w.drain_at IS NULL;
    INSERT INTO {{p}}outbox_upkeep (action, subject, user_name, reason) VALUES ('trilha.outbox-worker.drained', p_worker, p_user, p_reason);
END
$$;
