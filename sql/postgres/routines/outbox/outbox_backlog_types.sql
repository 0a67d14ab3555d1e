-- What each destination can still get. A row without a version is a route, which is installed or was removed. The others count the messages of one type and
-- version: among 10,000 of the destination's unfinished ones, and among the 10,000 delayed ones that are due first, or with p_all_delayed among all.
-- No locks. Indexes: outbox_lane_due, outbox_lane_dead, outbox_delayed_due.
CREATE OR REPLACE FUNCTION {{p}}outbox_backlog_types(p_all_delayed boolean)
    RETURNS TABLE (destination text, message_type text, version text, routed boolean, waiting bigint, delayed bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    WITH later AS MATERIALIZED (
        SELECT x.message_type, x.version, x.destinations, count(*) AS messages FROM (
            (SELECT o.message_type, o.version, o.destinations FROM {{p}}outbox_delayed o WHERE NOT p_all_delayed AND NOT o.id_taken ORDER BY o.due_at LIMIT 10000)
            UNION ALL SELECT o.message_type, o.version, o.destinations FROM {{p}}outbox_delayed o WHERE p_all_delayed AND NOT o.id_taken) x
        GROUP BY 1, 2, 3),
    found AS (
        SELECT d.name, m.message_type, m.version, 1::bigint AS waiting, 0::bigint AS delayed FROM {{p}}outbox_destination d CROSS JOIN LATERAL (
            SELECT o.message_type, o.version FROM (
                SELECT l.aggregate_id, l.head_sequence FROM {{p}}outbox_lane l WHERE l.destination = d.destination AND l.state <> 'X'
                UNION ALL SELECT l.aggregate_id, l.head_sequence FROM {{p}}outbox_lane l WHERE l.destination = d.destination AND l.state = 'X') l
            CROSS JOIN LATERAL (SELECT o.message_type, o.version FROM {{p}}outbox_message o WHERE o.aggregate_id = l.aggregate_id
                AND o.aggregate_sequence >= l.head_sequence AND (o.destinations >> d.destination) & 1 = 1 LIMIT 10000) o
            LIMIT 10000) m
        UNION ALL SELECT d.name, x.message_type, x.version, 0, x.messages FROM later x -- as outbox_delayed_append will route them
        CROSS JOIN LATERAL (SELECT g.destinations FROM {{p}}outbox_routing g WHERE g.lowest <= x.message_type COLLATE "C" ORDER BY g.lowest DESC LIMIT 1) r
        JOIN {{p}}outbox_destination d ON (coalesce(r.destinations, x.destinations) >> d.destination) & 1 = 1)
    SELECT f.name, f.message_type, f.version, false, sum(f.waiting)::bigint, sum(f.delayed)::bigint FROM found f GROUP BY 1, 2, 3
    UNION ALL SELECT s.destination, s.type_pattern, NULL, s.installed, 0, 0 FROM {{p}}outbox_route_states() s
$$;
