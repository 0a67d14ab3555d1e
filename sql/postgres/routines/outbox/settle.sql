-- Settling lanes, and recording attempts and receipts.

-- p_answers is a JSON array of objects. A row is stored only under its lane's lease, so never after an erasure. One
-- without a duration is the error text of a failure that costs no attempt, and is stored if it is hidden.
-- Locks: the lanes, in the order in which a settle takes them. Index: outbox_lane_leased.
-- `place` is optional: the address that the lane's row had at its claim, as block * 65536 + offset.
CREATE OR REPLACE FUNCTION {{p}}outbox_answers_store(p_destination text, p_answers jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    d CONSTANT smallint := {{p}}outbox_destination_number(p_destination);
    a record;
    row_at tid;
BEGIN
    FOR a IN
        SELECT *
        FROM jsonb_to_recordset(p_answers) x (tenant text, aggregate bigint, sequence bigint, token bigint, code text,
            status bigint, duration_ms bigint, body text, place bigint)
        WHERE x.duration_ms IS NOT NULL OR x.body <> {{p}}outbox_public_cause(x.code, x.body)
        ORDER BY x.aggregate
    LOOP
        row_at := ('(' || (a.place >> 16) || ',' || (a.place & 65535) || ')')::tid;
        PERFORM FROM {{p}}outbox_lane l -- the casts rule out the indexes
        WHERE l.ctid = row_at AND l.destination::text = d::text AND l.state::text = 'L'
            AND l.aggregate_id = a.aggregate AND l.lease_token = a.token
        FOR SHARE;
        IF NOT FOUND THEN
            PERFORM FROM {{p}}outbox_lane l
            WHERE l.destination = d AND l.tenant_id = a.tenant COLLATE "C" AND l.state = 'L'
                AND l.aggregate_id = a.aggregate AND l.lease_token = a.token
            FOR SHARE;
        END IF;
        CONTINUE WHEN NOT FOUND;
        INSERT INTO {{p}}outbox_answer
        VALUES (a.aggregate, a.sequence, d, clock_timestamp(), a.code, a.status, a.duration_ms, a.body)
        ON CONFLICT ON CONSTRAINT outbox_answer_pkey DO UPDATE
        SET at = excluded.at, error_code = excluded.error_code, status = excluded.status,
            duration_ms = excluded.duration_ms, body = excluded.body;
    END LOOP;
END
$$;

-- Records a failure of the message p_head, and keeps its first attempt and the last 49. The caller has locked the lane
-- and set the search path. p_cause has the cause's id, class and location.
CREATE OR REPLACE FUNCTION {{p}}outbox_attempt_add(p_destination smallint, p_aggregate bigint, p_head bigint,
    p_at timestamptz, p_worker text, p_code text, p_text text, p_cause text[]) RETURNS void
    LANGUAGE plpgsql AS $$
DECLARE
    last bigint;
BEGIN
    IF p_head IS NULL THEN RETURN; END IF;
    SELECT coalesce(max(a.attempt), 0) + 1
    INTO last
    FROM {{p}}outbox_attempt a
    WHERE a.aggregate_id = p_aggregate AND a.aggregate_sequence = p_head AND a.destination = p_destination;
    INSERT INTO {{p}}outbox_attempt (aggregate_id, aggregate_sequence, destination, attempt, at, worker, error_code,
        error_text, cause, error_class, error_location)
    VALUES (p_aggregate, p_head, p_destination, last, p_at, p_worker, p_code, p_text, p_cause[1], p_cause[2],
        p_cause[3]);
    IF last > 50 THEN
        DELETE FROM {{p}}outbox_attempt a
        WHERE a.aggregate_id = p_aggregate
            AND a.aggregate_sequence = p_head
            AND a.destination = p_destination
            AND a.attempt BETWEEN 2 AND last - 49;
    END IF;
END
$$;

-- The same for the first message from p_head on, and a failure without a cause.
CREATE OR REPLACE FUNCTION {{p}}outbox_attempt_add(p_destination smallint, p_aggregate bigint, p_head bigint,
    p_at timestamptz, p_worker text, p_code text, p_text text) RETURNS void
    LANGUAGE plpgsql AS $$
BEGIN
    PERFORM {{p}}outbox_attempt_add(p_destination, p_aggregate, m.aggregate_sequence, p_at, p_worker, p_code,
        p_text, NULL)
    FROM (SELECT o.aggregate_sequence
        FROM {{p}}outbox_message o
        WHERE o.aggregate_id = p_aggregate AND o.aggregate_sequence >= p_head
            AND (o.destinations >> p_destination) & 1 = 1
        ORDER BY o.aggregate_sequence LIMIT 1) m;
END
$$;

-- Trigger that brings an aggregate's deferred counter up to its last message.
CREATE OR REPLACE FUNCTION {{p}}outbox_counter_catch_up() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_sort = off SET jit = off AS $$
BEGIN
    UPDATE {{p}}outbox_aggregate a
    SET deferred = false, last_sequence = greatest(a.last_sequence, m.aggregate_sequence),
        last_created_at = greatest(a.last_created_at, m.created_at)
    FROM (
        SELECT o.aggregate_sequence, o.created_at
        FROM {{p}}outbox_message o
        WHERE o.aggregate_id = NEW.aggregate_id
        ORDER BY o.aggregate_sequence DESC
        LIMIT 1) m
    WHERE a.tenant_id = NEW.tenant_id AND a.aggregate_type = NEW.aggregate_type AND a.aggregate_key = NEW.aggregate_key;
    DELETE FROM {{p}}outbox_deferred_counter c WHERE c.aggregate_id = NEW.aggregate_id;
    RETURN NULL;
END
$$;

-- Why nobody sends a destination's lanes now. NULL: they are not held.
CREATE OR REPLACE FUNCTION {{p}}outbox_hold(p_destination text) RETURNS text
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE
        WHEN (SELECT s.dispatch_held FROM {{p}}outbox_state s) THEN 'DISPATCH_HELD'
        WHEN EXISTS (SELECT FROM {{p}}outbox_pause p WHERE p.destination = d.destination) THEN 'DESTINATION_PAUSED'
        WHEN EXISTS (SELECT FROM {{p}}outbox_backfill b WHERE b.destination_name = d.name AND b.state <> 'ended')
            THEN 'BACKFILL_RUNNING'
        WHEN w.code <> '' THEN w.code
        WHEN w.code IS NULL AND NOT EXISTS (SELECT FROM {{p}}outbox_route r WHERE r.destination = d.destination)
            THEN 'ROUTE_REMOVED'
        WHEN EXISTS (SELECT FROM {{p}}outbox_outages() u WHERE u.destination = d.name AND u.holds_all)
            THEN 'BREAKER_OPEN'
    END
    FROM {{p}}outbox_destination d, (
        SELECT min(o.holds ->> p_destination) AS code
        FROM {{p}}outbox_worker o
        WHERE o.expected_by >= clock_timestamp()) w -- '': a worker takes lanes
    WHERE d.name = p_destination
$$;

-- Deletes a lane that is not leased and has no message left, unless a producer holds the aggregate; then a worker does
-- it. The caller has locked the lane. p_due is the lane's due time, by which outbox_lane_due finds it. With NULL it
-- reads all of the tenant's lanes.
CREATE OR REPLACE FUNCTION {{p}}outbox_lane_park(p_destination smallint, p_tenant text, p_type text, p_key text,
    p_head bigint, p_due timestamptz) RETURNS void
    LANGUAGE plpgsql AS $$
DECLARE
    a {{p}}outbox_aggregate%ROWTYPE;
BEGIN
    IF current_setting('transaction_isolation') <> 'read committed' THEN
        RETURN;
    END IF; -- a snapshot could hide a new message
    SELECT *
    INTO a
    FROM {{p}}outbox_aggregate g
    WHERE g.tenant_id = p_tenant AND g.aggregate_type = p_type AND g.aggregate_key = p_key
    FOR UPDATE SKIP LOCKED;
    IF NOT FOUND THEN RETURN; END IF;
    PERFORM FROM {{p}}outbox_message m
    WHERE m.aggregate_id = a.aggregate_id
        AND m.aggregate_sequence >= p_head
        AND (m.destinations >> p_destination) & 1 = 1
    LIMIT 1;
    IF FOUND THEN RETURN; END IF;
    DELETE FROM {{p}}outbox_lane l
    WHERE l.destination = p_destination
        AND l.tenant_id = p_tenant
        AND l.aggregate_id = a.aggregate_id
        AND l.state = 'R'
        AND l.due_at BETWEEN coalesce(p_due, '-infinity') AND coalesce(p_due, 'infinity');
    IF a.lane_keys THEN
        DELETE FROM {{p}}outbox_lane_key k
        WHERE k.aggregate_id = a.aggregate_id AND k.destination = p_destination;
    ELSE
        UPDATE {{p}}outbox_aggregate g
        SET awake = g.awake & ~(1::bigint << p_destination)
        WHERE g.tenant_id = p_tenant AND g.aggregate_type = p_type AND g.aggregate_key = p_key;
    END IF;
END
$$;

-- The same without the due time.
CREATE OR REPLACE FUNCTION {{p}}outbox_lane_park(p_destination smallint, p_tenant text, p_type text, p_key text,
    p_head bigint) RETURNS void
    LANGUAGE plpgsql AS $$
BEGIN
    PERFORM {{p}}outbox_lane_park(p_destination, p_tenant, p_type, p_key, p_head, NULL);
END
$$;

-- Ends the backoff of a destination's lanes. Reads all of its entries in outbox_lane_due. Called inside functions that
-- have set their search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_lanes_wake(p_destination smallint) RETURNS void LANGUAGE sql AS $$
    UPDATE {{p}}outbox_lane l
    SET due_at = clock_timestamp()
    WHERE l.destination = p_destination
        AND l.state = 'R'
        AND l.due_at > statement_timestamp()
        AND l.due_at < '9999-12-31 00:00:00+00';
    SELECT {{p}}outbox_hint()
$$;

-- What a destination states about a message. p_revision NULL: the one it had acknowledged when the message was
-- corrected, else the last; p_stated_at NULL: now. False: that was known.
CREATE OR REPLACE FUNCTION {{p}}outbox_receipt_add(p_message uuid, p_destination text, p_fact text, p_revision bigint,
    p_operation text, p_stated_at timestamptz, p_source text, p_user text, p_note text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
    m record;
    last bigint;
BEGIN
    SELECT o.aggregate_id, o.aggregate_sequence
    INTO m
    FROM {{p}}outbox_message o
    WHERE o.message_id = p_message AND (o.destinations >> d) & 1 = 1;
    IF NOT FOUND THEN
        RAISE EXCEPTION 'this outbox has no message with this id for this destination' USING ERRCODE = 'TL006';
    END IF;
    SELECT coalesce(max(r.revision), 1)
    INTO last
    FROM {{p}}outbox_revision r
    WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence;
    IF p_revision NOT BETWEEN 1 AND last THEN
        RAISE EXCEPTION 'the message has no such revision' USING ERRCODE = 'TL006';
    END IF;
    SELECT coalesce(min(f.revision), last)
    INTO last
    FROM {{p}}outbox_receipt f
    WHERE f.message_id = p_message
        AND f.aggregate_id = m.aggregate_id
        AND f.aggregate_sequence = m.aggregate_sequence
        AND f.destination = d
        AND f.source = 'correction';
    INSERT INTO {{p}}outbox_receipt (message_id, aggregate_id, aggregate_sequence, destination, revision, fact,
        operation_id, stated_at, source, user_name, note)
    VALUES (p_message, m.aggregate_id, m.aggregate_sequence, d, coalesce(p_revision, last), p_fact, p_operation,
        coalesce(p_stated_at, clock_timestamp()), p_source, p_user, p_note)
    ON CONFLICT DO NOTHING;
    RETURN FOUND;
END
$$;

-- Ends leases. The arrays have one entry for each lane, and so has the result. False means that the lease is no longer
-- this worker's: nothing of that lane was changed, and its next owner sends the messages again.
-- If every lane that it has settled is parked, one further row follows, with NULL.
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
-- lane stays, and is due in 5 ms to 1 s. The search for messages is a statement of its own after the lock, so this
-- needs READ COMMITTED. Parking never updates the row of an aggregate that has lane_keys.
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
            WHERE o.ctid = x.row_at
                AND (x.last_sequence < p_nexts[x.place]
                    OR NOT EXISTS (
                        SELECT 1
                        FROM {{p}}outbox_message m
                        WHERE m.aggregate_id = p_aggregates[x.place]
                            AND m.aggregate_sequence >= p_nexts[x.place]
                            AND (m.destinations >> p_destination) & 1 = 1))
            RETURNING x.aggregate_at
        )
        SELECT array_agg(p.aggregate_at)
        INTO asleep_at
        FROM parked p;
        UPDATE {{p}}outbox_aggregate a
        SET awake = a.awake & ~(1::bigint << p_destination)
        WHERE a.ctid = ANY (asleep_at) AND NOT a.lane_keys;
        GET DIAGNOSTICS asleep_count = ROW_COUNT;
        IF any_keys THEN
            keyed := ARRAY(
                SELECT a.aggregate_id
                FROM {{p}}outbox_aggregate a
                WHERE a.ctid = ANY (asleep_at) AND a.lane_keys);
            DELETE FROM {{p}}outbox_lane_key k
            WHERE k.aggregate_id = ANY (keyed) AND k.destination = p_destination;
            asleep_count := asleep_count + cardinality(keyed);
            -- From now on READ COMMITTED producers use lane keys too, since the next transaction on their aggregate may
            -- have a snapshot.
            PERFORM FROM {{p}}outbox_state t
            WHERE t.id = 1 AND NOT t.lane_keys
            FOR UPDATE SKIP LOCKED;
            IF FOUND THEN UPDATE {{p}}outbox_state t SET lane_keys = true WHERE t.id = 1; END IF;
        END IF;
        -- A lane that is gone while its bit is set would never be made again.
        IF asleep_count <> coalesce(cardinality(asleep_at), 0) THEN
            RAISE EXCEPTION 'an aggregate moved while it was locked' USING ERRCODE = 'serialization_failure';
        END IF;
        IF asleep_count = cardinality(places) THEN
            -- For a small batch, a loop is cheaper than a query.
            FOREACH settled IN ARRAY done || NULL::boolean LOOP RETURN NEXT; END LOOP;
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
                -- The lock makes a later step of a restore wake this lane. A step that runs now may need the lanes, so
                -- this one goes on instead of waiting.
                BEGIN
                    LOCK TABLE {{p}}outbox_restore_step IN ROW EXCLUSIVE MODE NOWAIT;
                    IF {{p}}outbox_inherited_until('[]') IS NOT NULL THEN asides := asides || i; END IF;
                EXCEPTION WHEN lock_not_available THEN NULL;
                END;
                CONTINUE;
            END IF;
            -- The path's row stays locked, so that whoever takes it over wakes this lane too. Without a row, the lane
            -- goes on.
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
    UPDATE {{p}}outbox_lane o
    SET state = CASE WHEN x.outcome = 'dead' THEN 'X' ELSE 'R' END, head_sequence = x.next,
        attempts = CASE WHEN x.next = o.head_sequence THEN o.attempts ELSE 0 END
            + (x.outcome IN ('failed', 'dead'))::int,
        empty_polls = CASE WHEN x.outcome = 'drained' AND x.next = o.head_sequence THEN o.empty_polls + 1 ELSE 0 END,
        due_at = CASE WHEN x.place = ANY (asides) THEN '9999-12-31 00:00:00+00' ELSE clock_timestamp() END
            + interval '1 ms' * CASE
                WHEN x.outcome <> 'drained' THEN p_delays[x.place]
                WHEN x.place = ANY (idle) THEN 0 -- more messages were committed meanwhile
                ELSE least(1000, 5 * 2 ^ least(o.empty_polls, 8))
            END,
        lease_owner = NULL,
        failing_since = coalesce(
            CASE WHEN x.next = o.head_sequence AND o.attempts > coalesce(o.expired_leases, 0) THEN o.failing_since END,
            CASE WHEN x.is_failure THEN clock_timestamp() END),
        -- Only a result of the head ends the suspicion that it crashes its process.
        expired_leases = CASE
            WHEN x.next = o.head_sequence
                AND (x.has_no_cause
                    OR p_codes[x.place] IN ('NO_HANDLER', 'ISOLATION_LEVEL_REQUIRED', 'GIVEN_BACK', 'LEASES_RAN_OUT',
                        'HANDLER_MOVING'))
                THEN o.expired_leases
        END,
        spared = CASE WHEN x.outcome = 'spared' THEN true END,
        -- A head that failed before and is only given back keeps its cause.
        error_code = CASE
            WHEN x.has_no_cause AND x.next = o.head_sequence AND o.failed_at IS NOT NULL THEN o.error_code
            ELSE p_codes[x.place]
        END,
        error_text = CASE
            -- a new one is hidden here, which spares the trigger a second update
            WHEN x.has_no_cause AND x.next = o.head_sequence AND o.failed_at IS NOT NULL THEN o.error_text
            WHEN p_errors[x.place] IS NOT NULL THEN {{p}}outbox_public_cause(p_codes[x.place], p_errors[x.place])
        END,
        failed_at = CASE
            WHEN x.is_failure THEN clock_timestamp()
            WHEN x.has_no_cause AND x.next = o.head_sequence THEN o.failed_at
        END
    FROM (
        SELECT u.place, u.row_at, p_nexts[u.place] AS next, p_outcomes[u.place] AS outcome,
            p_outcomes[u.place] IN ('failed', 'spared', 'dead') AS is_failure,
            p_outcomes[u.place] IN ('released', 'drained') AS has_no_cause
        FROM unnest(places, rows_at) u (place, row_at)) x
    WHERE o.ctid = x.row_at;
    RETURN QUERY SELECT unnest(done);
END
$$;

-- Settles a lease that outbox_save took, behind the COMMIT of its head's handler: the message is delivered, and the
-- lane is parked as by outbox_settle_lanes. p_lease is the `lease` of a trilha_async_item: the aggregate's id, the
-- token, the row's address and the lease's end. False: nothing has changed, and the relay settles. That is so if the
-- lease has changed, the aggregate has more messages, or either row is locked.
-- Locks: the lane and its aggregate, without waiting. Index: the one on the aggregate's id.
CREATE OR REPLACE FUNCTION {{p}}outbox_settle_saved(p_lease bigint[]) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    lane_at constant tid := format('(%s,%s)', p_lease[3] >> 16, p_lease[3] & 65535);
    aggregate_at tid;
    has_keys boolean;
    number smallint;
    head bigint;
BEGIN
    -- Starting a join costs more than a second statement.
    SELECT l.destination, l.head_sequence
    INTO number, head
    FROM {{p}}outbox_lane l
    WHERE l.ctid = lane_at
        AND l.aggregate_id = p_lease[1]
        AND l.lease_token = p_lease[2]
        AND l.lease_owner IS NOT NULL
        AND extract(epoch FROM l.due_at) * 1000000 = p_lease[4]
        AND current_setting('transaction_isolation') = 'read committed'
    FOR UPDATE SKIP LOCKED;
    SELECT a.ctid, a.lane_keys
    INTO aggregate_at, has_keys
    FROM {{p}}outbox_aggregate a
    WHERE a.aggregate_id = p_lease[1] AND a.last_sequence = head AND NOT a.deferred
    FOR UPDATE SKIP LOCKED;
    IF NOT FOUND THEN RETURN false; END IF;
    IF has_keys THEN
        DELETE FROM {{p}}outbox_lane_key k WHERE k.aggregate_id = p_lease[1] AND k.destination = number;
    ELSE
        UPDATE {{p}}outbox_aggregate a SET awake = a.awake & ~(1::bigint << number) WHERE a.ctid = aggregate_at;
        IF NOT FOUND THEN RETURN false; END IF; -- a lane that is gone while its bit is set would never be made again
    END IF;
    DELETE FROM {{p}}outbox_lane l WHERE l.ctid = lane_at;
    INSERT INTO {{p}}outbox_delivery (aggregate_id, destination, sequence_from, sequence_to, delivered_at)
    VALUES (p_lease[1], number, head, head, clock_timestamp());
    RETURN true;
END
$$;

-- Ends the backoff of up to p_limit failed heads. It keeps the wait after a crash, and any wait that was asked for:
-- that of a breaker, and that of a message which its handler gave back. Such a message is spared although its tenant
-- has no outage. It notifies nobody, so that the calling worker claims the lanes first.
-- Locks: lanes, skipping locked ones. Index: outbox_lane_due.
CREATE OR REPLACE FUNCTION {{p}}outbox_wake_failed_heads(p_destination text, p_limit bigint) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    begun constant timestamptz := clock_timestamp();
    d constant smallint := (SELECT o.destination FROM {{p}}outbox_destination o WHERE o.name = p_destination);
BEGIN
    IF EXISTS (SELECT FROM {{p}}outbox_breaker b WHERE b.destination = d AND b.retry_at > begun) THEN RETURN; END IF;
    UPDATE {{p}}outbox_lane o
    SET due_at = begun
    WHERE o.ctid = ANY (ARRAY(
        SELECT l.ctid
        FROM {{p}}outbox_lane l
        LEFT JOIN {{p}}outbox_tenant_breaker t ON t.destination = l.destination AND t.tenant_id = l.tenant_id
        WHERE l.destination = d
            AND l.state = 'R'
            AND l.due_at > begun
            AND l.due_at < '9999-12-31 00:00:00+00'
            AND l.failed_at IS NOT NULL
            AND coalesce(l.expired_leases, 0) = 0
            AND (t.retry_at > begun) IS NOT TRUE
            AND (l.spared IS NOT TRUE OR t.state = 'open' OR l.error_code IN ('NO_HANDLER', 'ISOLATION_LEVEL_REQUIRED'))
        LIMIT p_limit
        FOR UPDATE OF l SKIP LOCKED));
END
$$;
