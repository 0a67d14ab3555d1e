-- The figures behind the outbox's metrics, by destination and tenant, and how many tenants were left out.
CREATE OR REPLACE FUNCTION {{p}}outbox_gauges() RETURNS TABLE (name text, label text, value bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    WITH place AS MATERIALIZED (
        SELECT b.*,
            coalesce(extract(epoch FROM clock_timestamp() - b.head_at) * 1000000, 0)::bigint AS head_age_us,
            coalesce(extract(epoch FROM clock_timestamp() - b.failing_since) * 1000000, 0)::bigint AS failing_age_us
        FROM {{p}}outbox_backlogs(true) b
    ), tenant AS MATERIALIZED (
        SELECT t.key COLLATE "C" AS tenant_id, sum(t.value::bigint)::bigint AS lanes
        FROM place p, jsonb_each_text(p.tenants) t
        GROUP BY 1
    ), tenant_holds AS MATERIALIZED (
        SELECT jsonb_object_agg(d.name, {{p}}outbox_tenant_holds(d.name))
        FROM {{p}}outbox_destination d
    ), failing AS MATERIALIZED (
        SELECT t.destination, t.tenant_id
        FROM {{p}}outbox_failing_tenants() t
        JOIN {{p}}outbox_destination d ON d.destination = t.destination
        WHERE (TABLE tenant_holds) #>> ARRAY[d.name, t.tenant_id] <> 'TENANT_PAUSED'
    )
    SELECT x.name, p.destination, x.value FROM place p CROSS JOIN LATERAL (VALUES ('ready', p.ready), ('waiting', p.waiting), ('held', p.held), ('leased', p.leased),
        ('expired', p.expired), ('dead', p.dead), ('behind_dead', p.behind_dead), ('backlog', p.backlog), ('head_age_us', p.head_age_us),
        ('failing_age_us', p.failing_age_us)) x (name, value)
    UNION ALL
    SELECT 'breaker_open', d.name, (d.name IN (SELECT u.destination FROM {{p}}outbox_outages() u WHERE u.only_tenant IS NULL))::int FROM {{p}}outbox_destination d
    UNION ALL
    SELECT 'tenants_failing', d.name, (SELECT count(*) FROM failing f WHERE f.destination = d.destination) FROM {{p}}outbox_destination d
    UNION ALL
    (SELECT 'tenant_failing', f.tenant_id, count(*) FROM failing f GROUP BY f.tenant_id ORDER BY 2 LIMIT 100)
    UNION ALL
    (SELECT 'tenant', t.tenant_id, t.lanes FROM tenant t ORDER BY 3 DESC, 2 LIMIT 100)
    UNION ALL
    SELECT 'tenants_rest', NULL, greatest(count(*) - 100, 0) FROM tenant
    UNION ALL
    SELECT x.name, NULL, x.value FROM {{p}}outbox_total t CROSS JOIN LATERAL (VALUES ('sent', t.sent), ('failed', t.failed),
        ('dead_letters', t.dead_letters), ('fenced', t.fenced)) x (name, value)
    UNION ALL
    SELECT 'workers', NULL, count(*) FROM {{p}}outbox_worker w WHERE w.expected_by >= clock_timestamp()
    UNION ALL
    SELECT 'workers_silent', NULL, count(*) FROM {{p}}outbox_worker w WHERE w.expected_by < clock_timestamp()
    UNION ALL
    SELECT 'inbox_duplicates', NULL, count(*) FROM (SELECT 1 FROM {{p}}inbox_repeat r WHERE r.outcome = 'duplicate' LIMIT 10000) r
    UNION ALL
    SELECT 'inbox_conflicts', NULL, count(*) FROM (SELECT 1 FROM {{p}}inbox_repeat r WHERE r.outcome = 'conflict' LIMIT 10000) r
    UNION ALL
    SELECT 'applied_us', NULL, m.median FROM (SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY
            greatest(extract(epoch FROM f.stated_at - m.created_at) * 1000000, 0)::bigint) AS median
        FROM (SELECT r.aggregate_id, r.aggregate_sequence, r.stated_at FROM {{p}}outbox_receipt r WHERE r.fact = 'Applied' ORDER BY r.id DESC LIMIT 1000) f
        JOIN {{p}}outbox_message m ON m.aggregate_id = f.aggregate_id AND m.aggregate_sequence = f.aggregate_sequence) m WHERE m.median IS NOT NULL
$$;
