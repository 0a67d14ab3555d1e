-- The figures behind the outbox's metrics, by destination and tenant, and how many tenants were left out.
-- A lane's span of sequences includes messages for other destinations, so its own are counted while all spans together are at most 10,000.
CREATE OR REPLACE FUNCTION {{p}}outbox_gauges() RETURNS TABLE (name text, label text, value bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    WITH tenant AS MATERIALIZED (SELECT jsonb_object_agg(o.name, {{p}}outbox_tenant_holds(o.name)) FROM {{p}}outbox_destination o),
    hold AS MATERIALIZED (SELECT o.name, o.destination, {{p}}outbox_hold(o.name) AS hold FROM {{p}}outbox_destination o),
    lane AS MATERIALIZED (
        SELECT d.name AS destination, l.destination AS number, l.aggregate_id, l.head_sequence, l.tenant_id, l.state, l.attempts, l.due_at > clock_timestamp() AS ahead,
            CASE WHEN l.state <> 'X' AND l.attempts > 0 AND coalesce((TABLE tenant) #>> ARRAY[d.name, l.tenant_id], d.hold) IS NULL AND l.due_at < '9999-12-31 00:00:00+00'
                THEN l.failing_since END AS failing_since,
            l.state = 'R' AND (l.due_at >= '9999-12-31 00:00:00+00' OR coalesce((TABLE tenant) #>> ARRAY[d.name, l.tenant_id], d.hold) IS NOT NULL) AS held,
            CASE WHEN l.head_sequence < (SELECT {{p}}outbox_last_jump()) -- the lane may span a jump of the sequence
                THEN (SELECT count(*) - 1 FROM {{p}}outbox_message m WHERE m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence)
                ELSE a.last_sequence - l.head_sequence END AS span,
            (SELECT m.created_at FROM {{p}}outbox_message m WHERE m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence
                AND (m.destinations >> l.destination) & 1 = 1 ORDER BY m.aggregate_sequence LIMIT 1) AS head_at
        FROM hold d LEFT JOIN {{p}}outbox_lane l ON l.destination = d.destination
        LEFT JOIN {{p}}outbox_aggregate a ON a.tenant_id = l.tenant_id AND a.aggregate_type = l.aggregate_type AND a.aggregate_key = l.aggregate_key),
    place AS (
        SELECT l.destination, count(*) FILTER (WHERE l.state = 'R' AND l.attempts = 0 AND NOT l.held) AS ready, count(*) FILTER (WHERE l.held) AS held,
            count(*) FILTER (WHERE l.state = 'R' AND l.attempts > 0 AND NOT l.held) AS waiting, count(*) FILTER (WHERE l.state = 'L' AND l.ahead) AS leased,
            count(*) FILTER (WHERE l.state = 'L' AND NOT l.ahead) AS expired, count(*) FILTER (WHERE l.state = 'X') AS dead,
            coalesce(sum(l.behind) FILTER (WHERE l.state = 'X'), 0)::bigint AS behind_dead,
            coalesce(sum(l.behind + 1) FILTER (WHERE l.head_at IS NOT NULL), 0)::bigint AS backlog,
            coalesce(extract(epoch FROM clock_timestamp() - min(l.head_at)) * 1000000, 0)::bigint AS head_age_us,
            coalesce(extract(epoch FROM clock_timestamp() - min(l.failing_since)) * 1000000, 0)::bigint AS failing_age_us
        FROM (SELECT l.*, CASE WHEN l.span > 0 AND (SELECT sum(o.span) FROM lane o) <= 10000
            THEN (SELECT greatest(count(*) - 1, 0) FROM {{p}}outbox_message m WHERE m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence
                AND (m.destinations >> l.number) & 1 = 1) ELSE l.span END AS behind FROM lane l) l GROUP BY l.destination),
    failing AS MATERIALIZED (SELECT t.destination, t.tenant_id FROM {{p}}outbox_failing_tenants() t JOIN hold d ON d.destination = t.destination
        WHERE (TABLE tenant) #>> ARRAY[d.name, t.tenant_id] <> 'TENANT_PAUSED')
    SELECT x.name, p.destination, x.value FROM place p CROSS JOIN LATERAL (VALUES ('ready', p.ready), ('waiting', p.waiting), ('held', p.held), ('leased', p.leased),
        ('expired', p.expired), ('dead', p.dead), ('behind_dead', p.behind_dead), ('backlog', p.backlog), ('head_age_us', p.head_age_us),
        ('failing_age_us', p.failing_age_us)) x (name, value)
    UNION ALL
    SELECT 'breaker_open', d.name, (d.name IN (SELECT u.destination FROM {{p}}outbox_outages() u WHERE u.only_tenant IS NULL))::int FROM hold d
    UNION ALL
    SELECT 'tenants_failing', d.name, (SELECT count(*) FROM failing f WHERE f.destination = d.destination) FROM hold d
    UNION ALL
    (SELECT 'tenant_failing', f.tenant_id, count(*) FROM failing f GROUP BY f.tenant_id ORDER BY 2 LIMIT 100)
    UNION ALL
    (SELECT 'tenant', l.tenant_id, count(*) FROM lane l WHERE l.tenant_id IS NOT NULL GROUP BY l.tenant_id ORDER BY 3 DESC, 2 LIMIT 100)
    UNION ALL
    SELECT 'tenants_rest', NULL, greatest(count(DISTINCT l.tenant_id) - 100, 0) FROM lane l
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
