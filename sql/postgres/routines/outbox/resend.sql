-- Sending delivered messages again.

-- One page of what a destination acknowledged since a time, after (p_aggregate, p_from, p_sequence) and up to the
-- aggregate p_high. No locks.
-- Indexes: the primary keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_delivered_page(p_destination text, p_since timestamptz, p_aggregate bigint,
    p_from bigint, p_sequence bigint, p_high bigint, p_limit bigint)
    RETURNS TABLE (aggregate_id bigint, sequence_from bigint, aggregate_sequence bigint, message_id uuid,
        tenant_id text, aggregate_type text, aggregate_key text, lost bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off
    SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
BEGIN
    RETURN QUERY
        SELECT v.aggregate_id, v.sequence_from, v.aggregate_sequence, v.message_id, v.tenant_id, v.aggregate_type,
            v.aggregate_key, (
                SELECT count(*)
                FROM {{p}}outbox_lost x
                WHERE x.destination = d
                    AND x.aggregate_id = v.aggregate_id
                    AND x.aggregate_sequence = v.aggregate_sequence)
        FROM {{p}}outbox_delivered v
        WHERE (v.aggregate_id, v.destination, v.sequence_from) >= (p_aggregate, d, p_from)
            AND v.aggregate_id <= p_high
            AND v.destination = d
            AND v.delivered_at >= p_since
            AND (v.aggregate_id > p_aggregate OR v.aggregate_sequence > p_sequence)
        ORDER BY 1, 2, 3
        LIMIT p_limit;
END
$$;

-- Moves heads back. p_lanes is a JSON array of [aggregate, first sequence, 1 to abandon its purged messages], by
-- aggregate. Returns a row for each aggregate that it handled, with the new head: a later one than was asked for if a
-- purge came first. The caller passes the others again.
-- Locks: outbox_purged, against purges; the aggregates, waiting only for the first, so that it cannot deadlock with a
-- producer; their lanes, in the order in which a settle takes them. Reads the destination's lanes once.
CREATE OR REPLACE FUNCTION {{p}}outbox_resend(p_destination text, p_lanes jsonb, p_user text, p_reason text)
    RETURNS TABLE (aggregate bigint, head bigint)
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
        RAISE EXCEPTION 'outbox_resend needs a READ COMMITTED transaction: a snapshot could hide a lane or a purge'
            USING ERRCODE = 'invalid_transaction_state';
    END IF;
    LOCK TABLE {{p}}outbox_purged IN SHARE ROW EXCLUSIVE MODE;
    PERFORM FROM {{p}}outbox_aggregate g WHERE g.aggregate_id = ids[1] FOR UPDATE;
    ids := ARRAY(
        SELECT g.aggregate_id
        FROM {{p}}outbox_aggregate g
        WHERE g.aggregate_id = ANY (ids)
        FOR UPDATE SKIP LOCKED);
    SELECT array_agg(x.aggregate_id), array_agg(x.ctid)
    INTO lane_ids, lane_rows
    FROM (
        SELECT l.aggregate_id, l.ctid
        FROM {{p}}outbox_lane l
        WHERE l.destination = d AND l.aggregate_id = ANY (ids)
        ORDER BY l.aggregate_id
        FOR UPDATE) x;
    FOR a IN
        SELECT g.*, (e ->> 1)::bigint AS first, e ->> 2 = '1' AS abandon
        FROM jsonb_array_elements(p_lanes) e
        JOIN {{p}}outbox_aggregate g ON g.aggregate_id = (e ->> 0)::bigint
        WHERE g.aggregate_id = ANY (ids)
    LOOP
        aggregate := a.aggregate_id;
        lane_at := lane_rows[array_position(lane_ids, aggregate)];
        DELETE FROM {{p}}outbox_purged p
        WHERE a.abandon AND p.aggregate_id = aggregate AND p.destination = d
        RETURNING p.last_sequence
        INTO abandoned;
        IF FOUND THEN
            DELETE FROM {{p}}outbox_lost x
            WHERE x.destination = d AND x.aggregate_id = aggregate AND x.aggregate_sequence <= abandoned;
            INSERT INTO {{p}}outbox_operation
                (action, destination, aggregate_id, aggregate_sequence, user_name, reason, reconciliation)
            VALUES ('trilha.outbox-message.abandoned', d, aggregate, abandoned, p_user, p_reason,
                format('purged messages of %s %s %s up to sequence %s', a.tenant_id, a.aggregate_type, a.aggregate_key,
                    abandoned));
        END IF;
        SELECT min(v.aggregate_sequence), count(*)
        INTO head, messages
        FROM {{p}}outbox_delivered v
        WHERE v.aggregate_id = aggregate AND v.destination = d AND v.aggregate_sequence >= a.first;
        RETURN NEXT;
        CONTINUE WHEN head IS NULL AND abandoned IS NULL;
        -- A worker goes on sending what it has fetched until its lease ends. So a live lease is fenced and left to run
        -- out, which keeps the order.
        UPDATE {{p}}outbox_lane l
        SET head_sequence = least(head, l.head_sequence), attempts = 0, empty_polls = 0, error_code = NULL,
            error_text = NULL, failed_at = NULL, lease_token = nextval('{{p}}outbox_lease_token'),
            state = CASE WHEN l.state = 'L' AND l.due_at > statement_timestamp() THEN 'L' ELSE 'R' END,
            lease_owner = CASE WHEN l.state = 'L' AND l.due_at > statement_timestamp() THEN l.lease_owner END,
            due_at = CASE
                WHEN l.state = 'L' AND l.due_at > statement_timestamp() THEN l.due_at
                ELSE clock_timestamp()
            END
        WHERE l.ctid = lane_at;
        CONTINUE WHEN head IS NULL;
        IF lane_at IS NULL THEN
            INSERT INTO {{p}}outbox_lane (destination, tenant_id, due_at, aggregate_id, aggregate_type, aggregate_key,
                head_sequence, lease_token)
            VALUES (d, a.tenant_id, clock_timestamp(), aggregate, a.aggregate_type, a.aggregate_key, head,
                nextval('{{p}}outbox_lease_token'));
            IF a.lane_keys THEN
                INSERT INTO {{p}}outbox_lane_key (aggregate_id, destination) VALUES (aggregate, d);
            ELSE
                UPDATE {{p}}outbox_aggregate g
                SET awake = g.awake | (1::bigint << d)
                WHERE g.aggregate_id = aggregate;
            END IF;
        END IF;
        UPDATE {{p}}outbox_message m
        SET destinations = m.destinations & ~(1::bigint << d)
        FROM {{p}}outbox_operation o
        WHERE o.aggregate_id = aggregate
            AND o.aggregate_sequence > head
            AND o.destination = d
            AND o.action = 'trilha.outbox-message.discarded'
            AND m.aggregate_id = aggregate
            AND m.aggregate_sequence = o.aggregate_sequence;
        DELETE FROM {{p}}outbox_delivery y
        WHERE y.aggregate_id = aggregate AND y.destination = d AND y.sequence_from >= head;
        UPDATE {{p}}outbox_delivery y
        SET sequence_to = head - 1
        WHERE y.aggregate_id = aggregate AND y.destination = d AND y.sequence_to >= head;
        DELETE FROM {{p}}outbox_lost x
        WHERE x.destination = d AND x.aggregate_id = aggregate AND x.aggregate_sequence >= head;
        SELECT m.message_id
        INTO first_id
        FROM {{p}}outbox_message m
        WHERE m.aggregate_id = aggregate AND m.aggregate_sequence = head;
        INSERT INTO {{p}}outbox_operation
            (action, destination, aggregate_id, aggregate_sequence, message_id, user_name, reason, reconciliation)
        VALUES ('trilha.outbox-message.resent', d, aggregate, head, first_id, p_user, p_reason,
            'delivered messages from this one on: ' || messages);
    END LOOP;
    PERFORM {{p}}outbox_hint();
END
$$;

-- Whether a selection matches a message that a move's handler got under a former name, in a range of aggregates.
-- resend.sql in sql/postgres/queries describes the arguments. No locks. Indexes: the primary keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_resend_former(p_former text, p_low bigint, p_high bigint, p_tenant text,
    p_since timestamptz, p_until timestamptz, p_lost boolean, p_abandons boolean, p_pattern text, p_move text)
    RETURNS boolean
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_former);
BEGIN
    RETURN EXISTS (
        SELECT
        FROM {{p}}outbox_delivery y
        CROSS JOIN LATERAL (
            SELECT o.aggregate_sequence, o.tenant_id, o.message_type, o.destinations, o.created_at
            FROM {{p}}outbox_message o
            WHERE o.aggregate_id = y.aggregate_id AND o.aggregate_sequence BETWEEN y.sequence_from AND y.sequence_to
                AND (o.destinations >> d) & 1 = 1
            OFFSET 0) g
        WHERE y.aggregate_id > p_low AND y.aggregate_id <= p_high AND y.destination = d
            AND y.delivered_at >= p_since AND (p_until IS NULL OR y.delivered_at < p_until)
            AND (p_tenant IS NULL OR g.tenant_id = p_tenant COLLATE "C")
            AND {{p}}outbox_pattern_takes(p_pattern, g.message_type)
            AND (NOT p_lost OR EXISTS (
                SELECT
                FROM {{p}}outbox_lost x
                WHERE x.destination = d AND x.aggregate_id = y.aggregate_id
                    AND x.aggregate_sequence = g.aggregate_sequence))
            AND p_former = (
                SELECT s.destination_name
                FROM {{p}}outbox_move s
                JOIN {{p}}outbox_destination t ON t.name = s.destination_name
                WHERE s.type_pattern = p_pattern AND s.move = p_move AND (g.destinations >> t.destination) & 1 = 1
                ORDER BY CASE WHEN s.since <= g.created_at THEN s.step ELSE -1 - s.step END DESC, t.destination
                LIMIT 1))
    OR (p_abandons AND EXISTS (
        SELECT
        FROM {{p}}outbox_purged_last p
        JOIN {{p}}outbox_aggregate a ON a.aggregate_id = p.aggregate_id
        WHERE p.aggregate_id > p_low AND p.aggregate_id <= p_high AND p.destination = d AND p.delivered_at >= p_since
            AND (p.lost OR NOT p_lost) AND (p_tenant IS NULL OR a.tenant_id = p_tenant COLLATE "C")));
