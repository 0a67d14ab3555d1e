-- A restore sets tokens, aggregate ids and sequences back, so they are given out again. Fetch and settle therefore also check what no counter produces: the
-- aggregate's name, the end of the lease, and the id of the message. p_server is the start time of the server that granted the leases. Checks that cost an index
-- probe for each lane run only on another server, or when the lane's row has moved.

-- As described in 20261130030000_outbox. Returns nothing for a lane whose aggregate id now belongs to another aggregate, or whose lease is gone.
CREATE FUNCTION {{p}}outbox_fetch(p_destination smallint, p_aggregates bigint[], p_heads bigint[], p_run bigint, p_bytes bigint,
    p_tenants text[], p_types text[], p_keys text[], p_dues timestamptz[], p_server timestamptz)
    RETURNS TABLE (lane bigint, aggregate_sequence bigint, previous_sequence bigint, message_id uuid, company_id text, message_type text,
        version text, origin text, correlation_id uuid, causation_id uuid, traceparent text, occurred_at timestamptz, payload text, revision bigint,
        guarded boolean, held_by text, created_at timestamptz)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
    any_revision boolean; -- mostly there is none, and then none is looked for
    any_path boolean;
    any_grant boolean; -- dispatching needs a grant from the first grant on, whatever is revoked since
    small bigint := p_bytes / p_run; -- a run of these is never too much
BEGIN
    IF p_server IS DISTINCT FROM pg_postmaster_start_time() THEN
        p_aggregates := ARRAY(SELECT (SELECT l.aggregate_id FROM {{p}}outbox_lane l WHERE l.destination = p_destination AND l.tenant_id = u.tenant_id COLLATE "C"
                AND l.due_at = u.due_at AND l.aggregate_id = u.aggregate_id AND l.state <> 'X')
            FROM unnest(p_aggregates, p_tenants, p_dues) WITH ORDINALITY u (aggregate_id, tenant_id, due_at, lane) ORDER BY u.lane);
    END IF;
    SELECT EXISTS (SELECT FROM {{p}}outbox_revision), EXISTS (SELECT FROM {{p}}outbox_path), nullif(EXISTS (SELECT FROM {{p}}outbox_service_change), false)
    INTO any_revision, any_path, any_grant;
    RETURN QUERY SELECT x.lane, m.aggregate_sequence, x.previous, m.message_id, m.company_id, m.message_type, m.version, m.origin, m.correlation_id,
        m.causation_id, m.traceparent, m.occurred_at,
        CASE WHEN m.revision IS NULL AND octet_length(m.payload) <= small THEN m.payload
            ELSE {{p}}outbox_content(p_destination, x.aggregate_id, x.head, m.aggregate_sequence, m.revision, m.payload, small, p_bytes) END,
        m.revision, any_grant, CASE WHEN any_path THEN {{p}}outbox_path_holder(m.message_type) END,
        nullif(m.created_at, m.occurred_at)
    FROM (SELECT u.aggregate_id, u.head, p_tenants[u.lane] AS tenant_id, p_types[u.lane] AS aggregate_type, p_keys[u.lane] AS aggregate_key,
            u.lane - 1 AS lane, CASE WHEN u.head > 1 THEN coalesce(
            (SELECT i.aggregate_sequence FROM {{p}}outbox_message i
                WHERE i.aggregate_id = u.aggregate_id AND i.aggregate_sequence < u.head AND (i.destinations >> p_destination) & 1 = 1
                    AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_operation d WHERE d.aggregate_id = i.aggregate_id
                        AND d.aggregate_sequence = i.aggregate_sequence AND d.destination = p_destination AND d.action = 'trilha.outbox-message.discarded')
                ORDER BY i.aggregate_sequence DESC LIMIT 1),
            {{p}}outbox_last_purged(p_destination, u.aggregate_id)) END AS previous
        FROM unnest(p_aggregates, p_heads) WITH ORDINALITY u (aggregate_id, head, lane) OFFSET 0) x -- OFFSET: once a lane, not once a message
    CROSS JOIN LATERAL (SELECT j.aggregate_sequence, j.message_id, j.company_id, j.message_type, j.version, j.origin, j.correlation_id, j.causation_id,
            j.traceparent, j.occurred_at, j.created_at, j.payload,
            CASE WHEN any_revision THEN (SELECT r.revision FROM {{p}}outbox_revision r
                WHERE r.aggregate_id = j.aggregate_id AND r.aggregate_sequence = j.aggregate_sequence ORDER BY r.revision DESC LIMIT 1) END AS revision
        FROM {{p}}outbox_message j WHERE j.aggregate_id = x.aggregate_id AND j.aggregate_sequence >= x.head
            AND j.tenant_id = x.tenant_id AND j.aggregate_type = x.aggregate_type AND j.aggregate_key = x.aggregate_key
            AND (j.destinations >> p_destination) & 1 = 1 ORDER BY j.aggregate_sequence LIMIT p_run) m;
END
$$;

-- As described in 20261130030000_outbox. p_messages: the message that failed, else the last one delivered; NULL: none. p_drained 2 with a delay: the failure was
-- the destination's and uses no attempt. Parking never updates the row of an aggregate that has lane_keys.
CREATE FUNCTION {{p}}outbox_settle(p_destination smallint, p_places tid[], p_tenants text[], p_dues timestamptz[], p_aggregates bigint[],
    p_tokens bigint[], p_nexts bigint[], p_drained bigint[], p_delays bigint[], p_codes text[], p_errors text[], p_messages uuid[], p_server timestamptz)
    RETURNS TABLE (settled boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off SET enable_memoize = off SET plan_cache_mode = force_generic_plan AS $$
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
    IF -2 = ANY (p_delays) THEN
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
        -- A head that failed before and is only given back keeps its cause.
        error_code = CASE WHEN p_delays[x.place] IS NULL AND p_nexts[x.place] = o.head_sequence AND o.failed_at IS NOT NULL THEN o.error_code ELSE p_codes[x.place] END,
        error_text = CASE WHEN p_delays[x.place] IS NULL AND p_nexts[x.place] = o.head_sequence AND o.failed_at IS NOT NULL THEN o.error_text ELSE p_errors[x.place] END,
        failed_at = CASE WHEN p_delays[x.place] >= -1 THEN clock_timestamp() WHEN p_delays[x.place] IS NULL AND p_nexts[x.place] = o.head_sequence THEN o.failed_at END
    FROM unnest(places, rows_at) x (place, row_at) WHERE o.ctid = x.row_at;
    RETURN QUERY SELECT unnest(done);
END
$$;

-- For workers of version 0.1.0.
CREATE OR REPLACE FUNCTION {{p}}outbox_settle(p_destination smallint, p_places tid[], p_tenants text[], p_dues timestamptz[], p_aggregates bigint[],
    p_tokens bigint[], p_nexts bigint[], p_drained bigint[], p_delays bigint[], p_codes text[], p_errors text[]) RETURNS TABLE (settled boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RETURN QUERY SELECT s.settled FROM {{p}}outbox_settle(p_destination, p_places, p_tenants, p_dues, p_aggregates, p_tokens, p_nexts, p_drained, p_delays,
        p_codes, p_errors, NULL, pg_postmaster_start_time()) s;
END
$$;
