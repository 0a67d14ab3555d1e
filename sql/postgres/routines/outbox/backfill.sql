-- Giving a new destination the stored messages.

-- The transactions that may still commit a message by earlier routes, or a purge: those that have read the routes, and
-- those that have a snapshot. With p_among it returns the ones of that list that are still open.
CREATE OR REPLACE FUNCTION {{p}}outbox_backfill_await(p_among text[]) RETURNS text[]
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    here constant oid := (SELECT d.oid FROM pg_database d WHERE d.datname = current_database());
    with_snapshot integer[];
BEGIN
    IF p_among IS NOT NULL THEN
        RETURN ARRAY(SELECT DISTINCT k.virtualtransaction FROM pg_locks k WHERE k.virtualtransaction = ANY (p_among));
    END IF;
    -- First the snapshots: a transaction that gives one up after an enqueue keeps its lock. Autovacuum has no user.
    with_snapshot := ARRAY(
        SELECT a.pid
        FROM pg_stat_activity a
        WHERE a.datid = here AND a.usesysid IS NOT NULL AND a.backend_xmin IS NOT NULL);
    -- A session's advisory lock is listed also between its transactions, under an id that never ends.
    RETURN ARRAY(
        SELECT DISTINCT k.virtualtransaction
        FROM pg_locks k
        WHERE k.pid IS DISTINCT FROM pg_backend_pid() AND ((k.pid = ANY (with_snapshot) AND k.locktype = 'virtualxid')
            OR (k.database = here AND k.relation = '{{p}}outbox_routing'::regclass)));
END
$$;

-- Reads a backfill's next p_limit messages, and adds its destination to those of its types. Returns the new state.
-- Locks their aggregates. It waits briefly for the first, and ends before any other that a producer holds, so it
-- cannot deadlock with one. Indexes: the primary keys, outbox_operation_discarded and outbox_lane_due.
CREATE OR REPLACE FUNCTION {{p}}outbox_backfill_batch(p_destination text, p_limit bigint)
    RETURNS {{p}}outbox_backfill
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    b {{p}}outbox_backfill;
    d constant smallint := (SELECT t.destination FROM {{p}}outbox_destination t WHERE t.name = p_destination);
    mask constant bigint := 1::bigint << d;
    x record;
    a record;
    is_first boolean := true;
    is_in_order boolean;
