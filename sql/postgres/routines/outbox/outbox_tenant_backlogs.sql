-- The name under which 0.7.0 calls outbox_tenants.
-- replaced in: 0.8.0
CREATE OR REPLACE FUNCTION {{p}}outbox_tenant_backlogs(p_tenant text, p_limit bigint)
    RETURNS TABLE (tenant_id text, destination text, lanes bigint, dead bigint, leased bigint, backlog bigint,
        failing bigint, paused boolean)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT t.* FROM {{p}}outbox_tenants(p_tenant, p_limit) t
$$;
