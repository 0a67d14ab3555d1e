-- outbox_claim_lanes for the workers of 0.4.0, which expect the kinds of row to share columns.
CREATE OR REPLACE FUNCTION {{p}}outbox_claim(p_destination smallint, p_owner text, p_after text, p_limit bigint, p_quota bigint, p_lease_ms bigint,
    p_tenants text[], p_since timestamptz[], p_leased_since timestamptz[], p_failed_before timestamptz, p_started timestamptz, p_max_in_flight bigint,
    p_share bigint, p_share_tenants text[], p_shares bigint[])
    RETURNS TABLE (aggregate_id bigint, tenant_id text, aggregate_type text, aggregate_key text, head_sequence bigint, attempts bigint,
        lease_token bigint, due_at timestamptz, since timestamptz, leased_since timestamptz, taken bigint, more boolean, place tid,
        failing_since timestamptz, expired_leases bigint, has_breaker boolean, outage_since timestamptz, any_throttled boolean, error_code text)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_generic_plan SET jit = off AS $$
BEGIN
    RETURN QUERY SELECT c.aggregate_id, coalesce(c.tenant_id, c.next_after), c.aggregate_type, c.aggregate_key, c.head_sequence, c.attempts, c.lease_token,
        coalesce(c.lease_until, c.server_started_at), coalesce(c.failed_at, c.due_from), c.leased_from,
        CASE c.gate WHEN 'shut' THEN 0 WHEN 'probe' THEN 1 ELSE c.taken END, coalesce(c.more_due, c.destination_failing), c.place,
        c.failing_since, c.expired_leases, c.has_breaker, c.outage_since, c.any_throttled, c.error_code
    FROM {{p}}outbox_claim_lanes(p_destination, p_owner, p_after, p_limit, p_quota, p_lease_ms, p_tenants, p_since, p_leased_since, p_failed_before,
        p_started, p_max_in_flight, p_share, p_share_tenants, p_shares, true) c;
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
