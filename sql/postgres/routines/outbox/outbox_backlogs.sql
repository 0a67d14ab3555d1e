-- Each destination's lanes by state, and its messages. `held` is a part of the ready and waiting lanes in the table,
-- and `expired_held` of the expired leases. `tenants` has the number of lanes by tenant.
-- Lanes are counted exactly. Their messages are read while there are at most 10,000 lanes. Above that, they are read
-- for about 1,000 of each destination's dead lanes and 1,000 of its others, and the counts are scaled.
-- No locks. Reads every lane twice. The caller has set the search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_backlogs(p_counts_messages boolean)
    RETURNS TABLE (destination text, number smallint, ready bigint, waiting bigint, held bigint, leased bigint,
        expired bigint, expired_held bigint, dead bigint, held_because text, failing_since timestamptz,
        head_at timestamptz, backlog bigint, behind_dead bigint, tenants jsonb)
    LANGUAGE sql STABLE SET enable_seqscan = on SET jit = off AS $$
    WITH tenant_holds AS MATERIALIZED (
        SELECT jsonb_object_agg(d.name, {{p}}outbox_tenant_holds(d.name))
        FROM {{p}}outbox_destination d
    ), hold AS MATERIALIZED (
        SELECT d.name, d.destination, {{p}}outbox_hold(d.name) AS code
        FROM {{p}}outbox_destination d
    ), grouped AS MATERIALIZED (
        SELECT g.*,
            g.state = 'L' AND g.due_at <= statement_timestamp() AS is_expired,
            CASE WHEN g.state = 'X' THEN NULL
                WHEN g.due_at >= '9999-12-31 00:00:00+00' THEN g.error_code
                ELSE coalesce((TABLE tenant_holds) #>> ARRAY[h.name, g.tenant_id], h.code) END AS held
        FROM {{p}}outbox_lane_groups(NULL, true) g
        JOIN hold h ON h.destination = g.destination
    ), stratum AS MATERIALIZED (
        SELECT g.destination, g.state = 'X' AS is_dead, sum(g.lanes) AS lanes,
            CASE WHEN sum(sum(g.lanes)) OVER () <= 10000 THEN 1 ELSE least(1000 / sum(g.lanes), 1) END AS share,
            -- A head is at least as old as its lane's wait.
            min(least(g.due_at, g.failed_at, CASE WHEN g.attempts > 0 THEN g.failing_since END)) AS waits_since
        FROM grouped g
        GROUP BY 1, 2
    ), thresholds AS MATERIALIZED (
        SELECT array_agg(coalesce(s.share * 4294967296, 0)::bigint ORDER BY n)
        FROM generate_series(0, 127) n
        LEFT JOIN stratum s ON s.destination * 2 + s.is_dead::int = n
    ), sampled AS MATERIALIZED (
        -- A lane's head is its first message at or after head_sequence: that number itself may belong to another
        -- destination's message, or lie in a jump.
        SELECT l.destination, l.state = 'X' AS is_dead, l.aggregate_id, l.head_sequence,
            (SELECT m.created_at
                FROM {{p}}outbox_message m
                WHERE m.aggregate_id = l.aggregate_id
                    AND m.aggregate_sequence >= l.head_sequence
                    AND (m.destinations >> l.destination) & 1 = 1
                ORDER BY m.aggregate_sequence
                LIMIT 1) AS head_at,
            CASE WHEN NOT p_counts_messages THEN 0
                WHEN l.head_sequence < (SELECT {{p}}outbox_last_jump()) THEN ( -- the lane may span a jump
                    SELECT count(*) - 1
                    FROM {{p}}outbox_message m
                    WHERE m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence)
                ELSE (
                    SELECT a.last_sequence - l.head_sequence
                    FROM {{p}}outbox_aggregate a
                    WHERE a.tenant_id = l.tenant_id
                        AND a.aggregate_type = l.aggregate_type
                        AND a.aggregate_key = l.aggregate_key) END AS span
        FROM {{p}}outbox_lane l
        -- Multiplicative hashing spreads the sample evenly, whatever pattern the ids have.
        WHERE ((l.aggregate_id & 2147483647) * 2654435761) & 4294967295
            < (TABLE thresholds)[l.destination * 2 + (l.state = 'X')::int + 1]
    ), measured AS (
        -- A span includes messages for other destinations, so a lane's own are counted while all spans are small.
        SELECT l.destination, l.is_dead, l.head_at,
            CASE WHEN l.span > 0 AND (SELECT sum(o.span) FROM sampled o) <= 10000 THEN (
                SELECT greatest(count(*) - 1, 0)
                FROM {{p}}outbox_message m
                WHERE m.aggregate_id = l.aggregate_id
                    AND m.aggregate_sequence >= l.head_sequence
                    AND (m.destinations >> l.destination) & 1 = 1) ELSE l.span END AS behind
        FROM sampled l
        OFFSET 0 -- keeps the subquery to one run for a lane
    ), scaled AS (
        SELECT s.destination, s.is_dead,
            least(min(l.head_at), CASE WHEN s.share < 1 THEN s.waits_since END) AS head_at,
            round(s.lanes * avg(CASE WHEN l.head_at IS NULL THEN 0 ELSE l.behind + 1 END)) AS messages,
            round(s.lanes * avg(l.behind)) AS behind
        FROM stratum s
        LEFT JOIN measured l ON l.destination = s.destination AND l.is_dead = s.is_dead
        GROUP BY s.destination, s.is_dead, s.lanes, s.share, s.waits_since
    ), by_tenant AS (
        SELECT t.destination, jsonb_object_agg(t.tenant_id, t.lanes) AS tenants
        FROM (SELECT g.destination, g.tenant_id, sum(g.lanes) AS lanes FROM grouped g GROUP BY 1, 2) t
        WHERE p_counts_messages
        GROUP BY t.destination
    )
    SELECT c.*, m.*, t.tenants
    FROM (
        SELECT h.name, h.destination,
            coalesce(sum(g.lanes) FILTER (WHERE g.state = 'R' AND g.attempts = 0 AND g.held IS NULL), 0)::bigint,
            coalesce(sum(g.lanes) FILTER (WHERE g.state = 'R' AND g.attempts > 0 AND g.held IS NULL), 0)::bigint,
            coalesce(sum(g.lanes) FILTER (WHERE g.state = 'R' AND g.held IS NOT NULL), 0)::bigint,
            coalesce(sum(g.lanes) FILTER (WHERE g.state = 'L' AND NOT g.is_expired), 0)::bigint,
            coalesce(sum(g.lanes) FILTER (WHERE g.is_expired), 0)::bigint,
            coalesce(sum(g.lanes) FILTER (WHERE g.is_expired AND g.held IS NOT NULL), 0)::bigint,
            coalesce(sum(g.lanes) FILTER (WHERE g.state = 'X'), 0)::bigint,
            string_agg(DISTINCT g.held, ', ' ORDER BY g.held) FILTER (WHERE g.state = 'R' OR g.is_expired),
            min(g.failing_since) FILTER (WHERE g.state <> 'X' AND g.attempts > 0 AND g.held IS NULL)
        FROM hold h
        LEFT JOIN grouped g ON g.destination = h.destination
        GROUP BY h.name, h.destination) c
    LEFT JOIN (
        SELECT s.destination, min(s.head_at) AS head_at, sum(s.messages) AS messages,
            sum(s.behind) FILTER (WHERE s.is_dead) AS behind_dead
        FROM scaled s
        GROUP BY s.destination) s ON s.destination = c.destination
    LEFT JOIN by_tenant t ON t.destination = c.destination
    CROSS JOIN LATERAL (SELECT s.head_at, coalesce(s.messages, 0)::bigint, coalesce(s.behind_dead, 0)::bigint) m
$$;
