-- Ends leases. The arrays have one entry for each lane, and so has the result. False means that the lease is no longer
-- this worker's: nothing of that lane was changed, and its next owner sends the messages again.
--
-- p_nexts is the first sequence that was not delivered. p_outcomes says how the lease ends:
--   released  Messages may be left. The lane is due after its delay.
--   drained   Every message that was read is delivered. The lane is parked, unless more have come.
--   failed    The message p_nexts uses an attempt, and is tried again after its delay.
--   spared    Likewise, but it uses no attempt.
--   dead      The message uses an attempt, and becomes a dead letter.
--   held      Another dispatcher has the message's type. The lane waits for outbox_path_take().
--             With the code HANDLER_MOVING it waits only for its delay.
-- p_delays is in milliseconds, and 0 where the outcome has none. The last four outcomes have a code and an error text.
-- p_messages is the message that failed, else the last one delivered, or NULL.
-- p_causes has three entries for each lane: its cause's id, class and location. It may end after the last cause.
--
-- p_places is the address that each lane's row had at its claim, on the server that started at p_server. A row that has
-- moved since is looked up in outbox_lane_due.
--
-- Parking deletes the lane's row if the aggregate's row can be locked at once and no message is left. A producer that
-- comes later waits for this transaction, finds the bit cleared, and makes a new lane. If the producer came first, the
-- lane stays, and is due in 5 ms to 1 s. The search for messages is a statement of its own after the lock, so this needs
-- READ COMMITTED. Parking never updates the row of an aggregate that has lane_keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_settle_lanes(p_destination smallint, p_places tid[], p_tenants text[],
    p_dues timestamptz[], p_aggregates bigint[], p_tokens bigint[], p_nexts bigint[], p_outcomes text[],
    p_delays bigint[], p_codes text[], p_errors text[], p_messages uuid[], p_server timestamptz,
    p_causes text[] DEFAULT NULL)
    RETURNS TABLE (settled boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = off SET enable_bitmapscan = off SET enable_hashjoin = off SET enable_mergejoin = off
    SET enable_memoize = off SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    n integer := coalesce(array_length(p_tenants, 1), 0);
    done boolean[] := array_fill(false, ARRAY[n]);
    i bigint;
    places bigint[];    -- the indexes, in the parameters, of the lanes that are still ours
    rows_at tid[];      -- the addresses of their rows, which are locked
    types text[];
    keys text[];
    heads bigint[];
    moved record;
    idle bigint[];      -- the drained lanes whose aggregates nobody is writing to
    idle_at tid[];
    idle_last bigint[]; -- the last sequences of those aggregates
    asleep_at tid[];    -- the addresses of the aggregates whose lanes are parked
    asleep_count bigint;
    asides bigint[] := '{}';
    any_keys boolean;
    keyed bigint[];
BEGIN
    IF p_server IS DISTINCT FROM pg_postmaster_start_time() THEN p_places := NULL; END IF;
    -- It waits only for a lane that still has the given token. A worker whose answer was lost can thus wait for its own
    -- earlier call, so both lock in the order of aggregates. No plan reorders a subquery that locks.
    SELECT array_agg(x.place), array_agg(o.row_at), array_agg(o.aggregate_type), array_agg(o.aggregate_key),
        array_agg(o.head_sequence)
    INTO places, rows_at, types, keys, heads
    FROM (SELECT u.*
        FROM unnest(p_places, p_aggregates, p_tokens) WITH ORDINALITY u (row_at, aggregate_id, token, place)
        ORDER BY u.aggregate_id) x
    CROSS JOIN LATERAL (
        SELECT l.ctid AS row_at, l.aggregate_type, l.aggregate_key, l.head_sequence, l.state::text AS state, l.due_at
        FROM {{p}}outbox_lane l
        WHERE l.ctid = x.row_at AND l.lease_token = x.token
        FOR UPDATE OFFSET 0) o
    WHERE o.state = 'L' AND o.due_at = p_dues[x.place];
    IF cardinality(places) = n THEN
        done := array_fill(true, ARRAY[n]);
    ELSE -- 'L' is tested outside the look-up, where it would let a plan walk the tenant's leases
        FOREACH i IN ARRAY coalesce(places, '{}') LOOP done[i] := true; END LOOP;
        SELECT array_agg(x.place) AS places, array_agg(o.row_at) AS rows_at, array_agg(o.aggregate_type) AS types,
            array_agg(o.aggregate_key) AS keys, array_agg(o.head_sequence) AS heads
        INTO moved
        FROM (SELECT u.*
            FROM unnest(p_tenants, p_dues, p_aggregates, p_tokens, done, p_messages, p_nexts)
                WITH ORDINALITY u (tenant_id, due_at, aggregate_id, token, done, message_id, next, place)
            WHERE NOT u.done AND (u.message_id IS NULL OR (
                SELECT m.aggregate_id = u.aggregate_id AND m.aggregate_sequence IN (u.next - 1, u.next)
                FROM {{p}}outbox_message m
                WHERE m.message_id = u.message_id))
            ORDER BY u.aggregate_id) x
        CROSS JOIN LATERAL (
            SELECT l.ctid AS row_at, l.aggregate_type, l.aggregate_key, l.head_sequence, l.state::text AS state
            FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination AND l.tenant_id = x.tenant_id AND l.due_at = x.due_at
                AND l.aggregate_id = x.aggregate_id AND l.lease_token = x.token AND l.state <> 'X'
            FOR UPDATE OFFSET 0) o
        WHERE o.state = 'L';
        FOREACH i IN ARRAY coalesce(moved.places, '{}') LOOP done[i] := true; END LOOP;
        places := places || moved.places;
        rows_at := rows_at || moved.rows_at;
        types := types || moved.types;
        keys := keys || moved.keys;
        heads := heads || moved.heads;
    END IF;
    IF places IS NULL THEN
        RETURN QUERY SELECT unnest(done);
        RETURN;
    END IF;

    BEGIN
        INSERT INTO {{p}}outbox_delivery (aggregate_id, destination, sequence_from, sequence_to, delivered_at)
        SELECT p_aggregates[x.place], p_destination, x.head, p_nexts[x.place] - 1, clock_timestamp()
        FROM unnest(places, heads) x (place, head)
        WHERE p_nexts[x.place] > x.head;
    EXCEPTION WHEN unique_violation THEN -- only after heads were set back by hand; ON CONFLICT doubles the cost
        INSERT INTO {{p}}outbox_delivery (aggregate_id, destination, sequence_from, sequence_to, delivered_at)
        SELECT p_aggregates[x.place], p_destination, x.head, p_nexts[x.place] - 1, clock_timestamp()
        FROM unnest(places, heads) x (place, head)
        WHERE p_nexts[x.place] > x.head
        ON CONFLICT DO NOTHING;
    END;

    IF 'drained' = ANY (p_outcomes) THEN
        SELECT array_agg(x.place), array_agg(x.row_at), array_agg(a.row_at), array_agg(a.last_sequence),
            bool_or(a.lane_keys)
        INTO idle, idle_at, asleep_at, idle_last, any_keys
        FROM unnest(places, rows_at, types, keys) x (place, row_at, aggregate_type, aggregate_key)
        CROSS JOIN LATERAL (
            SELECT g.ctid AS row_at, g.last_sequence, g.lane_keys
            FROM {{p}}outbox_aggregate g
            WHERE p_outcomes[x.place] = 'drained' AND g.tenant_id = p_tenants[x.place]
                AND g.aggregate_type = x.aggregate_type AND g.aggregate_key = x.aggregate_key
            FOR UPDATE SKIP LOCKED) a;
        WITH parked AS ( -- the aggregate's later messages, if it has any, may be for other destinations
            DELETE FROM {{p}}outbox_lane o
            USING unnest(idle, idle_at, asleep_at, idle_last) x (place, row_at, aggregate_at, last_sequence)
            WHERE o.ctid = x.row_at AND (x.last_sequence < p_nexts[x.place] OR NOT EXISTS (
                SELECT 1
                FROM {{p}}outbox_message m
                WHERE m.aggregate_id = p_aggregates[x.place] AND m.aggregate_sequence >= p_nexts[x.place]
                    AND (m.destinations >> p_destination) & 1 = 1))
            RETURNING x.aggregate_at)
        SELECT array_agg(p.aggregate_at) INTO asleep_at FROM parked p;
        UPDATE {{p}}outbox_aggregate a
        SET awake = a.awake & ~(1::bigint << p_destination)
        WHERE a.ctid = ANY (asleep_at) AND NOT a.lane_keys;
        GET DIAGNOSTICS asleep_count = ROW_COUNT;
        IF any_keys THEN
            keyed := ARRAY(SELECT a.aggregate_id FROM {{p}}outbox_aggregate a WHERE a.ctid = ANY (asleep_at) AND a.lane_keys);
            DELETE FROM {{p}}outbox_lane_key k WHERE k.aggregate_id = ANY (keyed) AND k.destination = p_destination;
            asleep_count := asleep_count + cardinality(keyed);
            -- From now on READ COMMITTED producers use lane keys too, since the next transaction on their aggregate may
            -- have a snapshot.
            PERFORM FROM {{p}}outbox_state t WHERE t.id = 1 AND NOT t.lane_keys FOR UPDATE SKIP LOCKED;
            IF FOUND THEN UPDATE {{p}}outbox_state t SET lane_keys = true WHERE t.id = 1; END IF;
        END IF;
        -- A lane that is gone while its bit is set would never be made again.
        IF asleep_count <> coalesce(cardinality(asleep_at), 0) THEN
            RAISE EXCEPTION 'an aggregate moved while it was locked' USING ERRCODE = 'serialization_failure';
        END IF;
        IF asleep_count = cardinality(places) THEN
            FOREACH settled IN ARRAY done LOOP RETURN NEXT; END LOOP; -- for a small batch, cheaper than a query
            RETURN;
        END IF;
    END IF;

    IF p_outcomes && '{failed, spared, dead, held}' THEN
        PERFORM {{p}}outbox_attempt_add(p_destination, p_aggregates[x.place],
            CASE WHEN p_messages[x.place] IS NOT NULL THEN p_nexts[x.place] ELSE (
                SELECT m.aggregate_sequence
                FROM {{p}}outbox_message m
                WHERE m.aggregate_id = p_aggregates[x.place] AND m.aggregate_sequence >= p_nexts[x.place]
                    AND (m.destinations >> p_destination) & 1 = 1
                ORDER BY m.aggregate_sequence LIMIT 1) END,
            clock_timestamp(),
            (SELECT o.lease_owner FROM {{p}}outbox_lane o WHERE o.ctid = x.row_at), p_codes[x.place], p_errors[x.place],
            p_causes[3 * x.place - 2 : 3 * x.place])
        FROM unnest(places, rows_at) x (place, row_at)
        WHERE p_outcomes[x.place] IN ('failed', 'spared', 'dead');
        FOREACH i IN ARRAY places LOOP
            CONTINUE WHEN p_outcomes[i] <> 'held' OR p_codes[i] = 'HANDLER_MOVING';
            IF p_codes[i] = 'COPY_HELD' THEN
                -- The lock makes a later step of a restore wake this lane. A step that runs now may need the lanes, so this one goes on instead of waiting.
                BEGIN
                    LOCK TABLE {{p}}outbox_restore_step IN ROW EXCLUSIVE MODE NOWAIT;
                    IF {{p}}outbox_inherited_until() IS NOT NULL THEN asides := asides || i; END IF;
                EXCEPTION WHEN lock_not_available THEN NULL;
                END;
                CONTINUE;
            END IF;
            -- The path's row stays locked, so that whoever takes it over wakes this lane too. Without a row, the lane goes on.
            PERFORM 1
            FROM {{p}}outbox_path h
            JOIN {{p}}outbox_message m ON h.type_pattern = m.message_type
                OR (right(h.type_pattern, 1) = '*' AND starts_with(m.message_type, left(h.type_pattern, -1)))
            WHERE m.aggregate_id = p_aggregates[i] AND m.aggregate_sequence = p_nexts[i]
            FOR KEY SHARE OF h;
            IF FOUND THEN asides := asides || i; END IF;
        END LOOP;
    END IF;

    -- The lanes that were not parked.
    UPDATE {{p}}outbox_lane o SET
        state = CASE WHEN x.outcome = 'dead' THEN 'X' ELSE 'R' END,
        head_sequence = x.next,
        attempts = CASE WHEN x.next = o.head_sequence THEN o.attempts ELSE 0 END + (x.outcome IN ('failed', 'dead'))::int,
        empty_polls = CASE WHEN x.outcome = 'drained' AND x.next = o.head_sequence THEN o.empty_polls + 1 ELSE 0 END,
        due_at = CASE WHEN x.place = ANY (asides) THEN '9999-12-31 00:00:00+00' ELSE clock_timestamp() END
            + interval '1 ms' * CASE
                WHEN x.outcome <> 'drained' THEN p_delays[x.place]
                WHEN x.place = ANY (idle) THEN 0 -- more messages were committed meanwhile
                ELSE least(1000, 5 * 2 ^ least(o.empty_polls, 8)) END,
        lease_owner = NULL,
        failing_since = coalesce(
            CASE WHEN x.next = o.head_sequence AND o.attempts > coalesce(o.expired_leases, 0) THEN o.failing_since END,
            CASE WHEN x.is_failure THEN clock_timestamp() END),
        -- Only a result of the head ends the suspicion that it crashes its process.
        expired_leases = CASE WHEN x.next = o.head_sequence
            AND (x.has_no_cause OR p_codes[x.place] IN ('NO_HANDLER', 'GIVEN_BACK', 'LEASES_RAN_OUT', 'HANDLER_MOVING'))
            THEN o.expired_leases END,
        spared = CASE WHEN x.outcome = 'spared' THEN true END,
        -- A head that failed before and is only given back keeps its cause.
        error_code = CASE WHEN x.has_no_cause AND x.next = o.head_sequence AND o.failed_at IS NOT NULL
            THEN o.error_code ELSE p_codes[x.place] END,
        error_text = CASE WHEN x.has_no_cause AND x.next = o.head_sequence AND o.failed_at IS NOT NULL
            THEN o.error_text -- a new one is hidden here, which spares the trigger a second update
            WHEN p_errors[x.place] IS NOT NULL THEN {{p}}outbox_public_cause(p_codes[x.place], p_errors[x.place]) END,
        failed_at = CASE
            WHEN x.is_failure THEN clock_timestamp()
            WHEN x.has_no_cause AND x.next = o.head_sequence THEN o.failed_at END
    FROM (SELECT u.place, u.row_at, p_nexts[u.place] AS next, p_outcomes[u.place] AS outcome,
            p_outcomes[u.place] IN ('failed', 'spared', 'dead') AS is_failure,
            p_outcomes[u.place] IN ('released', 'drained') AS has_no_cause
        FROM unnest(places, rows_at) u (place, row_at)) x
    WHERE o.ctid = x.row_at;
    RETURN QUERY SELECT unnest(done);
END
$$;
