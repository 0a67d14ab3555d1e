-- The tenants that are paused or failing at a destination: paused ones first, then the oldest outages.
-- No locks. If there are any, it reads every lane, and the heads of their failed ones unless those are over 10,000.
CREATE OR REPLACE FUNCTION {{p}}outbox_tenant_states(p_tenant text, p_limit bigint)
    RETURNS TABLE (tenant_id text, destination text, breaker text, lanes bigint, failures bigint, failing_since timestamptz, probe_at timestamptz,
        retry_at timestamptz, error_code text, error_text text, message_type text, paused_at timestamptz, paused_by text, pause_reason text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = on SET enable_hashjoin = on SET jit = off AS $$
    WITH chosen AS MATERIALIZED (
        SELECT *
        FROM {{p}}outbox_failing_tenants() t
        FULL JOIN {{p}}outbox_tenant_pause p USING (destination, tenant_id)
        WHERE p_tenant IS NULL OR tenant_id = p_tenant COLLATE "C"
        ORDER BY p.paused_at, t.opened_at, tenant_id, destination
        LIMIT p_limit
    ), total AS MATERIALIZED (
        SELECT x.destination, x.tenant_id, sum(g.lanes)::bigint AS lanes,
            sum(g.lanes) FILTER (WHERE g.failed_at IS NOT NULL) AS failed,
            min(g.error_text COLLATE "C") FILTER (WHERE g.error_code = x.error_code) AS error_text
        FROM {{p}}outbox_lane_groups(p_tenant, true) g
        JOIN chosen x ON x.destination = g.destination AND x.tenant_id = g.tenant_id
        WHERE EXISTS (TABLE chosen) AND g.state <> 'X'
        GROUP BY x.destination, x.tenant_id
    ), shared AS MATERIALIZED (
        SELECT l.destination, l.tenant_id, min(m.message_type) AS message_type
        FROM (
            SELECT l.destination, l.tenant_id, l.aggregate_id, l.head_sequence
            FROM {{p}}outbox_lane l
            WHERE (SELECT sum(t.failed) FROM total t) <= 10000
                AND l.state <> 'X'
                AND l.failed_at IS NOT NULL
                AND (l.destination, l.tenant_id) IN (SELECT t.destination, t.tenant_id FROM total t)
            OFFSET 0) l
        CROSS JOIN LATERAL (
            SELECT m.message_type
            FROM {{p}}outbox_message m
            WHERE m.aggregate_id = l.aggregate_id
                AND m.aggregate_sequence >= l.head_sequence
                AND (m.destinations >> l.destination) & 1 = 1
            ORDER BY m.aggregate_sequence
            LIMIT 1) m
        GROUP BY l.destination, l.tenant_id
        HAVING min(m.message_type) = max(m.message_type)
    )
    SELECT x.tenant_id, d.name, coalesce(x.state, 'passing'), coalesce(t.lanes, 0), coalesce(x.failures, 0),
        x.failing_since, CASE WHEN x.opened_at IS NOT NULL THEN x.probe_at END,
        CASE WHEN x.retry_at > statement_timestamp() THEN x.retry_at END, x.error_code, t.error_text, s.message_type,
        x.paused_at, x.user_name, x.reason
    FROM chosen x
    JOIN {{p}}outbox_destination d ON d.destination = x.destination
    LEFT JOIN total t ON t.destination = x.destination AND t.tenant_id = x.tenant_id
    LEFT JOIN shared s ON s.destination = x.destination AND s.tenant_id = x.tenant_id
    ORDER BY x.paused_at, x.opened_at, x.tenant_id, x.destination
$$;
