-- Leasing lanes to a worker.

-- Leases a destination's due lanes to a worker, in a short transaction of its own. Tenants take turns, beginning after
-- p_after: each gives up to its share, until there are p_limit. The claim obeys dispatch_held and the breaker.
-- It stops at an expired lease, which the worker must end with outbox_end_expired_leases. That may pause the
-- destination, and needs locks that a claim cannot wait for.
-- Locks: lanes, skipping locked ones. Indexes: outbox_lane_due (about 4 pages a tenant), outbox_lane_leased.
--
-- `kind` says which columns a row has. The others are NULL.
--   lease    One for each lane: tenant_id to has_breaker. `place` is the address of the lane's row, for
--            outbox_settle_lanes.
--   tenant   One for each visited tenant: tenant_id, its low-water marks due_from and leased_from, the lanes `taken`,
--            and more_due. A tenant that cannot be served has one only if p_tenants names it.
--   skipped  At most one. `taken` counts the tenants that cannot be served: they are paused or throttled, have
--            used up their rate, or their first lane waits.
--   suspect  At most one: the claim has passed by a lane with two or more crashes, which is for outbox_claim_suspect.
--            It has no columns.
--   expired  At most one, just before the summary: the claim has met an expired lease. It has no columns.
--   summary  The last row: next_after to server_started_at. next_after is the next claim's p_after, or '' after a whole
--            round. `gate` is 'shut', 'probe' (one lane was allowed) or 'free'.
--
-- Low-water marks (docs/adr/0023-floors.md): while a snapshot is held open, the index entries of settled lanes stay,
-- and a scan from a tenant's first lane walks them all. So the worker passes the marks back in p_since and
-- p_leased_since, for p_tenants in the order of this round. NULL scans from the first lane, as do tenants that are not
-- named. A transaction that commits late can leave a lane before a mark, so the worker needs such a scan now and then.
-- Losing the marks costs buffers, never a message.
--
-- A tenant's share is p_share, or its entry of p_shares if p_share_tenants names it. p_quota limits a tenant's lanes in
-- flight, and p_max_in_flight the destination's; both count all workers, and NULL is no limit. Paused tenants give
-- nothing, and throttled ones are left to outbox_claim_granted. p_known_only visits only p_tenants, which costs nothing
-- for the tenants that cannot be served.
-- p_failed_before: skips lanes whose head failed then or later, for a relay that is to end. p_started: see
-- outbox_claim_gate. p_limits: see outbox_limits_room; NULL without a rate, and without a limit that spans a rename.
CREATE OR REPLACE FUNCTION {{p}}outbox_claim(p_destination smallint, p_owner text, p_quota bigint, p_lease_ms bigint,
    p_failed_before timestamptz, p_started timestamptz, p_max_in_flight bigint, p_after text, p_limit bigint,
    p_tenants text[], p_since timestamptz[], p_leased_since timestamptz[], p_share bigint, p_share_tenants text[],
    p_shares bigint[], p_known_only boolean, p_limits jsonb)
    RETURNS TABLE (kind text, tenant_id text, aggregate_id bigint, aggregate_type text, aggregate_key text,
        head_sequence bigint, attempts bigint, lease_token bigint, lease_until timestamptz, place tid,
        failed_at timestamptz, failing_since timestamptz, expired_leases bigint, error_code text, has_breaker boolean,
        due_from timestamptz, leased_from timestamptz, taken bigint, more_due boolean, next_after text, gate text,
        destination_failing boolean, outage_since timestamptz, any_throttled boolean, server_started_at timestamptz)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_bitmapscan = off SET enable_sort = off SET enable_hashjoin = off SET enable_mergejoin = off
    SET plan_cache_mode = force_generic_plan SET jit = off AS $$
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
    any_expired boolean := false;
    any_suspect boolean := false;
    last_due timestamptz;
    cut_short boolean;        -- suspects or expired leases kept it from giving all that it selected
    allowed bigint;           -- lanes that this claim may take: 0, or 1 for a probe; NULL: no limit
    failing boolean;
    held boolean;
    next_probe timestamptz;
    open_since timestamptz;
    probe_end timestamptz;
    any_state boolean;        -- some tenant has a breaker or is paused; NULL: not read yet
    watched boolean := false; -- this one has a breaker
    passed_by boolean := false;
    first_due timestamptz;    -- of found_tenant
    first_state "char";
    skipped bigint := 0;
    in_a_row bigint := 0;     -- visits of paused or throttled tenants
    stretch bigint;
