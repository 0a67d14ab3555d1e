-- Circuit breakers, and throttled tenants.

-- A head that an operator retried, corrected or discarded no longer counts towards opening a breaker; else retrying
-- three refused messages would count as six lanes. Skips a locked breaker: its holder may be waiting for the operator's
-- lane.
CREATE OR REPLACE FUNCTION {{p}}outbox_breaker_forget_lane() RETURNS trigger
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE {{p}}outbox_breaker b
    SET lanes = b.lanes - 1, failures = b.failures - 1, version = b.version + 1
    WHERE b.destination IN (
        SELECT o.destination
        FROM {{p}}outbox_breaker o
        WHERE o.destination = coalesce(NEW.destination, o.destination) AND o.opened_at IS NULL AND o.lanes > 0
        FOR UPDATE SKIP LOCKED);
    UPDATE {{p}}outbox_tenant_breaker b
    SET lanes = b.lanes - 1, failures = b.failures - 1, changed_at = b.changed_at + interval '1 us'
    WHERE (b.destination, b.tenant_id) IN (
        SELECT o.destination, o.tenant_id
        FROM {{p}}outbox_tenant_breaker o
        WHERE o.destination = ANY
                (ARRAY(SELECT coalesce(NEW.destination, d.destination) FROM {{p}}outbox_destination d))
            AND o.state = 'failing'
            AND o.lanes > 0
            AND o.tenant_id = (SELECT a.tenant_id FROM {{p}}outbox_aggregate a WHERE a.aggregate_id = NEW.aggregate_id)
        FOR UPDATE SKIP LOCKED);
    RETURN NULL;
END
$$;

-- Lists the circuit breakers.
-- A row for every destination, with the database's clock.
CREATE OR REPLACE FUNCTION {{p}}outbox_breakers()
    RETURNS TABLE (destination text, version bigint, failing_since timestamptz, failures bigint, lanes bigint,
        opened_at timestamptz, probes bigint, probe_at timestamptz, retry_at timestamptz, requested boolean,
        error_code text, error_text text, read_at timestamptz)
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on
    SET enable_sort = on AS $$
    SELECT d.name, coalesce(b.version, 0), b.failing_since, coalesce(b.failures, 0), coalesce(b.lanes, 0), b.opened_at,
        coalesce(b.probes, 0), b.probe_at, b.retry_at, coalesce(b.requested, false), b.error_code, b.error_text,
        clock_timestamp()
    FROM {{p}}outbox_destination d
    LEFT JOIN {{p}}outbox_breaker b ON b.destination = d.destination
    ORDER BY d.name
$$;

-- The breaker of a destination (item 0), and those of the given tenants that have one (items from 1), with the
-- database's clock. No locks.
-- Index: the primary keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_breakers_read(p_destination smallint, p_tenants text[])
    RETURNS TABLE (item bigint, version bigint, state text, failing_since timestamptz, failures bigint, lanes bigint,
        opened_at timestamptz, probes bigint, probe_at timestamptz, retry_at timestamptz, throttled_until timestamptz,
        slow_until timestamptz, read_at timestamptz)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET plan_cache_mode = force_generic_plan SET jit = off AS $$
#variable_conflict use_column
BEGIN
    RETURN QUERY
        SELECT 0::bigint, coalesce(b.version, 0),
            CASE
                WHEN b.failing_since IS NULL THEN 'passing'
                WHEN b.opened_at IS NULL THEN 'failing'
                WHEN b.probe_at IS NULL OR h.destination IS NULL THEN 'open'
                ELSE 'held'
            END,
            b.failing_since, coalesce(b.failures, 0), coalesce(b.lanes, 0), b.opened_at, coalesce(b.probes, 0),
            b.probe_at, b.retry_at, NULL::timestamptz, NULL::timestamptz, clock_timestamp()
        FROM (SELECT) one
        LEFT JOIN {{p}}outbox_breaker b ON b.destination = p_destination
        LEFT JOIN {{p}}outbox_breaker_hold h ON h.destination = p_destination AND h.failing_since = b.failing_since
        UNION ALL
        SELECT u.item, {{p}}outbox_to_us(t.changed_at), t.state, t.failing_since, t.failures, t.lanes, t.opened_at, 0,
            t.probe_at, t.retry_at, t.throttled_until, t.slow_until, clock_timestamp()
        FROM unnest(p_tenants) WITH ORDINALITY u (tenant, item)
        CROSS JOIN LATERAL (
            SELECT o.*
            FROM {{p}}outbox_tenant_breaker o
            WHERE o.destination = p_destination AND o.tenant_id = u.tenant OFFSET 0) t;
