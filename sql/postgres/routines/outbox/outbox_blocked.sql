-- Dead, failing and held lanes by destination and code, with the tenant and the type that they share.
-- p_by_cause splits the dead and the failing ones by cause too.
-- A lane also counts as failing when its failure used no attempt, and it stays in its group while it is being retried.
-- If more than p_heads_max lanes have failed with one code at a destination, their types and causes are not read.
-- No locks. Reads every lane, and again if some have failed.
CREATE OR REPLACE FUNCTION {{p}}outbox_blocked(p_tenant text, p_limit bigint, p_by_cause boolean DEFAULT false,
    p_heads_max bigint DEFAULT NULL)
    RETURNS TABLE (destination text, state text, code text, lanes bigint, since timestamptz, error_text text,
        tenants bigint, tenant_id text, message_type text, failing_since timestamptz, next_at timestamptz,
        cause text, error_class text, error_location text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = on SET enable_hashjoin = on SET jit = off AS $$
    -- The holds are computed once for each destination, not for each lane.
    WITH tenant_holds AS MATERIALIZED (
        SELECT jsonb_object_agg(d.name, {{p}}outbox_tenant_holds(d.name))
        FROM {{p}}outbox_destination d
    ), hold AS MATERIALIZED (
        SELECT d.name, d.destination, {{p}}outbox_hold(d.name) AS code
        FROM {{p}}outbox_destination d
    ), grouped AS MATERIALIZED (
        SELECT g.*,
            CASE WHEN g.failed_at IS NOT NULL THEN concat(g.destination, g.state = 'X', g.error_code) END AS failure
        FROM {{p}}outbox_lane_groups(p_tenant, EXISTS (
            SELECT FROM hold h WHERE h.code IS NOT NULL OR (TABLE tenant_holds) -> h.name <> '{}')) g
    ), examined AS MATERIALIZED (
        SELECT g.failure
        FROM grouped g
        WHERE g.failure IS NOT NULL
        GROUP BY g.failure
        HAVING p_heads_max IS NULL OR sum(g.lanes) <= p_heads_max
    ), lane AS (
        SELECT h.name, l.*,
            l.failed_at IS NOT NULL AND l.aggregate_id IS NULL AS is_unexamined,
            CASE WHEN l.state = 'X' THEN NULL
                WHEN l.due_at >= '9999-12-31 00:00:00+00' THEN l.error_code
                ELSE coalesce((TABLE tenant_holds) #>> ARRAY[h.name, l.tenant_id], h.code) END AS held,
            CASE WHEN l.aggregate_id IS NOT NULL THEN (
                SELECT m.message_type
                FROM {{p}}outbox_message m
                WHERE m.aggregate_id = l.aggregate_id
                    AND m.aggregate_sequence >= l.head_sequence
                    AND (m.destinations >> l.destination) & 1 = 1
                ORDER BY m.aggregate_sequence
                LIMIT 1) END AS message_type
        FROM (
            SELECT l.destination, l.tenant_id, l.state, l.attempts, l.due_at, l.failed_at, l.failing_since,
                l.error_code, l.error_text, 1 AS lanes, l.aggregate_id, l.head_sequence
            FROM {{p}}outbox_lane l
            WHERE EXISTS (TABLE examined)
                AND (p_tenant IS NULL OR l.tenant_id = p_tenant COLLATE "C")
                AND l.failed_at IS NOT NULL
                AND concat(l.destination, l.state = 'X', l.error_code) IN (TABLE examined)
            UNION ALL
            SELECT g.destination, g.tenant_id COLLATE "C", g.state, g.attempts, g.due_at, g.failed_at, g.failing_since,
                g.error_code, g.error_text, g.lanes, NULL, NULL
            FROM grouped g
            WHERE g.failure IS NULL OR g.failure NOT IN (TABLE examined)) l
        JOIN hold h ON h.destination = l.destination
        OFFSET 0 -- keeps each subquery to one run for a lane
    )
    SELECT l.name,
        CASE WHEN l.state = 'X' THEN 'dead' WHEN l.held IS NOT NULL THEN 'held' ELSE 'failing' END COLLATE "C"
            AS group_state,
        coalesce(l.held, l.error_code) COLLATE "C" AS group_code,
        sum(l.lanes)::bigint,
        min(coalesce(l.failed_at, CASE WHEN l.due_at <= statement_timestamp() THEN l.due_at END)),
        min(l.error_text COLLATE "C"),
        count(DISTINCT l.tenant_id),
        CASE WHEN min(l.tenant_id) = max(l.tenant_id) THEN min(l.tenant_id) END,
        CASE WHEN min(l.message_type) = max(l.message_type) AND NOT bool_or(l.is_unexamined) THEN min(l.message_type) END,
        min(l.failing_since) FILTER (WHERE l.attempts > 0),
        min(l.due_at) FILTER (WHERE l.state = 'R' AND l.held IS NULL),
        CASE WHEN p_by_cause AND l.held IS NULL AND NOT l.is_unexamined THEN coalesce(c.cause, 'none') END COLLATE "C"
            AS group_cause,
        CASE WHEN min(c.cause) = max(c.cause) AND NOT bool_or(l.is_unexamined) THEN min(c.error_class) END,
        CASE WHEN min(c.cause) = max(c.cause) AND NOT bool_or(l.is_unexamined) THEN min(c.error_location) END
    FROM lane l
    LEFT JOIN LATERAL {{p}}outbox_head_cause(l.destination, l.aggregate_id, l.head_sequence,
        CASE WHEN p_by_cause AND NOT l.is_unexamined THEN l.failed_at END) c ON true
    WHERE l.state = 'X'
        OR l.failed_at IS NOT NULL
        OR l.held IN ('BREAKER_OPEN', 'ENDPOINT_GONE')
        OR ((l.held IS NOT NULL OR l.attempts > 0) AND (l.state = 'R' OR l.due_at <= statement_timestamp()))
    GROUP BY l.name, group_state, group_code, group_cause
    ORDER BY group_state, sum(l.lanes) DESC, l.name COLLATE "C", group_code NULLS FIRST,
        group_cause NULLS FIRST
    LIMIT p_limit
$$;
