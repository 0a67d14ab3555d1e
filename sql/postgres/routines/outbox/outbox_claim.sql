-- Leases a destination's due lanes to a worker.
-- A short transaction of its own. Tenants take turns: beginning behind p_after, each gives up to its share, until there
-- are p_limit; the share cuts before the limit does. A lane whose lease ran out counts a failed attempt: a message that kills its workers is not
-- tried for ever. Rows without an aggregate: one for each tenant that was looked at, with its floors, how many
-- lanes it gave and whether more of it may be due; and the last one, whose tenant_id is where the next claim begins, '' after a whole round. `place` is where the
-- lane's row lies, for outbox_settle. Locks: lanes, skipping locked ones, so that nobody waits for anybody. Index: outbox_lane_due
-- (about 4 pages a tenant), outbox_lane_leased.
--
-- Floors (docs/adr/0023-floors.md): while a snapshot is held open somewhere, index entries of settled lanes stay, and a scan from a tenant's first lane walks them
-- all. So whoever claimed before gives back what it was told: p_tenants, in the order of this round (those behind p_after, then the others), and from where on
-- they are to be looked at; NULL: from the first. Other tenants are looked for between those, and from their first lane. `since`: whatever is due, and was
-- stamped a quarter of a second before the look, was seen or is at or behind it; what was not visible then (a transaction that commits later, a claim that was
-- rolled back) may be before it, so that a look from the first is needed now and then. Losing floors costs buffers, never a message.
--
-- p_failed_before: lanes whose head failed then or later are passed by, though read when they are due: for a relay that is to end. NULL: none is.
-- It obeys dispatch_held and the breaker. A lease's row has the time of its head's last failure in `since`. The last row
-- has the gate in `taken` (0: shut, 1: a probe, NULL: none), whether the destination is failing in `more`, and the server's start time in `due_at`.
-- It records the leases that it finds expired.
--
-- A tenant's share is p_share, or its entry of p_shares if p_share_tenants names it. p_quota limits a tenant's lanes in flight, and p_max_in_flight the
-- destination's; both count all workers, and NULL is no limit. Paused tenants give nothing, and throttled ones are left to outbox_claim_throttled: the last
-- row says in `any_throttled` whether there are any. p_started: see outbox_claim_gate.
CREATE OR REPLACE FUNCTION {{p}}outbox_claim(p_destination smallint, p_owner text, p_after text, p_limit bigint, p_quota bigint, p_lease_ms bigint,
    p_tenants text[], p_since timestamptz[], p_leased_since timestamptz[], p_failed_before timestamptz, p_started timestamptz, p_max_in_flight bigint,
    p_share bigint, p_share_tenants text[], p_shares bigint[])
    RETURNS TABLE (aggregate_id bigint, tenant_id text, aggregate_type text, aggregate_key text, head_sequence bigint, attempts bigint,
        lease_token bigint, due_at timestamptz, since timestamptz, leased_since timestamptz, taken bigint, more boolean, place tid,
        failing_since timestamptz, expired_leases bigint, has_breaker boolean, outage_since timestamptz, any_throttled boolean, error_code text)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_sort = off SET enable_hashjoin = off SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan SET jit = off AS $$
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
    open_since timestamptz;
    probe_end timestamptz;
    any_state boolean;        -- some tenant has a breaker or is paused; NULL: not read yet
    watched boolean := false; -- this one has a breaker
    passed_by boolean := false;