END
$$;

-- resent_at: a former name's first resend in the last hour and after p_destination's last one, or NULL.
-- is_forgotten: a live build runs the type's handler only at p_destination.
-- is_declared: a live build has the move's handler under the name p_destination.
-- No locks. Reads outbox_operation.
CREATE OR REPLACE FUNCTION {{p}}outbox_resend_former_state(p_destination text, p_former text, p_pattern text,
    p_move text) RETURNS TABLE (resent_at timestamptz, is_forgotten boolean, is_declared boolean, are_paused boolean)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    WITH recent AS MATERIALIZED (
        SELECT t.name, o.at
        FROM {{p}}outbox_operation o
        JOIN {{p}}outbox_destination t ON t.destination = o.destination
        WHERE o.action = 'trilha.outbox-message.resent' AND o.at > now() - interval '1 hour'
            AND t.name IN (p_destination, p_former))
    SELECT min(r.at), EXISTS (
        SELECT
        FROM {{p}}outbox_declared d
        WHERE d.type_pattern = p_pattern AND d.name = p_destination AND d.role IN ('handler', 'listener')
        GROUP BY d.build
        HAVING count(d.move) = 0
    ), EXISTS (
        SELECT
        FROM {{p}}outbox_declared d
        WHERE d.type_pattern = p_pattern AND d.name = p_destination AND d.move = p_move AND d.role <> 'retired'
    ), 2 = (
        SELECT count(*)
        FROM {{p}}outbox_pause q
        JOIN {{p}}outbox_destination t ON t.destination = q.destination
        WHERE t.name IN (p_destination, p_former))
    FROM recent r
    WHERE r.name = p_former
        AND r.at > (SELECT coalesce(max(n.at), '-infinity') FROM recent n WHERE n.name = p_destination)
