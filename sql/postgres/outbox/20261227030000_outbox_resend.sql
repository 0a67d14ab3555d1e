-- Sending delivered messages again. The head of a lane is moved back, so claims, fetches and settles need to know nothing of it.

ALTER TABLE {{p}}outbox_operation ALTER COLUMN message_id DROP NOT NULL, -- NULL: the messages were purged
    DROP CONSTRAINT outbox_operation_action_known,
    ADD CONSTRAINT outbox_operation_action_known CHECK (action IN ('trilha.outbox-message.retried', 'trilha.outbox-message.discarded',
        'trilha.outbox-message.corrected', 'trilha.outbox-message.revealed', 'trilha.outbox-message.resent', 'trilha.outbox-message.abandoned')) NOT VALID;

-- A fetch takes every message from the head on that has the destination's bit. A discarded message loses that bit when the head moves back before it.
DROP TRIGGER outbox_message_never_changed ON {{p}}outbox_message;
CREATE TRIGGER outbox_message_never_changed BEFORE UPDATE OF aggregate_id, aggregate_sequence, created_at, message_id, tenant_id, company_id, aggregate_type,
    aggregate_key, message_type, version, origin, correlation_id, causation_id, traceparent, occurred_at, payload ON {{p}}outbox_message
    FOR EACH STATEMENT EXECUTE FUNCTION {{p}}outbox_refuse_change();
ALTER TABLE {{p}}outbox_message ENABLE ALWAYS TRIGGER outbox_message_never_changed;

CREATE FUNCTION {{p}}outbox_withdrawal_check() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF NEW.destinations & ~OLD.destinations <> 0 OR OLD.destinations & ~NEW.destinations & ~(SELECT coalesce(bit_or(1::bigint << o.destination), 0)
            FROM {{p}}outbox_operation o WHERE o.aggregate_id = OLD.aggregate_id AND o.aggregate_sequence = OLD.aggregate_sequence
                AND o.action = 'trilha.outbox-message.discarded') <> 0 THEN
        RAISE EXCEPTION 'outbox_message is insert-only: UPDATE refused' USING ERRCODE = 'TL001';
    END IF;
    RETURN NEW;
END
$$;
CREATE TRIGGER outbox_message_only_withdrawn BEFORE UPDATE OF destinations ON {{p}}outbox_message FOR EACH ROW EXECUTE FUNCTION {{p}}outbox_withdrawal_check();
ALTER TABLE {{p}}outbox_message ENABLE ALWAYS TRIGGER outbox_message_only_withdrawn;

CREATE OR REPLACE VIEW {{p}}producer_outbox AS
SELECT m.tenant_id, m.aggregate_type, m.aggregate_key, m.aggregate_sequence, m.message_id, m.message_type, d.name AS destination,
    CASE WHEN o.id IS NOT NULL THEN 'Discarded'
        WHEN l.aggregate_id IS NULL OR m.aggregate_sequence < l.head_sequence THEN 'Dispatched'
        WHEN m.aggregate_sequence > l.head_sequence THEN 'Pending'
        WHEN l.state = 'X' THEN 'DeadLettered'
        WHEN l.state = 'L' AND l.due_at > clock_timestamp() THEN 'Dispatching'
        WHEN l.attempts > 0 THEN 'Failed'
        ELSE 'Pending' END AS status,
    CASE WHEN m.aggregate_sequence = l.head_sequence THEN l.attempts::bigint END AS attempts,
    CASE WHEN m.aggregate_sequence = l.head_sequence AND l.state = 'R' THEN l.due_at END AS next_attempt_at,
    CASE WHEN m.aggregate_sequence = l.head_sequence AND l.state = 'L' THEN l.due_at END AS lease_until,
    m.created_at
FROM {{p}}outbox_message m
CROSS JOIN {{p}}outbox_destination d
LEFT JOIN {{p}}outbox_operation o ON o.aggregate_id = m.aggregate_id AND o.aggregate_sequence = m.aggregate_sequence
    AND o.destination = d.destination AND o.action = 'trilha.outbox-message.discarded'
LEFT JOIN {{p}}outbox_lane l ON l.destination = d.destination AND l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id
WHERE (m.destinations >> d.destination) & 1 = 1 OR o.id IS NOT NULL;

-- Delivered messages that a comparison did not find at their destination. A row goes when its message is sent again, found or abandoned.
CREATE TABLE {{p}}outbox_lost (
    destination        smallint NOT NULL,
    aggregate_id       bigint   NOT NULL,
    aggregate_sequence bigint   NOT NULL,
    CONSTRAINT outbox_lost_pkey PRIMARY KEY (destination, aggregate_id, aggregate_sequence)
);

