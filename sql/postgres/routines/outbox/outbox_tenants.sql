-- Lanes and backlog by tenant and destination.
CREATE OR REPLACE FUNCTION {{p}}outbox_tenants(p_tenant text, p_limit bigint)
    RETURNS TABLE (tenant_id text, destination text, lanes bigint, dead bigint, leased bigint, backlog bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT t.tenant_id, t.destination, t.lanes, t.dead, t.leased, t.backlog FROM {{p}}outbox_tenant_backlogs(p_tenant, p_limit) t
$$;
