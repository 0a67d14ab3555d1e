-- Detaching a copy of the database from its original, and what a producer asks of a log that went back in time.

-- One row each time that this database was detached.
CREATE TABLE core.copy_detached (
    at            TIMESTAMPTZ NOT NULL DEFAULT clock_timestamp(),
    last_sequence BIGINT      NOT NULL, -- the events up to here are inherited, and no new cursor starts before them
    archive_claim BIGINT      NOT NULL, -- the archive's claims up to this one are the original's
    CONSTRAINT copy_detached_pkey PRIMARY KEY (at)
);

-- Counts what a copy has inherited besides cursors, and unless p_dry_run closes it. Only for the log's owner. Locks the rows that it changes.
CREATE FUNCTION core.copy_detach(p_dry_run boolean, p_user text, p_reason text, p_last bigint, OUT letters bigint, OUT requests bigint, OUT colonies bigint)
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
BEGIN
    SELECT count(*) INTO letters FROM core.dead_letter_queue d WHERE d.status <> 'resolved';
    SELECT count(DISTINCT r.request) INTO requests FROM core.reprocess_request r WHERE r.status IN ('open', 'taken');
    SELECT count(DISTINCT k.colonia) INTO colonies FROM core.kafka_position k;
    IF p_dry_run THEN RETURN; END IF;
    INSERT INTO core.copy_detached (last_sequence, archive_claim) SELECT p_last, coalesce(max(c.confirmed), 0) FROM core.archive_claim c;
    DELETE FROM core.dead_letter_lease;
    UPDATE core.dead_letter_queue d SET status = 'resolved', resolvido_em = clock_timestamp() WHERE d.status <> 'resolved';
    UPDATE core.reprocess_request r SET status = 'withdrawn' WHERE r.status IN ('open', 'taken');
    UPDATE core.consumer_lease l SET working_token = NULL, running_sequence = NULL, running_since = NULL;
    INSERT INTO core.consumer_pause (colonia, user_name, reason) SELECT DISTINCT k.colonia, p_user, p_reason FROM core.kafka_position k ON CONFLICT DO NOTHING;
    DELETE FROM core.kafka_position;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES ('restore', 'event-log', 'Updated', 'trilha.restore.detached', p_user, jsonb_build_object('reason', p_reason, 'last_sequence', p_last::text,
        'dead_letters', letters, 'requests', requests, 'kafka_colonies', colonies));
END
$$;

-- went_back_at: the last write before a restore or change of identity that was answered within the last week, or an earlier time. receives: an outbox has
-- sent an event here. No locks. Reads core.restore_step, which is small, and one entry of event_log_aggregate_sequence_idx.
CREATE FUNCTION core.receiver_history() RETURNS TABLE (went_back_at timestamptz, receives boolean)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
    SELECT (SELECT min(coalesce(least((SELECT min(s.newest_at) FROM core.restore_step s WHERE s.id > a.previous_id AND s.id < a.id),
            (SELECT min(c.newest_at) FROM core.identity_change c WHERE c.after_step >= a.previous_id AND c.after_step < a.id)), a.previous_at))
        FROM (SELECT s.id, s.at, lag(s.id) OVER w AS previous_id, lag(s.at) OVER w AS previous_at FROM core.restore_step s
            WHERE s.action IN ('installed', 'finished', 'acknowledged') WINDOW w AS (ORDER BY s.id)) a WHERE a.at > now() - interval '7 days'),
        EXISTS (SELECT FROM core.event_log e WHERE e.aggregate_sequence IS NOT NULL)
$$;
