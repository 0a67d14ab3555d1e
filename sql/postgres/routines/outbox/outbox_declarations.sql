-- What a starting process compares its handlers with; declarations.sql in sql/postgres/queries describes the rows.
-- No locks. Reads the lanes of a move's destinations, until one is older than the move, and then a former one's backlog.
CREATE OR REPLACE FUNCTION {{p}}outbox_declarations(p_settled_ms bigint)
    RETURNS TABLE (kind text, type_pattern text, name text, place text, move text, step bigint, is_active boolean,
        is_shared boolean, has_work boolean)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT 'route', coalesce(r.type_pattern, h.type_pattern), coalesce(r.destination_name, h.destination_name), '',
        '', 0, r.type_pattern IS NOT NULL,
        EXISTS (SELECT FROM {{p}}outbox_handler s WHERE s.destination = r.destination),
        r.type_pattern IS NULL AND EXISTS (
            SELECT
            FROM {{p}}outbox_lane l
            WHERE l.destination = (
                SELECT t.destination FROM {{p}}outbox_destination t WHERE t.name = h.destination_name))
    FROM {{p}}outbox_route_named r
    FULL JOIN {{p}}outbox_route_history h ON h.type_pattern = r.type_pattern AND h.destination_name = r.destination_name
    UNION ALL
    SELECT 'known', k.type_pattern, k.name, k.place, '', 0, k.is_latest, false, false
    FROM {{p}}outbox_known_handler k
    UNION ALL
    SELECT 'debt', b.type_pattern, b.shared_name, b.place, b.move, 0, false, false, false
    FROM {{p}}outbox_debt b
    UNION ALL
    SELECT 'step', m.type_pattern, m.destination_name, m.places, m.move, m.step, m.since IS NOT NULL, m.shared,
        last.settled_at > now() OR EXISTS (
            SELECT
            FROM {{p}}outbox_destination t
            JOIN {{p}}outbox_lane l ON l.destination = t.destination
            JOIN {{p}}outbox_message g ON g.aggregate_id = l.aggregate_id AND g.aggregate_sequence = l.head_sequence
            WHERE t.name = m.destination_name AND g.created_at < last.settled_at)
        OR (NOT m.shared AND m.since IS NOT NULL AND m.destination_name <> last.destination_name AND EXISTS (
            SELECT
            FROM {{p}}outbox_lane l
            CROSS JOIN LATERAL (
                SELECT
                FROM {{p}}outbox_message g
                WHERE g.aggregate_id = l.aggregate_id AND g.aggregate_sequence >= l.head_sequence
                    AND (g.destinations >> l.destination) & 1 = 1
                    AND {{p}}outbox_pattern_takes(m.type_pattern, g.message_type)
                LIMIT 1) g
            WHERE l.destination = (
                SELECT t.destination FROM {{p}}outbox_destination t WHERE t.name = m.destination_name)))
    FROM {{p}}outbox_move m
    CROSS JOIN LATERAL (
        SELECT max(n.since) + p_settled_ms * interval '1 ms' AS settled_at,
            (array_agg(n.destination_name ORDER BY n.step DESC))[1] AS destination_name
        FROM {{p}}outbox_move n
        WHERE n.type_pattern = m.type_pattern AND n.move = m.move AND n.since IS NOT NULL) last
$$;
