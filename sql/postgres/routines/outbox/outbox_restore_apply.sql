-- Applies and records one step; the library has checked that it is allowed now. Only for the outbox's owner. Steps are serialised by the table's lock.
-- Producers wait for nothing here. 'started' scans outbox_aggregate. The steps wake the lanes that a copy held, and read every lane for that.
-- 'started' with p_next NULL jumps as far as a failover would.
CREATE OR REPLACE FUNCTION {{p}}outbox_restore_apply(p_action text, p_user text, p_reason text, p_next bigint, p_grants text, p_destination text, p_unsettled bigint,
    p_missing bigint, p_highest bigint) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    minimum bigint;
    newest timestamptz;
    last_grant bigint;
BEGIN
    LOCK TABLE {{p}}outbox_restore_step IN SHARE ROW EXCLUSIVE MODE;
    PERFORM {{p}}outbox_restore_sequences(true);
    IF p_action = 'started' THEN
        IF p_next IS NULL THEN p_next := {{p}}outbox_jump_target({{p}}outbox_last_jump()); END IF;
        SELECT greatest(p_next, max(a.last_sequence) + 1), max(a.last_created_at) INTO p_next, newest FROM {{p}}outbox_aggregate a;
        newest := coalesce((SELECT s.newest_at FROM {{p}}outbox_restore_state() s), newest);
        SELECT max(c.id) INTO last_grant FROM {{p}}outbox_service_change c;
    ELSIF p_action = 'finished' THEN
        PERFORM {{p}}outbox_identity_notice(); -- a failover during the restore
    END IF;
    IF p_action IN ('started', 'finished') THEN
        p_next := greatest(p_next, (SELECT max(c.next_sequence) FROM {{p}}outbox_identity_change c));
        UPDATE {{p}}outbox_state s SET dispatch_held = (p_action = 'started'), minimum_sequence = greatest(s.minimum_sequence, p_next) WHERE s.id = 1
        RETURNING s.minimum_sequence INTO STRICT minimum;
        UPDATE {{p}}outbox_lane SET state = 'R', lease_owner = NULL, due_at = clock_timestamp() WHERE state = 'L';
    END IF;
    IF p_action IN ('started', 'finished', 'acknowledged') THEN
        UPDATE {{p}}outbox_lane l SET due_at = clock_timestamp(), error_code = NULL, error_text = NULL WHERE l.state = 'R' AND l.error_code = 'COPY_HELD';
        IF FOUND THEN PERFORM {{p}}outbox_hint(); END IF;
    END IF;
    IF p_action = 'finished' THEN
        IF p_grants = 'revoke' THEN
            LOCK TABLE {{p}}outbox_service_change IN SHARE ROW EXCLUSIVE MODE;
            INSERT INTO {{p}}outbox_service_change (action, credential, destination, tenant_id, company_id, operation, user_name, reason)
            SELECT 'trilha.service-grant.revoked', g.credential, g.destination, g.tenant_id, g.company_id, g.operation, p_user, p_reason
            FROM {{p}}outbox_restore_grant g;
        END IF;
        PERFORM {{p}}outbox_hint();
    END IF;
    INSERT INTO {{p}}outbox_restore_step (id, action, identity, next_sequence, newest_at, last_grant, destination, unsettled, missing, highest_sequence,
        grants, user_name, reason)
    VALUES ((SELECT coalesce(max(s.id), 0) + 1 FROM {{p}}outbox_restore_step s), p_action, {{p}}outbox_restore_identity(), minimum, newest, last_grant,
        p_destination, p_unsettled, p_missing, p_highest, p_grants, p_user, p_reason);
END
$$;
