-- Leases lanes of throttled tenants, as far as the worker's budget has granted them. p_grants is an array of objects with the members read below.
-- A tenant first gives lanes that were never tried, then up to `retries` others in the order of their due times. A probe reserves one lane for those, and
-- takes a lane out of its backoff if the breaker is open and nothing is due. It leaves the lanes with two or more crashes to outbox_claim_suspect.
-- The other parameters and the result are those of outbox_claim, without the tenants' rows.
-- Locks: the tenants' breakers in order, then lanes, skipping locked ones. Index: outbox_lane_due, at most 1,024 entries from each end of a tenant's due lanes.
CREATE OR REPLACE FUNCTION {{p}}outbox_claim_granted(p_destination smallint, p_owner text, p_quota bigint, p_lease_ms bigint, p_failed_before timestamptz,
    p_started timestamptz, p_max_in_flight bigint, p_grants jsonb, p_probe_ms bigint)
    RETURNS TABLE (kind text, tenant_id text,
        aggregate_id bigint, aggregate_type text, aggregate_key text, head_sequence bigint, attempts bigint, lease_token bigint, lease_until timestamptz,
        place tid, failed_at timestamptz, failing_since timestamptz, expired_leases bigint, error_code text, has_breaker boolean,
        due_from timestamptz, leased_from timestamptz, taken bigint, more_due boolean,
        next_after text, gate text, destination_failing boolean, outage_since timestamptz, any_throttled boolean, server_started_at timestamptz)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_sort = off SET enable_hashjoin = off SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan SET jit = off AS $$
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
    IF p_quota IS NOT NULL OR p_max_in_flight IS NOT NULL THEN
        left_over := least(left_over, {{p}}outbox_claim_room(p_destination, p_max_in_flight, true));
    END IF;
    -- One lookup each: a plan for the whole list, made while the table was empty, would read every breaker.
    SELECT array_agg(x.tenant), array_agg(locked.ctid) INTO tenants, breakers_at
    FROM (SELECT (e ->> 'tenant') COLLATE "C" AS tenant FROM jsonb_array_elements(p_grants) e WHERE left_over IS DISTINCT FROM 0 ORDER BY 1) x
    CROSS JOIN LATERAL (SELECT b.ctid FROM {{p}}outbox_tenant_breaker b
        WHERE b.destination = p_destination AND b.tenant_id = x.tenant FOR UPDATE) locked;
    any_paused := EXISTS (SELECT FROM {{p}}outbox_tenant_pause p WHERE p.destination = p_destination);
    FOR g IN SELECT * FROM jsonb_to_recordset(p_grants) x (tenant text, version bigint, lanes bigint, retries bigint, newest_first boolean, probe boolean) LOOP
        EXIT WHEN left_over = 0;
        begun := clock_timestamp();
        -- Before the tenant's probe is used up.
        PERFORM FROM {{p}}outbox_lane l
        WHERE l.destination = p_destination AND l.tenant_id = g.tenant AND l.state = 'L' AND l.due_at <= begun FOR UPDATE SKIP LOCKED;
        IF FOUND THEN
            kind := 'expired';
            RETURN NEXT;
            EXIT;
        END IF;
        breaker_at := breakers_at[array_position(tenants, g.tenant)];
        UPDATE {{p}}outbox_tenant_breaker b SET served_at = begun, probe_at = begun + p_probe_ms * interval '1 ms', changed_at = greatest(begun, b.changed_at + interval '1 us')
        WHERE g.probe AND b.ctid = breaker_at AND {{p}}outbox_to_us(b.changed_at) = g.version RETURNING b.state INTO breaker;
        g.probe := FOUND; -- unless another worker came first
        IF NOT g.probe THEN
            UPDATE {{p}}outbox_tenant_breaker b SET served_at = begun WHERE b.ctid = breaker_at AND b.state <> 'held';
        END IF;
        CONTINUE WHEN NOT FOUND
            OR (any_paused AND (SELECT s.tenant_paused FROM {{p}}outbox_lease_state(p_destination, g.tenant, begun) s));
        share := least(g.lanes, left_over, p_quota - (SELECT count(*) FROM {{p}}outbox_lane l
            WHERE p_quota IS NOT NULL AND l.destination = p_destination AND l.tenant_id = g.tenant AND l.state = 'L' AND l.due_at > begun));
        CONTINUE WHEN share <= 0;
        untried := share - (g.probe AND share > 1)::int;
        rows_at := '{}';
        IF NOT g.newest_first THEN
            rows_at := ARRAY(SELECT o.row_at FROM (SELECT l.ctid AS row_at, l.failed_at, l.attempts, l.expired_leases FROM {{p}}outbox_lane l
                    WHERE l.destination = p_destination AND l.tenant_id = g.tenant AND l.state <> 'X' AND l.due_at <= begun ORDER BY l.due_at LIMIT 1024) o
                WHERE o.failed_at IS NULL AND (o.attempts > 0 AND o.expired_leases >= 2) IS NOT TRUE LIMIT untried);
        END IF;
        rows_at := rows_at || ARRAY(SELECT o.row_at FROM (SELECT l.ctid AS row_at, l.failed_at, l.attempts, l.expired_leases FROM {{p}}outbox_lane l
                WHERE l.destination = p_destination AND l.tenant_id = g.tenant AND l.state <> 'X' AND l.due_at <= begun ORDER BY l.due_at DESC LIMIT 1024) o
            WHERE o.failed_at IS NULL AND (o.attempts > 0 AND o.expired_leases >= 2) IS NOT TRUE AND o.row_at <> ALL (rows_at)
            LIMIT untried - cardinality(rows_at));
        rows_at := rows_at || ARRAY(SELECT l.ctid FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination AND l.tenant_id = g.tenant AND l.state <> 'X' AND l.due_at <= begun AND l.ctid <> ALL (rows_at)
                AND (l.failed_at >= p_failed_before) IS NOT TRUE AND (l.attempts > 0 AND l.expired_leases >= 2) IS NOT TRUE
            ORDER BY l.due_at LIMIT least(share - cardinality(rows_at), g.retries));
        -- A place can have been reused since it was read, so each row is checked again under its lock.
        rows_at := ARRAY(SELECT o.row_at FROM (SELECT l.ctid AS row_at, l.destination, l.tenant_id, l.state, l.due_at,
                    l.attempts > 0 AND l.expired_leases >= 2 AS is_suspect
                FROM {{p}}outbox_lane l WHERE l.ctid = ANY (rows_at) FOR UPDATE SKIP LOCKED OFFSET 0) o
            WHERE o.destination = p_destination AND o.tenant_id = g.tenant AND o.state = 'R' AND o.due_at <= begun AND o.is_suspect IS NOT TRUE);
        IF rows_at = '{}' AND breaker IN ('open', 'held') THEN
            rows_at := ARRAY(SELECT l.ctid FROM {{p}}outbox_lane l
                WHERE l.destination = p_destination AND l.tenant_id = g.tenant AND l.state = 'R' AND l.due_at < '9999-12-31 00:00:00+00'
                    AND l.failed_at < coalesce(p_failed_before, 'infinity') AND (l.attempts > 0 AND l.expired_leases >= 2) IS NOT TRUE
                ORDER BY l.due_at LIMIT 1 FOR UPDATE SKIP LOCKED);
        END IF;
        CONTINUE WHEN rows_at = '{}';
        lease_end := begun + p_lease_ms * interval '1 ms';
        RETURN QUERY UPDATE {{p}}outbox_lane l SET state = 'L', lease_owner = p_owner,
            expired_leases = CASE WHEN l.attempts > 0 THEN l.expired_leases END,
            lease_token = nextval('{{p}}outbox_lease_token'), due_at = lease_end
        WHERE l.ctid = ANY (rows_at) RETURNING 'lease'::text, l.tenant_id, l.aggregate_id, l.aggregate_type, l.aggregate_key, l.head_sequence,
            l.attempts::bigint, l.lease_token, l.due_at, l.ctid, l.failed_at, l.failing_since, l.expired_leases::bigint, l.error_code, true,
            NULL::timestamptz, NULL::timestamptz, NULL::bigint, NULL::boolean,
            NULL::text, NULL::text, NULL::boolean, NULL::timestamptz, NULL::boolean, NULL::timestamptz;
        left_over := left_over - cardinality(rows_at);
    END LOOP;
    IF allowed = 1 AND lease_end IS NOT NULL THEN PERFORM {{p}}outbox_claim_probed(p_destination, lease_end); END IF;
    IF kind IS NULL AND EXISTS (SELECT FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination AND l.expired_leases >= 2 AND l.attempts > 0 AND l.state::text = 'R' AND l.due_at <= begun) THEN
        kind := 'suspect';
        RETURN NEXT;
    END IF;
    SELECT b.failing_since IS NOT NULL, CASE WHEN b.opened_at IS NOT NULL THEN b.failing_since END INTO destination_failing, outage_since
    FROM {{p}}outbox_breaker b WHERE b.destination = p_destination;
    kind := 'summary';
    next_after := '';
    gate := CASE allowed WHEN 0 THEN 'shut' WHEN 1 THEN 'probe' ELSE 'free' END;
    server_started_at := pg_postmaster_start_time();
    any_throttled := true;
    RETURN NEXT;