BEGIN
    SELECT o.* INTO b FROM {{p}}outbox_backfill o WHERE o.destination_name = p_destination;
    FOR x IN
        SELECT p.aggregate_id, min(p.tenant_id) AS tenant_id, min(p.aggregate_type) AS aggregate_type,
            min(p.aggregate_key) AS aggregate_key, max(p.aggregate_sequence) AS last_sequence,
            count(*) FILTER (WHERE p.is_wanted AND p.is_erased) AS erased,
            array_agg(p.aggregate_sequence ORDER BY p.aggregate_sequence)
                FILTER (WHERE p.is_wanted AND NOT p.is_erased) AS sequences
        FROM (
            SELECT m.aggregate_id, m.aggregate_sequence, m.tenant_id, m.aggregate_type, m.aggregate_key,
                m.payload = '{"trilha_apagado":{}}' AS is_erased,
                m.destinations & mask = 0 AND EXISTS (
                    SELECT
                    FROM {{p}}outbox_backfill_type t
                    WHERE t.destination_name = b.destination_name AND m.created_at >= t.since
                        AND (m.message_type = t.type_pattern OR (right(t.type_pattern, 1) = '*'
                            AND starts_with(m.message_type, left(t.type_pattern, -1))))) AS is_wanted
            FROM {{p}}outbox_message m
            WHERE (m.aggregate_id, m.aggregate_sequence) > (b.after_aggregate, b.after_sequence)
                AND m.aggregate_id <= b.last_aggregate
            ORDER BY m.aggregate_id, m.aggregate_sequence
            LIMIT p_limit) p
        GROUP BY p.aggregate_id
        ORDER BY p.aggregate_id
    LOOP
        IF x.sequences IS NOT NULL THEN
            IF is_first AND NOT {{p}}outbox_aggregate_try_lock(x.tenant_id, x.aggregate_type, x.aggregate_key, '30ms')
            THEN
                RETURN b;
            END IF;
            is_first := false;
            SELECT g.lane_keys, g.awake & mask <> 0 AS has_lane,
                EXISTS (SELECT FROM {{p}}outbox_delivery y WHERE y.aggregate_id = x.aggregate_id AND y.destination = d)
                    AS has_sent
            INTO a
            FROM {{p}}outbox_aggregate g
            WHERE g.tenant_id = x.tenant_id AND g.aggregate_type = x.aggregate_type
                AND g.aggregate_key = x.aggregate_key
            FOR NO KEY UPDATE OF g SKIP LOCKED;
            IF NOT FOUND THEN RETURN b; END IF;
            IF a.lane_keys THEN
                a.has_lane := EXISTS (
                    SELECT FROM {{p}}outbox_lane_key k WHERE k.aggregate_id = x.aggregate_id AND k.destination = d);
            END IF;
            is_in_order := NOT a.has_sent;
            IF is_in_order AND a.has_lane THEN
                is_in_order := {{p}}outbox_backfill_lane(d, x.tenant_id, x.aggregate_id, x.sequences[1],
                    b.requested_at);
            ELSIF is_in_order THEN
                INSERT INTO {{p}}outbox_lane (destination, tenant_id, due_at, aggregate_id, aggregate_type,
                    aggregate_key, head_sequence)
                VALUES (d, x.tenant_id, b.requested_at, x.aggregate_id, x.aggregate_type, x.aggregate_key,
                    x.sequences[1]);
                IF a.lane_keys THEN
                    INSERT INTO {{p}}outbox_lane_key (aggregate_id, destination) VALUES (x.aggregate_id, d);
                ELSE
                    UPDATE {{p}}outbox_aggregate g
                    SET awake = g.awake | mask
                    WHERE g.tenant_id = x.tenant_id AND g.aggregate_type = x.aggregate_type
                        AND g.aggregate_key = x.aggregate_key;
                END IF;
            END IF;
            IF is_in_order THEN
                -- A discarded message loses the destination, or the head would come to it again.
                WITH discarded AS (
                    SELECT o.aggregate_sequence
                    FROM {{p}}outbox_operation o
                    WHERE o.aggregate_id = x.aggregate_id AND o.aggregate_sequence >= x.sequences[1]
                        AND o.destination = d AND o.action = 'trilha.outbox-message.discarded')
                UPDATE {{p}}outbox_message m
                SET destinations = CASE WHEN m.aggregate_sequence IN (TABLE discarded) THEN m.destinations & ~mask
                    ELSE m.destinations | mask END
                WHERE m.aggregate_id = x.aggregate_id
                    AND m.aggregate_sequence = ANY (x.sequences || ARRAY(TABLE discarded));
                b.added := b.added + cardinality(x.sequences);
            ELSE
                b.overtaken := b.overtaken + cardinality(x.sequences);
            END IF;
        END IF;
        b.erased := b.erased + x.erased;
        b.after_aggregate := x.aggregate_id;
        b.after_sequence := x.last_sequence;
    END LOOP;
    IF NOT FOUND THEN b.state := 'ended'; END IF;
    RETURN b;
END
$$;

-- Forgets the requested types that after a minute have neither a route nor a live build, so that they hold nothing.
CREATE OR REPLACE FUNCTION {{p}}outbox_backfill_forget() RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    target text;
BEGIN
    FOR target IN
        SELECT b.destination_name
        FROM {{p}}outbox_backfill b
        WHERE b.state = 'requested' AND b.requested_at < clock_timestamp() - interval '1 minute'
        FOR UPDATE SKIP LOCKED
    LOOP
        DELETE FROM {{p}}outbox_backfill_type t
        USING {{p}}outbox_backfill_unrouted u
        WHERE u.destination_name = target AND t.destination_name = target AND t.type_pattern = u.type_pattern
            AND NOT EXISTS (
                SELECT FROM {{p}}outbox_declared d WHERE d.name = target AND d.type_pattern = t.type_pattern);
        DELETE FROM {{p}}outbox_backfill b
        WHERE b.destination_name = target AND NOT EXISTS (
            SELECT FROM {{p}}outbox_backfill_type t WHERE t.destination_name = target AND t.since IS NOT NULL);
        IF FOUND THEN PERFORM {{p}}outbox_backfill_hold(target); END IF;
    END LOOP;
