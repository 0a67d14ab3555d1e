-- These messages, with a row for each destination. The columns from head_id on describe the lane in which the message still waits. p_tenants NULL: all.
-- The statuses are those of producer_outbox, which would read the lanes again for each message, and `delayed`.
-- No locks. Reads the lanes once, and all else by a unique index.
CREATE OR REPLACE FUNCTION {{p}}outbox_story_messages(p_ids jsonb, p_tenants jsonb)
    RETURNS TABLE (message_id uuid, correlation_id uuid, causation_id uuid, tenant_id text, aggregate_type text, aggregate_key text, aggregate_sequence bigint,
        message_type text, origin text, created_at timestamptz, destination text, status text, head_id uuid, head_type text, head_status text, attempts bigint,
        due_at timestamptz, failed_at timestamptz, held text, error_code text, error_class text, error_location text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_hashjoin = on SET jit = off AS $$
    WITH wanted AS MATERIALIZED (SELECT DISTINCT jsonb_array_elements_text(p_ids)::uuid AS id),
    message AS MATERIALIZED (SELECT m.* FROM wanted w CROSS JOIN LATERAL (SELECT o.message_id, o.correlation_id, o.causation_id, o.tenant_id, o.aggregate_type,
            o.aggregate_key, o.aggregate_id, o.aggregate_sequence, o.message_type, o.origin, o.created_at, o.destinations
        FROM {{p}}outbox_message o WHERE o.message_id = w.id LIMIT 1) m WHERE p_tenants IS NULL OR p_tenants ? m.tenant_id),
    -- IS TRUE makes it one hashed filter instead of a join.
    lane AS MATERIALIZED (SELECT l.*, l.state = 'R' AND l.due_at >= '9999-12-31 00:00:00+00' AS aside,
            CASE WHEN l.state = 'X' THEN 'DeadLettered' WHEN l.state = 'L' AND l.due_at > statement_timestamp() THEN 'Dispatching'
                WHEN l.attempts > 0 THEN 'Failed' ELSE 'Pending' END AS status
        FROM {{p}}outbox_lane l WHERE EXISTS (TABLE message) AND (l.aggregate_id IN (SELECT m.aggregate_id FROM message m)) IS TRUE),
    hold AS MATERIALIZED (SELECT d.destination, {{p}}outbox_tenant_holds(d.name) AS tenants, {{p}}outbox_hold(d.name) AS code FROM {{p}}outbox_destination d
        WHERE d.destination IN (SELECT l.destination FROM lane l))
    SELECT m.message_id, m.correlation_id, m.causation_id, m.tenant_id, m.aggregate_type, m.aggregate_key, m.aggregate_sequence, m.message_type, m.origin,
        m.created_at, d.name,
        CASE WHEN d.discarded THEN 'Discarded' WHEN l.aggregate_id IS NULL THEN 'Dispatched' WHEN m.aggregate_sequence > l.head_sequence THEN 'Pending'
            ELSE l.status END,
        h.message_id, h.message_type, l.status, l.attempts::bigint, CASE WHEN l.state = 'R' AND NOT l.aside THEN l.due_at END, l.failed_at,
        CASE WHEN l.aside THEN l.error_code WHEN l.status IN ('Pending', 'Failed')
            THEN (SELECT coalesce(k.tenants ->> l.tenant_id, k.code) FROM hold k WHERE k.destination = l.destination) END,
        l.error_code, c.error_class, c.error_location
    FROM message m
    LEFT JOIN LATERAL (SELECT t.destination, t.name, o.id IS NOT NULL AS discarded FROM {{p}}outbox_destination t
        LEFT JOIN {{p}}outbox_operation o ON o.aggregate_id = m.aggregate_id AND o.aggregate_sequence = m.aggregate_sequence AND o.destination = t.destination
            AND o.action = 'trilha.outbox-message.discarded'
        WHERE (m.destinations >> t.destination) & 1 = 1 OR o.id IS NOT NULL OFFSET 0) d ON true
    LEFT JOIN lane l ON l.aggregate_id = m.aggregate_id AND l.destination = d.destination AND l.head_sequence <= m.aggregate_sequence AND NOT d.discarded
    LEFT JOIN LATERAL (SELECT o.message_id, o.message_type FROM {{p}}outbox_message o WHERE o.aggregate_id = l.aggregate_id
        AND o.aggregate_sequence >= l.head_sequence AND (o.destinations >> l.destination) & 1 = 1 ORDER BY o.aggregate_sequence LIMIT 1) h ON true
    LEFT JOIN LATERAL {{p}}outbox_head_cause(l.destination, l.aggregate_id, l.head_sequence, l.failed_at) c ON true
    UNION ALL
    SELECT y.message_id, y.correlation_id, y.causation_id, y.tenant_id, y.aggregate_type, y.aggregate_key, NULL, y.message_type, y.origin, y.written_at,
        d.name, 'delayed', NULL, NULL, NULL, NULL, y.due_at, NULL, NULL, NULL, NULL, NULL
    FROM {{p}}outbox_delayed y LEFT JOIN {{p}}outbox_destination d ON (y.destinations >> d.destination) & 1 = 1
    WHERE y.message_id = ANY (ARRAY(TABLE wanted)) AND (p_tenants IS NULL OR p_tenants ? y.tenant_id)
$$;