END
$$;

-- Stores changed breakers, in the transaction that settles the lanes which changed them. p_rows is an array of objects
-- with the members read below; the one without a tenant is the destination's. If any stored breaker has another
-- version, it changes nothing and returns NULL. Otherwise it returns how many dead letters it revived.
-- `revive_since` gives the heads that died of `code` since then that attempt back. Concurrent answers arrive out of
-- order, so it includes the first attempts of the second before. `wake` ends the backoff of spared lanes.
-- Locks: the destination's breaker, the tenants' breakers in order, then lanes, skipping locked ones.
-- Indexes: outbox_lane_dead, outbox_lane_due.
CREATE OR REPLACE FUNCTION {{p}}outbox_breakers_write(p_destination smallint, p_rows jsonb) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_bitmapscan = off SET jit = off AS $$
DECLARE
    r record;
    current_version bigint;
    stored_version bigint;
    row_at tid;
    tenants text[] := '{}';
    rows_at tid[] := '{}'; -- of their locked breakers; NULL: it has none, and only the destination's lock can add one
    lanes_changed bigint;
    revived bigint := 0;
BEGIN
    INSERT INTO {{p}}outbox_breaker (destination, version)
    VALUES (p_destination, 0)
    ON CONFLICT DO NOTHING;
    SELECT b.version
    INTO current_version
    FROM {{p}}outbox_breaker b
    WHERE b.destination = p_destination
    FOR UPDATE;
    FOR r IN
        SELECT *
        FROM jsonb_to_recordset(p_rows) x (tenant text, version bigint)
        ORDER BY x.tenant COLLATE "C"
    LOOP
        SELECT {{p}}outbox_to_us(b.changed_at), b.ctid
        INTO stored_version, row_at
        FROM {{p}}outbox_tenant_breaker b
        WHERE b.destination = p_destination AND b.tenant_id = r.tenant
        FOR UPDATE;
        tenants := tenants || r.tenant;
        rows_at := rows_at || row_at;
        IF r.version <> (CASE WHEN r.tenant IS NULL THEN current_version ELSE coalesce(stored_version, 0) END) THEN
            RETURN NULL;
        END IF;
    END LOOP;
    FOR r IN
        SELECT *
        FROM jsonb_to_recordset(p_rows) x (tenant text, state text, failing_since timestamptz, failures bigint,
            lanes bigint, opened_at timestamptz, probes bigint, probe_at timestamptz, retry_at timestamptz,
            throttled_until timestamptz, slow_until timestamptz, code text, cause text, revive_since timestamptz,
            wake boolean)
    LOOP
        row_at := rows_at[array_position(tenants, r.tenant)];
        IF r.tenant IS NULL THEN
            UPDATE {{p}}outbox_breaker b
            SET version = b.version + 1, failing_since = r.failing_since, failures = r.failures, lanes = r.lanes,
                opened_at = r.opened_at, probes = r.probes, probe_at = r.probe_at, retry_at = r.retry_at,
                requested = false, error_code = CASE WHEN r.state <> 'passing' THEN coalesce(r.code, b.error_code) END,
                error_text = CASE WHEN r.state <> 'passing' THEN coalesce(r.cause, b.error_text) END
            WHERE b.destination = p_destination;
            DELETE FROM {{p}}outbox_breaker_hold h WHERE h.destination = p_destination;
            IF r.state = 'held' THEN
                INSERT INTO {{p}}outbox_breaker_hold (destination, failing_since)
                VALUES (p_destination, r.failing_since);
            END IF;
        ELSIF r.state = 'passing' AND r.throttled_until IS NULL THEN
            DELETE FROM {{p}}outbox_tenant_breaker b
            WHERE b.destination = p_destination AND b.tenant_id = r.tenant;
        ELSIF row_at IS NULL THEN
            INSERT INTO {{p}}outbox_tenant_breaker (destination, tenant_id, changed_at, state, failing_since, failures,
                lanes, opened_at, probe_at, retry_at, throttled_until, slow_until, error_code)
            VALUES (p_destination, r.tenant, clock_timestamp(), r.state, r.failing_since, r.failures, r.lanes,
                r.opened_at, r.probe_at, r.retry_at, r.throttled_until, r.slow_until, r.code);
        ELSE
            UPDATE {{p}}outbox_tenant_breaker b
            SET changed_at = greatest(clock_timestamp(), b.changed_at + interval '1 us'), state = r.state,
                failing_since = r.failing_since, failures = r.failures, lanes = r.lanes, opened_at = r.opened_at,
                probe_at = r.probe_at, retry_at = r.retry_at, throttled_until = r.throttled_until,
                slow_until = r.slow_until, error_code = coalesce(r.code, b.error_code)
            WHERE b.ctid = row_at;
        END IF;
        -- Both are planned for their values, so that one tenant's change reads only that tenant's lanes.
        IF r.revive_since IS NOT NULL THEN
            EXECUTE $q$
                UPDATE {{p}}outbox_lane l
                SET state = 'R', attempts = greatest(l.attempts - 1, 0), due_at = clock_timestamp(),
                    failed_at = greatest(l.failed_at, $4)
                WHERE l.ctid = ANY (ARRAY(
                    SELECT o.ctid
                    FROM {{p}}outbox_lane o
                    WHERE o.destination = $1 AND ($2 IS NULL OR o.tenant_id = $2)
                        AND o.state = 'X' AND o.error_code = $3 AND o.failed_at >= $4 - interval '1 s'
                        AND (o.failed_at >= $4 OR (
                            SELECT count(*)
                            FROM {{p}}outbox_attempt a
                            WHERE a.aggregate_id = o.aggregate_id AND a.aggregate_sequence = o.head_sequence
                                AND a.destination = $1) = 1)
                    FOR UPDATE SKIP LOCKED))$q$ USING p_destination, r.tenant, r.code, r.revive_since;
            GET DIAGNOSTICS lanes_changed = ROW_COUNT;
            revived := revived + lanes_changed;
        END IF;
        IF r.wake THEN
            EXECUTE $q$
                UPDATE {{p}}outbox_lane l
                SET due_at = least(l.failed_at, $3)
                WHERE l.ctid = ANY (ARRAY(
                    SELECT o.ctid
                    FROM {{p}}outbox_lane o
                    WHERE o.destination = $1 AND ($2 IS NULL OR o.tenant_id = $2)
                        AND o.state = 'R' AND o.due_at > $3 AND o.due_at < '9999-12-31 00:00:00+00'
                        AND o.failed_at IS NOT NULL AND (o.spared OR o.attempts = 0)
                    FOR UPDATE SKIP LOCKED))$q$ USING p_destination, r.tenant, clock_timestamp();
        END IF;
    END LOOP;
    RETURN revived;
