-- The throttled tenants that have a lane to send. It returns up to p_limit that are recovering and as many that are failing, so that neither kind hides
-- the other. Each kind is in the order of its last turns, from p_recovering_from or p_failing_from on; NULL begins at the one that has waited longest.
-- The last row has no tenant: `skipped` counts those that it read in vain, and served_at is the time of the call.
-- p_started: see outbox_claim_gate. p_failed_before: see outbox_claim.
-- No locks. Indexes: outbox_tenant_breaker_turn, and a tenant's first entry in outbox_lane_due.
CREATE OR REPLACE FUNCTION {{p}}outbox_throttled_tenants(p_destination smallint, p_limit bigint, p_with_slow boolean, p_started timestamptz, p_failed_before timestamptz,
    p_recovering_from timestamptz, p_failing_from timestamptz)
    RETURNS TABLE (tenant_id text, version bigint, state text, failing_since timestamptz, slow boolean, probe_due boolean, served_at timestamptz, skipped bigint)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off
    SET plan_cache_mode = force_generic_plan SET jit = off AS $$
#variable_conflict use_column
DECLARE
    begun constant timestamptz := clock_timestamp();
    any_paused constant boolean := EXISTS (SELECT FROM {{p}}outbox_tenant_pause p WHERE p.destination = p_destination);
    turns NO SCROLL CURSOR (recovering boolean, since timestamptz) FOR
        SELECT t.tenant_id, {{p}}outbox_to_us(t.changed_at), t.state, t.failing_since, t.slow_until IS NOT NULL, t.probe_due, t.served_at,
            t.throttled_until > begun AND (t.retry_at > begun) IS NOT TRUE AND (p_with_slow OR t.slow_until IS NULL) AND (t.state <> 'held' OR t.probe_due)
            AND NOT (any_paused AND EXISTS (SELECT FROM {{p}}outbox_tenant_pause p
                WHERE p.destination = p_destination AND p.tenant_id = t.tenant_id OFFSET 0))
            AND EXISTS (SELECT FROM {{p}}outbox_lane l WHERE l.destination = p_destination AND l.tenant_id = t.tenant_id AND l.state <> 'X'
                AND l.due_at <= CASE WHEN t.probe_due AND t.state IN ('open', 'held') THEN '9999-12-30 00:00:00+00' ELSE begun END
                AND (l.due_at <= begun OR (l.state = 'R' AND l.failed_at IS NOT NULL)) AND (l.failed_at >= p_failed_before) IS NOT TRUE OFFSET 0)
        FROM (SELECT b.*, (b.probe_at > begun) IS NOT TRUE OR b.changed_at < p_started AS probe_due FROM {{p}}outbox_tenant_breaker b
            WHERE b.destination = p_destination AND b.throttled_until IS NOT NULL AND (b.state = 'passing') = recovering AND b.served_at >= since) t
        ORDER BY t.served_at;
    is_recovering boolean;
    can_send boolean;
    listed bigint;
    in_vain bigint := 0;
BEGIN
    FOREACH is_recovering IN ARRAY ARRAY[true, false] LOOP
        listed := 0;
        OPEN turns (is_recovering, coalesce(CASE WHEN is_recovering THEN p_recovering_from ELSE p_failing_from END, '-infinity'));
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
    RETURN QUERY SELECT NULL::text, NULL::bigint, NULL::text, NULL::timestamptz, NULL::boolean, NULL::boolean, begun, in_vain;
END
$$;

-- The same for the workers of 0.7.0, with both kinds in one order.
-- replaced in: 0.8.0
CREATE OR REPLACE FUNCTION {{p}}outbox_throttled_tenants(p_destination smallint, p_limit bigint, p_with_slow boolean, p_started timestamptz, p_failed_before timestamptz)
    RETURNS TABLE (tenant_id text, version bigint, state text, failing_since timestamptz, slow boolean, probe_due boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_generic_plan SET jit = off AS $$
BEGIN
    RETURN QUERY SELECT t.tenant_id, t.version, t.state, t.failing_since, t.slow, t.probe_due
    FROM {{p}}outbox_throttled_tenants(p_destination, p_limit, p_with_slow, p_started, p_failed_before, NULL, NULL) t
    WHERE t.tenant_id IS NOT NULL ORDER BY t.served_at;
END
$$;
