-- Lanes with work and their causes, dead ones first, then by age of what fails. `behind`: messages of the lane that wait behind the head, counted up to 1,000.
-- Messages are read only for the lanes of the page, and causes only until the page is full. p_cause 'none' selects the lanes without one.
CREATE OR REPLACE FUNCTION {{p}}outbox_lane_causes(p_tenant text, p_destination text, p_state text, p_code text, p_before timestamptz, p_limit bigint,
    p_after bigint, p_cause text)
    RETURNS TABLE (destination text, tenant_id text, aggregate_type text, aggregate_key text, status text, head_sequence bigint, message_id uuid,
        message_type text, attempts bigint, due_at timestamptz, owner text, error_code text, error_text text, behind bigint, head_at timestamptz,
        failed_at timestamptz, place bigint, held text, cause text, error_class text, error_location text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET enable_hashjoin = on SET jit = off AS $$
    WITH tenant AS MATERIALIZED (SELECT jsonb_object_agg(o.name, {{p}}outbox_tenant_holds(o.name)) FROM {{p}}outbox_destination o),
    hold AS MATERIALIZED (SELECT o.name, o.destination, {{p}}outbox_hold(o.name) AS hold FROM {{p}}outbox_destination o) -- once for each, not for each lane
    SELECT x.name, x.tenant_id, x.aggregate_type, x.aggregate_key, x.status, coalesce(m.aggregate_sequence, x.head_sequence), m.message_id, m.message_type,
        x.attempts::bigint,
        CASE WHEN x.state <> 'X' AND NOT x.aside THEN x.due_at END, x.lease_owner, x.error_code, x.error_text,
        (SELECT count(*) FROM (SELECT 1 FROM {{p}}outbox_message b WHERE b.aggregate_id = x.aggregate_id AND b.aggregate_sequence > m.aggregate_sequence
            AND (b.destinations >> x.destination) & 1 = 1 LIMIT 1000) c), m.created_at, x.failed_at, x.place, x.held, x.cause, x.error_class, x.error_location
    FROM (SELECT x.*, c.* FROM (SELECT x.* FROM (SELECT l.*, d.name, l.state = 'R' AND l.due_at >= '9999-12-31 00:00:00+00' AS aside,
            CASE WHEN l.state = 'R' THEN CASE WHEN l.due_at >= '9999-12-31 00:00:00+00' THEN l.error_code ELSE coalesce((TABLE tenant) #>> ARRAY[d.name, l.tenant_id], d.hold) END
                WHEN l.state = 'L' AND l.due_at <= statement_timestamp() THEN coalesce((TABLE tenant) #>> ARRAY[d.name, l.tenant_id], d.hold) END AS held,
            l.aggregate_id * 64 + l.destination AS place, CASE WHEN l.state = 'X' THEN 'DeadLettered' WHEN l.state = 'L' AND l.due_at > clock_timestamp() THEN 'Dispatching'
                WHEN l.attempts > 0 THEN 'Failed' ELSE 'Pending' END AS status
            FROM {{p}}outbox_lane l JOIN hold d ON d.destination = l.destination) x
        WHERE (p_tenant IS NULL OR x.tenant_id = p_tenant) AND (p_destination IS NULL OR x.name = p_destination)
            AND (p_state IS NULL OR x.status = p_state) AND (p_code IS NULL OR p_code IN (x.error_code, x.held)) AND (p_before IS NULL OR x.failed_at < p_before)
            AND (p_after IS NULL OR x.place > p_after)
        ORDER BY CASE WHEN p_after IS NOT NULL THEN x.place END, x.state = 'X' DESC, x.attempts > 0 DESC, x.failed_at, x.tenant_id, x.aggregate_type, x.aggregate_key, x.name
        LIMIT CASE WHEN p_cause IS NULL THEN p_limit END) x
        LEFT JOIN LATERAL {{p}}outbox_head_cause(x.destination, x.aggregate_id, x.head_sequence, x.failed_at) c ON true
        WHERE p_cause IS NULL OR coalesce(c.cause, 'none') = p_cause LIMIT p_limit) x
    LEFT JOIN LATERAL (SELECT o.aggregate_sequence, o.message_id, o.message_type, o.created_at FROM {{p}}outbox_message o WHERE o.aggregate_id = x.aggregate_id
        AND o.aggregate_sequence >= x.head_sequence AND (o.destinations >> x.destination) & 1 = 1 ORDER BY o.aggregate_sequence LIMIT 1) m ON true
    ORDER BY CASE WHEN p_after IS NOT NULL THEN x.place END, x.state = 'X' DESC, x.attempts > 0 DESC, x.failed_at, x.tenant_id, x.aggregate_type, x.aggregate_key, x.name
$$;
