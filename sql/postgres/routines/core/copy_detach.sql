-- Counts what a copy has inherited besides cursors, and unless p_dry_run closes it. Only for the log's owner. Locks the rows that it changes.
CREATE OR REPLACE FUNCTION core.copy_detach(p_dry_run boolean, p_user text, p_reason text, p_last bigint, OUT letters bigint, OUT requests bigint, OUT colonies bigint)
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
