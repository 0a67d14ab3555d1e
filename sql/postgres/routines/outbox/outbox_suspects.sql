-- The ten heads with the most expired leases since their last result. next_at is NULL for one that is leased or dead. No locks. Reads every lane.
-- A destination's first row has paused_until, while crashes pause it.
CREATE OR REPLACE FUNCTION {{p}}outbox_suspects()
    RETURNS TABLE (destination text, message_id uuid, message_type text, crashes bigint, dead boolean, next_at timestamptz, paused_until timestamptz)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET jit = off AS $$
    SELECT d.name, m.message_id, m.message_type, l.expired_leases::bigint, l.state = 'X', CASE WHEN l.state = 'R' THEN greatest(l.due_at, b.crash_pause_until) END,
        CASE WHEN row_number() OVER (PARTITION BY l.destination ORDER BY l.expired_leases DESC, l.aggregate_id) = 1 THEN b.crash_pause_until END
    FROM (SELECT o.destination, o.aggregate_id, o.head_sequence, o.expired_leases, o.state, o.due_at FROM {{p}}outbox_lane o
        WHERE o.expired_leases > 0 AND o.attempts > 0 ORDER BY o.state = 'X', o.expired_leases DESC, o.aggregate_id LIMIT 10) l
    JOIN {{p}}outbox_destination d ON d.destination = l.destination
    LEFT JOIN {{p}}outbox_breaker b ON b.destination = l.destination AND b.crash_pause_until > statement_timestamp()
    CROSS JOIN LATERAL (SELECT h.message_id, h.message_type FROM {{p}}outbox_message h WHERE h.aggregate_id = l.aggregate_id
        AND h.aggregate_sequence >= l.head_sequence AND (h.destinations >> l.destination) & 1 = 1 ORDER BY h.aggregate_sequence LIMIT 1) m
    ORDER BY l.expired_leases DESC, l.aggregate_id
$$;
