-- Whom each destination's open breaker concerns. No locks.
-- holds_all: every lane waits, because the destination is held, or because a worker of 0.3.0 opened the breaker.
-- only_tenant: one of several tenants fails, and the breaker is open only because the others have sent nothing since.
-- The times are the earliest of its failing tenants.
CREATE OR REPLACE FUNCTION {{p}}outbox_outages() RETURNS TABLE (destination text, holds_all boolean, only_tenant text, probe_at timestamptz, retry_at timestamptz)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT d.name, b.probe_at IS NOT NULL OR NOT EXISTS (SELECT FROM {{p}}outbox_tenant_breaker o WHERE o.destination = b.destination AND o.state <> 'passing'),
        CASE WHEN b.probe_at IS NULL AND t.tenants = 1 AND (SELECT min(a.tenant_id) <> max(a.tenant_id) FROM {{p}}outbox_aggregate a) THEN t.tenant END, t.probe_at, t.retry_at
    FROM {{p}}outbox_breaker b JOIN {{p}}outbox_destination d ON d.destination = b.destination
    CROSS JOIN LATERAL (SELECT count(*) AS tenants, min(f.tenant_id) AS tenant, min(f.probe_at) AS probe_at,
            CASE WHEN bool_and((f.retry_at > statement_timestamp()) IS TRUE) THEN min(f.retry_at) END AS retry_at
        FROM {{p}}outbox_failing_tenants() f WHERE f.destination = b.destination) t
    WHERE b.opened_at IS NOT NULL
$$;
