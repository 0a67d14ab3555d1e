-- Lanes with work and their causes: dead ones first, then the oldest failures; with p_after, by place from there on.
-- A NULL filter matches all, and the cause 'none' matches the lanes without one.
-- `behind` counts the lane's messages after the head, up to 1,000.
-- No locks. Reads every lane, causes until the page is full, and messages only for the page.
CREATE OR REPLACE FUNCTION {{p}}outbox_lanes(p_tenant text, p_destination text, p_state text, p_code text,
    p_before timestamptz, p_limit bigint, p_after bigint, p_cause text DEFAULT NULL)
    RETURNS TABLE (destination text, tenant_id text, aggregate_type text, aggregate_key text, status text,
        head_sequence bigint, message_id uuid, message_type text, attempts bigint, due_at timestamptz, owner text,
        error_code text, error_text text, behind bigint, head_at timestamptz, failed_at timestamptz, place bigint,
        held text, cause text, error_class text, error_location text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = on SET enable_hashjoin = on SET jit = off AS $$
    -- The holds are computed once for each destination, not for each lane.
    WITH tenant_holds AS MATERIALIZED (
        SELECT jsonb_object_agg(d.name, {{p}}outbox_tenant_holds(d.name))
        FROM {{p}}outbox_destination d
    ), hold AS MATERIALIZED (
        SELECT d.name, d.destination, {{p}}outbox_hold(d.name) AS code
        FROM {{p}}outbox_destination d
    ), lane AS (
        SELECT l.*, h.name,
            l.aggregate_id * 64 + l.destination AS place,
            l.state = 'R' AND l.due_at >= '9999-12-31 00:00:00+00' AS aside,
            CASE WHEN l.state = 'R' AND l.due_at >= '9999-12-31 00:00:00+00' THEN l.error_code
                WHEN l.state = 'R' OR (l.state = 'L' AND l.due_at <= statement_timestamp())
                    THEN coalesce((TABLE tenant_holds) #>> ARRAY[h.name, l.tenant_id], h.code) END AS held,
            CASE WHEN l.state = 'X' THEN 'DeadLettered'
                WHEN l.state = 'L' AND l.due_at > statement_timestamp() THEN 'Dispatching'
                WHEN l.attempts > 0 THEN 'Failed'
                ELSE 'Pending' END AS status
        FROM {{p}}outbox_lane l
        JOIN hold h ON h.destination = l.destination
    ), matching AS (
        SELECT l.*
        FROM lane l
        WHERE (p_tenant IS NULL OR l.tenant_id = p_tenant)
            AND (p_destination IS NULL OR l.name = p_destination)
            AND (p_state IS NULL OR l.status = p_state)
            AND (p_code IS NULL OR p_code IN (l.error_code, l.held))
            AND (p_before IS NULL OR l.failed_at < p_before)
            AND (p_after IS NULL OR l.place > p_after)
        ORDER BY CASE WHEN p_after IS NOT NULL THEN l.place END, l.state = 'X' DESC, l.attempts > 0 DESC, l.failed_at,
            l.tenant_id, l.aggregate_type, l.aggregate_key, l.name
        LIMIT CASE WHEN p_cause IS NULL THEN p_limit END
    ), page AS (
        SELECT l.*, c.*
        FROM matching l
        LEFT JOIN LATERAL {{p}}outbox_head_cause(l.destination, l.aggregate_id, l.head_sequence, l.failed_at) c ON true
        WHERE p_cause IS NULL OR coalesce(c.cause, 'none') = p_cause
        LIMIT p_limit
    )
    SELECT l.name, l.tenant_id, l.aggregate_type, l.aggregate_key, l.status,
        coalesce(head.aggregate_sequence, l.head_sequence), head.message_id, head.message_type, l.attempts::bigint,
        CASE WHEN l.state <> 'X' AND NOT l.aside THEN l.due_at END, l.lease_owner, l.error_code, l.error_text,
        (SELECT count(*) FROM (
            SELECT 1
            FROM {{p}}outbox_message m
            WHERE m.aggregate_id = l.aggregate_id
                AND m.aggregate_sequence > head.aggregate_sequence
                AND (m.destinations >> l.destination) & 1 = 1
            LIMIT 1000) later),
        head.created_at, l.failed_at, l.place, l.held, l.cause, l.error_class, l.error_location
    FROM page l
    LEFT JOIN LATERAL (
        SELECT m.aggregate_sequence, m.message_id, m.message_type, m.created_at
        FROM {{p}}outbox_message m
        WHERE m.aggregate_id = l.aggregate_id
            AND m.aggregate_sequence >= l.head_sequence
            AND (m.destinations >> l.destination) & 1 = 1
        ORDER BY m.aggregate_sequence
        LIMIT 1) head ON true
    ORDER BY CASE WHEN p_after IS NOT NULL THEN l.place END, l.state = 'X' DESC, l.attempts > 0 DESC, l.failed_at,
        l.tenant_id, l.aggregate_type, l.aggregate_key, l.name
$$;