BEGIN
    begun := clock_timestamp();
    SELECT s.paused, s.failing, s.probe_at, s.outage_since
    INTO held, failing, next_probe, open_since
    FROM {{p}}outbox_lease_state(p_destination, t, begun) s;
    IF held THEN -- counted only after the pause, an expired lease would begin another
        PERFORM FROM {{p}}outbox_lane l
        WHERE l.destination = p_destination AND l.state = 'L' AND l.due_at <= begun
        LIMIT 1
        FOR UPDATE SKIP LOCKED;
        any_expired := FOUND;
    END IF;
    IF held OR next_probe IS NOT NULL THEN
        allowed := {{p}}outbox_claim_gate(p_destination, p_started);
        left_over := least(left_over, allowed);
    END IF;
    IF p_limits IS NOT NULL THEN left_over := least(left_over, {{p}}outbox_limits_room(p_limits, false)); END IF;
    IF p_quota IS NOT NULL OR p_max_in_flight IS NOT NULL THEN
        left_over := least(left_over, {{p}}outbox_claim_room(p_destination, p_max_in_flight, false));
    END IF;
    kind := 'tenant';
    WHILE left_over > 0
        AND NOT any_expired
        AND visits < greatest(2 * p_limit, CASE WHEN any_state OR skipped > 0 THEN 256 END) LOOP
        -- The next tenant: one that is not known, between here and the next known one; or that one; or the end of the
        -- list, or of the round.
        next_known := CASE
            WHEN known <= known_count AND (wrapped OR p_tenants[known] COLLATE "C" > p_after) THEN p_tenants[known]
        END;
        found_tenant := NULL;
        IF p_known_only THEN
            NULL;
        ELSIF next_known IS NOT NULL THEN
            SELECT l.tenant_id, l.due_at, l.state
            INTO found_tenant, first_due, first_state
            FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination AND l.state <> 'X' AND l.tenant_id > t AND l.tenant_id < next_known
            ORDER BY l.tenant_id, l.due_at
            LIMIT 1;
        ELSIF wrapped AND p_after <> '' THEN
            SELECT l.tenant_id, l.due_at, l.state
            INTO found_tenant, first_due, first_state
            FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination AND l.state <> 'X' AND l.tenant_id > t AND l.tenant_id <= p_after
            ORDER BY l.tenant_id, l.due_at
            LIMIT 1;
        ELSE
            SELECT l.tenant_id, l.due_at, l.state
            INTO found_tenant, first_due, first_state
            FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination AND l.state <> 'X' AND l.tenant_id > t
            ORDER BY l.tenant_id, l.due_at
            LIMIT 1;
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
        IF any_state IS NULL THEN
            any_state := EXISTS (SELECT FROM {{p}}outbox_tenant_breaker b WHERE b.destination = p_destination)
                OR EXISTS (SELECT FROM {{p}}outbox_tenant_pause p WHERE p.destination = p_destination);
        END IF;
        IF found_tenant IS NOT NULL AND first_due > begun THEN
            skipped := skipped + (first_state <> 'L')::int;
            CONTINUE;
        END IF;
        IF any_state THEN
            SELECT s.has_breaker, s.tenant_paused OR s.throttled
            INTO watched, passed_by
            FROM {{p}}outbox_lease_state(p_destination, t, begun) s;
            in_a_row := CASE WHEN passed_by THEN in_a_row + 1 ELSE 0 END;
            IF passed_by AND found_tenant IS NOT NULL THEN
                stretch := 0;
                IF in_a_row >= 4 THEN -- it also counts tenants without lanes, so the stretches begin short
                    SELECT s.last_tenant, s.skipped
                    INTO t, stretch
                    FROM {{p}}outbox_claim_skip(p_destination, t,
                        coalesce(next_known, CASE WHEN wrapped THEN nullif(p_after, '') END), 16 * in_a_row, begun) s;
                    t := coalesce(t, found_tenant); -- it was resumed just now
                END IF;
                skipped := skipped + 1 + coalesce(stretch, 0);
                visits := visits + coalesce(stretch, 0) / 64; -- a second claim would walk on past the round's beginning
                CONTINUE;
            ELSIF passed_by THEN
                tenant_id := t;
                taken := 0;
                more_due := false;
                due_from := NULL;
                leased_from := NULL;
                RETURN NEXT;
                CONTINUE;
            END IF;
        END IF;
        share := least(left_over, coalesce(p_shares[array_position(p_share_tenants, t)], p_share));
        IF p_limits -> 'per_tenant' = 'true' THEN
            share := least(share, {{p}}outbox_rate_room(p_limits, t, false, begun));
            skipped := skipped + (share = 0)::int;
        END IF;
        IF p_quota IS NOT NULL THEN
            SELECT count(*), min(l.due_at)
            INTO in_flight, oldest_lease
            FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination
                AND l.tenant_id = t
                AND l.state = 'L'
                AND l.due_at > begun
                AND l.due_at >= lowest_leased;
            share := least(share, greatest(p_quota - in_flight, 0));
        END IF;
        -- Up to `begun`: clock_timestamp() is volatile and ends no scan of an index, which would then read every lane
        -- in backoff or under lease.
        SELECT array_agg(p.row_at), bool_or(p.is_expired) IS TRUE, max(p.was_due), bool_or(p.is_expired OR p.is_suspect)
        INTO rows_at, any_expired, last_due, cut_short
        FROM (
            SELECT l.ctid AS row_at, l.due_at AS was_due, l.state = 'L' AS is_expired,
                l.attempts > 0 AND l.expired_leases >= 2 AS is_suspect
            FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination
                AND l.tenant_id = t
                AND l.state <> 'X'
                AND l.due_at >= lowest
                AND l.due_at <= begun
                AND (l.failed_at >= p_failed_before) IS NOT TRUE
            ORDER BY l.due_at
            LIMIT share
            FOR UPDATE SKIP LOCKED) p;
        IF any_expired THEN
            rows_at := '{}';
        ELSIF cut_short AND p_limits ? 'rate' THEN -- other lanes would always take the suspect's room
            any_suspect := true;
            rows_at := '{}';
            left_over := 0;
        ELSIF cut_short THEN
            any_suspect := true;
            rows_at := ARRAY(
                SELECT l.ctid
                FROM {{p}}outbox_lane l
                WHERE l.destination = p_destination
                    AND l.tenant_id = t
                    AND l.state <> 'X'
                    AND l.state <> 'L'
                    AND l.due_at >= lowest
                    AND l.due_at <= begun
                    AND (l.failed_at >= p_failed_before) IS NOT TRUE
                    AND (l.attempts > 0 AND l.expired_leases >= 2) IS NOT TRUE
                ORDER BY l.due_at
                LIMIT share
                FOR UPDATE SKIP LOCKED);
        END IF;
        taken := coalesce(cardinality(rows_at), 0);
        -- locked, so they stay there; by any other condition a plan might walk every lane of the tenant
        IF taken > 0 THEN
            RETURN QUERY
                UPDATE {{p}}outbox_lane l
                SET state = 'L', lease_owner = p_owner,
                    expired_leases = CASE WHEN l.attempts > 0 THEN l.expired_leases END,
                    lease_token = nextval('{{p}}outbox_lease_token'), due_at = lease_end
                WHERE l.ctid = ANY (rows_at)
                RETURNING 'lease'::text, l.tenant_id, l.aggregate_id, l.aggregate_type, l.aggregate_key,
                    l.head_sequence, l.attempts::bigint, l.lease_token, l.due_at, l.ctid, l.failed_at, l.failing_since,
                    l.expired_leases::bigint, l.error_code, watched, NULL::timestamptz, NULL::timestamptz, NULL::bigint,
                    NULL::boolean, NULL::text, NULL::text, NULL::boolean, NULL::timestamptz, NULL::boolean,
                    NULL::timestamptz;
            probe_end := lease_end;
            IF p_limits ? 'rate' THEN PERFORM {{p}}outbox_rate_charge(p_destination, p_limits, t, false, taken); END IF;
        END IF;
        left_over := left_over - taken;
        -- Cut short by its share: the rest begins at the last that was taken. Else whatever was due is taken, as far as
        -- it could be seen.
        tenant_id := t;
        more_due := taken = share OR cut_short IS TRUE;
        due_from := nullif(CASE
            WHEN share = 0 OR cut_short THEN lowest
            WHEN more_due THEN greatest(lowest, least(last_due, begun - slack))
            ELSE greatest(lowest, begun - slack)
        END,
            '-infinity');
        leased_from := greatest(lowest_leased, least(oldest_lease, lease_end));
        RETURN NEXT;
    END LOOP;
    IF allowed = 1 AND probe_end IS NOT NULL THEN PERFORM {{p}}outbox_claim_probed(p_destination, probe_end); END IF;
    tenant_id := NULL;
    due_from := NULL;
    leased_from := NULL;
    more_due := NULL;
    IF skipped > 0 THEN
        kind := 'skipped';
        taken := skipped;
        RETURN NEXT;
    END IF;
    taken := NULL;
    IF any_suspect THEN
        kind := 'suspect';
        RETURN NEXT;
    END IF;
    IF any_expired THEN
        kind := 'expired';
        RETURN NEXT;
    END IF;
    IF any_state OR (visits = 0 AND (left_over = 0 OR p_known_only)) THEN
        begun := clock_timestamp();
        any_throttled := EXISTS (
            SELECT FROM (
                SELECT o.tenant_id, row_number() OVER (ROWS CURRENT ROW) AS place
                FROM {{p}}outbox_tenant_breaker o
                WHERE o.destination = p_destination AND o.throttled_until > begun) b
            WHERE b.place > 32 -- among so many, outbox_throttled_tenants looks for those with lanes
                OR EXISTS (
                    SELECT FROM {{p}}outbox_lane l
                    WHERE l.destination = p_destination AND l.tenant_id = b.tenant_id AND l.state <> 'X' OFFSET 0));
    END IF;
    kind := 'summary';
    next_after := t;
    gate := CASE allowed WHEN 0 THEN 'shut' WHEN 1 THEN 'probe' ELSE 'free' END;
    server_started_at := pg_postmaster_start_time();
    destination_failing := failing;
    outage_since := open_since;
    RETURN NEXT;