-- When the last of the purged runs was delivered.
ALTER TABLE {{p}}outbox_purged ADD COLUMN delivered_at timestamptz;
CREATE FUNCTION {{p}}outbox_purged_date() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE {{p}}outbox_purged p SET delivered_at = g.delivered_at
    FROM (SELECT y.aggregate_id, y.destination, min(y.sequence_from) AS first, max(y.delivered_at) AS delivered_at FROM gone y GROUP BY 1, 2) g
    WHERE p.aggregate_id = g.aggregate_id AND p.destination = g.destination AND g.first <= p.last_sequence;
    RETURN NULL;
END
$$;
CREATE TRIGGER outbox_delivery_dates_purged AFTER DELETE ON {{p}}outbox_delivery REFERENCING OLD TABLE AS gone
    FOR EACH STATEMENT EXECUTE FUNCTION {{p}}outbox_purged_date();

-- The messages that are kept and that a destination has acknowledged.
CREATE VIEW {{p}}outbox_delivered AS
SELECT y.aggregate_id, y.destination, y.sequence_from, y.delivered_at, m.aggregate_sequence, m.message_id, m.tenant_id, m.aggregate_type, m.aggregate_key
FROM {{p}}outbox_delivery y JOIN {{p}}outbox_message m ON m.aggregate_id = y.aggregate_id AND m.aggregate_sequence BETWEEN y.sequence_from AND y.sequence_to
WHERE (m.destinations >> y.destination) & 1 = 1;

-- The last purged message of each lane, and the latest time at which it can have been delivered. A purge by an older release left only its cut-off.
CREATE VIEW {{p}}outbox_purged_last AS
SELECT p.aggregate_id, p.destination, p.last_sequence,
    coalesce((SELECT CASE WHEN y.sequence_to >= p.last_sequence THEN y.delivered_at END FROM {{p}}outbox_delivery y
            WHERE y.aggregate_id = p.aggregate_id AND y.destination = p.destination AND y.sequence_from <= p.last_sequence ORDER BY y.sequence_from DESC LIMIT 1),
        p.delivered_at, (SELECT max(u.older_than) FROM {{p}}outbox_upkeep u WHERE u.action = 'trilha.outbox-message.purged')) AS delivered_at,
    EXISTS (SELECT FROM {{p}}outbox_lost x WHERE x.destination = p.destination AND x.aggregate_id = p.aggregate_id
        AND x.aggregate_sequence <= p.last_sequence) AS lost
FROM {{p}}outbox_purged p;

