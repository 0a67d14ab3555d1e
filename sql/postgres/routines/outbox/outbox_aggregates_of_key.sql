-- Skips through outbox_aggregate_pkey: two probes for each pair of a tenant and an aggregate type.
CREATE OR REPLACE FUNCTION {{p}}outbox_aggregates_of_key(p_key text, p_tenant text, p_limit bigint)
    RETURNS TABLE (tenant_id text, aggregate_type text, aggregate_key text, last_sequence bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
    WITH RECURSIVE pair AS (
        (SELECT a.tenant_id, a.aggregate_type FROM {{p}}outbox_aggregate a WHERE a.tenant_id >= coalesce(p_tenant, '') COLLATE "C" ORDER BY 1, 2 LIMIT 1)
        UNION ALL
        SELECT n.tenant_id, n.aggregate_type FROM pair p CROSS JOIN LATERAL (SELECT a.tenant_id, a.aggregate_type FROM {{p}}outbox_aggregate a
            WHERE (a.tenant_id, a.aggregate_type) > (p.tenant_id, p.aggregate_type) ORDER BY 1, 2 LIMIT 1) n
        WHERE p_tenant IS NULL OR p.tenant_id = p_tenant COLLATE "C")
    SELECT x.* FROM pair p CROSS JOIN LATERAL (SELECT a.tenant_id, a.aggregate_type, a.aggregate_key, a.last_sequence FROM {{p}}outbox_aggregate a
        WHERE a.tenant_id = p.tenant_id AND a.aggregate_type = p.aggregate_type AND a.aggregate_key = p_key COLLATE "C" LIMIT 1) x
    WHERE p_tenant IS NULL OR p.tenant_id = p_tenant COLLATE "C" LIMIT p_limit
$$;