END
$$;

-- replaced in: 0.9.0
CREATE OR REPLACE FUNCTION {{p}}outbox_claim(p_destination smallint, p_owner text, p_quota bigint, p_lease_ms bigint,
    p_failed_before timestamptz, p_started timestamptz, p_max_in_flight bigint, p_after text, p_limit bigint,
    p_tenants text[], p_since timestamptz[], p_leased_since timestamptz[], p_share bigint, p_share_tenants text[],
    p_shares bigint[], p_known_only boolean DEFAULT false)
    RETURNS TABLE (kind text, tenant_id text, aggregate_id bigint, aggregate_type text, aggregate_key text,
        head_sequence bigint, attempts bigint, lease_token bigint, lease_until timestamptz, place tid,
        failed_at timestamptz, failing_since timestamptz, expired_leases bigint, error_code text, has_breaker boolean,
        due_from timestamptz, leased_from timestamptz, taken bigint, more_due boolean, next_after text, gate text,
        destination_failing boolean, outage_since timestamptz, any_throttled boolean, server_started_at timestamptz)
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT *
    FROM {{p}}outbox_claim(p_destination, p_owner, p_quota, p_lease_ms, p_failed_before, p_started,
        p_max_in_flight, p_after, p_limit, p_tenants, p_since, p_leased_since, p_share, p_share_tenants, p_shares,
        p_known_only, NULL)
