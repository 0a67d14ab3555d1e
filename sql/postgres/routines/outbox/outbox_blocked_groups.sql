-- Dead, failing and held lanes by destination and code, with the tenant and the type that they share. Reads every lane, and the head of each that has failed.
-- A lane also counts as failing when its failure used no attempt, and it stays in its group while it is being retried.
CREATE OR REPLACE FUNCTION {{p}}outbox_blocked_groups(p_tenant text, p_limit bigint)
    RETURNS TABLE (destination text, state text, code text, lanes bigint, since timestamptz, error_text text, tenants bigint, tenant_id text, message_type text,
        failing_since timestamptz, next_at timestamptz)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET enable_hashjoin = on SET jit = off AS $$
    SELECT g.destination, g.state, g.code, g.lanes, g.since, g.error_text, g.tenants, g.tenant_id, g.message_type, g.failing_since, g.next_at
    FROM {{p}}outbox_blocked_causes(p_tenant, p_limit, false) g
$$;
