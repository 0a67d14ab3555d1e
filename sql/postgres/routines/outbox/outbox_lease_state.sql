-- Everything in the outbox that restricts the leases of a destination and of one of its tenants, as one row. Claims and saves both decide by it.
-- Without is_free, only a claim may lease a lane, because it alone probes and throttles.
-- The planner inlines it, and reads no table whose columns the caller leaves unused. No locks. The caller has set the search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_lease_state(p_destination smallint, p_tenant text, p_at timestamptz)
    RETURNS TABLE (paused boolean, probe_at timestamptz, failing boolean, outage_since timestamptz,
        tenant_paused boolean, has_breaker boolean, throttled boolean, attended boolean, is_free boolean)
    LANGUAGE sql STABLE AS $$
    SELECT s.*, NOT (s.paused OR s.probe_at IS NOT NULL OR s.failing OR s.tenant_paused OR s.has_breaker)
    FROM (SELECT (d.dispatch_held OR d.crash_pause_until > p_at) IS TRUE AS paused, d.probe_at, d.failing_since IS NOT NULL AS failing,
            CASE WHEN d.opened_at IS NOT NULL THEN d.failing_since END AS outage_since,
            p.tenant_id IS NOT NULL AS tenant_paused, b.tenant_id IS NOT NULL AS has_breaker, b.throttled_until > p_at AS throttled,
            b.retry_at > p_at OR b.served_at > p_at - interval '15 s' AS attended
        FROM (SELECT) one
        LEFT JOIN {{p}}outbox_breaker d ON d.destination = p_destination
        LEFT JOIN {{p}}outbox_tenant_breaker b ON b.destination = p_destination AND b.tenant_id = p_tenant COLLATE "C"
        LEFT JOIN {{p}}outbox_tenant_pause p ON p.destination = p_destination AND p.tenant_id = p_tenant COLLATE "C") s
$$;