END
$$;

-- The breakers of the tenants that are failing and still have a lane to send.
-- Index: outbox_lane_due, one entry for each. The caller has set the search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_failing_tenants() RETURNS SETOF {{p}}outbox_tenant_breaker
    LANGUAGE sql STABLE AS $$
    SELECT t.*
    FROM {{p}}outbox_tenant_breaker t
    WHERE t.state <> 'passing'
        AND (
            SELECT l.due_at
            FROM {{p}}outbox_lane l
            WHERE l.destination = t.destination AND l.tenant_id = t.tenant_id AND l.state <> 'X'
            ORDER BY l.due_at
            LIMIT 1) IS NOT NULL
$$;

-- Whether a lane's head cannot have had an effect: each of its p_attempts is recorded and was a refusal, and its
-- aggregate was never resent. NULL: it has none.
-- No locks. The caller has set the search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_head_was_refused(p_destination smallint, p_aggregate bigint, p_head bigint,
    p_attempts bigint) RETURNS boolean
    LANGUAGE sql STABLE AS $$
    SELECT (
            SELECT bool_and(coalesce(a.error_code IN ('WEBHOOK_REFUSED', 'WEBHOOK_CREDENTIALS', 'WEBHOOK_FORBIDDEN',
                    'WEBHOOK_GONE', 'WEBHOOK_NOT_FOUND', 'WEBHOOK_ADDRESS', 'COMMAND_REFUSED',
                    'KAFKA_MESSAGE_TOO_LARGE', 'KAFKA_RECORD_REFUSED', 'PAYLOAD_INVALID', 'PAYLOAD_NOT_OBJECT',
                    'PAYLOAD_TOO_LARGE', 'EVENT_TYPE_NOT_FOUND', 'EVENT_TYPE_DEPRECATED', 'EVENT_TYPE_WITHOUT_SCHEMA',
                    'SERVICE_FORBIDDEN', 'SERVICE_UNPROVEN', 'MAPPING_INVALID', 'MESSAGE_MALFORMED')
                OR (a.error_code = 'WEBHOOK_STATUS' AND a.error_text LIKE 'the receiver answered 4%'),
                    false))
                AND count(*) = max(a.attempt)
                AND count(*) >= p_attempts
            FROM {{p}}outbox_attempt a
            WHERE (a.aggregate_id, a.aggregate_sequence, a.destination) = (p_aggregate, p_head, p_destination))
        AND NOT EXISTS (
            SELECT 1
            FROM {{p}}outbox_operation o
            WHERE o.aggregate_id = p_aggregate AND o.action = 'trilha.outbox-message.resent' OFFSET 0)