END
$$;

-- Holds a destination's lanes while it has a backfill, and releases them afterwards unless a restore or a pause holds
-- them. Locks outbox_state's row, as those do, and then the breaker's.
CREATE OR REPLACE FUNCTION {{p}}outbox_backfill_hold(p_destination text) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    restoring boolean;
BEGIN
    SELECT s.dispatch_held INTO restoring FROM {{p}}outbox_state s FOR UPDATE;
    INSERT INTO {{p}}outbox_breaker (destination, version, dispatch_held)
    SELECT d.destination, 0,
        restoring
            OR EXISTS (SELECT FROM {{p}}outbox_pause p WHERE p.destination = d.destination)
            OR EXISTS (SELECT FROM {{p}}outbox_backfill b WHERE b.destination_name = d.name AND b.state <> 'ended')
    FROM {{p}}outbox_destination d
    WHERE d.name = p_destination
    ON CONFLICT (destination) DO UPDATE
    SET dispatch_held = excluded.dispatch_held;
    PERFORM {{p}}outbox_hint();
END
$$;

-- Part of a heartbeat: whether outbox_backfill_step may have work. No locks.
CREATE OR REPLACE FUNCTION {{p}}outbox_backfill_is_due() RETURNS boolean
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RETURN EXISTS (SELECT FROM {{p}}outbox_backfill b WHERE b.state <> 'ended');
END
$$;

-- Moves the head of an existing lane back to p_head. False: a worker has tried it, so older messages would come late.
-- The caller has locked the aggregate. No index of the lanes begins with the aggregate, so it tries the due times that
-- a backfill (p_due) and an enqueue give a lane, before it reads all of the tenant's.
CREATE OR REPLACE FUNCTION {{p}}outbox_backfill_lane(p_destination smallint, p_tenant text, p_aggregate bigint,
    p_head bigint, p_due timestamptz) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    lane_at constant tid := coalesce(
        (SELECT l.ctid
        FROM {{p}}outbox_lane l
        WHERE l.destination = p_destination AND l.tenant_id = p_tenant AND l.state <> 'X' AND l.due_at = p_due
            AND l.aggregate_id = p_aggregate),
        (SELECT l.ctid
        FROM {{p}}outbox_lane l
        WHERE l.destination = p_destination AND l.tenant_id = p_tenant AND l.state <> 'X'
            AND l.aggregate_id = p_aggregate AND l.due_at = (
                SELECT m.created_at
                FROM {{p}}outbox_message m
                WHERE m.aggregate_id = p_aggregate AND m.aggregate_sequence >= p_head
                    AND (m.destinations >> p_destination) & 1 = 1
                ORDER BY m.aggregate_sequence
                LIMIT 1)),
        (SELECT l.ctid
        FROM {{p}}outbox_lane l
        WHERE l.destination = p_destination AND l.tenant_id = p_tenant AND l.state <> 'X'
            AND l.aggregate_id = p_aggregate));
BEGIN
    UPDATE {{p}}outbox_lane l
    SET head_sequence = least(l.head_sequence, p_head), due_at = p_due
    WHERE l.ctid = lane_at AND l.state::text = 'R' AND l.attempts = 0 AND l.failed_at IS NULL;
    RETURN FOUND;
END
$$;

-- What a destination has behind it for one type, as src/outbox/outbox/backfill.c lists it. No locks.
-- Unless it is recorded, renamed or without a destination, it reads the deliveries until it finds one.
CREATE OR REPLACE FUNCTION {{p}}outbox_backfill_plan(p_destination text, p_pattern text) RETURNS text
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
    recorded timestamptz;
    d smallint;
