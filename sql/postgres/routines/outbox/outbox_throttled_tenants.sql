-- The throttled tenants that have a lane to send, those that have waited longest for a turn first. It returns up to p_limit that are recovering and as many
-- that are failing, so that neither kind hides the other. p_started: see outbox_claim_gate. p_failed_before: see outbox_claim.
-- No locks. Indexes: outbox_tenant_breaker_turn, and a tenant's first entry in outbox_lane_due.
CREATE OR REPLACE FUNCTION {{p}}outbox_throttled_tenants(p_destination smallint, p_limit bigint, p_with_slow boolean, p_started timestamptz, p_failed_before timestamptz)
    RETURNS TABLE (tenant_id text, version bigint, state text, failing_since timestamptz, slow boolean, probe_due boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off
    SET plan_cache_mode = force_generic_plan SET jit = off AS $$
#variable_conflict use_column
DECLARE
    begun constant timestamptz := clock_timestamp();
BEGIN
    RETURN QUERY SELECT x.tenant_id, {{p}}outbox_to_us(x.changed_at), x.state, x.failing_since, x.slow, x.probe_due
    FROM (VALUES (true), (false)) k (recovering) CROSS JOIN LATERAL (
        SELECT t.* FROM (SELECT b.tenant_id, b.changed_at, b.state, b.failing_since, b.served_at, b.slow_until IS NOT NULL AS slow,
                (b.probe_at > begun) IS NOT TRUE OR b.changed_at < p_started AS probe_due
            FROM {{p}}outbox_tenant_breaker b WHERE b.destination = p_destination AND b.throttled_until > begun AND (b.state = 'passing') = k.recovering
                AND (b.retry_at > begun) IS NOT TRUE AND (p_with_slow OR b.slow_until IS NULL) ORDER BY b.served_at OFFSET 0) t
        WHERE (t.state <> 'held' OR t.probe_due)
            AND NOT EXISTS (SELECT FROM {{p}}outbox_tenant_pause p WHERE p.destination = p_destination AND p.tenant_id = t.tenant_id OFFSET 0)
            AND EXISTS (SELECT FROM {{p}}outbox_lane l WHERE l.destination = p_destination AND l.tenant_id = t.tenant_id AND l.state <> 'X'
                AND l.due_at <= CASE WHEN t.probe_due AND t.state IN ('open', 'held') THEN '9999-12-30 00:00:00+00' ELSE begun END
                AND (l.due_at <= begun OR (l.state = 'R' AND l.failed_at IS NOT NULL)) AND (l.failed_at >= p_failed_before) IS NOT TRUE OFFSET 0)
        LIMIT p_limit) x
    ORDER BY x.served_at;
END
$$;
