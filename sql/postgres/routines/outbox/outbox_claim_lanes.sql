-- outbox_claim for the workers of 0.7.0, which always pass false for p_ends_expired. They ignore the row 'suspect', and get such a lane here while
-- they hold no other that has crashed.
-- replaced in: 0.8.0
CREATE OR REPLACE FUNCTION {{p}}outbox_claim_lanes(p_destination smallint, p_owner text, p_after text, p_limit bigint, p_quota bigint, p_lease_ms bigint,
    p_tenants text[], p_since timestamptz[], p_leased_since timestamptz[], p_failed_before timestamptz, p_started timestamptz, p_max_in_flight bigint,
    p_share bigint, p_share_tenants text[], p_shares bigint[], p_ends_expired boolean)
    RETURNS TABLE (kind text, tenant_id text,
        aggregate_id bigint, aggregate_type text, aggregate_key text, head_sequence bigint, attempts bigint, lease_token bigint, lease_until timestamptz,
        place tid, failed_at timestamptz, failing_since timestamptz, expired_leases bigint, error_code text, has_breaker boolean,
        due_from timestamptz, leased_from timestamptz, taken bigint, more_due boolean,
        next_after text, gate text, destination_failing boolean, outage_since timestamptz, any_throttled boolean, server_started_at timestamptz)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    suspect bigint;
BEGIN
    IF EXISTS (SELECT FROM {{p}}outbox_lane l WHERE l.destination = p_destination AND l.expired_leases >= 2 AND l.state::text = 'R')
        AND NOT EXISTS (SELECT FROM {{p}}outbox_lane l WHERE l.expired_leases > 0 AND l.lease_owner = p_owner AND l.due_at > clock_timestamp()) THEN
        SELECT n.aggregate_id INTO suspect FROM {{p}}outbox_next_suspect({{p}}outbox_destination_name(p_destination, 'infinity'),
            {{p}}outbox_to_us(p_failed_before), p_owner, p_quota) n;
    END IF;
    IF suspect IS NOT NULL THEN
        RETURN QUERY WITH claimed AS MATERIALIZED (
            SELECT * FROM {{p}}outbox_claim_suspect(p_destination, p_owner, p_quota, p_lease_ms, p_failed_before, p_started, p_max_in_flight, suspect))
        SELECT * FROM claimed WHERE EXISTS (SELECT FROM claimed o WHERE o.kind = 'lease');
        IF FOUND THEN RETURN; END IF;
    END IF;
    RETURN QUERY SELECT * FROM {{p}}outbox_claim(p_destination, p_owner, p_quota, p_lease_ms, p_failed_before, p_started, p_max_in_flight, p_after, p_limit,
        p_tenants, p_since, p_leased_since, p_share, p_share_tenants, p_shares);
END
$$;