$$;

-- How many lanes a claim may take from a destination that is paused or has a probe time: 0, 1 for a probe, or NULL for
-- no limit. For a probe it locks the breaker's row. A worker that started after the last probe may probe at once,
-- because its settings may have been corrected. The caller has set the search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_claim_gate(p_destination smallint, p_started timestamptz) RETURNS bigint
    LANGUAGE plpgsql AS $$
DECLARE
    seen record;
BEGIN
    SELECT b.dispatch_held, b.crash_pause_until, b.version, b.probe_at, b.retry_at, h.probed_at
    INTO seen
    FROM {{p}}outbox_breaker b
    LEFT JOIN {{p}}outbox_breaker_hold h ON h.destination = b.destination AND h.failing_since = b.failing_since
    WHERE b.destination = p_destination;
    IF seen.dispatch_held OR seen.crash_pause_until > clock_timestamp() THEN RETURN 0; END IF;
    IF seen.probe_at IS NULL OR seen.probed_at IS NULL THEN RETURN NULL; END IF;
    PERFORM FROM {{p}}outbox_breaker b
    WHERE b.destination = p_destination
        AND b.version = seen.version
        AND NOT b.dispatch_held
        AND (b.probe_at <= clock_timestamp()
            OR (seen.probed_at < p_started AND (b.retry_at > clock_timestamp()) IS NOT TRUE))
    FOR UPDATE SKIP LOCKED;
    RETURN FOUND::int;
