-- The failed attempts of each message, by destination. Claim and settle write them on their failure paths: a trigger would cost every batch.
CREATE TABLE {{p}}outbox_attempt (
    aggregate_id       bigint      NOT NULL,
    aggregate_sequence bigint      NOT NULL,
    destination        smallint    NOT NULL,
    attempt            bigint      NOT NULL, -- from 1; counts on through retries and corrections
    at                 timestamptz NOT NULL,
    worker             text,
    error_code         text,
    error_text         text,
    CONSTRAINT outbox_attempt_pkey PRIMARY KEY (aggregate_id, aggregate_sequence, destination, attempt)
);

-- Records a failure of the first message from p_head on, and keeps its first attempt and the last 49. The caller has locked the lane and set the search path.
CREATE FUNCTION {{p}}outbox_attempt_add(p_destination smallint, p_aggregate bigint, p_head bigint, p_at timestamptz, p_worker text, p_code text, p_text text)
    RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    head bigint;
    last bigint;
BEGIN
    SELECT m.aggregate_sequence INTO head FROM {{p}}outbox_message m
    WHERE m.aggregate_id = p_aggregate AND m.aggregate_sequence >= p_head AND (m.destinations >> p_destination) & 1 = 1 ORDER BY m.aggregate_sequence LIMIT 1;
    IF NOT FOUND THEN RETURN; END IF;
    SELECT coalesce(max(a.attempt), 0) + 1 INTO last FROM {{p}}outbox_attempt a
    WHERE a.aggregate_id = p_aggregate AND a.aggregate_sequence = head AND a.destination = p_destination;
    INSERT INTO {{p}}outbox_attempt VALUES (p_aggregate, head, p_destination, last, p_at, p_worker, p_code, p_text);
    IF last > 50 THEN
        DELETE FROM {{p}}outbox_attempt a
        WHERE a.aggregate_id = p_aggregate AND a.aggregate_sequence = head AND a.destination = p_destination AND a.attempt BETWEEN 2 AND last - 49;
    END IF;
END
$$;

-- Records an expired lease as a failed attempt, and returns the lane's new count.
CREATE FUNCTION {{p}}outbox_lease_expired(p_destination smallint, p_aggregate bigint, p_head bigint, p_at timestamptz, p_worker text, p_attempts integer)
    RETURNS integer LANGUAGE plpgsql AS $$
BEGIN
    PERFORM {{p}}outbox_attempt_add(p_destination, p_aggregate, p_head, p_at, p_worker, 'LEASE_EXPIRED', NULL);
    RETURN p_attempts + 1;
END
$$;

CREATE FUNCTION {{p}}outbox_attempts_purge() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM {{p}}outbox_attempt a USING gone g WHERE a.aggregate_id = g.aggregate_id AND a.aggregate_sequence = g.aggregate_sequence;
    RETURN NULL;
END
$$;
CREATE TRIGGER outbox_message_takes_attempts AFTER DELETE ON {{p}}outbox_message REFERENCING OLD TABLE AS gone
    FOR EACH STATEMENT EXECUTE FUNCTION {{p}}outbox_attempts_purge();

