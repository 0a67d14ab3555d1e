-- The tenants that are paused or failing at a destination: paused ones first, then the oldest outages. No locks. Reads their lanes by outbox_lane_due, and the
-- head of each that has failed.
CREATE OR REPLACE FUNCTION {{p}}outbox_tenant_states(p_tenant text, p_limit bigint)
    RETURNS TABLE (tenant_id text, destination text, breaker text, lanes bigint, failures bigint, failing_since timestamptz, probe_at timestamptz,
        retry_at timestamptz, error_code text, error_text text, message_type text, paused_at timestamptz, paused_by text, pause_reason text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT x.tenant_id, d.name, coalesce(x.state, 'passing'), w.lanes, coalesce(x.failures, 0), x.failing_since, CASE WHEN x.opened_at IS NOT NULL THEN x.probe_at END,
        CASE WHEN x.retry_at > statement_timestamp() THEN x.retry_at END, x.error_code, w.error_text, w.message_type, x.paused_at, x.user_name, x.reason
    FROM (SELECT * FROM {{p}}outbox_failing_tenants() t FULL JOIN {{p}}outbox_tenant_pause p USING (destination, tenant_id)
        WHERE p_tenant IS NULL OR tenant_id = p_tenant COLLATE "C" ORDER BY p.paused_at, t.opened_at, tenant_id, destination LIMIT p_limit) x
    JOIN {{p}}outbox_destination d ON d.destination = x.destination
    CROSS JOIN LATERAL (SELECT count(*) AS lanes, min(y.error_text COLLATE "C") FILTER (WHERE y.error_code = x.error_code) AS error_text,
            CASE WHEN min(y.message_type) = max(y.message_type) THEN min(y.message_type) END AS message_type
        FROM (SELECT l.error_code, l.error_text, CASE WHEN l.failed_at IS NOT NULL THEN (SELECT m.message_type FROM {{p}}outbox_message m WHERE m.aggregate_id = l.aggregate_id
                AND m.aggregate_sequence >= l.head_sequence AND (m.destinations >> l.destination) & 1 = 1 ORDER BY m.aggregate_sequence LIMIT 1) END AS message_type
            FROM {{p}}outbox_lane l WHERE l.destination = x.destination AND l.tenant_id = x.tenant_id AND l.state <> 'X' OFFSET 0) y) w
    ORDER BY x.paused_at, x.opened_at, x.tenant_id, x.destination
$$;
