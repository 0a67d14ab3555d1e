-- New content under the same id, in the same place of its lanes; the earlier ones stay. Refused while a live lease covers the message (it may be on its
-- way), and when no destination waits for it. A destination that acknowledged an earlier revision gets a receipt Conflict: whoever reconciles sees
-- that it holds other content. Dead and failing heads become due at once; a lease that ran out is over for good. Locks: the aggregate's lanes, in the order of destinations.
CREATE OR REPLACE FUNCTION {{p}}outbox_correct(p_message uuid, p_revision bigint, p_payload text, p_diff text, p_user text, p_reason text,
    OUT revision bigint, OUT revived bigint, OUT accepted text)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_column
DECLARE
    m {{p}}outbox_message%ROWTYPE;
    fault text := {{p}}outbox_payload_fault(p_payload);
    waiting bigint;
BEGIN
    IF fault IS NOT NULL THEN RAISE EXCEPTION '%', fault USING ERRCODE = 'TL001'; END IF;
    SELECT * INTO m FROM {{p}}outbox_message o WHERE o.message_id = p_message;
    IF NOT FOUND THEN RAISE EXCEPTION 'this outbox has no message with this id' USING ERRCODE = 'TL006'; END IF;
    PERFORM 1 FROM {{p}}outbox_aggregate a WHERE a.tenant_id = m.tenant_id AND a.aggregate_type = m.aggregate_type
        AND a.aggregate_key = m.aggregate_key FOR UPDATE; -- corrections of one aggregate take turns
    PERFORM 1 FROM {{p}}outbox_lane l WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id
        AND l.destination IN (SELECT d.destination FROM {{p}}outbox_destination d) ORDER BY l.destination FOR UPDATE;
    IF EXISTS (SELECT 1 FROM {{p}}outbox_lane l WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id AND l.state = 'L'
            AND l.due_at > clock_timestamp() AND l.head_sequence <= m.aggregate_sequence AND (m.destinations >> l.destination) & 1 = 1) THEN
        RAISE EXCEPTION 'a worker has the message under its lease: correct it when the attempt is over' USING ERRCODE = 'TL009';
    END IF;
    outbox_correct.revision := coalesce((SELECT max(r.revision) FROM {{p}}outbox_revision r
        WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence), 1);
    IF outbox_correct.revision <> p_revision THEN
        RAISE EXCEPTION 'the message has another revision by now: look at it again' USING ERRCODE = 'TL010';
    END IF;
    SELECT count(*) FILTER (WHERE v.status NOT IN ('Dispatched', 'Discarded')),
        string_agg(v.destination, ', ' ORDER BY v.destination) FILTER (WHERE v.status = 'Dispatched') INTO waiting, outbox_correct.accepted
    FROM {{p}}producer_outbox v WHERE v.message_id = p_message;
    IF waiting = 0 THEN RAISE EXCEPTION 'no destination waits for this message any more' USING ERRCODE = 'TL011'; END IF;
    INSERT INTO {{p}}outbox_receipt (message_id, aggregate_id, aggregate_sequence, destination, revision, fact, stated_at, source, user_name, note)
    SELECT p_message, m.aggregate_id, m.aggregate_sequence, d.destination, outbox_correct.revision, 'Conflict', clock_timestamp(), 'correction', p_user,
        'acknowledged an earlier revision'
    FROM {{p}}producer_outbox v JOIN {{p}}outbox_destination d ON d.name = v.destination
    WHERE v.message_id = p_message AND v.status = 'Dispatched';
    outbox_correct.revision := outbox_correct.revision + 1;
    INSERT INTO {{p}}outbox_revision (message_id, aggregate_id, aggregate_sequence, revision, user_name, reason, diff, accepted, payload, refused_by)
    VALUES (p_message, m.aggregate_id, m.aggregate_sequence, outbox_correct.revision, p_user, p_reason, p_diff, outbox_correct.accepted, p_payload,
        (SELECT bit_or(1::bigint << l.destination) FROM {{p}}outbox_lane l WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id
            AND l.destination IN (SELECT d.destination FROM {{p}}outbox_destination d) AND l.state <> 'L' AND l.head_sequence = m.aggregate_sequence
            AND {{p}}outbox_head_was_refused(l.destination, m.aggregate_id, m.aggregate_sequence, l.attempts)));
    -- Who held a lease that ran out may have sent what stood here before, and may wake up: nothing of it is settled any more.
    UPDATE {{p}}outbox_lane l SET state = 'R', attempts = l.attempts + 1, lease_owner = NULL, due_at = clock_timestamp()
    WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id AND l.state = 'L' AND l.head_sequence <= m.aggregate_sequence
        AND (m.destinations >> l.destination) & 1 = 1;
    UPDATE {{p}}outbox_lane l SET state = 'R', attempts = 0, due_at = clock_timestamp(), error_code = NULL, error_text = NULL, failed_at = NULL
    WHERE l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id AND l.head_sequence = m.aggregate_sequence
        AND (m.destinations >> l.destination) & 1 = 1 AND (l.state = 'X' OR (l.state = 'R' AND l.attempts > 0));
    GET DIAGNOSTICS outbox_correct.revived = ROW_COUNT;
    PERFORM {{p}}outbox_hint();
    INSERT INTO {{p}}outbox_operation (action, aggregate_id, aggregate_sequence, message_id, user_name, reason)
    VALUES ('trilha.outbox-message.corrected', m.aggregate_id, m.aggregate_sequence, p_message, p_user, p_reason);
END
$$;