$$;

-- What a resend would do in a range of aggregates: a row for each that has a selected message, kept or purged. No
-- locks.
-- Indexes: the primary keys, outbox_lane_dead and outbox_lane_leased.
CREATE OR REPLACE FUNCTION {{p}}outbox_resend_plan(p_destination text, p_low bigint, p_high bigint, p_tenant text,
    p_since timestamptz, p_lost boolean, p_message uuid)
    RETURNS TABLE (aggregate_id bigint, first_sequence bigint, selected bigint, messages bigint, corrected bigint,
        dead bigint, leased bigint, purged bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
    in_flight bigint[] := ARRAY(
        SELECT l.aggregate_id
        FROM {{p}}outbox_lane l
        WHERE l.destination = d AND l.state = 'L' AND l.due_at > statement_timestamp());
BEGIN
    RETURN QUERY
        SELECT a.aggregate_id, c.first, c.selected, t.messages, t.corrected, (
            SELECT count(*)
            FROM {{p}}outbox_lane l
            WHERE l.destination = d
                AND l.tenant_id = a.tenant_id
                AND l.aggregate_id = a.aggregate_id
                AND l.state = 'X'),
            (a.aggregate_id = ANY (in_flight))::int::bigint, g.purged
        FROM {{p}}outbox_aggregate a
        CROSS JOIN LATERAL (
            SELECT min(v.aggregate_sequence) AS first, count(*) AS selected
            FROM {{p}}outbox_delivered v
            WHERE v.aggregate_id = a.aggregate_id
                AND v.destination = d
                AND v.delivered_at >= p_since
                AND (p_message IS NULL OR v.message_id = p_message)
                AND (NOT p_lost
                    OR EXISTS (
                        SELECT FROM {{p}}outbox_lost x
                        WHERE x.destination = d
                            AND x.aggregate_id = v.aggregate_id
                            AND x.aggregate_sequence = v.aggregate_sequence))) c
        CROSS JOIN LATERAL (
            SELECT count(*) AS purged
            FROM {{p}}outbox_purged_last p
            WHERE p_message IS NULL
                AND p.aggregate_id = a.aggregate_id
                AND p.destination = d
                AND p.delivered_at >= p_since
                AND (p.lost OR NOT p_lost)) g
        CROSS JOIN LATERAL (
            SELECT count(*) AS messages,
                count(*) FILTER (WHERE EXISTS (
                    SELECT FROM {{p}}outbox_revision r
                    WHERE r.aggregate_id = v.aggregate_id
                        AND r.aggregate_sequence = v.aggregate_sequence
                        AND r.at > v.delivered_at)) AS corrected
            FROM {{p}}outbox_delivered v
            WHERE c.first IS NOT NULL
                AND v.aggregate_id = a.aggregate_id
                AND v.destination = d
                AND v.aggregate_sequence >= c.first) t
        WHERE a.aggregate_id > p_low
            AND a.aggregate_id <= p_high
            AND (p_tenant IS NULL OR a.tenant_id = p_tenant COLLATE "C")
            AND c.selected + g.purged > 0
        ORDER BY a.aggregate_id;
END
$$;

-- The next range of at most p_limit aggregates, (low, high]. high NULL: there is none. No locks.
-- Index: the unique one on aggregate_id.
CREATE OR REPLACE FUNCTION {{p}}outbox_resend_range(p_destination text, p_after bigint, p_limit bigint, p_lost boolean,
    p_message uuid, OUT low bigint, OUT high bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
BEGIN
    IF p_message IS NOT NULL THEN
        SELECT m.aggregate_id - 1, m.aggregate_id
        INTO low, high
        FROM {{p}}outbox_message m
        WHERE m.message_id = p_message AND m.aggregate_id > p_after;
        RETURN;
    END IF;
    low := CASE
        WHEN p_lost
            THEN (
                SELECT min(x.aggregate_id) - 1
                FROM {{p}}outbox_lost x
                WHERE x.destination = d AND x.aggregate_id > p_after)
        ELSE p_after
    END;
    SELECT max(a.aggregate_id)
    INTO high
    FROM (SELECT g.aggregate_id FROM {{p}}outbox_aggregate g WHERE g.aggregate_id > low ORDER BY 1 LIMIT p_limit) a;
END
$$;

-- Of the messages that outbox_resend would send for p_lanes: those from before p_before that are not known to be lost,
-- and those that were erased since their delivery. No locks.
-- Index: the primary keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_resend_risks(p_destination text, p_lanes jsonb, p_before timestamptz)
    RETURNS TABLE (too_old bigint, erased bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
BEGIN
    RETURN QUERY
        SELECT count(*) FILTER (WHERE least(m.created_at, v.delivered_at) < p_before
            AND NOT EXISTS (
                SELECT FROM {{p}}outbox_lost x
                WHERE x.destination = d
                    AND x.aggregate_id = v.aggregate_id
                    AND x.aggregate_sequence = v.aggregate_sequence)),
            count(*) FILTER (WHERE m.payload = '{"trilha_apagado":{}}'
                AND EXISTS (
                    SELECT FROM {{p}}outbox_revision r
                    WHERE r.aggregate_id = v.aggregate_id
                        AND r.aggregate_sequence = v.aggregate_sequence
                        AND r.at > v.delivered_at))
        FROM jsonb_array_elements(p_lanes) e
        CROSS JOIN LATERAL (
            SELECT y.*
            FROM {{p}}outbox_delivered y
            WHERE y.aggregate_id = (e ->> 0)::bigint
                AND y.destination = d
                AND y.aggregate_sequence >= (e ->> 1)::bigint OFFSET 0) v
        CROSS JOIN LATERAL (
            SELECT o.created_at, o.payload
            FROM {{p}}outbox_message o
            WHERE o.aggregate_id = v.aggregate_id AND o.aggregate_sequence = v.aggregate_sequence OFFSET 0) m;
END
$$;

-- Counts the lane heads that were claimed and have no receipt since their failure. The destination may have the unknown
-- ones; the event log has refused the others at every attempt. No locks. It looks up each message and each dead lane,
-- whatever the statistics say: the planner cannot reorder a subquery with a limit. Other lanes have no index by
-- aggregate, so the destination's are read once if some head is not dead.
CREATE OR REPLACE FUNCTION {{p}}outbox_unreconciled(p_destination text, p_messages jsonb, OUT unknown bigint,
    OUT refused bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET jit = off AS $$
    WITH asked AS MATERIALIZED (
        SELECT m.*, d.destination, l.state, l.failed_at
        FROM {{p}}outbox_destination_number(p_destination) d (destination)
        CROSS JOIN jsonb_array_elements_text(p_messages) j (id)
        CROSS JOIN LATERAL (
            SELECT o.message_id, o.tenant_id, o.aggregate_id, o.aggregate_sequence
            FROM {{p}}outbox_message o
            WHERE o.message_id = j.id::uuid
            LIMIT 1) m
        LEFT JOIN LATERAL (
            SELECT o.state, o.failed_at
            FROM {{p}}outbox_lane o
            WHERE o.destination = d.destination
                AND o.tenant_id = m.tenant_id
                AND o.aggregate_id = m.aggregate_id
                AND o.state = 'X'
            LIMIT 1) l
            ON true
    ), claimed AS MATERIALIZED (
        SELECT jsonb_object_agg(l.aggregate_id, l.failed_at)
        FROM {{p}}outbox_lane l
        WHERE l.destination = (SELECT {{p}}outbox_destination_number(p_destination))
            AND l.state <> 'X'
            AND NOT (l.state = 'R' AND l.lease_token = 0)
            AND (l.aggregate_id IN (SELECT a.aggregate_id FROM asked a)) IS TRUE
    )
    SELECT count(*) FILTER (WHERE h.refused IS NOT TRUE), count(*) FILTER (WHERE h.refused)
    FROM (
        SELECT (
                SELECT bool_and(a.error_code IN ('PAYLOAD_INVALID', 'PAYLOAD_NOT_OBJECT', 'PAYLOAD_TOO_LARGE',
                        'EVENT_TYPE_NOT_FOUND', 'EVENT_TYPE_DEPRECATED', 'EVENT_TYPE_WITHOUT_SCHEMA'))
                    AND count(*) = max(a.attempt)
                FROM {{p}}outbox_attempt a
                WHERE (a.aggregate_id, a.aggregate_sequence, a.destination) =
                    (m.aggregate_id, m.aggregate_sequence, m.destination))
            AND NOT EXISTS (
                SELECT FROM {{p}}outbox_operation o
                WHERE o.aggregate_id = m.aggregate_id AND o.action = 'trilha.outbox-message.resent') AS refused
        FROM asked m
        WHERE (m.state = 'X' OR jsonb_exists((TABLE claimed), m.aggregate_id::text))
            AND NOT EXISTS (
                SELECT FROM {{p}}outbox_receipt f
                WHERE f.message_id = m.message_id
                    AND f.destination = m.destination
                    AND f.recorded_at >= coalesce(m.failed_at, ((TABLE claimed) ->> m.aggregate_id::text)::timestamptz,
                        '-infinity') OFFSET 0) OFFSET 0) h
$$;