BEGIN
    SELECT t.since
    INTO recorded
    FROM {{p}}outbox_backfill_type t
    WHERE t.destination_name = p_destination AND t.type_pattern = p_pattern;
    IF FOUND THEN RETURN CASE WHEN recorded IS NULL THEN 'ignored' ELSE 'requested' END; END IF;
    IF EXISTS (
            SELECT
            FROM {{p}}outbox_move m
            WHERE m.type_pattern = p_pattern AND m.destination_name = p_destination AND m.step > 0) THEN
        RETURN 'renamed';
    END IF;
    SELECT t.destination INTO d FROM {{p}}outbox_destination t WHERE t.name = p_destination;
    IF d IS NULL THEN RETURN 'none'; END IF;
    IF NOT EXISTS (
            SELECT
            FROM {{p}}outbox_lane l
            WHERE l.destination = d AND (l.state <> 'R' OR l.attempts > 0 OR l.failed_at IS NOT NULL))
        AND NOT EXISTS (SELECT FROM {{p}}outbox_delivery y WHERE y.destination = d)
        AND NOT EXISTS (SELECT FROM {{p}}outbox_purged g WHERE g.destination = d) THEN
        RETURN 'none';
    END IF;
    IF EXISTS (SELECT FROM {{p}}outbox_known_handler k WHERE k.type_pattern = p_pattern AND k.name = p_destination)
        OR EXISTS (
            SELECT
            FROM {{p}}outbox_delivery y
            JOIN {{p}}outbox_message m
                ON m.aggregate_id = y.aggregate_id AND m.aggregate_sequence BETWEEN y.sequence_from AND y.sequence_to
            WHERE y.destination = d AND (m.destinations >> d) & 1 = 1 AND (m.message_type = p_pattern
                OR (right(p_pattern, 1) = '*' AND starts_with(m.message_type, left(p_pattern, -1))))) THEN
        RETURN 'same_type';
    END IF;
    RETURN 'other_types';
END
$$;

-- Records types, and holds each destination that got a new one until its backfill has ended. Returns the new ones.
-- p_types has objects with `destination`, `type` and `since_us`, which is null for a type that is only recorded.
-- Locks outbox_destination, like every change of routes.
CREATE OR REPLACE FUNCTION {{p}}outbox_backfill_request(p_types jsonb) RETURNS TABLE (target text, pattern text)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    since_us bigint;
BEGIN
    LOCK TABLE {{p}}outbox_destination IN SHARE ROW EXCLUSIVE MODE;
    FOR target, pattern, since_us IN
        SELECT t.destination, t.type, t.since_us
        FROM jsonb_to_recordset(p_types) t (destination text, type text, since_us bigint)
    LOOP
        INSERT INTO {{p}}outbox_backfill_type (destination_name, type_pattern, since)
        VALUES (target, pattern, timestamptz 'epoch' + since_us * interval '1 microsecond')
        ON CONFLICT DO NOTHING;
        CONTINUE WHEN NOT FOUND;
        RETURN NEXT;
        CONTINUE WHEN since_us IS NULL;
        INSERT INTO {{p}}outbox_backfill (destination_name)
        VALUES (target)
        ON CONFLICT (destination_name) DO UPDATE
        SET state = 'requested', requested_at = excluded.requested_at, after_aggregate = 0, after_sequence = 0,
            erased = 0, overtaken = 0, worker = NULL;
        PERFORM {{p}}outbox_backfill_hold(target);
    END LOOP;
END
$$;

-- outbox_backfill_request, which with p_adds_routes also adds the routes. It runs with the caller's privileges.
CREATE OR REPLACE FUNCTION {{p}}outbox_backfill_route(p_types jsonb, p_adds_routes boolean)
    RETURNS TABLE (target text, pattern text) LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF p_adds_routes THEN
        PERFORM {{p}}outbox_route_add(t.type, t.destination)
        FROM jsonb_to_recordset(p_types) t (destination text, type text);
    END IF;
    RETURN QUERY SELECT r.target, r.pattern FROM {{p}}outbox_backfill_request(p_types) r;
END
$$;

