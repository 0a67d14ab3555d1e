-- Expired leases, crashes and their suspects.

-- Leases the lane that outbox_next_suspect has named, if that is still allowed. No other claim leases a lane with two
-- or more crashes: the worker first waits until its process runs nothing else, so that only this lane can be charged
-- for the next crash. The other parameters and the result are those of outbox_claim.
-- Locks: that lane, unless it is locked. Index: outbox_lane_crashed.
CREATE OR REPLACE FUNCTION {{p}}outbox_claim_suspect(p_destination smallint, p_owner text, p_quota bigint,
    p_lease_ms bigint, p_failed_before timestamptz, p_started timestamptz, p_max_in_flight bigint, p_aggregate bigint,
    p_limits jsonb)
    RETURNS TABLE (kind text, tenant_id text, aggregate_id bigint, aggregate_type text, aggregate_key text,
        head_sequence bigint, attempts bigint, lease_token bigint, lease_until timestamptz, place tid,
        failed_at timestamptz, failing_since timestamptz, expired_leases bigint, error_code text, has_breaker boolean,
        due_from timestamptz, leased_from timestamptz, taken bigint, more_due boolean, next_after text, gate text,
        destination_failing boolean, outage_since timestamptz, any_throttled boolean, server_started_at timestamptz)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_sort = off SET jit = off AS $$
#variable_conflict use_column
DECLARE
    allowed constant bigint := {{p}}outbox_claim_gate(p_destination, p_started);
    room bigint := allowed; -- NULL: no limit
    begun timestamptz;
    lease_end timestamptz;
    row_at tid;
    tenant text COLLATE "C";
    s record;
BEGIN
    IF p_limits IS NOT NULL THEN room := least(room, {{p}}outbox_limits_room(p_limits, false)); END IF;
    IF p_quota IS NOT NULL OR p_max_in_flight IS NOT NULL THEN
        room := least(room, {{p}}outbox_claim_room(p_destination, p_max_in_flight, false));
    END IF;
    begun := clock_timestamp();
    lease_end := begun + p_lease_ms * interval '1 ms';
    SELECT l.ctid, l.tenant_id
    INTO row_at, tenant
    FROM {{p}}outbox_lane l
    WHERE l.destination = p_destination
        AND l.expired_leases >= 2
        AND l.aggregate_id = p_aggregate
        AND l.attempts > 0
        AND l.state::text = 'R'
        AND l.due_at <= begun
        AND (l.failed_at >= p_failed_before) IS NOT TRUE
    ORDER BY l.expired_leases, l.due_at
    LIMIT 1
    FOR UPDATE SKIP LOCKED;
    SELECT * INTO s FROM {{p}}outbox_lease_state(p_destination, tenant, begun);
    room := least(room,
        p_quota
            - (
                SELECT count(*)
                FROM {{p}}outbox_lane l
                WHERE p_quota IS NOT NULL
                    AND l.destination = p_destination
                    AND l.tenant_id = tenant
                    AND l.state = 'L'
                    AND l.due_at > begun));
    IF p_limits -> 'per_tenant' = 'true' THEN
        room := least(room, {{p}}outbox_rate_room(p_limits, tenant, false, begun));
    END IF;
    IF row_at IS NOT NULL AND NOT s.tenant_paused AND (room > 0) IS NOT FALSE THEN
        RETURN QUERY
            UPDATE {{p}}outbox_lane l
            SET state = 'L', lease_owner = p_owner, lease_token = nextval('{{p}}outbox_lease_token'), due_at = lease_end
            WHERE l.ctid = row_at
            RETURNING 'lease'::text, l.tenant_id, l.aggregate_id, l.aggregate_type, l.aggregate_key, l.head_sequence,
                l.attempts::bigint, l.lease_token, l.due_at, l.ctid, l.failed_at, l.failing_since,
                l.expired_leases::bigint, l.error_code, s.has_breaker, NULL::timestamptz, NULL::timestamptz,
                NULL::bigint, NULL::boolean, NULL::text, NULL::text, NULL::boolean, NULL::timestamptz, NULL::boolean,
                NULL::timestamptz;
        IF allowed = 1 THEN PERFORM {{p}}outbox_claim_probed(p_destination, lease_end); END IF;
        IF p_limits ? 'rate' THEN PERFORM {{p}}outbox_rate_charge(p_destination, p_limits, tenant, false, 1); END IF;
        kind := 'tenant';
        tenant_id := tenant;
        taken := 1;
        more_due := true;
        RETURN NEXT;
    END IF;
    kind := 'summary';
    tenant_id := NULL;
    taken := NULL;
    more_due := NULL;
    next_after := '';
    gate := CASE allowed WHEN 0 THEN 'shut' WHEN 1 THEN 'probe' ELSE 'free' END;
    destination_failing := s.failing;
    outage_since := s.outage_since;
    any_throttled := EXISTS (
        SELECT FROM {{p}}outbox_tenant_breaker b
        WHERE b.destination = p_destination AND b.throttled_until > begun);
    server_started_at := pg_postmaster_start_time();
    RETURN NEXT;
