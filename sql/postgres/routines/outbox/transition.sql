-- What a relay asks and does while a deployment changes its destination's handlers.

-- Gives messages the destinations of the absent handlers to which they are owed. transition.sql in sql/postgres/queries
-- describes the argument. Locks their aggregates. It waits briefly for the first, and leaves out any other that a
-- producer holds, so it cannot deadlock with one. Indexes: the primary keys and outbox_operation_discarded.
CREATE OR REPLACE FUNCTION {{p}}outbox_transition_owe(p_messages jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_bitmapscan = off SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    x record;
    a record;
    is_first boolean := true;
BEGIN
    FOR x IN
        SELECT m.aggregate_id, t.destination, 1::bigint << t.destination AS mask, min(m.tenant_id) AS tenant_id,
            min(m.aggregate_type) AS aggregate_type, min(m.aggregate_key) AS aggregate_key,
            min(m.aggregate_sequence) AS head, array_agg(m.aggregate_sequence) AS sequences
        FROM jsonb_array_elements(p_messages) o (entry)
        CROSS JOIN LATERAL (
            SELECT g.aggregate_id, g.aggregate_sequence, g.tenant_id, g.aggregate_type, g.aggregate_key, g.message_type
            FROM {{p}}outbox_message g
            WHERE g.aggregate_id = (o.entry ->> 0)::bigint AND g.aggregate_sequence = (o.entry ->> 1)::bigint
            OFFSET 0) m
        JOIN {{p}}outbox_destination t ON ((o.entry ->> 2)::bigint >> t.destination) & 1 = 1
        JOIN {{p}}outbox_debt b ON b.destination_name = t.name
            AND {{p}}outbox_pattern_takes(b.type_pattern, m.message_type)
        GROUP BY m.aggregate_id, t.destination
        ORDER BY m.aggregate_id, t.destination
    LOOP
        IF is_first THEN
            PERFORM {{p}}outbox_aggregate_try_lock(x.tenant_id, x.aggregate_type, x.aggregate_key, '30ms');
            is_first := false;
        END IF;
        SELECT g.lane_keys, g.awake & x.mask <> 0 AS has_lane
        INTO a
        FROM {{p}}outbox_aggregate g
        WHERE g.tenant_id = x.tenant_id AND g.aggregate_type = x.aggregate_type AND g.aggregate_key = x.aggregate_key
        FOR NO KEY UPDATE SKIP LOCKED;
        CONTINUE WHEN NOT FOUND;
        IF a.lane_keys THEN
            INSERT INTO {{p}}outbox_lane_key (aggregate_id, destination)
            VALUES (x.aggregate_id, x.destination)
            ON CONFLICT DO NOTHING;
            a.has_lane := NOT FOUND;
        ELSIF NOT a.has_lane THEN
            UPDATE {{p}}outbox_aggregate g
            SET awake = g.awake | x.mask
            WHERE g.tenant_id = x.tenant_id AND g.aggregate_type = x.aggregate_type
                AND g.aggregate_key = x.aggregate_key;
        END IF;
        IF NOT a.has_lane THEN
            -- After a resend at the shared destination, the handler may be further than this message.
            INSERT INTO {{p}}outbox_lane (destination, tenant_id, due_at, aggregate_id, aggregate_type, aggregate_key,
                head_sequence)
            VALUES (x.destination, x.tenant_id, clock_timestamp(), x.aggregate_id, x.aggregate_type, x.aggregate_key,
                greatest(x.head,
                    (SELECT max(y.sequence_to) + 1
                    FROM {{p}}outbox_delivery y
                    WHERE y.aggregate_id = x.aggregate_id AND y.destination = x.destination),
                    (SELECT max(o.aggregate_sequence) + 1
                    FROM {{p}}outbox_operation o
                    WHERE o.aggregate_id = x.aggregate_id AND o.destination = x.destination
                        AND o.action = 'trilha.outbox-message.discarded')));
        END IF;
        UPDATE {{p}}outbox_message m
        SET destinations = m.destinations | x.mask
        WHERE m.aggregate_id = x.aggregate_id AND m.aggregate_sequence = ANY (x.sequences)
            AND m.destinations & x.mask = 0;
    END LOOP;
END
$$;

-- Where the handlers get the messages that a relay has read. src/outbox/relay/transition.c has the rules, and
-- transition.sql in sql/postgres/queries describes the arguments and rows.
-- Its lock waits for a step that is beginning, so no later step can claim one of these messages.
-- Indexes: the primary keys of messages and deliveries, and one entry of outbox_aggregate for each run.
CREATE OR REPLACE FUNCTION {{p}}outbox_transition_rows(p_destination text, p_runs jsonb)
    RETURNS TABLE (run bigint, sequence bigint, elsewhere text, waits boolean, is_awaited boolean, is_vacated boolean,
        owed_to bigint, message_type text, build text, handler text, move text, is_unaware boolean,
        ran_until bigint, place text, retired_at bigint)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = off SET enable_bitmapscan = off SET plan_cache_mode = force_generic_plan SET jit = off AS $$
#variable_conflict use_column
DECLARE
    here constant smallint := {{p}}outbox_destination_number(p_destination);
BEGIN
    LOCK TABLE {{p}}outbox_move IN ROW SHARE MODE;
    RETURN QUERY
        WITH debt AS MATERIALIZED (
            SELECT b.type_pattern, b.move, b.destination_name, b.owed_until, own.destination,
                shared.destination AS shared,
                (b.type_pattern, b.move) IN (SELECT a.type_pattern, a.move FROM {{p}}outbox_debt_absent a) AS is_absent
            FROM {{p}}outbox_debt b
            JOIN {{p}}outbox_destination shared ON shared.name = b.shared_name
            LEFT JOIN {{p}}outbox_destination own ON own.name = b.destination_name
        ), step AS MATERIALIZED (
            SELECT s.type_pattern, s.move, s.step, s.since, s.shared, s.places, t.destination
            FROM {{p}}outbox_move s
            JOIN {{p}}outbox_destination t ON t.name = s.destination_name
            WHERE (s.type_pattern, s.move) IN (
                    SELECT d.type_pattern, d.move
                    FROM {{p}}outbox_declared d
                    UNION
                    SELECT b.type_pattern, b.move
                    FROM debt b)
                AND (s.type_pattern, s.move) IN (
                    SELECT n.type_pattern, n.move
                    FROM {{p}}outbox_move n
                    WHERE n.destination_name = p_destination)
        ), moving AS MATERIALIZED (
            SELECT s.type_pattern, s.move, bit_or(1::bigint << s.destination) AS destinations,
                chr(10) || string_agg(s.places, '') AS places, bool_or(s.destination = here AND s.shared) AS is_shared,
                bool_or(s.destination = here AND s.since IS NOT NULL) AS has_begun,
                max(s.step) FILTER (WHERE s.destination = here) < max(s.step) AS goes_on, max(s.since) AS moved_at,
                max(s.step) FILTER (WHERE s.destination = here AND s.since IS NOT NULL) IS NOT DISTINCT FROM max(s.step)
                    FILTER (WHERE s.since IS NOT NULL) AS is_current,
                (s.type_pattern, s.move) IN (SELECT b.type_pattern, b.move FROM debt b) AS is_owed,
                (s.type_pattern, s.move) IN (SELECT b.type_pattern, b.move FROM debt b WHERE b.is_absent) AS is_absent
            FROM step s
            GROUP BY s.type_pattern, s.move
        ), sibling AS MATERIALIZED (
            SELECT DISTINCT v.type_pattern, v.move, v.is_current, c.type_pattern AS own_pattern, t.destination
            FROM moving v
            JOIN {{p}}outbox_declared d ON d.type_pattern = v.type_pattern AND d.move = v.move
            JOIN {{p}}outbox_declared c ON c.build = d.build AND c.name = d.name AND c.type_pattern <> d.type_pattern
            JOIN {{p}}outbox_destination t ON t.name = c.name
            WHERE NOT v.is_owed AND c.move IS NULL AND c.role IN ('handler', 'listener', 'retired')
        ), named AS MATERIALIZED (
            SELECT DISTINCT d.type_pattern, d.move, t.destination,
                t.destination IN (SELECT q.destination FROM {{p}}outbox_pause q) AS is_paused
            FROM moving v
            JOIN {{p}}outbox_declared d ON d.type_pattern = v.type_pattern AND d.move = v.move
            JOIN {{p}}outbox_destination t ON t.name = d.name
            WHERE t.destination <> here
        ), other AS MATERIALIZED (
            SELECT DISTINCT s.destination
            FROM step s
            WHERE s.destination <> here
        ), placed AS MATERIALIZED (
            SELECT r.run - 1 AS run, a.aggregate_id, a.lanes, g.aggregate_sequence, g.message_type, v.move,
                v.destinations, v.type_pattern, g.destinations AS routed_to, g.created_at, v.is_shared, a.tenant_id,
                v.goes_on OR g.created_at < v.moved_at AS goes_on,
                here = (
                    SELECT s.destination
                    FROM step s
                    WHERE s.type_pattern = v.type_pattern
                        AND s.move = v.move
                        AND (g.destinations >> s.destination) & 1 = 1
                    ORDER BY CASE WHEN s.since <= g.created_at THEN s.step ELSE -1 - s.step END DESC, s.destination
                    LIMIT 1) AS runs_here
            FROM jsonb_array_elements(p_runs) WITH ORDINALITY r (bounds, run)
            CROSS JOIN LATERAL (
                SELECT o.aggregate_id, o.tenant_id,
                    CASE
                        WHEN NOT o.lane_keys THEN o.awake
                        ELSE (
                            SELECT bit_or(1::bigint << k.destination)
                            FROM {{p}}outbox_lane_key k
                            WHERE k.aggregate_id = o.aggregate_id)
                    END AS lanes
                FROM {{p}}outbox_aggregate o
                WHERE o.aggregate_id = (r.bounds ->> 0)::bigint OFFSET 0) a
            CROSS JOIN LATERAL (
                SELECT o.aggregate_sequence, o.message_type, o.destinations, o.created_at
                FROM {{p}}outbox_message o
                WHERE o.aggregate_id = a.aggregate_id
                    AND (o.destinations >> here) & 1 = 1
                    AND o.aggregate_sequence BETWEEN (r.bounds ->> 1)::bigint AND (r.bounds ->> 2)::bigint OFFSET 0) g
            LEFT JOIN moving v ON {{p}}outbox_pattern_takes(v.type_pattern, g.message_type)
        ), judged AS (
            -- No index finds an aggregate's lane, so its deliveries and discards tell where its head is.
            SELECT p.run,
                p.aggregate_sequence,
                string_agg(CASE WHEN p.runs_here THEN k.given_to ELSE concat_ws(chr(10), p.move, k.given_to) END,
                    chr(10)) FILTER (WHERE p.runs_here IS NOT NULL) AS elsewhere,
                bool_or((p.runs_here AND p.goes_on)
                    OR k.given_to IS NOT NULL
                    OR EXISTS (
                        SELECT FROM sibling b
                        WHERE CASE
                            WHEN b.destination = here
                                THEN NOT b.is_current AND {{p}}outbox_pattern_takes(b.own_pattern, p.message_type)
                            ELSE p.runs_here AND b.type_pattern = p.type_pattern AND b.move = p.move
                        END)) IS TRUE AS is_awaited,
                coalesce(bit_or(k.owed_to), 0) AS owed_to,
                bool_or(NOT p.runs_here AND NOT p.is_shared) IS TRUE AS is_vacated,
                bool_or(k.waits IS TRUE
                    OR EXISTS (
                        SELECT FROM named n
                        WHERE p.runs_here AND n.type_pattern = p.type_pattern AND n.move = p.move
                            AND (n.is_paused OR EXISTS (
                                SELECT FROM {{p}}outbox_tenant_pause q
                                WHERE q.destination = n.destination AND q.tenant_id = p.tenant_id OFFSET 0)))
                    OR EXISTS (
                        SELECT FROM (
                            SELECT o.destination
                            FROM other o
                            WHERE (p.lanes >> o.destination) & 1 = 1 OFFSET 0) o
                        CROSS JOIN LATERAL (
                            SELECT e.aggregate_sequence, e.message_type, e.destinations, e.created_at
                            FROM {{p}}outbox_message e
                            WHERE e.aggregate_id = p.aggregate_id
                                AND (e.destinations >> o.destination) & 1 = 1
                                AND e.aggregate_sequence < p.aggregate_sequence
                                AND e.aggregate_sequence > coalesce((
                                    SELECT y.sequence_to
                                    FROM {{p}}outbox_delivery y
                                    WHERE y.aggregate_id = p.aggregate_id AND y.destination = o.destination
                                    ORDER BY y.sequence_from DESC
                                    LIMIT 1),
                                    0) OFFSET 0) e
                        WHERE (EXISTS (
                            SELECT FROM sibling b
                            WHERE p.runs_here
                                AND b.type_pattern = p.type_pattern
                                AND b.move = p.move
                                AND b.destination = o.destination
                                AND {{p}}outbox_pattern_takes(b.own_pattern, e.message_type) OFFSET 0)
                                OR EXISTS (
                                    SELECT FROM moving v
                                    WHERE NOT v.is_absent
                                        AND {{p}}outbox_pattern_takes(v.type_pattern, e.message_type)
                                        AND (v.is_current
                                            OR (p.runs_here AND (p.destinations >> o.destination) & 1 = 1)
                                            OR EXISTS (
                                                SELECT FROM sibling b
                                                WHERE b.type_pattern = v.type_pattern
                                                    AND b.move = v.move
                                                    AND b.destination = here
                                                    AND {{p}}outbox_pattern_takes(b.own_pattern, p.message_type)))
                                        AND o.destination = (
                                            SELECT s.destination
                                            FROM step s
                                            WHERE s.type_pattern = v.type_pattern
                                                AND s.move = v.move
                                                AND (e.destinations >> s.destination) & 1 = 1
                                            ORDER BY CASE
                                                WHEN s.since <= e.created_at THEN s.step
                                                ELSE -1 - s.step
                                            END DESC,
                                                s.destination
                                            LIMIT 1) OFFSET 0))
                            AND NOT EXISTS (
                                SELECT FROM {{p}}outbox_operation x
                                WHERE x.aggregate_id = p.aggregate_id
                                    AND x.aggregate_sequence = e.aggregate_sequence
                                    AND x.destination = o.destination
                                    AND x.action = 'trilha.outbox-message.discarded' OFFSET 0))) AS waits
            FROM placed p
            CROSS JOIN LATERAL (
                SELECT string_agg(b.destination_name, chr(10)) FILTER
                    (WHERE here IN (b.shared, b.destination) AND (p.routed_to >> b.destination) & 1 = 1) AS given_to,
                    max(1::bigint << b.destination) FILTER (WHERE b.is_due) AS owed_to,
                    bool_or((b.is_due AND b.destination IS NULL)
                        OR (b.destination = here
                            AND (p.lanes >> b.shared) & 1 = 1
                            AND p.aggregate_sequence > coalesce((
                                SELECT y.sequence_to
                                FROM {{p}}outbox_delivery y
                                WHERE y.aggregate_id = p.aggregate_id AND y.destination = b.shared
                                ORDER BY y.sequence_from DESC
                                LIMIT 1),
                                0)
                            AND NOT EXISTS (
                                SELECT FROM {{p}}outbox_operation x
                                WHERE x.aggregate_id = p.aggregate_id
                                    AND x.aggregate_sequence = p.aggregate_sequence
                                    AND x.destination = b.shared
                                    AND x.action = 'trilha.outbox-message.discarded' OFFSET 0))) AS waits
                FROM (
                    SELECT o.*,
                        o.shared = here AND o.is_absent AND p.runs_here AND p.created_at <= o.owed_until AS is_due
                    FROM debt o
                    WHERE o.type_pattern = p.type_pattern AND o.move = p.move) b) k
            GROUP BY p.run, p.aggregate_sequence
        )
        SELECT j.run, j.aggregate_sequence, j.elsewhere, j.waits, j.is_awaited, j.is_vacated, j.owed_to, NULL::text,
            NULL::text, NULL::text, NULL::text, false, 0::bigint,
            NULL::text, 0::bigint
        FROM judged j
        WHERE j.elsewhere IS NOT NULL OR j.waits OR j.is_awaited OR j.owed_to <> 0
        UNION ALL
        SELECT NULL, NULL, NULL, false, false, false, 0, t.message_type, d.build, coalesce(v.move, chr(10) || d.place),
            v.move, d.move IS NULL AND v.move IS NOT NULL,
            coalesce({{p}}outbox_to_us(greatest(
                (SELECT max(w.expected_by) FROM {{p}}outbox_worker w WHERE w.build = d.build),
                (SELECT b.ended_at FROM {{p}}outbox_build b WHERE b.build = d.build AND isfinite(b.ended_at)),
                (SELECT max(b.owed_until) FROM debt b WHERE b.type_pattern = d.type_pattern))),
                0),
            d.place, coalesce({{p}}outbox_to_us(k.ended_at), 0)
        FROM (SELECT DISTINCT p.message_type FROM placed p) t
        JOIN {{p}}outbox_declared d ON {{p}}outbox_pattern_takes(d.type_pattern, t.message_type)
        LEFT JOIN {{p}}outbox_retiring k
            ON (k.build, k.type_pattern, k.name, k.place) = (d.build, d.type_pattern, d.name, d.place)
        LEFT JOIN moving v ON v.type_pattern = d.type_pattern
            AND (v.move = d.move
                OR (d.move IS NULL
                    AND v.has_begun
                    AND (v.is_owed OR NOT v.is_current)
                    AND strpos(v.places, chr(10) || d.lineage || chr(10)) > 0))
        WHERE d.role IN ('handler', 'listener', 'retired')
            AND (d.name = p_destination OR (v.move = d.move AND v.has_begun));
END
$$;

-- Ends the pause of these aggregates' lanes that wait for another step of a move, and returns their number.
-- Locks: those lanes, skipping locked ones. Index: outbox_lane_due, for the lanes that are not due yet of each tenant
-- and destination in transition at which one of the aggregates has a lane.
CREATE OR REPLACE FUNCTION {{p}}outbox_transition_wake(p_aggregates bigint[]) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_bitmapscan = off SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    begun constant timestamptz := clock_timestamp();
    woken bigint;
BEGIN
    UPDATE {{p}}outbox_lane o
    SET due_at = begun
    WHERE o.ctid = ANY (ARRAY(
        SELECT l.row_at
        FROM (
            SELECT DISTINCT d.destination, a.tenant_id
            FROM {{p}}outbox_aggregate a
            JOIN {{p}}outbox_destination d ON a.lane_keys OR (a.awake >> d.destination) & 1 = 1
            WHERE a.aggregate_id = ANY (p_aggregates)
                AND d.name IN (SELECT t.destination_name FROM {{p}}outbox_transition t)) x
        CROSS JOIN LATERAL (
            SELECT l.ctid AS row_at
            FROM {{p}}outbox_lane l
            WHERE l.destination = x.destination AND l.tenant_id = x.tenant_id AND l.state <> 'X' AND l.state <> 'L'
                AND l.due_at > begun AND l.error_code = 'HANDLER_MOVING'
                AND (l.aggregate_id IN (SELECT unnest(p_aggregates))) IS TRUE -- hashed, and no join
            FOR UPDATE SKIP LOCKED) l));
    GET DIAGNOSTICS woken = ROW_COUNT;
    RETURN woken;
END
$$;

-- Takes a destination in transition from the messages that run at another step. transition.sql in sql/postgres/queries
-- describes the arguments. Locks those messages. Index: their primary key.
CREATE OR REPLACE FUNCTION {{p}}outbox_transition_withdraw(p_destination text, p_messages jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_bitmapscan = off SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    mask constant bigint := 1::bigint << {{p}}outbox_destination_number(p_destination);
    entry jsonb;
BEGIN
    FOR entry IN SELECT jsonb_array_elements(p_messages) LOOP
        UPDATE {{p}}outbox_message m
        SET destinations = m.destinations & ~mask
        WHERE m.aggregate_id = (entry ->> 0)::bigint AND m.aggregate_sequence = (entry ->> 1)::bigint
            AND m.destinations & mask <> 0 AND m.destinations <> mask;
    END LOOP;
END
$$;
