-- Adds p_payload as the last revision (NULL: the last one stays), and removes every earlier content and every text that may quote one. Returns 'erased';
-- or without a change 'gone', 'changed' (it has another revision than p_revision) or 'leased' (a worker may be sending it, and may yet store an answer).
-- Locks: the aggregate and its lanes as outbox_correct does, then the breakers.
CREATE OR REPLACE FUNCTION {{p}}outbox_subject_erase(p_message uuid, p_revision bigint, p_payload text, p_diff text, p_user text, p_reason text) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
    m {{p}}outbox_message%ROWTYPE;
    last bigint;
    texts text[];
BEGIN
    SELECT * INTO m FROM {{p}}outbox_message o WHERE o.message_id = p_message;
    PERFORM FROM {{p}}outbox_aggregate a WHERE a.tenant_id = m.tenant_id AND a.aggregate_type = m.aggregate_type AND a.aggregate_key = m.aggregate_key FOR UPDATE;
    PERFORM FROM {{p}}outbox_lane l WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id
        AND l.destination IN (SELECT d.destination FROM {{p}}outbox_destination d) ORDER BY l.destination FOR UPDATE;
    PERFORM FROM {{p}}outbox_message o WHERE o.message_id = p_message FOR UPDATE;
    IF NOT FOUND THEN RETURN 'gone'; END IF;
    IF EXISTS (SELECT FROM {{p}}outbox_lane l WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id AND l.state = 'L'
            AND l.due_at > clock_timestamp() AND l.head_sequence <= m.aggregate_sequence AND (m.destinations >> l.destination) & 1 = 1) THEN
        RETURN 'leased';
    END IF;
    SELECT coalesce(max(r.revision), 1) INTO last FROM {{p}}outbox_revision r WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence;
    IF last <> p_revision OR (last = 1 AND p_payload IS NULL) THEN RETURN 'changed'; END IF;
    IF p_payload IS NOT NULL THEN
        last := last + 1;
        INSERT INTO {{p}}outbox_revision (message_id, aggregate_id, aggregate_sequence, revision, user_name, reason, diff, accepted, payload)
        SELECT p_message, m.aggregate_id, m.aggregate_sequence, last, p_user, p_reason, p_diff, string_agg(v.destination, ', ' ORDER BY v.destination), p_payload
        FROM {{p}}producer_outbox v WHERE v.message_id = p_message AND v.status = 'Dispatched';
    END IF;
    UPDATE {{p}}outbox_message o SET payload = '{"trilha_apagado":{}}' WHERE o.message_id = p_message;
    UPDATE {{p}}outbox_revision r SET payload = NULL WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence AND r.revision < last
        AND r.payload IS NOT NULL;
    texts := ARRAY(SELECT a.error_text FROM {{p}}outbox_attempt a WHERE a.aggregate_id = m.aggregate_id AND a.aggregate_sequence = m.aggregate_sequence
        UNION SELECT l.error_text FROM {{p}}outbox_lane l WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id
            AND l.head_sequence = m.aggregate_sequence);
    UPDATE {{p}}outbox_attempt a SET error_text = NULL WHERE a.aggregate_id = m.aggregate_id AND a.aggregate_sequence = m.aggregate_sequence;
    UPDATE {{p}}outbox_lane l SET error_text = NULL WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id AND l.error_text = ANY (texts);
    -- The holder of an expired lease may still wake up, and must settle nothing.
    UPDATE {{p}}outbox_lane l SET state = 'R', attempts = l.attempts + 1, lease_owner = NULL, due_at = clock_timestamp()
    WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id AND l.state = 'L' AND l.head_sequence <= m.aggregate_sequence
        AND (m.destinations >> l.destination) & 1 = 1;
    UPDATE {{p}}outbox_breaker b SET error_text = NULL, version = b.version + 1 WHERE b.error_text = ANY (texts);
    UPDATE {{p}}outbox_receipt f SET note = NULL WHERE f.message_id = p_message AND f.source <> 'correction' AND f.note IS NOT NULL;
    UPDATE {{p}}outbox_operation o SET reconciliation = '[removed]' WHERE o.aggregate_id = m.aggregate_id AND o.aggregate_sequence = m.aggregate_sequence
        AND o.action = 'trilha.outbox-message.discarded';
    INSERT INTO {{p}}outbox_operation (action, aggregate_id, aggregate_sequence, message_id, user_name, reason)
    VALUES ('trilha.outbox-message.corrected', m.aggregate_id, m.aggregate_sequence, p_message, p_user, p_reason);
    RETURN 'erased';
END
$$;
