-- Retries a dead or failed head, or discards any head that is not under a live lease. Discarding a head that may have been sent needs a reconciliation: the operator's
-- words, a receipt recorded since its last failure, or an override. Locks the lane.
-- outbox_lane_due finds one that is not dead by its due time: p_due, or that of a lane that is set aside. Failing that, it reads the tenant's.
-- A retry of a failed head only ends its backoff, and keeps its count of attempts.
CREATE OR REPLACE FUNCTION {{p}}outbox_operate(p_message uuid, p_destination text, p_discard boolean, p_user text, p_reason text, p_reconciliation text,
    p_override boolean, p_due timestamptz)
    RETURNS void LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    m {{p}}outbox_message%ROWTYPE;
    l record;
    d smallint;
    due timestamptz;
    earliest timestamptz;
    latest timestamptz;
    said text := nullif(p_reconciliation, '');
BEGIN
    SELECT * INTO m FROM {{p}}outbox_message o WHERE o.message_id = p_message;
    IF NOT FOUND THEN RAISE EXCEPTION 'this outbox has no message with this id' USING ERRCODE = 'TL006'; END IF;
    d := {{p}}outbox_destination_number(p_destination);
    SELECT o.ctid AS row_at, o.* INTO l FROM {{p}}outbox_lane o
    WHERE o.destination = d AND o.tenant_id = m.tenant_id AND o.aggregate_id = m.aggregate_id AND o.state = 'X' FOR UPDATE;
    FOR step IN 1..2 LOOP
        EXIT WHEN l.row_at IS NOT NULL;
        earliest := CASE step WHEN 1 THEN coalesce(p_due, '9999-12-31 00:00:00+00') ELSE '-infinity' END;
        latest := CASE step WHEN 1 THEN coalesce(p_due, 'infinity') ELSE 'infinity' END;
        SELECT o.ctid AS row_at, o.* INTO l FROM {{p}}outbox_lane o
        WHERE o.destination = d AND o.tenant_id = m.tenant_id AND o.aggregate_id = m.aggregate_id AND o.state <> 'X'
            AND o.due_at BETWEEN earliest AND latest
            AND (p_discard OR (o.state = 'R' AND (o.failed_at IS NOT NULL OR o.attempts > 0) AND o.due_at < '9999-12-31 00:00:00+00')) FOR UPDATE;
    END LOOP;
    IF m.aggregate_sequence IS DISTINCT FROM (SELECT o.aggregate_sequence FROM {{p}}outbox_message o WHERE o.aggregate_id = m.aggregate_id
            AND o.aggregate_sequence >= l.head_sequence AND (o.destinations >> d) & 1 = 1 ORDER BY o.aggregate_sequence LIMIT 1) THEN
        RAISE EXCEPTION '%', CASE WHEN p_discard THEN 'the message is not the head of its lane: `trilha outbox lanes` lists the heads, which can be discarded'
            ELSE 'only a dead or failed head of a lane can be retried, and not while a worker is sending it' END USING ERRCODE = 'TL005';
    END IF;
    IF l.state = 'L' AND l.due_at > clock_timestamp() THEN
        RAISE EXCEPTION 'a worker is sending the message: discard it when the attempt is over' USING ERRCODE = 'TL009';
    END IF;
    IF p_discard AND said IS NULL THEN
        SELECT f.fact || coalesce(': ' || f.note, '') INTO said FROM {{p}}outbox_receipt f
        WHERE f.message_id = p_message AND f.aggregate_id = m.aggregate_id AND f.aggregate_sequence = m.aggregate_sequence
            AND f.destination = d AND f.recorded_at >= coalesce(l.failed_at, '-infinity') ORDER BY f.id DESC LIMIT 1;
        IF said IS NULL AND l.state = 'R' AND l.lease_token = 0 THEN said := 'no worker has claimed the message'; END IF;
        IF said IS NULL AND p_override THEN said := 'the destination was not asked (override)'; END IF;
        IF said IS NULL THEN
            RAISE EXCEPTION 'nothing says what the destination knows of this message since it failed: reconcile it, state it, or override'
                USING ERRCODE = 'TL008';
        END IF;
    END IF;
    IF l.state = 'R' AND NOT p_discard THEN
        UPDATE {{p}}outbox_lane o SET due_at = least(o.due_at, clock_timestamp()) WHERE o.ctid = l.row_at;
    ELSE
        UPDATE {{p}}outbox_lane o SET state = 'R', attempts = 0, due_at = clock_timestamp(), lease_owner = NULL, error_code = NULL, error_text = NULL,
            failed_at = NULL, head_sequence = m.aggregate_sequence + p_discard::int
        WHERE o.ctid = l.row_at RETURNING o.due_at INTO due;
    END IF;
    INSERT INTO {{p}}outbox_operation (action, destination, aggregate_id, aggregate_sequence, message_id, user_name, reason, reconciliation)
    VALUES (CASE WHEN p_discard THEN 'trilha.outbox-message.discarded' ELSE 'trilha.outbox-message.retried' END, d, m.aggregate_id,
        m.aggregate_sequence, p_message, p_user, p_reason, said);
    IF p_discard THEN PERFORM {{p}}outbox_lane_park(d, m.tenant_id, m.aggregate_type, m.aggregate_key, m.aggregate_sequence + 1, due); END IF;
    IF p_discard AND pg_relation_size('{{p}}outbox_transition', 'main') > 0 THEN
        PERFORM {{p}}outbox_transition_wake(ARRAY[m.aggregate_id]) FROM {{p}}outbox_transition t WHERE t.destination_name = p_destination;
    END IF;
    PERFORM {{p}}outbox_hint();
END
$$;

-- The same without the due time.
-- replaced in: 0.8.0
CREATE OR REPLACE FUNCTION {{p}}outbox_operate(p_message uuid, p_destination text, p_discard boolean, p_user text,
    p_reason text, p_reconciliation text, p_override boolean)
    RETURNS void LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM {{p}}outbox_operate(p_message, p_destination, p_discard, p_user, p_reason, p_reconciliation, p_override,
        NULL);
END
$$;