-- The next range of at most p_limit aggregates, (low, high]. high NULL: there is none. No locks. Index: the unique one on aggregate_id.
CREATE FUNCTION {{p}}outbox_resend_range(p_destination text, p_after bigint, p_limit bigint, p_lost boolean, p_message uuid, OUT low bigint, OUT high bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
BEGIN
    IF p_message IS NOT NULL THEN
        SELECT m.aggregate_id - 1, m.aggregate_id INTO low, high FROM {{p}}outbox_message m WHERE m.message_id = p_message AND m.aggregate_id > p_after;
        RETURN;
    END IF;
    low := CASE WHEN p_lost THEN (SELECT min(x.aggregate_id) - 1 FROM {{p}}outbox_lost x WHERE x.destination = d AND x.aggregate_id > p_after) ELSE p_after END;
    SELECT max(a.aggregate_id) INTO high FROM (SELECT g.aggregate_id FROM {{p}}outbox_aggregate g WHERE g.aggregate_id > low ORDER BY 1 LIMIT p_limit) a;
END
$$;

-- What a resend would do in a range of aggregates: a row for each that has a selected message, kept or purged. No locks. Indexes: the primary keys,
-- outbox_lane_dead and outbox_lane_leased.
CREATE FUNCTION {{p}}outbox_resend_plan(p_destination text, p_low bigint, p_high bigint, p_tenant text, p_since timestamptz, p_lost boolean, p_message uuid)
    RETURNS TABLE (aggregate_id bigint, first_sequence bigint, selected bigint, messages bigint, corrected bigint, dead bigint, leased bigint, purged bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
    in_flight bigint[] := ARRAY(SELECT l.aggregate_id FROM {{p}}outbox_lane l WHERE l.destination = d AND l.state = 'L' AND l.due_at > statement_timestamp());
BEGIN
    RETURN QUERY SELECT a.aggregate_id, c.first, c.selected, t.messages, t.corrected,
        (SELECT count(*) FROM {{p}}outbox_lane l WHERE l.destination = d AND l.tenant_id = a.tenant_id AND l.aggregate_id = a.aggregate_id AND l.state = 'X'),
        (a.aggregate_id = ANY (in_flight))::int::bigint, g.purged
    FROM {{p}}outbox_aggregate a
    CROSS JOIN LATERAL (SELECT min(v.aggregate_sequence) AS first, count(*) AS selected FROM {{p}}outbox_delivered v
        WHERE v.aggregate_id = a.aggregate_id AND v.destination = d AND v.delivered_at >= p_since AND (p_message IS NULL OR v.message_id = p_message)
            AND (NOT p_lost OR EXISTS (SELECT FROM {{p}}outbox_lost x
                WHERE x.destination = d AND x.aggregate_id = v.aggregate_id AND x.aggregate_sequence = v.aggregate_sequence))) c
    CROSS JOIN LATERAL (SELECT count(*) AS purged FROM {{p}}outbox_purged_last p
        WHERE p_message IS NULL AND p.aggregate_id = a.aggregate_id AND p.destination = d AND p.delivered_at >= p_since AND (p.lost OR NOT p_lost)) g
    CROSS JOIN LATERAL (SELECT count(*) AS messages, count(*) FILTER (WHERE EXISTS (SELECT FROM {{p}}outbox_revision r
            WHERE r.aggregate_id = v.aggregate_id AND r.aggregate_sequence = v.aggregate_sequence AND r.at > v.delivered_at)) AS corrected
        FROM {{p}}outbox_delivered v WHERE c.first IS NOT NULL AND v.aggregate_id = a.aggregate_id AND v.destination = d AND v.aggregate_sequence >= c.first) t
    WHERE a.aggregate_id > p_low AND a.aggregate_id <= p_high AND (p_tenant IS NULL OR a.tenant_id = p_tenant COLLATE "C") AND c.selected + g.purged > 0
    ORDER BY a.aggregate_id;
END
$$;

-- Moves heads back. p_lanes is a JSON array of [aggregate, first sequence, 1 to abandon its purged messages], by aggregate. Returns a row for each
-- aggregate that it handled, with the new head: a later one than was asked for if a purge came first. The caller passes the others again.
-- Locks: outbox_purged, against purges; the aggregates, waiting only for the first, so that it cannot deadlock with a producer; their lanes, in the order in
-- which a settle takes them. Reads the destination's lanes once.
CREATE FUNCTION {{p}}outbox_resend(p_destination text, p_lanes jsonb, p_user text, p_reason text) RETURNS TABLE (aggregate bigint, head bigint)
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

-- One page of what a destination acknowledged since a time, after (p_aggregate, p_from, p_sequence) and up to the aggregate p_high. No locks. Indexes: the
-- primary keys.
CREATE FUNCTION {{p}}outbox_delivered_page(p_destination text, p_since timestamptz, p_aggregate bigint, p_from bigint, p_sequence bigint, p_high bigint,
    p_limit bigint)
    RETURNS TABLE (aggregate_id bigint, sequence_from bigint, aggregate_sequence bigint, message_id uuid, tenant_id text, aggregate_type text,
        aggregate_key text, lost bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off SET enable_hashjoin = off
    SET enable_mergejoin = off AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
BEGIN
    RETURN QUERY SELECT v.aggregate_id, v.sequence_from, v.aggregate_sequence, v.message_id, v.tenant_id, v.aggregate_type, v.aggregate_key,
        (SELECT count(*) FROM {{p}}outbox_lost x WHERE x.destination = d AND x.aggregate_id = v.aggregate_id AND x.aggregate_sequence = v.aggregate_sequence)
    FROM {{p}}outbox_delivered v
    WHERE (v.aggregate_id, v.destination, v.sequence_from) >= (p_aggregate, d, p_from) AND v.aggregate_id <= p_high AND v.destination = d
        AND v.delivered_at >= p_since AND (v.aggregate_id > p_aggregate OR v.aggregate_sequence > p_sequence)
    ORDER BY 1, 2, 3 LIMIT p_limit;
END
$$;

-- The aggregates of a range that have purged messages which may have been delivered since a time. No locks. Indexes: the primary keys.
CREATE FUNCTION {{p}}outbox_purged_page(p_destination text, p_since timestamptz, p_low bigint, p_high bigint)
    RETURNS TABLE (aggregate_id bigint, last_sequence bigint, sent_sequence bigint, tenant_id text, aggregate_type text, aggregate_key text, lost bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT p.aggregate_id, p.last_sequence, coalesce({{p}}outbox_sent_sequence(p.destination, p.aggregate_id, p.last_sequence), p.last_sequence), a.tenant_id,
        a.aggregate_type, a.aggregate_key, p.lost::int::bigint
    FROM {{p}}outbox_purged_last p JOIN {{p}}outbox_aggregate a ON a.aggregate_id = p.aggregate_id
    WHERE p.destination = (SELECT {{p}}outbox_destination_number(p_destination)) AND p.aggregate_id > p_low AND p.aggregate_id <= p_high
        AND p.delivered_at >= p_since
    ORDER BY 1
$$;

-- Stores the answers of a comparison: a JSON array of [aggregate, sequence, 1 if lost]. A message that is newly lost gets the receipt Unknown. Finding an
-- aggregate's last purged message clears the purged ones before it. Locks only the rows that it writes. Indexes: the primary keys.
CREATE FUNCTION {{p}}outbox_lost_set(p_destination text, p_answers jsonb, p_user text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
    a record;
BEGIN
    FOR a IN SELECT (e ->> 0)::bigint AS id, (e ->> 1)::bigint AS sequence, e ->> 2 = '1' AS lost FROM jsonb_array_elements(p_answers) e LOOP
        IF a.lost THEN
            INSERT INTO {{p}}outbox_lost VALUES (d, a.id, a.sequence) ON CONFLICT DO NOTHING;
            PERFORM {{p}}outbox_receipt_add(m.message_id, p_destination, 'Unknown', NULL, NULL, NULL, 'query', p_user, 'lost by the destination')
            FROM {{p}}outbox_message m WHERE m.aggregate_id = a.id AND m.aggregate_sequence = a.sequence;
        ELSE
            DELETE FROM {{p}}outbox_lost x WHERE x.destination = d AND x.aggregate_id = a.id AND x.aggregate_sequence <= a.sequence
                AND (x.aggregate_sequence = a.sequence OR a.sequence = (SELECT {{p}}outbox_last_purged(d, a.id)));
        END IF;
    END LOOP;
END
$$;

-- No locks. Reads outbox_lost, which is empty unless a destination lost something.
CREATE FUNCTION {{p}}outbox_losses() RETURNS TABLE (destination text, messages bigint, purged_aggregates bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT d.name, count(*) FILTER (WHERE p.aggregate_id IS NULL), count(DISTINCT p.aggregate_id)
    FROM {{p}}outbox_lost x JOIN {{p}}outbox_destination d ON d.destination = x.destination
    LEFT JOIN {{p}}outbox_purged p ON p.aggregate_id = x.aggregate_id AND p.destination = x.destination AND p.last_sequence >= x.aggregate_sequence
    GROUP BY d.name ORDER BY d.name COLLATE "C"
$$;

-- No locks. Index: inbox_order_pkey.
CREATE FUNCTION {{p}}inbox_position(p_tenant text, p_consumer text, p_type text, p_key text) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT o.last_sequence FROM {{p}}inbox_order o WHERE o.tenant_id = p_tenant COLLATE "C" AND o.consumer = p_consumer COLLATE "C"
        AND o.aggregate_type = p_type COLLATE "C" AND o.aggregate_key = p_key COLLATE "C"
$$;

-- went_back_at: the last write before a restore or change of identity that was answered within the last week, or an earlier time. No locks. Reads
-- outbox_restore_step and outbox_upkeep.
CREATE FUNCTION {{p}}inbox_history() RETURNS TABLE (went_back_at timestamptz, receives boolean, purged_before timestamptz)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT (SELECT min(coalesce(least((SELECT min(s.newest_at) FROM {{p}}outbox_restore_step s WHERE s.id > a.previous_id AND s.id < a.id),
            (SELECT min(c.newest_at) FROM {{p}}outbox_identity_change c WHERE c.after_step >= a.previous_id AND c.after_step < a.id)), a.previous_at))
        FROM (SELECT s.id, s.at, lag(s.id) OVER w AS previous_id, lag(s.at) OVER w AS previous_at FROM {{p}}outbox_restore_step s
            WHERE s.action IN ('installed', 'finished', 'acknowledged') WINDOW w AS (ORDER BY s.id)) a WHERE a.at > now() - interval '7 days'),
        EXISTS (SELECT FROM {{p}}inbox_message) OR EXISTS (SELECT FROM {{p}}inbox_order),
        (SELECT max(u.older_than) FROM {{p}}outbox_upkeep u WHERE u.action = 'trilha.inbox-message.purged')
$$;