BEGIN
    SELECT b.dispatch_held, b.failing_since IS NOT NULL, b.probe_at, CASE WHEN b.opened_at IS NOT NULL THEN b.failing_since END
    INTO held, failing, next_probe, open_since FROM {{p}}outbox_breaker b WHERE b.destination = p_destination;
    IF held OR next_probe IS NOT NULL THEN
        gate := {{p}}outbox_claim_gate(p_destination, p_started);
        left_over := least(left_over, gate);
        IF gate = 0 AND p_started IS NULL THEN -- a worker of version 0.1.0 expects a row for each tenant that it named
            left_over := 1;
            p_quota := 0;
        END IF;
    END IF;
    IF p_started IS NOT NULL AND (p_quota IS NOT NULL OR p_max_in_flight IS NOT NULL) THEN
        left_over := least(left_over, {{p}}outbox_claim_room(p_destination, p_max_in_flight, false));
    END IF;
    WHILE left_over > 0 AND visits < greatest(2 * p_limit, CASE WHEN any_state THEN 256 END) LOOP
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
        IF any_state IS NULL THEN
            any_state := EXISTS (SELECT FROM {{p}}outbox_tenant_breaker b WHERE b.destination = p_destination)
                OR EXISTS (SELECT FROM {{p}}outbox_tenant_pause p WHERE p.destination = p_destination);
        END IF;
        IF any_state THEN -- older workers leave a throttled tenant alone while a newer worker attends to it
            SELECT b.tenant_id IS NOT NULL, p.tenant_id IS NOT NULL
                OR (b.throttled_until > begun AND (p_started IS NOT NULL OR b.retry_at > begun OR b.served_at > begun - interval '15 s'))
            INTO watched, passed_by FROM (SELECT) one LEFT JOIN {{p}}outbox_tenant_breaker b ON b.destination = p_destination AND b.tenant_id = t
            LEFT JOIN {{p}}outbox_tenant_pause p ON p.destination = p_destination AND p.tenant_id = t;
            IF passed_by THEN
                tenant_id := t;
                taken := 0;
                more := false;
                since := NULL;
                leased_since := NULL;
                RETURN NEXT;
                CONTINUE;
            END IF;
        END IF;
        share := least(left_over, coalesce(p_shares[array_position(p_share_tenants, t)], p_share));
        IF p_quota IS NOT NULL THEN
            SELECT count(*), min(l.due_at) INTO in_flight, oldest_lease FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination AND l.tenant_id = t AND l.state = 'L' AND l.due_at > begun AND l.due_at >= lowest_leased;
            share := least(share, greatest(p_quota - in_flight, 0));
        END IF;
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
                expired_leases = CASE WHEN l.state = 'L' THEN coalesce(l.expired_leases, 0) + 1 END,
                lease_token = nextval('{{p}}outbox_lease_token'), due_at = lease_end
            WHERE l.ctid = ANY (rows_at) RETURNING l.aggregate_id, l.tenant_id, l.aggregate_type, l.aggregate_key, l.head_sequence, l.attempts::bigint,
                l.lease_token, l.due_at, l.failed_at, NULL::timestamptz, NULL::bigint, NULL::boolean, l.ctid,
                l.failing_since, l.expired_leases::bigint, watched, NULL::timestamptz, NULL::boolean, l.error_code;
            probe_end := lease_end;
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
    IF gate = 1 AND probe_end IS NOT NULL THEN PERFORM {{p}}outbox_claim_probed(p_destination, probe_end); END IF;
    IF any_state OR (visits = 0 AND left_over = 0) THEN
        begun := clock_timestamp();
        any_throttled := EXISTS (SELECT FROM {{p}}outbox_tenant_breaker b WHERE b.destination = p_destination AND b.throttled_until > begun
            AND EXISTS (SELECT FROM {{p}}outbox_lane l WHERE l.destination = p_destination AND l.tenant_id = b.tenant_id AND l.state <> 'X' OFFSET 0));
    END IF;
    tenant_id := t;
    due_at := pg_postmaster_start_time();
    since := NULL;
    leased_since := NULL;
    taken := gate;
    more := failing;
    outage_since := open_since;
    RETURN NEXT;
END
$$;

-- This overload serves the workers of 0.3.0 and earlier.
CREATE OR REPLACE FUNCTION {{p}}outbox_claim(p_destination smallint, p_owner text, p_after text, p_limit bigint, p_quota bigint, p_lease_ms bigint,
    p_tenants text[] DEFAULT NULL, p_since timestamptz[] DEFAULT NULL, p_leased_since timestamptz[] DEFAULT NULL, p_failed_before timestamptz DEFAULT NULL)
    RETURNS TABLE (aggregate_id bigint, tenant_id text, aggregate_type text, aggregate_key text, head_sequence bigint, attempts bigint,
        lease_token bigint, due_at timestamptz, since timestamptz, leased_since timestamptz, taken bigint, more boolean, place tid)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY SELECT c.aggregate_id, c.tenant_id, c.aggregate_type, c.aggregate_key, c.head_sequence, c.attempts, c.lease_token, c.due_at, c.since,
        c.leased_since, c.taken, c.more, c.place
    FROM {{p}}outbox_claim(p_destination, p_owner, p_after, p_limit, p_quota, p_lease_ms, p_tenants, p_since, p_leased_since, p_failed_before,
        NULL, NULL, NULL, NULL, NULL) c;
END
$$;