END
$$;

-- replaced in: 0.9.0
CREATE OR REPLACE FUNCTION {{p}}outbox_claim_suspect(p_destination smallint, p_owner text, p_quota bigint,
    p_lease_ms bigint, p_failed_before timestamptz, p_started timestamptz, p_max_in_flight bigint, p_aggregate bigint)
    RETURNS TABLE (kind text, tenant_id text, aggregate_id bigint, aggregate_type text, aggregate_key text,
        head_sequence bigint, attempts bigint, lease_token bigint, lease_until timestamptz, place tid,
        failed_at timestamptz, failing_since timestamptz, expired_leases bigint, error_code text, has_breaker boolean,
        due_from timestamptz, leased_from timestamptz, taken bigint, more_due boolean, next_after text, gate text,
        destination_failing boolean, outage_since timestamptz, any_throttled boolean, server_started_at timestamptz)
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT *
    FROM {{p}}outbox_claim_suspect(p_destination, p_owner, p_quota, p_lease_ms, p_failed_before, p_started,
        p_max_in_flight, p_aggregate, NULL)
$$;

-- Counts a crash against each of these leased lanes, ends their leases, and returns the new addresses of their rows.
-- Every crash is counted here, whether a lease expired or its owner is known to be dead.
--
-- A lane is due at once after its first two crashes. From the third it rests for 15 minutes, or three maximum backoffs
-- if that is less, and at least until its lease ends. The rest must outlast a restart's delay, which reaches 5 minutes
-- in Kubernetes, and the 10 minutes after which that delay is forgotten. At p_crashes_max a lane is due at once again,
-- because the next claim only makes it a dead letter.
--
-- The caller has locked the lanes and set the search path. Further locks: as outbox_space_crashes.
CREATE OR REPLACE FUNCTION {{p}}outbox_count_crashes(p_rows tid[], p_backoff_ms bigint, p_backoff_max_ms bigint,
    p_crashes_max bigint) RETURNS tid[] LANGUAGE plpgsql AS $$
DECLARE
    begun constant timestamptz := clock_timestamp();
    rest constant interval := least(interval '15 min', 3 * p_backoff_max_ms * interval '1 ms');
    rows_at tid[];
    crashed_again smallint[];
BEGIN
    WITH counted AS (
        UPDATE {{p}}outbox_lane l SET
            state = 'R',
            lease_owner = NULL,
            spared = NULL,
            expired_leases = coalesce(l.expired_leases, 0) + 1,
            attempts = {{p}}outbox_lease_expired(l.destination, l.aggregate_id, l.head_sequence, least(l.due_at, begun),
                l.lease_owner, l.attempts),
            due_at = CASE WHEN l.expired_leases + 1 BETWEEN 3 AND p_crashes_max - 1
                THEN greatest(l.due_at, begun + rest)
                ELSE least(l.due_at, begun) END
        WHERE l.ctid = ANY (p_rows)
        RETURNING l.ctid AS row_at, l.destination, l.expired_leases)
    SELECT array_agg(c.row_at), array_agg(DISTINCT c.destination) FILTER (WHERE c.expired_leases > 1)
    INTO rows_at, crashed_again
    FROM counted c;
    PERFORM {{p}}outbox_space_crashes(d, p_backoff_ms, p_backoff_max_ms)
    FROM unnest(crashed_again) d;
    RETURN coalesce(rows_at, '{}');
