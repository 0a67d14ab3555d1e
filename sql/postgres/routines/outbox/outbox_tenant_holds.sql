-- Why the lanes of single tenants are held at a destination, as an object by tenant. An entry takes precedence over outbox_hold, so there is none while that
-- has a stronger reason. Read it through a scalar subquery: as a column of a join, a sort would copy it for each lane.
-- The caller has set the search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_tenant_holds(p_destination text) RETURNS jsonb LANGUAGE sql STABLE SET jit = off AS $$
    SELECT coalesce((SELECT jsonb_object_agg(t.tenant_id, CASE WHEN t.error_code = 'WEBHOOK_GONE' THEN 'ENDPOINT_GONE' ELSE 'BREAKER_OPEN' END)
            FROM {{p}}outbox_tenant_breaker t WHERE t.destination = d.destination AND t.state IN ('open', 'held')), '{}')
        || coalesce((SELECT jsonb_object_agg(p.tenant_id, 'TENANT_PAUSED'::text) FROM {{p}}outbox_tenant_pause p WHERE p.destination = d.destination), '{}')
    FROM {{p}}outbox_destination d WHERE d.name = p_destination AND coalesce({{p}}outbox_hold(p_destination), '') IN ('', 'BREAKER_OPEN', 'ROUTE_REMOVED')
$$;