END
$$;

-- Leases lanes of throttled tenants, as far as the worker's budget has granted them. p_grants is an array of objects
-- with the members read below. A tenant first gives lanes that were never tried, then up to `retries` others in the
-- order of their due times. A probe reserves one lane for those, and takes a lane out of its backoff if the breaker is
-- open and nothing is due. It leaves the lanes with two or more crashes to outbox_claim_suspect.
-- The other parameters and the result are those of outbox_claim, without the tenants' rows.
-- Locks: the tenants' breakers in order, then lanes, skipping locked ones.
-- Index: outbox_lane_due, at most 1,024 entries from each end of a tenant's due lanes.
CREATE OR REPLACE FUNCTION {{p}}outbox_claim_granted(p_destination smallint, p_owner text, p_quota bigint,
    p_lease_ms bigint, p_failed_before timestamptz, p_started timestamptz, p_max_in_flight bigint, p_grants jsonb,
    p_probe_ms bigint, p_limits jsonb)
    RETURNS TABLE (kind text, tenant_id text, aggregate_id bigint, aggregate_type text, aggregate_key text,
        head_sequence bigint, attempts bigint, lease_token bigint, lease_until timestamptz, place tid,
        failed_at timestamptz, failing_since timestamptz, expired_leases bigint, error_code text, has_breaker boolean,
        due_from timestamptz, leased_from timestamptz, taken bigint, more_due boolean, next_after text, gate text,
        destination_failing boolean, outage_since timestamptz, any_throttled boolean, server_started_at timestamptz)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_bitmapscan = off SET enable_sort = off SET enable_hashjoin = off SET enable_mergejoin = off
    SET plan_cache_mode = force_generic_plan SET jit = off AS $$
#variable_conflict use_column
DECLARE
    allowed constant bigint := {{p}}outbox_claim_gate(p_destination, p_started);
    left_over bigint := allowed; -- NULL: no limit
    g record;
    breaker text;
    begun timestamptz;
    lease_end timestamptz;
    share bigint;
    untried bigint;
    rows_at tid[];
    any_paused boolean;
    tenants text[];
    breakers_at tid[]; -- of their locked breakers
    breaker_at tid;