$$;

-- For each open circuit breaker, the message with the newest answer that has the breaker's error code. No locks. Reads
-- the answers once for each.
CREATE OR REPLACE FUNCTION {{p}}outbox_last_answered() RETURNS TABLE (destination text, message_id uuid)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT d.name, m.message_id
    FROM {{p}}outbox_breaker b
    JOIN {{p}}outbox_destination d ON d.destination = b.destination
    CROSS JOIN LATERAL (
        SELECT w.aggregate_id, w.aggregate_sequence
        FROM {{p}}outbox_answer w
        WHERE w.destination = b.destination AND w.error_code = b.error_code
        ORDER BY w.at DESC
        LIMIT 1) x
    JOIN {{p}}outbox_message m ON (m.aggregate_id, m.aggregate_sequence) = (x.aggregate_id, x.aggregate_sequence)
    WHERE b.opened_at IS NOT NULL
    ORDER BY d.name COLLATE "C"
$$;

-- Those of these dead letters that cannot have had an effect. No locks.
-- It looks up each message, and its lane in outbox_lane_dead.
CREATE OR REPLACE FUNCTION {{p}}outbox_only_refused(p_destination text, p_messages jsonb) RETURNS SETOF uuid
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET jit = off AS $$
    SELECT m.message_id
    FROM {{p}}outbox_destination_number(p_destination) d (destination)
    CROSS JOIN jsonb_array_elements_text(p_messages) j (id)
    CROSS JOIN LATERAL (
        SELECT o.message_id, o.tenant_id, o.aggregate_id, o.aggregate_sequence
        FROM {{p}}outbox_message o
        WHERE o.message_id = j.id::uuid
        LIMIT 1) m
    CROSS JOIN LATERAL (
        SELECT o.destination, o.head_sequence, o.attempts
        FROM {{p}}outbox_lane o
        WHERE o.destination = d.destination
            AND o.tenant_id = m.tenant_id
            AND o.aggregate_id = m.aggregate_id
            AND o.state = 'X'
        LIMIT 1) l
    WHERE m.aggregate_sequence = l.head_sequence
        AND {{p}}outbox_head_was_refused(l.destination, m.aggregate_id, m.aggregate_sequence, l.attempts)
