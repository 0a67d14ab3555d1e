-- Ends leases. p_nexts: the first sequence that was not delivered. p_drained: 1 when the run held fewer messages than were asked for, else 0,
-- or minus the milliseconds for which a lane that is given back without a failure is to rest. p_delays: NULL for
-- success, else milliseconds to the next attempt of the message p_nexts; -1: it is dead; -2: another path has its type, so the lane is put aside until
-- outbox_path_take() and no attempt is counted. Answers per lane in the given order: false when its token is
-- not the current one; then nothing of it was changed, and its messages will be sent again by whoever has it.
-- Parking: the lane's row goes away when the aggregate's row can be locked at once and no message is left. Relay first: a producer waits for this
-- transaction and then finds the bit cleared, and makes a lane. Producer first: the row is locked, the lane stays and is looked at again 5 ms to 1 s
-- later. The look comes after the lock as a statement of its own, so it sees whatever was committed before the lock was had: READ COMMITTED is needed.
-- All lanes of a batch in a few statements, each of which sees what the one before it locked. p_places: where each lane's row lay when it was claimed; the
-- token says that it is still that lane, under that lease. NULL, or moved since (VACUUM FULL): it is looked up by its address in outbox_lane_due.
-- This overload serves the workers of release 0.1.0.
CREATE OR REPLACE FUNCTION {{p}}outbox_settle(p_destination smallint, p_places tid[], p_tenants text[], p_dues timestamptz[], p_aggregates bigint[],
    p_tokens bigint[], p_nexts bigint[], p_drained bigint[], p_delays bigint[], p_codes text[], p_errors text[]) RETURNS TABLE (settled boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RETURN QUERY SELECT s.settled FROM {{p}}outbox_settle(p_destination, p_places, p_tenants, p_dues, p_aggregates, p_tokens, p_nexts, p_drained, p_delays,
        p_codes, p_errors, NULL, pg_postmaster_start_time()) s;
END
$$;

-- As above, and records the failures. p_messages: the message that failed, else the last one delivered; NULL: none. p_drained 2 with a delay: the
-- failure was the destination's and uses no attempt. Parking never updates the row of an aggregate that has lane_keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_settle(p_destination smallint, p_places tid[], p_tenants text[], p_dues timestamptz[], p_aggregates bigint[],
    p_tokens bigint[], p_nexts bigint[], p_drained bigint[], p_delays bigint[], p_codes text[], p_errors text[], p_messages uuid[], p_server timestamptz)
    RETURNS TABLE (settled boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off SET enable_memoize = off SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    n integer := coalesce(array_length(p_tenants, 1), 0);
    done boolean[] := array_fill(false, ARRAY[n]);
    i bigint;
    places bigint[]; -- of those that are still ours, in the arrays that were given
    rows_at tid[];   -- and where their lanes lie: locked, so they stay there
    types text[];
    keys text[];
    heads bigint[];
    moved record;
    idle bigint[];   -- places whose aggregates nobody is writing to
    idle_at tid[];
    idle_last bigint[]; -- their last messages
    asleep_at tid[]; -- where the aggregates lie whose lanes go
    asleep_count bigint;
    asides bigint[] := '{}';
    any_keys boolean;
    keyed bigint[];
BEGIN
    IF p_server IS DISTINCT FROM pg_postmaster_start_time() THEN p_places := NULL; END IF;
    -- Whoever settles waits for a lane only while its token is still the one that was given, and so never for another that settles but for itself, when an
    -- answer was lost; then both go in the order of aggregates. A subquery that locks is not turned around, whatever a plan thinks of the table.
    SELECT array_agg(x.place), array_agg(o.row_at), array_agg(o.aggregate_type), array_agg(o.aggregate_key), array_agg(o.head_sequence)
    INTO places, rows_at, types, keys, heads
    FROM (SELECT u.* FROM unnest(p_places, p_aggregates, p_tokens) WITH ORDINALITY u (row_at, aggregate_id, token, place) ORDER BY u.aggregate_id) x
    CROSS JOIN LATERAL (SELECT l.ctid AS row_at, l.aggregate_type, l.aggregate_key, l.head_sequence, l.state::text AS state, l.due_at
        FROM {{p}}outbox_lane l WHERE l.ctid = x.row_at AND l.lease_token = x.token FOR UPDATE OFFSET 0) o
    WHERE o.state = 'L' AND o.due_at = p_dues[x.place];
    IF cardinality(places) = n THEN
        done := array_fill(true, ARRAY[n]);
    ELSE -- 'L' is looked at afterwards: in the look-up it would let a plan walk the leases of the tenant
        FOREACH i IN ARRAY coalesce(places, '{}') LOOP done[i] := true; END LOOP;
        SELECT array_agg(x.place) AS places, array_agg(o.row_at) AS rows_at, array_agg(o.aggregate_type) AS types, array_agg(o.aggregate_key) AS keys,
            array_agg(o.head_sequence) AS heads INTO moved
        FROM (SELECT u.* FROM unnest(p_tenants, p_dues, p_aggregates, p_tokens, done, p_messages, p_nexts)
                WITH ORDINALITY u (tenant_id, due_at, aggregate_id, token, done, message_id, next, place)
            WHERE NOT u.done AND (u.message_id IS NULL OR (SELECT m.aggregate_id = u.aggregate_id AND m.aggregate_sequence IN (u.next - 1, u.next)
                FROM {{p}}outbox_message m WHERE m.message_id = u.message_id))
            ORDER BY u.aggregate_id) x
        CROSS JOIN LATERAL (SELECT l.ctid AS row_at, l.aggregate_type, l.aggregate_key, l.head_sequence, l.state::text AS state FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination AND l.tenant_id = x.tenant_id AND l.due_at = x.due_at AND l.aggregate_id = x.aggregate_id
                AND l.lease_token = x.token AND l.state <> 'X' FOR UPDATE OFFSET 0) o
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
        SELECT p_aggregates[x.place], p_destination, x.head, p_nexts[x.place] - 1, clock_timestamp() FROM unnest(places, heads) x (place, head)
        WHERE p_nexts[x.place] > x.head;
    EXCEPTION WHEN unique_violation THEN -- only after heads were set back by hand; to expect it would cost each lane as much again
        INSERT INTO {{p}}outbox_delivery (aggregate_id, destination, sequence_from, sequence_to, delivered_at)
        SELECT p_aggregates[x.place], p_destination, x.head, p_nexts[x.place] - 1, clock_timestamp() FROM unnest(places, heads) x (place, head)
        WHERE p_nexts[x.place] > x.head ON CONFLICT DO NOTHING;
    END;
    IF p_messages IS NULL AND FOUND THEN -- a worker of version 0.1.0 delivered something, and does not close the breaker itself
        UPDATE {{p}}outbox_breaker b SET version = b.version + 1, failing_since = NULL, failures = 0, lanes = 0, opened_at = NULL, probes = 0, probe_at = NULL,
            retry_at = NULL, requested = false
        WHERE b.destination = p_destination AND b.failing_since IS NOT NULL AND (b.retry_at > clock_timestamp()) IS NOT TRUE;
    END IF;
    IF 1 = ANY (p_drained) THEN
        SELECT array_agg(x.place), array_agg(x.row_at), array_agg(a.row_at), array_agg(a.last_sequence), bool_or(a.lane_keys)
        INTO idle, idle_at, asleep_at, idle_last, any_keys
        FROM unnest(places, rows_at, types, keys) x (place, row_at, aggregate_type, aggregate_key)
        CROSS JOIN LATERAL (SELECT g.ctid AS row_at, g.last_sequence, g.lane_keys FROM {{p}}outbox_aggregate g
            WHERE p_drained[x.place] = 1 AND p_delays[x.place] IS NULL AND g.tenant_id = p_tenants[x.place] AND g.aggregate_type = x.aggregate_type
                AND g.aggregate_key = x.aggregate_key FOR UPDATE SKIP LOCKED) a;
        WITH parked AS ( -- whose last message was delivered has none left; else what is behind the head may be for other destinations
            DELETE FROM {{p}}outbox_lane o USING unnest(idle, idle_at, asleep_at, idle_last) x (place, row_at, aggregate_at, last_sequence)
            WHERE o.ctid = x.row_at AND (x.last_sequence < p_nexts[x.place] OR NOT EXISTS (SELECT 1 FROM {{p}}outbox_message m
                WHERE m.aggregate_id = p_aggregates[x.place] AND m.aggregate_sequence >= p_nexts[x.place] AND (m.destinations >> p_destination) & 1 = 1))
            RETURNING x.aggregate_at)
        SELECT array_agg(p.aggregate_at) INTO asleep_at FROM parked p;
        UPDATE {{p}}outbox_aggregate a SET awake = a.awake & ~(1::bigint << p_destination) WHERE a.ctid = ANY (asleep_at) AND NOT a.lane_keys;
        GET DIAGNOSTICS asleep_count = ROW_COUNT;
        IF any_keys THEN
            keyed := ARRAY(SELECT a.aggregate_id FROM {{p}}outbox_aggregate a WHERE a.ctid = ANY (asleep_at) AND a.lane_keys);
            DELETE FROM {{p}}outbox_lane_key k WHERE k.aggregate_id = ANY (keyed) AND k.destination = p_destination;
            asleep_count := asleep_count + cardinality(keyed);
            -- From now on READ COMMITTED producers use lane keys too, since the next transaction on their aggregate may have a snapshot.
            PERFORM FROM {{p}}outbox_state t WHERE t.id = 1 AND NOT t.lane_keys FOR UPDATE SKIP LOCKED;
            IF FOUND THEN UPDATE {{p}}outbox_state t SET lane_keys = true WHERE t.id = 1; END IF;
        END IF;
        IF asleep_count <> coalesce(cardinality(asleep_at), 0) THEN -- a lane that is gone while its bit says that it is there would never be made again
            RAISE EXCEPTION 'an aggregate moved while it was locked' USING ERRCODE = 'serialization_failure';
        END IF;
        IF asleep_count = cardinality(places) THEN
            FOREACH settled IN ARRAY done LOOP RETURN NEXT; END LOOP; -- a query would cost more to start than a small batch does to return
            RETURN;
        END IF;
    END IF;
    IF -2 <= ANY (p_delays) THEN
        PERFORM {{p}}outbox_attempt_add(p_destination, p_aggregates[x.place], p_nexts[x.place], clock_timestamp(),
            (SELECT o.lease_owner FROM {{p}}outbox_lane o WHERE o.ctid = x.row_at), p_codes[x.place], p_errors[x.place])
        FROM unnest(places, rows_at) x (place, row_at) WHERE p_delays[x.place] >= -1;
        FOREACH i IN ARRAY places LOOP
            CONTINUE WHEN p_delays[i] IS DISTINCT FROM -2;
            -- The path's row stays locked, so that whoever takes over wakes this lane too; a row that is gone by now lets it go on.
            PERFORM 1 FROM {{p}}outbox_path h JOIN {{p}}outbox_message m ON h.type_pattern = m.message_type
                OR (right(h.type_pattern, 1) = '*' AND starts_with(m.message_type, left(h.type_pattern, -1)))
            WHERE m.aggregate_id = p_aggregates[i] AND m.aggregate_sequence = p_nexts[i] FOR KEY SHARE OF h;
            IF FOUND THEN asides := asides || i; END IF;
        END LOOP;
    END IF;
    -- The others: parked ones are gone.
    UPDATE {{p}}outbox_lane o SET
        state = CASE WHEN p_delays[x.place] = -1 THEN 'X' ELSE 'R' END,
        head_sequence = p_nexts[x.place],
        attempts = CASE WHEN p_nexts[x.place] = o.head_sequence THEN o.attempts ELSE 0 END + coalesce(p_delays[x.place] >= -1 AND p_drained[x.place] <> 2, false)::int,
        empty_polls = CASE WHEN p_delays[x.place] IS NULL AND p_drained[x.place] = 1 AND p_nexts[x.place] = o.head_sequence THEN o.empty_polls + 1 ELSE 0 END,
        due_at = CASE WHEN x.place = ANY (asides) THEN '9999-12-31 00:00:00+00' ELSE clock_timestamp() END + interval '1 ms' * CASE
            WHEN p_delays[x.place] IS NOT NULL THEN greatest(p_delays[x.place], 0)
            WHEN p_drained[x.place] <> 1 THEN -p_drained[x.place]
            WHEN x.place = ANY (idle) THEN 0 -- idle and not parked: more was committed meanwhile
            ELSE least(1000, 5 * 2 ^ least(o.empty_polls, 8)) END,
        lease_owner = NULL,
        failing_since = coalesce(CASE WHEN p_nexts[x.place] = o.head_sequence AND o.attempts > coalesce(o.expired_leases, 0) THEN o.failing_since END,
            CASE WHEN p_delays[x.place] >= -1 THEN clock_timestamp() END),
        -- Only a result of the head ends the suspicion that it crashes its process.
        expired_leases = CASE WHEN p_nexts[x.place] = o.head_sequence
            AND (p_delays[x.place] IS NULL OR p_codes[x.place] IN ('NO_HANDLER', 'GIVEN_BACK', 'LEASES_RAN_OUT')) THEN o.expired_leases END,
        spared = CASE WHEN p_drained[x.place] = 2 THEN true END,
        -- A head that failed before and is only given back keeps its cause.
        error_code = CASE WHEN p_delays[x.place] IS NULL AND p_nexts[x.place] = o.head_sequence AND o.failed_at IS NOT NULL THEN o.error_code ELSE p_codes[x.place] END,
        error_text = CASE WHEN p_delays[x.place] IS NULL AND p_nexts[x.place] = o.head_sequence AND o.failed_at IS NOT NULL THEN o.error_text ELSE p_errors[x.place] END,
        failed_at = CASE WHEN p_delays[x.place] >= -1 THEN clock_timestamp() WHEN p_delays[x.place] IS NULL AND p_nexts[x.place] = o.head_sequence THEN o.failed_at END
    FROM unnest(places, rows_at) x (place, row_at) WHERE o.ctid = x.row_at;
    RETURN QUERY SELECT unnest(done);
END
$$;
