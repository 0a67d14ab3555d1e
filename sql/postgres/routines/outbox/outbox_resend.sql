-- Moves heads back. p_lanes is a JSON array of [aggregate, first sequence, 1 to abandon its purged messages], by aggregate. Returns a row for each
-- aggregate that it handled, with the new head: a later one than was asked for if a purge came first. The caller passes the others again.
-- Locks: outbox_purged, against purges; the aggregates, waiting only for the first, so that it cannot deadlock with a producer; their lanes, in the order in
-- which a settle takes them. Reads the destination's lanes once.
CREATE OR REPLACE FUNCTION {{p}}outbox_resend(p_destination text, p_lanes jsonb, p_user text, p_reason text) RETURNS TABLE (aggregate bigint, head bigint)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
    ids bigint[] := ARRAY(SELECT (e ->> 0)::bigint FROM jsonb_array_elements(p_lanes) e);
    lane_ids bigint[];
    lane_rows tid[];
    lane_at tid;
    a record;
    first_id uuid;
    messages bigint;
    abandoned bigint;
BEGIN
    IF current_setting('transaction_isolation') <> 'read committed' THEN
        RAISE EXCEPTION 'outbox_resend needs a READ COMMITTED transaction: a snapshot could hide a lane or a purge' USING ERRCODE = 'invalid_transaction_state';
    END IF;
    LOCK TABLE {{p}}outbox_purged IN SHARE ROW EXCLUSIVE MODE;
    PERFORM FROM {{p}}outbox_aggregate g WHERE g.aggregate_id = ids[1] FOR UPDATE;
    ids := ARRAY(SELECT g.aggregate_id FROM {{p}}outbox_aggregate g WHERE g.aggregate_id = ANY (ids) FOR UPDATE SKIP LOCKED);
    SELECT array_agg(x.aggregate_id), array_agg(x.ctid) INTO lane_ids, lane_rows
    FROM (SELECT l.aggregate_id, l.ctid FROM {{p}}outbox_lane l WHERE l.destination = d AND l.aggregate_id = ANY (ids) ORDER BY l.aggregate_id FOR UPDATE) x;
    FOR a IN SELECT g.*, (e ->> 1)::bigint AS first, e ->> 2 = '1' AS abandon FROM jsonb_array_elements(p_lanes) e
            JOIN {{p}}outbox_aggregate g ON g.aggregate_id = (e ->> 0)::bigint WHERE g.aggregate_id = ANY (ids) LOOP
        aggregate := a.aggregate_id;
        lane_at := lane_rows[array_position(lane_ids, aggregate)];
        DELETE FROM {{p}}outbox_purged p WHERE a.abandon AND p.aggregate_id = aggregate AND p.destination = d RETURNING p.last_sequence INTO abandoned;
        IF FOUND THEN
            DELETE FROM {{p}}outbox_lost x WHERE x.destination = d AND x.aggregate_id = aggregate AND x.aggregate_sequence <= abandoned;
            INSERT INTO {{p}}outbox_operation (action, destination, aggregate_id, aggregate_sequence, user_name, reason, reconciliation)
            VALUES ('trilha.outbox-message.abandoned', d, aggregate, abandoned, p_user, p_reason,
                format('purged messages of %s %s %s up to sequence %s', a.tenant_id, a.aggregate_type, a.aggregate_key, abandoned));
        END IF;
        SELECT min(v.aggregate_sequence), count(*) INTO head, messages FROM {{p}}outbox_delivered v
        WHERE v.aggregate_id = aggregate AND v.destination = d AND v.aggregate_sequence >= a.first;
        RETURN NEXT;
        CONTINUE WHEN head IS NULL AND abandoned IS NULL;
        -- A worker goes on sending what it has fetched until its lease ends. So a live lease is fenced and left to run out, which keeps the order.
        UPDATE {{p}}outbox_lane l SET head_sequence = least(head, l.head_sequence), attempts = 0, empty_polls = 0, error_code = NULL, error_text = NULL,
            failed_at = NULL, lease_token = nextval('{{p}}outbox_lease_token'),
            state = CASE WHEN l.state = 'L' AND l.due_at > statement_timestamp() THEN 'L' ELSE 'R' END,
            lease_owner = CASE WHEN l.state = 'L' AND l.due_at > statement_timestamp() THEN l.lease_owner END,
            due_at = CASE WHEN l.state = 'L' AND l.due_at > statement_timestamp() THEN l.due_at ELSE clock_timestamp() END
        WHERE l.ctid = lane_at;
        CONTINUE WHEN head IS NULL;
        IF lane_at IS NULL THEN
            INSERT INTO {{p}}outbox_lane (destination, tenant_id, due_at, aggregate_id, aggregate_type, aggregate_key, head_sequence, lease_token)
            VALUES (d, a.tenant_id, clock_timestamp(), aggregate, a.aggregate_type, a.aggregate_key, head, nextval('{{p}}outbox_lease_token'));
            IF a.lane_keys THEN
                INSERT INTO {{p}}outbox_lane_key (aggregate_id, destination) VALUES (aggregate, d);
            ELSE
                UPDATE {{p}}outbox_aggregate g SET awake = g.awake | (1::bigint << d) WHERE g.aggregate_id = aggregate;
            END IF;
        END IF;
        UPDATE {{p}}outbox_message m SET destinations = m.destinations & ~(1::bigint << d) FROM {{p}}outbox_operation o
        WHERE o.aggregate_id = aggregate AND o.aggregate_sequence > head AND o.destination = d AND o.action = 'trilha.outbox-message.discarded'
            AND m.aggregate_id = aggregate AND m.aggregate_sequence = o.aggregate_sequence;
        DELETE FROM {{p}}outbox_delivery y WHERE y.aggregate_id = aggregate AND y.destination = d AND y.sequence_from >= head;
        UPDATE {{p}}outbox_delivery y SET sequence_to = head - 1 WHERE y.aggregate_id = aggregate AND y.destination = d AND y.sequence_to >= head;
        DELETE FROM {{p}}outbox_lost x WHERE x.destination = d AND x.aggregate_id = aggregate AND x.aggregate_sequence >= head;
        SELECT m.message_id INTO first_id FROM {{p}}outbox_message m WHERE m.aggregate_id = aggregate AND m.aggregate_sequence = head;
        INSERT INTO {{p}}outbox_operation (action, destination, aggregate_id, aggregate_sequence, message_id, user_name, reason, reconciliation)
        VALUES ('trilha.outbox-message.resent', d, aggregate, head, first_id, p_user, p_reason, 'delivered messages from this one on: ' || messages);
    END LOOP;
    PERFORM {{p}}outbox_hint();
END
$$;