-- A message's failed attempts, oldest first. One row of NULLs if it has none; no row if there is no such message.
CREATE FUNCTION {{p}}outbox_attempts(p_message uuid)
    RETURNS TABLE (destination text, attempt bigint, at timestamptz, worker text, error_code text, error_text text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT d.name, a.attempt, a.at, a.worker, a.error_code, a.error_text FROM {{p}}outbox_message m
    LEFT JOIN {{p}}outbox_attempt a ON a.aggregate_id = m.aggregate_id AND a.aggregate_sequence = m.aggregate_sequence
    LEFT JOIN {{p}}outbox_destination d ON d.destination = a.destination
    WHERE m.message_id = p_message ORDER BY a.at, d.name, a.attempt
$$;

-- As in 20261225020200_outbox_breaker, and records the leases that it finds expired.
CREATE OR REPLACE FUNCTION {{p}}outbox_claim(p_destination smallint, p_owner text, p_after text, p_limit bigint, p_quota bigint, p_lease_ms bigint,
    p_tenants text[] DEFAULT NULL, p_since timestamptz[] DEFAULT NULL, p_leased_since timestamptz[] DEFAULT NULL, p_failed_before timestamptz DEFAULT NULL)
    RETURNS TABLE (aggregate_id bigint, tenant_id text, aggregate_type text, aggregate_key text, head_sequence bigint, attempts bigint,
        lease_token bigint, due_at timestamptz, since timestamptz, leased_since timestamptz, taken bigint, more boolean, place tid)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_sort = off SET enable_hashjoin = off SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
    slack constant interval := interval '250 ms'; -- between an enqueue and its commit, mostly
    t text COLLATE "C" := p_after;
    known integer := 1; -- the place in p_tenants of the next one
    known_count integer := coalesce(cardinality(p_tenants), 0);
    next_known text COLLATE "C";
    found_tenant text COLLATE "C";
    wrapped boolean := p_after = '';
    left_over bigint := p_limit;
    visits bigint := 0;
    lowest timestamptz;       -- from where on this tenant is looked at
    lowest_leased timestamptz;
    begun timestamptz;
    lease_end timestamptz;
    in_flight bigint;
    oldest_lease timestamptz;
    share bigint;
    rows_at tid[];            -- where the lanes lie that it gives
    last_due timestamptz;
    gate bigint;              -- lanes that this claim may take: 0, or 1 for a probe; NULL: no limit
    failing boolean;
    held boolean;
    next_probe timestamptz;
BEGIN
    SELECT b.dispatch_held, b.failing_since IS NOT NULL, b.probe_at INTO held, failing, next_probe FROM {{p}}outbox_breaker b WHERE b.destination = p_destination;
    IF held OR next_probe IS NOT NULL THEN
        PERFORM FROM {{p}}outbox_breaker b WHERE b.destination = p_destination AND NOT b.dispatch_held AND b.probe_at <= clock_timestamp() FOR UPDATE SKIP LOCKED;
        gate := FOUND::int;
        left_over := 1;
        p_quota := p_quota * gate; -- a worker of version 0.1.0 expects a row for each tenant that it named
    END IF;
    WHILE left_over > 0 AND visits < 2 * p_limit LOOP
        -- The next tenant: one that is not known, between here and the next known one; or that one; or the end of the list, or of the round.
        next_known := CASE WHEN known <= known_count AND (wrapped OR p_tenants[known] COLLATE "C" > p_after) THEN p_tenants[known] END;
        found_tenant := NULL;
        IF next_known IS NOT NULL THEN
            SELECT l.tenant_id INTO found_tenant FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination AND l.state <> 'X' AND l.tenant_id > t AND l.tenant_id < next_known ORDER BY l.tenant_id, l.due_at LIMIT 1;
        ELSIF wrapped AND p_after <> '' THEN
            SELECT l.tenant_id INTO found_tenant FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination AND l.state <> 'X' AND l.tenant_id > t AND l.tenant_id <= p_after ORDER BY l.tenant_id, l.due_at LIMIT 1;
        ELSE
            SELECT l.tenant_id INTO found_tenant FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination AND l.state <> 'X' AND l.tenant_id > t ORDER BY l.tenant_id, l.due_at LIMIT 1;
        END IF;
        lowest := '-infinity';
        lowest_leased := '-infinity';
        IF found_tenant IS NOT NULL THEN
            t := found_tenant;
        ELSIF next_known IS NOT NULL THEN
            t := next_known;
            lowest := coalesce(p_since[known], lowest);
            lowest_leased := coalesce(p_leased_since[known], lowest_leased);
            known := known + 1;
        ELSE
            t := '';
            EXIT WHEN wrapped;
            wrapped := true;
            CONTINUE;
        END IF;
        visits := visits + 1;
        begun := clock_timestamp();
        lease_end := begun + p_lease_ms * interval '1 ms';
        SELECT count(*), min(l.due_at) INTO in_flight, oldest_lease FROM {{p}}outbox_lane l
        WHERE l.destination = p_destination AND l.tenant_id = t AND l.state = 'L' AND l.due_at > begun AND l.due_at >= lowest_leased;
        share := least(left_over, greatest(p_quota - in_flight, 0));
        -- Up to `begun`: clock_timestamp() is volatile and ends no scan of an index, which would then read every lane in backoff or under lease.
        SELECT array_agg(p.row_at), max(p.was_due) INTO rows_at, last_due
        FROM (SELECT l.ctid AS row_at, l.due_at AS was_due FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination AND l.tenant_id = t AND l.state <> 'X' AND l.due_at >= lowest AND l.due_at <= begun
                AND (l.failed_at >= p_failed_before) IS NOT TRUE
            ORDER BY l.due_at LIMIT share FOR UPDATE SKIP LOCKED) p;
        taken := coalesce(cardinality(rows_at), 0);
        IF taken > 0 THEN -- locked, so they stay there; by any other condition a plan might walk every lane of the tenant
            RETURN QUERY UPDATE {{p}}outbox_lane l SET state = 'L', lease_owner = p_owner,
                attempts = CASE WHEN l.state = 'L' THEN {{p}}outbox_lease_expired(l.destination, l.aggregate_id, l.head_sequence, l.due_at, l.lease_owner, l.attempts)
                    ELSE l.attempts END,
                lease_token = nextval('{{p}}outbox_lease_token'), due_at = lease_end
            WHERE l.ctid = ANY (rows_at) RETURNING l.aggregate_id, l.tenant_id, l.aggregate_type, l.aggregate_key, l.head_sequence, l.attempts::bigint,
                l.lease_token, l.due_at, l.failed_at, NULL::timestamptz, NULL::bigint, NULL::boolean, l.ctid;
        END IF;
        left_over := left_over - taken;
        -- Cut short by its share: the rest begins at the last that was taken. Else whatever was due is taken, as far as it could be seen.
        tenant_id := t;
        more := taken = share;
        since := nullif(CASE WHEN share = 0 THEN lowest WHEN more THEN greatest(lowest, least(last_due, begun - slack))
            ELSE greatest(lowest, begun - slack) END, '-infinity');
        leased_since := greatest(lowest_leased, least(oldest_lease, lease_end));
        RETURN NEXT;
    END LOOP;
    IF gate IS NOT NULL THEN -- no other probe until this one is settled or its lease ends
        UPDATE {{p}}outbox_breaker b SET probe_at = lease_end, requested = false, version = b.version + 1
        WHERE b.destination = p_destination AND left_over = 0;
    END IF;
    tenant_id := t;
    due_at := pg_postmaster_start_time();
    since := NULL;
    leased_since := NULL;
    taken := gate;
    more := failing;
    RETURN NEXT;
END
$$;

-- As in 20261225020300_outbox_leases, and records the failures.
CREATE OR REPLACE FUNCTION {{p}}outbox_settle(p_destination smallint, p_places tid[], p_tenants text[], p_dues timestamptz[], p_aggregates bigint[],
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
        -- A head that failed before and is only given back keeps its cause.
        error_code = CASE WHEN p_delays[x.place] IS NULL AND p_nexts[x.place] = o.head_sequence AND o.failed_at IS NOT NULL THEN o.error_code ELSE p_codes[x.place] END,
        error_text = CASE WHEN p_delays[x.place] IS NULL AND p_nexts[x.place] = o.head_sequence AND o.failed_at IS NOT NULL THEN o.error_text ELSE p_errors[x.place] END,
        failed_at = CASE WHEN p_delays[x.place] >= -1 THEN clock_timestamp() WHEN p_delays[x.place] IS NULL AND p_nexts[x.place] = o.head_sequence THEN o.failed_at END
    FROM unnest(places, rows_at) x (place, row_at) WHERE o.ctid = x.row_at;
    RETURN QUERY SELECT unnest(done);
END
$$;
