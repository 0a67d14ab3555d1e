-- The name under which 0.7.0 calls outbox_blocked with p_by_cause.
-- replaced in: 0.8.0
CREATE OR REPLACE FUNCTION {{p}}outbox_blocked_causes(p_tenant text, p_limit bigint, p_by_cause boolean)
    RETURNS TABLE (destination text, state text, code text, lanes bigint, since timestamptz, error_text text,
        tenants bigint, tenant_id text, message_type text, failing_since timestamptz, next_at timestamptz,
        cause text, error_class text, error_location text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT g.* FROM {{p}}outbox_blocked(p_tenant, p_limit, p_by_cause) g
$$;