BEGIN
    IF p_limits IS NOT NULL THEN left_over := least(left_over, {{p}}outbox_limits_room(p_limits, true)); END IF;
    IF p_quota IS NOT NULL OR p_max_in_flight IS NOT NULL THEN
        left_over := least(left_over, {{p}}outbox_claim_room(p_destination, p_max_in_flight, true));
    END IF;
    -- One lookup each: a plan for the whole list, made while the table was empty, would read every breaker.
    SELECT array_agg(x.tenant), array_agg(locked.ctid)
    INTO tenants, breakers_at
    FROM (
        SELECT (e ->> 'tenant') COLLATE "C" AS tenant
        FROM jsonb_array_elements(p_grants) e
        WHERE left_over IS DISTINCT FROM 0
        ORDER BY 1) x
    CROSS JOIN LATERAL (
        SELECT b.ctid
        FROM {{p}}outbox_tenant_breaker b
        WHERE b.destination = p_destination AND b.tenant_id = x.tenant
        FOR UPDATE) locked;
    any_paused := EXISTS (SELECT FROM {{p}}outbox_tenant_pause p WHERE p.destination = p_destination);
    FOR g IN
        SELECT *
        FROM jsonb_to_recordset(p_grants) x
            (tenant text, version bigint, lanes bigint, retries bigint, newest_first boolean, probe boolean)
    LOOP
        EXIT WHEN left_over = 0;
        begun := clock_timestamp();
        -- Before the tenant's probe is used up.
        PERFORM FROM {{p}}outbox_lane l
        WHERE l.destination = p_destination AND l.tenant_id = g.tenant AND l.state = 'L' AND l.due_at <= begun
        FOR UPDATE SKIP LOCKED;
        IF FOUND THEN
            kind := 'expired';
            RETURN NEXT;
            EXIT;
        END IF;
        breaker_at := breakers_at[array_position(tenants, g.tenant)];
        UPDATE {{p}}outbox_tenant_breaker b
        SET served_at = begun, probe_at = begun + p_probe_ms * interval '1 ms',
            changed_at = greatest(begun, b.changed_at + interval '1 us')
        WHERE g.probe AND b.ctid = breaker_at AND {{p}}outbox_to_us(b.changed_at) = g.version
        RETURNING b.state
        INTO breaker;
        g.probe := FOUND; -- unless another worker came first
        IF NOT g.probe THEN
            UPDATE {{p}}outbox_tenant_breaker b
            SET served_at = begun
            WHERE b.ctid = breaker_at AND b.state <> 'held';
        END IF;
        CONTINUE WHEN NOT FOUND
            OR (any_paused AND (SELECT s.tenant_paused FROM {{p}}outbox_lease_state(p_destination, g.tenant, begun) s));
        share := least(g.lanes, left_over,
            p_quota
                - (
                    SELECT count(*)
                    FROM {{p}}outbox_lane l
                    WHERE p_quota IS NOT NULL
                        AND l.destination = p_destination
                        AND l.tenant_id = g.tenant
                        AND l.state = 'L'
                        AND l.due_at > begun));
        IF p_limits -> 'per_tenant' = 'true' THEN
            share := least(share, {{p}}outbox_rate_room(p_limits, g.tenant, false, begun));
        END IF;
        CONTINUE WHEN share <= 0;
        untried := share - (g.probe AND share > 1)::int;
        rows_at := '{}';
        IF NOT g.newest_first THEN
            rows_at := ARRAY(
                SELECT o.row_at
                FROM (
                    SELECT l.ctid AS row_at, l.failed_at, l.attempts, l.expired_leases
                    FROM {{p}}outbox_lane l
                    WHERE l.destination = p_destination
                        AND l.tenant_id = g.tenant
                        AND l.state <> 'X'
                        AND l.due_at <= begun
                    ORDER BY l.due_at
                    LIMIT 1024) o
                WHERE o.failed_at IS NULL AND (o.attempts > 0 AND o.expired_leases >= 2) IS NOT TRUE
                LIMIT untried);
        END IF;
        rows_at := rows_at
            || ARRAY(
                SELECT o.row_at
                FROM (
                    SELECT l.ctid AS row_at, l.failed_at, l.attempts, l.expired_leases
                    FROM {{p}}outbox_lane l
                    WHERE l.destination = p_destination
                        AND l.tenant_id = g.tenant
                        AND l.state <> 'X'
                        AND l.due_at <= begun
                    ORDER BY l.due_at DESC
                    LIMIT 1024) o
                WHERE o.failed_at IS NULL
                    AND (o.attempts > 0 AND o.expired_leases >= 2) IS NOT TRUE
                    AND o.row_at <> ALL (rows_at)
                LIMIT untried - cardinality(rows_at));
        rows_at := rows_at
            || ARRAY(
                SELECT l.ctid
                FROM {{p}}outbox_lane l
                WHERE l.destination = p_destination
                    AND l.tenant_id = g.tenant
                    AND l.state <> 'X'
                    AND l.due_at <= begun
                    AND l.ctid <> ALL (rows_at)
                    AND (l.failed_at >= p_failed_before) IS NOT TRUE
                    AND (l.attempts > 0 AND l.expired_leases >= 2) IS NOT TRUE
                ORDER BY l.due_at
                LIMIT least(share - cardinality(rows_at), g.retries));
        -- A place can have been reused since it was read, so each row is checked again under its lock.
        rows_at := ARRAY(
            SELECT o.row_at
            FROM (
                SELECT l.ctid AS row_at, l.destination, l.tenant_id, l.state, l.due_at,
                    l.attempts > 0 AND l.expired_leases >= 2 AS is_suspect
                FROM {{p}}outbox_lane l
                WHERE l.ctid = ANY (rows_at)
                FOR UPDATE SKIP LOCKED OFFSET 0) o
            WHERE o.destination = p_destination
                AND o.tenant_id = g.tenant
                AND o.state = 'R'
                AND o.due_at <= begun
                AND o.is_suspect IS NOT TRUE);
        IF rows_at = '{}' AND breaker IN ('open', 'held') THEN
            rows_at := ARRAY(
                SELECT l.ctid
                FROM {{p}}outbox_lane l
                WHERE l.destination = p_destination
                    AND l.tenant_id = g.tenant
                    AND l.state = 'R'
                    AND l.due_at < '9999-12-31 00:00:00+00'
                    AND l.failed_at < coalesce(p_failed_before, 'infinity')
                    AND (l.attempts > 0 AND l.expired_leases >= 2) IS NOT TRUE
                ORDER BY l.due_at
                LIMIT 1
                FOR UPDATE SKIP LOCKED);
        END IF;
        CONTINUE WHEN rows_at = '{}';
        lease_end := begun + p_lease_ms * interval '1 ms';
        RETURN QUERY
            UPDATE {{p}}outbox_lane l
            SET state = 'L', lease_owner = p_owner, expired_leases = CASE WHEN l.attempts > 0 THEN l.expired_leases END,
                lease_token = nextval('{{p}}outbox_lease_token'), due_at = lease_end
            WHERE l.ctid = ANY (rows_at)
            RETURNING 'lease'::text, l.tenant_id, l.aggregate_id, l.aggregate_type, l.aggregate_key, l.head_sequence,
                l.attempts::bigint, l.lease_token, l.due_at, l.ctid, l.failed_at, l.failing_since,
                l.expired_leases::bigint, l.error_code, true, NULL::timestamptz, NULL::timestamptz, NULL::bigint,
                NULL::boolean, NULL::text, NULL::text, NULL::boolean, NULL::timestamptz, NULL::boolean,
                NULL::timestamptz;
        IF p_limits ? 'rate' THEN
            PERFORM {{p}}outbox_rate_charge(p_destination, p_limits, g.tenant, true, cardinality(rows_at));
        END IF;
        left_over := left_over - cardinality(rows_at);
    END LOOP;
    IF allowed = 1 AND lease_end IS NOT NULL THEN PERFORM {{p}}outbox_claim_probed(p_destination, lease_end); END IF;
    IF kind IS NULL
        AND EXISTS (
            SELECT FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination
                AND l.expired_leases >= 2
                AND l.attempts > 0
                AND l.state::text = 'R'
                AND l.due_at <= begun) THEN
        kind := 'suspect';
        RETURN NEXT;
    END IF;
    SELECT b.failing_since IS NOT NULL, CASE WHEN b.opened_at IS NOT NULL THEN b.failing_since END
    INTO destination_failing, outage_since
    FROM {{p}}outbox_breaker b
    WHERE b.destination = p_destination;
    kind := 'summary';
    next_after := '';
    gate := CASE allowed WHEN 0 THEN 'shut' WHEN 1 THEN 'probe' ELSE 'free' END;
    server_started_at := pg_postmaster_start_time();
    any_throttled := true;
    RETURN NEXT;
