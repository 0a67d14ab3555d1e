-- Counts what a copy has inherited, and unless p_dry_run removes it. Aggregates keep their counters, and the audit trail stays. Only for the outbox's owner.
-- Takes ACCESS EXCLUSIVE locks: nothing else may be running.
-- Delayed messages count as unsettled. The destinations' stored answers are removed too.
CREATE OR REPLACE FUNCTION {{p}}outbox_copy_detach(p_dry_run boolean, p_user text, p_reason text, OUT messages bigint, OUT unsettled bigint)
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
BEGIN
    IF NOT p_dry_run THEN
        LOCK TABLE {{p}}outbox_restore_step IN SHARE ROW EXCLUSIVE MODE;
        LOCK TABLE {{p}}outbox_delayed, {{p}}outbox_aggregate, {{p}}outbox_lane, {{p}}outbox_message IN ACCESS EXCLUSIVE MODE;
    END IF;
    SELECT count(*) INTO messages FROM {{p}}outbox_message;
    SELECT coalesce(sum(d.unsettled), 0) INTO unsettled FROM {{p}}outbox_restore_destinations() d;
    SELECT messages + count(*), unsettled + count(*) INTO messages, unsettled FROM {{p}}outbox_delayed;
    IF p_dry_run THEN RETURN; END IF;
    TRUNCATE {{p}}outbox_message, {{p}}outbox_lane, {{p}}outbox_lane_key, {{p}}outbox_delivery, {{p}}outbox_purged, {{p}}outbox_attempt, {{p}}outbox_lost,
        {{p}}outbox_worker, {{p}}outbox_delayed, {{p}}outbox_answer;
    UPDATE {{p}}outbox_aggregate a SET awake = 0 WHERE a.awake <> 0 AND NOT a.lane_keys;
    UPDATE {{p}}outbox_revision r SET payload = NULL WHERE r.payload IS NOT NULL;
    UPDATE {{p}}outbox_breaker b SET probe_at = least(b.probe_at, clock_timestamp()), retry_at = NULL, version = b.version + 1 WHERE b.probe_at IS NOT NULL;
    DELETE FROM {{p}}outbox_tenant_breaker;
    INSERT INTO {{p}}outbox_restore_step (id, action, identity, unsettled, user_name, reason)
    VALUES ((SELECT max(s.id) + 1 FROM {{p}}outbox_restore_step s), 'detached', {{p}}outbox_restore_identity(), outbox_copy_detach.unsettled, p_user, p_reason);
END
$$;