$$;

-- Whom each destination's open breaker concerns. No locks.
-- holds_all: every lane waits, because the destination is held, or because a worker of 0.3.0 opened the breaker.
-- only_tenant: one of several tenants fails, and the breaker is open only because the others have sent nothing since.
-- The times are the earliest of its failing tenants.
CREATE OR REPLACE FUNCTION {{p}}outbox_outages()
    RETURNS TABLE (destination text, holds_all boolean, only_tenant text, probe_at timestamptz, retry_at timestamptz)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT d.name,
        b.probe_at IS NOT NULL
            OR NOT EXISTS (
                SELECT FROM {{p}}outbox_tenant_breaker o
                WHERE o.destination = b.destination AND o.state <> 'passing'),
        CASE
            WHEN b.probe_at IS NULL
                AND t.tenants = 1
                AND (SELECT min(a.tenant_id) <> max(a.tenant_id) FROM {{p}}outbox_aggregate a)
                THEN t.tenant
        END,
        t.probe_at, t.retry_at
    FROM {{p}}outbox_breaker b
    JOIN {{p}}outbox_destination d ON d.destination = b.destination
    CROSS JOIN LATERAL (
        SELECT count(*) AS tenants, min(f.tenant_id) AS tenant, min(f.probe_at) AS probe_at,
            CASE WHEN bool_and((f.retry_at > statement_timestamp()) IS TRUE) THEN min(f.retry_at) END AS retry_at
        FROM {{p}}outbox_failing_tenants() f
        WHERE f.destination = b.destination) t
    WHERE b.opened_at IS NOT NULL
$$;