END
$$;

-- replaced in: 0.9.0
CREATE OR REPLACE FUNCTION {{p}}outbox_claim_granted(p_destination smallint, p_owner text, p_quota bigint,
    p_lease_ms bigint, p_failed_before timestamptz, p_started timestamptz, p_max_in_flight bigint, p_grants jsonb,
    p_probe_ms bigint)
    RETURNS TABLE (kind text, tenant_id text, aggregate_id bigint, aggregate_type text, aggregate_key text,
        head_sequence bigint, attempts bigint, lease_token bigint, lease_until timestamptz, place tid,
        failed_at timestamptz, failing_since timestamptz, expired_leases bigint, error_code text, has_breaker boolean,
        due_from timestamptz, leased_from timestamptz, taken bigint, more_due boolean, next_after text, gate text,
        destination_failing boolean, outage_since timestamptz, any_throttled boolean, server_started_at timestamptz)
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT *
    FROM {{p}}outbox_claim_granted(p_destination, p_owner, p_quota, p_lease_ms, p_failed_before, p_started,
        p_max_in_flight, p_grants, p_probe_ms, NULL)
$$;

-- Allows no other probe of a held destination until this one is settled or its lease ends. The caller has locked the
-- breaker and set the search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_claim_probed(p_destination smallint, p_lease_end timestamptz) RETURNS void
    LANGUAGE sql AS $$
    UPDATE {{p}}outbox_breaker b
    SET probe_at = p_lease_end, requested = false, version = b.version + 1
    WHERE b.destination = p_destination;
    UPDATE {{p}}outbox_breaker_hold h
    SET probed_at = clock_timestamp()
    WHERE h.destination = p_destination
