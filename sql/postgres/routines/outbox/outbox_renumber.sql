-- After a conflict at a lane's head. If the head is from before the last restore, it and the messages behind it get new numbers, and the lane goes on.
-- If the destination refuses the new number too, the number was not the cause: the messages get their own back, because the destination may have them.
-- Locks the aggregate's row.
CREATE OR REPLACE FUNCTION {{p}}outbox_renumber(p_destination smallint, p_aggregate bigint, p_head bigint) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    restore record;
    head bigint;
    earlier {{p}}outbox_renumbered;
    tenant text;
    last bigint;
    given bigint;
BEGIN
    SELECT s.id, s.action, s.next_sequence INTO restore FROM {{p}}outbox_restore_step s WHERE s.action IN ('started', 'finished') ORDER BY s.id DESC LIMIT 1;
    IF restore.action IS DISTINCT FROM 'finished' THEN RETURN; END IF;
    SELECT m.aggregate_sequence INTO head FROM {{p}}outbox_message m
    WHERE m.aggregate_id = p_aggregate AND m.aggregate_sequence >= p_head AND (m.destinations >> p_destination) & 1 = 1 ORDER BY m.aggregate_sequence LIMIT 1;
    SELECT r.* INTO earlier FROM {{p}}outbox_renumbered r WHERE (r.aggregate_id, r.destination, r.aggregate_sequence) = (p_aggregate, p_destination, head);
    IF earlier.step = restore.id THEN
        DELETE FROM {{p}}outbox_renumbered r WHERE r.aggregate_id = p_aggregate AND r.destination = p_destination AND r.refused_sequence = head;
        RETURN;
    END IF;
    IF (head < restore.next_sequence) IS NOT TRUE OR EXISTS (SELECT FROM {{p}}outbox_receipt r WHERE r.aggregate_id = p_aggregate
            AND r.aggregate_sequence >= head AND r.destination = p_destination AND r.fact IN ('Received', 'Applied')) THEN
        RETURN;
    END IF;
    SELECT a.tenant_id, greatest(a.last_sequence, restore.next_sequence - 1) INTO tenant, last FROM {{p}}outbox_aggregate a WHERE a.aggregate_id = p_aggregate
    FOR NO KEY UPDATE;
    INSERT INTO {{p}}outbox_renumbered SELECT p_aggregate, p_destination, m.aggregate_sequence, last + row_number() OVER (ORDER BY m.aggregate_sequence), head, restore.id
    FROM {{p}}outbox_message m WHERE m.aggregate_id = p_aggregate AND m.aggregate_sequence >= head AND (m.destinations >> p_destination) & 1 = 1
    ON CONFLICT (aggregate_id, destination, aggregate_sequence) DO UPDATE SET sent_sequence = excluded.sent_sequence, refused_sequence = head, step = restore.id;
    GET DIAGNOSTICS given = ROW_COUNT;
    UPDATE {{p}}outbox_aggregate a SET last_sequence = last + given WHERE a.aggregate_id = p_aggregate;
    UPDATE {{p}}outbox_lane l SET state = 'R', attempts = 0, due_at = clock_timestamp(), error_code = NULL, error_text = NULL, failed_at = NULL
    WHERE l.destination = p_destination AND l.tenant_id = tenant AND l.aggregate_id = p_aggregate AND l.state = 'X';
END
$$;