END
$$;

-- Ends a destination's expired leases, and returns how many they were. Their owners may be alive, so those keep their
-- other leases and their heartbeats.
-- Locks: the breaker's row, then lanes, skipping locked ones. A late owner that settles locks in the same order.
-- Index: outbox_lane_leased.
CREATE OR REPLACE FUNCTION {{p}}outbox_end_expired_leases(p_destination text, p_backoff_ms bigint,
    p_backoff_max_ms bigint, p_crashes_max bigint) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    d constant smallint := {{p}}outbox_destination_number(p_destination);
    begun constant timestamptz := clock_timestamp();
    rows_at tid[];
BEGIN
    INSERT INTO {{p}}outbox_breaker (destination, version)
    VALUES (d, 0)
    ON CONFLICT DO NOTHING;
    PERFORM FROM {{p}}outbox_breaker b WHERE b.destination = d FOR UPDATE;
    rows_at := ARRAY(
        SELECT l.ctid
        FROM {{p}}outbox_lane l
        WHERE l.destination = d AND l.state = 'L' AND l.due_at <= begun
        FOR UPDATE SKIP LOCKED);
    RETURN cardinality({{p}}outbox_count_crashes(rows_at, p_backoff_ms, p_backoff_max_ms, p_crashes_max));
END
$$;