$$;

-- Makes the claims of a destination take turns until the commit, so that each counts the leases of the others. Returns
-- how many more lanes p_max_in_flight allows, or NULL without that limit. Throttled tenants get half of it.
-- Index: outbox_lane_leased. The caller has set the search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_claim_room(p_destination smallint, p_max_in_flight bigint, p_throttled boolean)
    RETURNS bigint
    LANGUAGE plpgsql AS $$
DECLARE
    begun timestamptz;
BEGIN
    PERFORM pg_advisory_xact_lock('{{p}}outbox_lane'::regclass::oid::int, p_destination::int);
    IF p_max_in_flight IS NULL THEN RETURN NULL; END IF;
    begun := clock_timestamp();
    RETURN (
        SELECT greatest(0,
            least(p_max_in_flight - count(*),
                CASE WHEN p_throttled THEN (p_max_in_flight + 1) / 2 - count(b.tenant_id) END))
        FROM {{p}}outbox_lane l
        LEFT JOIN {{p}}outbox_tenant_breaker b
            ON p_throttled AND b.destination = l.destination AND b.tenant_id = l.tenant_id AND b.throttled_until > begun
        WHERE l.destination = p_destination AND l.state = 'L' AND l.due_at > begun);
END
$$;

-- Skips a stretch of paused or throttled tenants, at a third of the cost of visiting each. It begins at p_from, which
-- is one of them, and ends before the next other tenant that has a lane, before p_before, or after p_limit. Returns the
-- last one, and how many follow p_from. p_before may be NULL.
-- No locks.
-- Indexes: the primary keys, and one descent of outbox_lane_due between two tenants. The caller has set the search path
-- and the planner's settings.
CREATE OR REPLACE FUNCTION {{p}}outbox_claim_skip(p_destination smallint, p_from text, p_before text, p_limit bigint,
    p_at timestamptz, OUT last_tenant text, OUT skipped bigint)
    LANGUAGE plpgsql AS $$
BEGIN
    SELECT g.tenant_id, g.place - 1
    INTO last_tenant, skipped
    FROM (
        SELECT c.tenant_id, row_number() OVER in_order AS place, lead(c.tenant_id) OVER in_order AS next_id,
            lead(c.is_barred) OVER in_order AS goes_on
        FROM (
            (
                SELECT b.tenant_id, b.throttled_until > p_at AS is_barred
                FROM {{p}}outbox_tenant_breaker b
                WHERE b.destination = p_destination AND b.tenant_id >= p_from COLLATE "C"
                ORDER BY b.tenant_id) UNION ALL (
                    SELECT p.tenant_id, true
                    FROM {{p}}outbox_tenant_pause p
                    WHERE p.destination = p_destination AND p.tenant_id >= p_from COLLATE "C"
                    ORDER BY p.tenant_id)) c
        WINDOW in_order AS (ORDER BY c.tenant_id ROWS CURRENT ROW)) g
    WHERE g.goes_on IS NOT TRUE
        OR g.place > p_limit
        OR g.next_id >= p_before COLLATE "C"
        OR EXISTS (
            SELECT FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination
                AND l.state <> 'X'
                AND l.tenant_id > g.tenant_id
                AND l.tenant_id < g.next_id OFFSET 0)
    LIMIT 1;
END
$$;
