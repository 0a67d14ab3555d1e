-- The state of each destination. Reads every lane. A lane's head is its first message at or after head_sequence: that number itself may belong to
-- another destination's message, or lie in a jump.
CREATE OR REPLACE FUNCTION {{p}}outbox_status() RETURNS TABLE (destination text, ready bigint, waiting bigint, leased bigint, dead bigint, head_at timestamptz,
        held bigint, held_because text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    WITH tenant AS MATERIALIZED (SELECT jsonb_object_agg(o.name, {{p}}outbox_tenant_holds(o.name)) FROM {{p}}outbox_destination o),
    hold AS MATERIALIZED (SELECT o.name, o.destination, {{p}}outbox_hold(o.name) AS hold FROM {{p}}outbox_destination o) -- once for each, not for each lane
    SELECT x.name, count(*) FILTER (WHERE x.state = 'R' AND x.attempts = 0 AND x.held IS NULL),
        count(*) FILTER (WHERE x.state = 'R' AND x.attempts > 0 AND x.held IS NULL),
        count(*) FILTER (WHERE x.state = 'L' AND x.held IS NULL), count(*) FILTER (WHERE x.state = 'X'),
        min((SELECT m.created_at FROM {{p}}outbox_message m WHERE m.aggregate_id = x.aggregate_id AND m.aggregate_sequence >= x.head_sequence
            AND (m.destinations >> x.destination) & 1 = 1 ORDER BY m.aggregate_sequence LIMIT 1)),
        count(x.held), string_agg(DISTINCT x.held, ', ' ORDER BY x.held)
    FROM (SELECT h.name, h.destination, l.state, l.attempts, l.aggregate_id, l.head_sequence,
            CASE WHEN l.state = 'R' THEN CASE WHEN l.due_at >= '9999-12-31 00:00:00+00' THEN l.error_code ELSE coalesce((TABLE tenant) #>> ARRAY[h.name, l.tenant_id], h.hold) END
                WHEN l.state = 'L' AND l.due_at <= statement_timestamp() THEN coalesce((TABLE tenant) #>> ARRAY[h.name, l.tenant_id], h.hold) END AS held
        FROM hold h
        LEFT JOIN {{p}}outbox_lane l ON l.destination = h.destination) x
    GROUP BY x.name ORDER BY x.name
$$;
