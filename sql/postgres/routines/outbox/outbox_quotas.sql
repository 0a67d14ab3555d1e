-- Of each destination that a worker takes lanes for the smallest configured quota, or else the sum of the threads' defaults,
-- and how many tenants hold it while more of theirs is due; then those tenants,
-- up to 100, those with the most leases first. Indexes: outbox_lane_leased, an entry for each lane in flight; outbox_lane_due, the first of a tenant that holds
-- its quota. Never what waits behind it.
CREATE OR REPLACE FUNCTION {{p}}outbox_quotas() RETURNS TABLE (destination text, quota bigint, tenants bigint, tenant_id text, leases bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off
    SET jit = off AS $$
    WITH quota AS MATERIALIZED (
        SELECT d.destination AS number, d.name,
            coalesce(min(w.tenant_quota) FILTER (WHERE w.quota_per_thread IS NOT TRUE), CAST(sum(w.tenant_quota * w.threads) AS bigint)) AS quota
        FROM {{p}}outbox_worker w CROSS JOIN LATERAL jsonb_each_text(w.holds) h JOIN {{p}}outbox_destination d ON d.name = h.key
        WHERE w.expected_by >= statement_timestamp() AND w.drain_at IS NULL AND h.value = '' AND w.tenant_quota IS NOT NULL GROUP BY d.destination, d.name),
    full_hand AS MATERIALIZED (
        SELECT q.number, q.quota, l.tenant_id, count(*) AS leases
        FROM quota q JOIN {{p}}outbox_lane l ON l.destination = q.number AND l.state = 'L' AND l.due_at > statement_timestamp()
        GROUP BY q.number, q.quota, l.tenant_id HAVING count(*) >= q.quota),
    at_quota AS MATERIALIZED (
        SELECT f.number, f.tenant_id, f.leases FROM full_hand f WHERE (SELECT l.due_at FROM {{p}}outbox_lane l WHERE l.destination = f.number
            AND l.tenant_id = f.tenant_id AND l.state <> 'X' AND l.due_at <= statement_timestamp() ORDER BY l.due_at LIMIT 1) IS NOT NULL),
    told AS (
        SELECT q.name, q.quota, count(a.tenant_id) AS tenants, NULL::text AS tenant_id, coalesce(sum(a.leases), 0)::bigint AS leases
        FROM quota q LEFT JOIN at_quota a ON a.number = q.number GROUP BY q.name, q.quota
        UNION ALL
        (SELECT q.name, q.quota, 1, a.tenant_id, a.leases FROM at_quota a JOIN quota q ON q.number = a.number ORDER BY a.leases DESC, a.tenant_id LIMIT 100))
    SELECT t.name, t.quota, t.tenants, t.tenant_id, t.leases FROM told t ORDER BY t.name, t.tenant_id NULLS FIRST
$$;