END
$$;

-- The same for the workers of 0.7.0, which always pass false for p_ends_expired.
-- replaced in: 0.8.0
CREATE OR REPLACE FUNCTION {{p}}outbox_claim_granted(p_destination smallint, p_owner text, p_grants jsonb, p_quota bigint, p_lease_ms bigint,
    p_failed_before timestamptz, p_started timestamptz, p_max_in_flight bigint, p_probe_ms bigint, p_ends_expired boolean)
    RETURNS TABLE (kind text, tenant_id text,
        aggregate_id bigint, aggregate_type text, aggregate_key text, head_sequence bigint, attempts bigint, lease_token bigint, lease_until timestamptz,
        place tid, failed_at timestamptz, failing_since timestamptz, expired_leases bigint, error_code text, has_breaker boolean,
        due_from timestamptz, leased_from timestamptz, taken bigint, more_due boolean,
        next_after text, gate text, destination_failing boolean, outage_since timestamptz, any_throttled boolean, server_started_at timestamptz)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_generic_plan SET jit = off AS $$
BEGIN
    RETURN QUERY SELECT * FROM {{p}}outbox_claim_granted(p_destination, p_owner, p_quota, p_lease_ms, p_failed_before, p_started, p_max_in_flight, p_grants,
        p_probe_ms);
END
$$;
