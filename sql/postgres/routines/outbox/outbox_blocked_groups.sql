-- The name under which 0.7.0 calls outbox_blocked without p_by_cause.
-- replaced in: 0.8.0
CREATE OR REPLACE FUNCTION {{p}}outbox_blocked_groups(p_tenant text, p_limit bigint)
    RETURNS TABLE (destination text, state text, code text, lanes bigint, since timestamptz, error_text text,
        tenants bigint, tenant_id text, message_type text, failing_since timestamptz, next_at timestamptz)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT g.destination, g.state, g.code, g.lanes, g.since, g.error_text, g.tenants, g.tenant_id, g.message_type,
        g.failing_since, g.next_at
    FROM {{p}}outbox_blocked(p_tenant, p_limit) g
$$;