-- Takes the oldest running backfill one step on, unless another worker did a step within p_takeover_ms.
-- No row: none is running. Locks the backfill's row, and then as outbox_backfill_batch or outbox_backfill_hold does.
CREATE OR REPLACE FUNCTION {{p}}outbox_backfill_step(p_worker text, p_limit bigint, p_takeover_ms bigint)
    RETURNS TABLE (target text, advanced boolean, began boolean, ended boolean, is_others boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
    was {{p}}outbox_backfill;
    b {{p}}outbox_backfill;
BEGIN
    IF current_setting('transaction_isolation') <> 'read committed' THEN
        RAISE EXCEPTION 'outbox_backfill_step needs a READ COMMITTED transaction: a snapshot could hide a lane'
            USING ERRCODE = 'invalid_transaction_state';
    END IF;
    PERFORM {{p}}outbox_backfill_forget();
    SELECT r.destination_name
    INTO target
    FROM {{p}}outbox_backfill_running r
    ORDER BY r.requested_at, 1
    LIMIT 1;
    IF NOT FOUND THEN RETURN; END IF;
    SELECT o.*
    INTO was
    FROM {{p}}outbox_backfill o
    WHERE o.destination_name = target
        AND o.state <> 'ended'
        AND (o.worker IS NULL
            OR o.worker = p_worker
            OR o.stepped_at NOT BETWEEN clock_timestamp() - p_takeover_ms * interval '1 ms' AND clock_timestamp())
    FOR UPDATE SKIP LOCKED;
    -- A request may have added a type since the first query.
    IF NOT FOUND OR NOT EXISTS (SELECT FROM {{p}}outbox_backfill_running r WHERE r.destination_name = target) THEN
        RETURN QUERY SELECT target, false, false, false, true;
        RETURN;
    END IF;
    b := was;
    IF b.state = 'reading' THEN
        b := {{p}}outbox_backfill_batch(target, p_limit);
    ELSE
        b.awaited := {{p}}outbox_backfill_await(CASE WHEN b.state = 'waiting' THEN b.awaited END);
        b.state := CASE WHEN b.awaited = '{}' THEN 'reading' ELSE 'waiting' END;
        b.last_aggregate := (SELECT coalesce(max(m.aggregate_id), 0) FROM {{p}}outbox_message m);
        b.purged_before := {{p}}outbox_story_purged_before();
    END IF;
    UPDATE {{p}}outbox_backfill o
    SET state = b.state, awaited = b.awaited, after_aggregate = b.after_aggregate, after_sequence = b.after_sequence,
        last_aggregate = b.last_aggregate, added = b.added, erased = b.erased, overtaken = b.overtaken,
        purged_before = b.purged_before, worker = p_worker, stepped_at = clock_timestamp()
    WHERE o.destination_name = target;
    IF b.state = 'ended' THEN PERFORM {{p}}outbox_backfill_hold(target); END IF;
    RETURN QUERY
        SELECT target,
            (b.state, b.after_aggregate, b.after_sequence) <> (was.state, was.after_aggregate, was.after_sequence),
            was.state = 'requested', b.state = 'ended', false;
END
$$;

-- Every backfill. purged_before is set if a purge may have deleted messages that it asks for. No locks.
CREATE OR REPLACE FUNCTION {{p}}outbox_backfills()
    RETURNS TABLE (destination text, state text, percent bigint, added bigint, erased bigint, overtaken bigint,
        purged_before timestamptz, requested_at timestamptz)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT b.destination_name,
        CASE WHEN b.state = 'requested' AND r.destination_name IS NULL THEN 'unrouted' ELSE b.state END,
        CASE WHEN b.state = 'ended' THEN 100 ELSE 100 * b.after_aggregate / (coalesce(b.last_aggregate, 0) + 1) END,
        b.added, b.erased, b.overtaken,
        CASE WHEN b.purged_before > (
            SELECT min(t.since) FROM {{p}}outbox_backfill_type t WHERE t.destination_name = b.destination_name)
        THEN b.purged_before END,
        b.requested_at
    FROM {{p}}outbox_backfill b
    LEFT JOIN {{p}}outbox_backfill_running r ON r.destination_name = b.destination_name
$$;
