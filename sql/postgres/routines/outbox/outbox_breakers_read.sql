-- The breaker of a destination (item 0), and those of the given tenants that have one (items from 1), with the database's clock. No locks. Index: the primary keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_breakers_read(p_destination smallint, p_tenants text[])
    RETURNS TABLE (item bigint, version bigint, state text, failing_since timestamptz, failures bigint, lanes bigint, opened_at timestamptz, probes bigint,
        probe_at timestamptz, retry_at timestamptz, throttled_until timestamptz, slow_until timestamptz, read_at timestamptz)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET plan_cache_mode = force_generic_plan SET jit = off AS $$
#variable_conflict use_column
BEGIN
    RETURN QUERY SELECT 0::bigint, coalesce(b.version, 0),
        CASE WHEN b.failing_since IS NULL THEN 'passing' WHEN b.opened_at IS NULL THEN 'failing' WHEN b.probe_at IS NULL OR h.destination IS NULL THEN 'open' ELSE 'held' END,
        b.failing_since, coalesce(b.failures, 0), coalesce(b.lanes, 0), b.opened_at, coalesce(b.probes, 0), b.probe_at, b.retry_at, NULL::timestamptz,
        NULL::timestamptz, clock_timestamp()
    FROM (SELECT) one LEFT JOIN {{p}}outbox_breaker b ON b.destination = p_destination
    LEFT JOIN {{p}}outbox_breaker_hold h ON h.destination = p_destination AND h.failing_since = b.failing_since
    UNION ALL
    SELECT u.item, {{p}}outbox_to_us(t.changed_at), t.state, t.failing_since, t.failures, t.lanes, t.opened_at, 0, t.probe_at, t.retry_at, t.throttled_until,
        t.slow_until, clock_timestamp()
    FROM unnest(p_tenants) WITH ORDINALITY u (tenant, item)
    CROSS JOIN LATERAL (SELECT o.* FROM {{p}}outbox_tenant_breaker o WHERE o.destination = p_destination AND o.tenant_id = u.tenant OFFSET 0) t;
END
$$;
