-- Applies and records one step; the library has checked that it is allowed now. Only for the log's owner. Takes the append lock, under which every number
-- of the log is given out. Consumers are held by taking their leases; they wait for them as for another process.
-- 'started' with p_next NULL jumps as far as a failover would.
CREATE OR REPLACE FUNCTION core.restore_apply(p_action text, p_user text, p_reason text, p_next bigint) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    minimum bigint;
    newest timestamptz;
BEGIN
    IF p_action = 'started' THEN
        LOCK TABLE core.consumer_lease IN SHARE ROW EXCLUSIVE MODE;
        -- A consumer that was working when the backup was taken did not crash, so it uses no attempt.
        UPDATE core.consumer_lease l SET holder = 'trilha restore', token = core.fencing_token_next(), working_token = NULL, running_sequence = NULL,
            running_since = NULL, expires_at = CASE WHEN l.grupo LIKE 'live %' THEN '-infinity' ELSE '9999-12-31 00:00:00+00' END::timestamptz;
        UPDATE core.dead_letter_lease SET token = core.fencing_token_next(), expires_at = '-infinity', last_attempt = false;
        newest := coalesce((SELECT s.newest_at FROM core.restore_state() s), core.newest_write());
    ELSIF p_action = 'finished' THEN
        UPDATE core.consumer_lease SET expires_at = '-infinity' WHERE holder = 'trilha restore';
        PERFORM core.identity_notice(false); -- a failover during the restore
    END IF;
    IF core.partition_layout() <> 'plain' THEN LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE; END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    PERFORM core.restore_sequences(true);
    IF p_action = 'started' AND p_next IS NULL THEN p_next := core.jump_target(core.partition_last_number()); END IF;
    IF p_action IN ('started', 'finished') THEN
        minimum := greatest(p_next, coalesce(pg_sequence_last_value('core.event_log_sequence_number_seq'), 0) + 1);
        IF minimum > 1 THEN PERFORM core.event_log_jump(minimum); END IF;
    END IF;
    INSERT INTO core.restore_step (id, action, identity, next_sequence, newest_at, user_name)
    VALUES ((SELECT coalesce(max(s.id), 0) + 1 FROM core.restore_step s), p_action, core.restore_identity(), minimum, newest, p_user);
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES ('restore', 'event-log', 'Updated', 'trilha.restore.' || p_action, p_user,
        jsonb_strip_nulls(jsonb_build_object('reason', p_reason, 'next_sequence', minimum::text)));
END
$$;
