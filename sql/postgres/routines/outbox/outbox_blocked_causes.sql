-- Dead, failing and held lanes by destination and code, with the tenant and the type that they share. Reads every lane, and the head of each that has failed.
-- A lane also counts as failing when its failure used no attempt, and it stays in its group while it is being retried.
-- p_by_cause splits the dead and the failing ones by cause too.
CREATE OR REPLACE FUNCTION {{p}}outbox_blocked_causes(p_tenant text, p_limit bigint, p_by_cause boolean)
    RETURNS TABLE (destination text, state text, code text, lanes bigint, since timestamptz, error_text text, tenants bigint, tenant_id text, message_type text,
        failing_since timestamptz, next_at timestamptz, cause text, error_class text, error_location text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET enable_hashjoin = on SET jit = off AS $$
    WITH tenant AS MATERIALIZED (SELECT jsonb_object_agg(o.name, {{p}}outbox_tenant_holds(o.name)) FROM {{p}}outbox_destination o),
    hold AS MATERIALIZED (SELECT o.name, o.destination, {{p}}outbox_hold(o.name) AS hold FROM {{p}}outbox_destination o)
    SELECT x.name, CASE WHEN x.state = 'X' THEN 'dead' WHEN x.held IS NOT NULL THEN 'held' ELSE 'failing' END COLLATE "C", coalesce(x.held, x.error_code) COLLATE "C",
        count(*), min(coalesce(x.failed_at, CASE WHEN x.due_at <= statement_timestamp() THEN x.due_at END)), min(x.error_text COLLATE "C"),
        count(DISTINCT x.tenant_id), CASE WHEN min(x.tenant_id) = max(x.tenant_id) THEN min(x.tenant_id) END,
        CASE WHEN min(x.message_type) = max(x.message_type) THEN min(x.message_type) END,
        min(x.failing_since) FILTER (WHERE x.attempts > 0), min(x.due_at) FILTER (WHERE x.state = 'R' AND x.held IS NULL),
        CASE WHEN p_by_cause AND x.held IS NULL THEN coalesce(c.cause, 'none') END COLLATE "C",
        CASE WHEN min(c.cause) = max(c.cause) THEN min(c.error_class) END, CASE WHEN min(c.cause) = max(c.cause) THEN min(c.error_location) END
    FROM (SELECT d.name, l.destination, l.aggregate_id, l.head_sequence, l.tenant_id, l.state, l.attempts, l.due_at, l.failed_at, l.failing_since, l.error_code, l.error_text,
            CASE WHEN l.state = 'X' THEN NULL WHEN l.due_at >= '9999-12-31 00:00:00+00' THEN l.error_code
                ELSE coalesce((TABLE tenant) #>> ARRAY[d.name, l.tenant_id], d.hold) END AS held,
            CASE WHEN l.failed_at IS NOT NULL THEN (SELECT m.message_type FROM {{p}}outbox_message m WHERE m.aggregate_id = l.aggregate_id
                AND m.aggregate_sequence >= l.head_sequence AND (m.destinations >> l.destination) & 1 = 1 ORDER BY m.aggregate_sequence LIMIT 1) END AS message_type
        FROM {{p}}outbox_lane l JOIN hold d ON d.destination = l.destination
        WHERE p_tenant IS NULL OR l.tenant_id = p_tenant COLLATE "C" OFFSET 0) x
    LEFT JOIN LATERAL {{p}}outbox_head_cause(x.destination, x.aggregate_id, x.head_sequence, CASE WHEN p_by_cause THEN x.failed_at END) c ON true
    WHERE x.state = 'X' OR x.failed_at IS NOT NULL OR x.held IN ('BREAKER_OPEN', 'ENDPOINT_GONE')
        OR ((x.held IS NOT NULL OR x.attempts > 0) AND (x.state = 'R' OR x.due_at <= statement_timestamp()))
    GROUP BY 1, 2, 3, 12 ORDER BY 2, 4 DESC, x.name COLLATE "C", 3 NULLS FIRST, 12 LIMIT p_limit
$$;