-- Asks for a probe now, also before a time that the destination named, and ends a pause after crashes. False: nothing
-- is failing or in backoff, and nothing was written. Locks the breaker's row, the tenants' breakers in order, then the
-- lanes in backoff.
CREATE OR REPLACE FUNCTION {{p}}outbox_probe(p_destination text, p_user text, p_reason text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
    failing boolean;
BEGIN
    UPDATE {{p}}outbox_breaker b
    SET probe_at = CASE WHEN b.probe_at IS NOT NULL THEN clock_timestamp() END, retry_at = NULL, requested = true,
        version = b.version + 1
    WHERE b.destination = d AND b.failing_since IS NOT NULL;
    failing := FOUND;
    UPDATE {{p}}outbox_breaker b
    SET crash_pause_until = NULL
    WHERE b.destination = d AND b.crash_pause_until > clock_timestamp();
    failing := failing OR FOUND;
    UPDATE {{p}}outbox_tenant_breaker b
    SET probe_at = clock_timestamp(), retry_at = NULL, changed_at = b.changed_at + interval '1 us'
    WHERE b.destination = d
        AND b.tenant_id = ANY (ARRAY(
            SELECT o.tenant_id
            FROM {{p}}outbox_tenant_breaker o
            WHERE o.destination = d AND o.state <> 'passing'
            ORDER BY o.tenant_id
            FOR UPDATE));
    IF NOT (failing OR FOUND)
        AND NOT EXISTS (
            SELECT FROM {{p}}outbox_lane l
            WHERE l.destination = d
                AND l.state = 'R'
                AND l.due_at > statement_timestamp()
                AND l.due_at < '9999-12-31 00:00:00+00') THEN
        RETURN false;
    END IF;
    INSERT INTO {{p}}outbox_upkeep (action, subject, user_name, reason)
    VALUES ('trilha.outbox-destination.probed', p_destination, p_user, p_reason);
    PERFORM {{p}}outbox_lanes_wake(d);
    RETURN true;
END
$$;

-- The throttled tenants that have a lane to send. It returns up to p_limit that are recovering and as many that are
-- failing, so that neither kind hides the other. Each kind is in the order of its last turns, from p_recovering_from or
-- p_failing_from on; NULL begins at the one that has waited longest. The last row has no tenant: `skipped` counts those
-- that it read in vain, and served_at is the time of the call.
-- p_started: see outbox_claim_gate. p_failed_before: see outbox_claim.
-- No locks. Indexes: outbox_tenant_breaker_turn, and a tenant's first entry in outbox_lane_due.
CREATE OR REPLACE FUNCTION {{p}}outbox_throttled_tenants(p_destination smallint, p_limit bigint, p_with_slow boolean,
    p_started timestamptz, p_failed_before timestamptz, p_recovering_from timestamptz, p_failing_from timestamptz)
    RETURNS TABLE (tenant_id text, version bigint, state text, failing_since timestamptz, slow boolean,
        probe_due boolean, served_at timestamptz, skipped bigint)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_bitmapscan = off SET enable_sort = off SET plan_cache_mode = force_generic_plan SET jit = off AS $$
#variable_conflict use_column
DECLARE
    begun constant timestamptz := clock_timestamp();
    any_paused constant boolean := EXISTS (SELECT FROM {{p}}outbox_tenant_pause p WHERE p.destination = p_destination);
    turns NO SCROLL CURSOR (recovering boolean, since timestamptz) FOR
    SELECT t.tenant_id, {{p}}outbox_to_us(t.changed_at), t.state, t.failing_since, t.slow_until IS NOT NULL,
        t.probe_due, t.served_at,
        t.throttled_until > begun
            AND (t.retry_at > begun) IS NOT TRUE
            AND (p_with_slow OR t.slow_until IS NULL)
            AND (t.state <> 'held' OR t.probe_due)
            AND NOT (any_paused
                AND EXISTS (
                    SELECT FROM {{p}}outbox_tenant_pause p
                    WHERE p.destination = p_destination AND p.tenant_id = t.tenant_id OFFSET 0))
            AND EXISTS (
                SELECT FROM {{p}}outbox_lane l
                WHERE l.destination = p_destination
                    AND l.tenant_id = t.tenant_id
                    AND l.state <> 'X'
                    AND l.due_at <= CASE
                        WHEN t.probe_due AND t.state IN ('open', 'held') THEN '9999-12-30 00:00:00+00'
                        ELSE begun
                    END
                    AND (l.due_at <= begun OR (l.state = 'R' AND l.failed_at IS NOT NULL))
                    AND (l.failed_at >= p_failed_before) IS NOT TRUE OFFSET 0)
    FROM (
        SELECT b.*, (b.probe_at > begun) IS NOT TRUE OR b.changed_at < p_started AS probe_due
        FROM {{p}}outbox_tenant_breaker b
        WHERE b.destination = p_destination
            AND b.throttled_until IS NOT NULL
            AND (b.state = 'passing') = recovering
            AND b.served_at >= since) t
    ORDER BY t.served_at;
    is_recovering boolean;
    can_send boolean;
    listed bigint;
    in_vain bigint := 0;
BEGIN
    FOREACH is_recovering IN ARRAY ARRAY[true, false] LOOP
        listed := 0;
        OPEN turns (is_recovering,
            coalesce(CASE WHEN is_recovering THEN p_recovering_from ELSE p_failing_from END, '-infinity'));
        WHILE listed < p_limit LOOP -- a FOR loop would read 50 rows ahead
            FETCH turns INTO tenant_id, version, state, failing_since, slow, probe_due, served_at, can_send;
            EXIT WHEN NOT FOUND;
            IF can_send THEN
                listed := listed + 1;
                RETURN NEXT;
            ELSE
                in_vain := in_vain + 1;
            END IF;
        END LOOP;
        CLOSE turns;
    END LOOP;
    RETURN QUERY
        SELECT NULL::text, NULL::bigint, NULL::text, NULL::timestamptz, NULL::boolean, NULL::boolean, begun, in_vain;
END
$$;