-- The live workers that have hung calls at a destination, or whose process starts no handlers. No locks. Reads the
-- workers.
CREATE OR REPLACE FUNCTION {{p}}outbox_hung_workers()
    RETURNS TABLE (worker text, destination text, blocked boolean, calls bigint, seconds bigint, message_id text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on
    SET jit = off AS $$
    SELECT w.worker, h.key, h.value = 'PROCESS_BLOCKED', c.calls, c.seconds, c.message_id
    FROM {{p}}outbox_worker w, jsonb_each_text(w.holds) h,
        jsonb_to_record(coalesce(w.hung_calls -> h.key, '{}')) c (calls bigint, seconds bigint, message_id text)
    WHERE w.expected_by >= statement_timestamp() AND (h.value = 'PROCESS_BLOCKED' OR c.calls > 0)
    ORDER BY w.worker, h.key
$$;

-- Records an expired lease as a failed attempt, and returns the lane's new count.
CREATE OR REPLACE FUNCTION {{p}}outbox_lease_expired(p_destination smallint, p_aggregate bigint, p_head bigint,
    p_at timestamptz, p_worker text, p_attempts integer) RETURNS integer
    LANGUAGE plpgsql AS $$
BEGIN
    PERFORM {{p}}outbox_attempt_add(p_destination, p_aggregate, p_head, p_at, p_worker, 'LEASE_EXPIRED', NULL);
    RETURN p_attempts + 1;
END
$$;

-- Of a destination's lanes that have crashed twice or more, the one that outbox_claim_suspect should lease next: the
-- fewest crashes, then the longest wait. Always one row. The lane's columns are NULL if none may be leased now.
-- any_blamed: a waiting head of the destination has crashed three times.
-- any_expired: outbox_end_expired_leases may yield a lane.
-- A tenant's throttle does not apply, because one result ends a suspicion. A wait that its receiver asked for does.
-- So does p_quota, if other workers have used it up. The leases of p_owner end before the suspect's turn.
-- So does the rate of p_limits, which is that of outbox_claim.
-- No locks.
-- Indexes: outbox_lane_crashed, outbox_lane_leased. The cast of the state rules out outbox_lane_due, which holds the
-- whole backlog.
CREATE OR REPLACE FUNCTION {{p}}outbox_next_suspect(p_destination text, p_failed_before_us bigint, p_owner text,
    p_quota bigint, p_limits jsonb)
    RETURNS TABLE (aggregate_id bigint, crashes bigint, due_us bigint, was_accompanied boolean, any_blamed boolean,
        any_expired boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_sort = off SET jit = off AS $$
DECLARE
    begun constant timestamptz := clock_timestamp();
    d constant smallint := (SELECT o.destination FROM {{p}}outbox_destination o WHERE o.name = p_destination);
BEGIN
    any_expired := EXISTS (
        SELECT FROM {{p}}outbox_lane l
        WHERE l.destination = d AND l.state = 'L' AND l.due_at <= begun);
    IF NOT EXISTS (SELECT FROM {{p}}outbox_lease_state(d, '', begun) s WHERE s.paused OR s.probe_at > begun AND EXISTS (
            SELECT FROM {{p}}outbox_breaker_hold h WHERE h.destination = d AND h.failing_since = s.outage_since)) THEN
        SELECT l.aggregate_id, l.expired_leases, {{p}}outbox_to_us(greatest(l.due_at, 'epoch')),
            l.accompanied_sequence IS NOT DISTINCT FROM l.head_sequence
        INTO aggregate_id, crashes, due_us, was_accompanied
        FROM {{p}}outbox_lane l
        WHERE l.destination = d
            AND l.expired_leases >= 2
            AND l.attempts > 0
            AND l.state::text = 'R'
            AND l.due_at <= begun
            AND ({{p}}outbox_to_us(l.failed_at) >= nullif(p_failed_before_us, 0)) IS NOT TRUE
            AND NOT EXISTS (
                SELECT FROM {{p}}outbox_tenant_pause p
                WHERE p.destination = d AND p.tenant_id = l.tenant_id)
            AND NOT EXISTS (
                SELECT FROM {{p}}outbox_tenant_breaker b
                WHERE b.destination = d AND b.tenant_id = l.tenant_id AND b.retry_at > begun)
            AND (p_quota IS NULL
                OR p_quota > (
                    SELECT count(*)
                    FROM {{p}}outbox_lane q
                    WHERE q.destination = d
                        AND q.tenant_id = l.tenant_id
                        AND q.state = 'L'
                        AND q.due_at > begun
                        AND q.lease_owner <> p_owner))
            AND (p_limits -> 'rate' IS NULL
                OR {{p}}outbox_rate_room(p_limits,
                    CASE WHEN p_limits -> 'per_tenant' = 'true' THEN l.tenant_id ELSE '' END, false, begun) > 0)
        ORDER BY l.expired_leases, l.due_at
        LIMIT 1;
    END IF;
    any_blamed := aggregate_id IS NOT NULL AND EXISTS (SELECT FROM {{p}}outbox_lane l
        WHERE l.destination = d AND l.expired_leases >= 3 AND l.attempts > 0 AND l.state::text = 'R');
    RETURN NEXT;
END
$$;

-- replaced in: 0.9.0
CREATE OR REPLACE FUNCTION {{p}}outbox_next_suspect(p_destination text, p_failed_before_us bigint, p_owner text,
    p_quota bigint)
    RETURNS TABLE (aggregate_id bigint, crashes bigint, due_us bigint, was_accompanied boolean, any_blamed boolean,
        any_expired boolean)
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT * FROM {{p}}outbox_next_suspect(p_destination, p_failed_before_us, p_owner, p_quota, NULL)
$$;

-- Follows a repeated crash at a destination. A head is blamed from its third crash on, and until it has been a dead
-- letter for an hour. Due suspects of a blamed type go behind the others, which are more likely to be innocent, in the
-- order of their crashes. Two blamed heads pause the destination for five backoffs, and each further one doubles that.
-- The caller has set the search path.
-- Locks: lanes, skipping locked ones, then the breaker's row. Reads the destination's lanes by outbox_lane_due and
-- outbox_lane_dead.
CREATE OR REPLACE FUNCTION {{p}}outbox_space_crashes(p_destination smallint, p_backoff_ms bigint,
    p_backoff_max_ms bigint) RETURNS void
    LANGUAGE plpgsql AS $$
DECLARE
    begun constant timestamptz := clock_timestamp();
    blamed bigint;
    similar_rows tid[];
BEGIN
    WITH suspect AS (
        SELECT l.ctid AS row_at, l.expired_leases >= 3 AS is_blamed, (
            SELECT m.message_type
            FROM {{p}}outbox_message m
            WHERE m.aggregate_id = l.aggregate_id
                AND m.aggregate_sequence >= l.head_sequence
                AND (m.destinations >> l.destination) & 1 = 1
            ORDER BY m.aggregate_sequence
            LIMIT 1) AS message_type
        FROM {{p}}outbox_lane l
        WHERE l.destination = p_destination
            AND l.expired_leases > 0
            AND l.attempts > 0
            AND (l.state <> 'X' OR l.state = 'X' AND l.failed_at > begun - interval '1 hour')
    )
    SELECT count(*) FILTER (WHERE s.is_blamed), array_agg(s.row_at)
    INTO blamed, similar_rows
    FROM suspect s
    WHERE s.message_type IN (SELECT b.message_type FROM suspect b WHERE b.is_blamed);
    UPDATE {{p}}outbox_lane o
    SET due_at = begun + o.expired_leases * interval '1 us'
    WHERE o.ctid = ANY (ARRAY(
        SELECT l.ctid
        FROM {{p}}outbox_lane l
        WHERE l.ctid = ANY (similar_rows) AND l.state = 'R' AND l.due_at < begun
        FOR UPDATE SKIP LOCKED));
    IF blamed < 2 THEN RETURN; END IF;
    INSERT INTO {{p}}outbox_breaker (destination, version, crash_pause_until)
    VALUES (p_destination, 0,
        begun + least(5 * p_backoff_ms * 2 ^ least(blamed - 2, 20), p_backoff_max_ms) * interval '1 ms')
    ON CONFLICT (destination) DO UPDATE
    SET crash_pause_until = EXCLUDED.crash_pause_until;
END
$$;

-- Records that other calls are about to run beside a leased head with two crashes, because they or it took too long. A
-- crash would then prove nothing, so the head is again one crash short of isolation. The worker does this once for a
-- head, and waits longer at its next turn.
-- Locks the lane. Index: outbox_lane_crashed.
CREATE OR REPLACE FUNCTION {{p}}outbox_suspect_accompanied(p_destination text, p_aggregate bigint, p_token bigint)
    RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
    UPDATE {{p}}outbox_lane l
    SET expired_leases = 1, accompanied_sequence = l.head_sequence
    WHERE l.destination = (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = p_destination)
        AND l.expired_leases = 2
        AND l.aggregate_id = p_aggregate
        AND l.lease_token = p_token
        AND l.lease_owner IS NOT NULL
$$;

-- The ten heads with the most expired leases since their last result. next_at is NULL for one that is leased or dead.
-- No locks. Reads every lane. A destination's first row has paused_until, while crashes pause it.
CREATE OR REPLACE FUNCTION {{p}}outbox_suspects()
    RETURNS TABLE (destination text, message_id uuid, message_type text, crashes bigint, dead boolean,
        next_at timestamptz, paused_until timestamptz)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on
    SET jit = off AS $$
    SELECT d.name, m.message_id, m.message_type, l.expired_leases::bigint, l.state = 'X',
        CASE WHEN l.state = 'R' THEN greatest(l.due_at, b.crash_pause_until) END,
        CASE
            WHEN row_number() OVER (PARTITION BY l.destination ORDER BY l.expired_leases DESC, l.aggregate_id) = 1
                THEN b.crash_pause_until
        END
    FROM (
        SELECT o.destination, o.aggregate_id, o.head_sequence, o.expired_leases, o.state, o.due_at
        FROM {{p}}outbox_lane o
        WHERE o.expired_leases > 0 AND o.attempts > 0
        ORDER BY o.state = 'X', o.expired_leases DESC, o.aggregate_id
        LIMIT 10) l
    JOIN {{p}}outbox_destination d ON d.destination = l.destination
    LEFT JOIN {{p}}outbox_breaker b ON b.destination = l.destination AND b.crash_pause_until > statement_timestamp()
    CROSS JOIN LATERAL (
        SELECT h.message_id, h.message_type
        FROM {{p}}outbox_message h
        WHERE h.aggregate_id = l.aggregate_id
            AND h.aggregate_sequence >= l.head_sequence
            AND (h.destinations >> l.destination) & 1 = 1
        ORDER BY h.aggregate_sequence
        LIMIT 1) m
    ORDER BY l.expired_leases DESC, l.aggregate_id
$$;
