-- Leases the lane that outbox_next_suspect has named, if that is still allowed. No other claim leases a lane with two or more crashes: the worker first
-- waits until its process runs nothing else, so that only this lane can be charged for the next crash.
-- The other parameters and the result are those of outbox_claim. Locks: that lane, unless it is locked. Index: outbox_lane_crashed.
CREATE OR REPLACE FUNCTION {{p}}outbox_claim_suspect(p_destination smallint, p_owner text, p_quota bigint, p_lease_ms bigint, p_failed_before timestamptz,
    p_started timestamptz, p_max_in_flight bigint, p_aggregate bigint)
    RETURNS TABLE (kind text, tenant_id text,
        aggregate_id bigint, aggregate_type text, aggregate_key text, head_sequence bigint, attempts bigint, lease_token bigint, lease_until timestamptz,
        place tid, failed_at timestamptz, failing_since timestamptz, expired_leases bigint, error_code text, has_breaker boolean,
        due_from timestamptz, leased_from timestamptz, taken bigint, more_due boolean,
        next_after text, gate text, destination_failing boolean, outage_since timestamptz, any_throttled boolean, server_started_at timestamptz)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_sort = off SET jit = off AS $$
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
    IF p_quota IS NOT NULL OR p_max_in_flight IS NOT NULL THEN
        room := least(room, {{p}}outbox_claim_room(p_destination, p_max_in_flight, false));
    END IF;
    begun := clock_timestamp();
    lease_end := begun + p_lease_ms * interval '1 ms';
    SELECT l.ctid, l.tenant_id INTO row_at, tenant FROM {{p}}outbox_lane l
    WHERE l.destination = p_destination AND l.expired_leases >= 2 AND l.aggregate_id = p_aggregate AND l.attempts > 0 AND l.state::text = 'R' AND l.due_at <= begun
        AND (l.failed_at >= p_failed_before) IS NOT TRUE
    ORDER BY l.expired_leases, l.due_at LIMIT 1 FOR UPDATE SKIP LOCKED;
    SELECT * INTO s FROM {{p}}outbox_lease_state(p_destination, tenant, begun);
    room := least(room, p_quota - (SELECT count(*) FROM {{p}}outbox_lane l
        WHERE p_quota IS NOT NULL AND l.destination = p_destination AND l.tenant_id = tenant AND l.state = 'L' AND l.due_at > begun));
    IF row_at IS NOT NULL AND NOT s.tenant_paused AND (room > 0) IS NOT FALSE THEN
        RETURN QUERY UPDATE {{p}}outbox_lane l SET state = 'L', lease_owner = p_owner, lease_token = nextval('{{p}}outbox_lease_token'), due_at = lease_end
        WHERE l.ctid = row_at RETURNING 'lease'::text, l.tenant_id, l.aggregate_id, l.aggregate_type, l.aggregate_key, l.head_sequence,
            l.attempts::bigint, l.lease_token, l.due_at, l.ctid, l.failed_at, l.failing_since, l.expired_leases::bigint, l.error_code, s.has_breaker,
            NULL::timestamptz, NULL::timestamptz, NULL::bigint, NULL::boolean,
            NULL::text, NULL::text, NULL::boolean, NULL::timestamptz, NULL::boolean, NULL::timestamptz;
        IF allowed = 1 THEN PERFORM {{p}}outbox_claim_probed(p_destination, lease_end); END IF;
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
    any_throttled := EXISTS (SELECT FROM {{p}}outbox_tenant_breaker b WHERE b.destination = p_destination AND b.throttled_until > begun);
    server_started_at := pg_postmaster_start_time();
    RETURN NEXT;
END
$$;
