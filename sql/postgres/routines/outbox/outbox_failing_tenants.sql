-- The breakers of the tenants that are failing and still have a lane to send. Index: outbox_lane_due, one entry for each. The caller has set the search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_failing_tenants() RETURNS SETOF {{p}}outbox_tenant_breaker LANGUAGE sql STABLE AS $$
    SELECT t.* FROM {{p}}outbox_tenant_breaker t WHERE t.state <> 'passing'
        AND (SELECT l.due_at FROM {{p}}outbox_lane l WHERE l.destination = t.destination AND l.tenant_id = t.tenant_id AND l.state <> 'X' ORDER BY l.due_at LIMIT 1) IS NOT NULL
$$;
