-- Lists the first 100 messages of a type that wait at one destination and not at another, with their total.
-- p_routed chooses those that the other destination has finished, or else those that were never routed to it.
-- No locks. Reads the destination's lanes and their waiting messages, by the primary keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_waiting_only_at(p_type text, p_destination text, p_other text, p_routed boolean) RETURNS TABLE (message_id uuid, total bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT m.message_id, count(*) OVER () FROM {{p}}outbox_destination d
    JOIN {{p}}outbox_lane l ON l.destination = d.destination
    JOIN {{p}}outbox_message m ON m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence AND (m.destinations >> d.destination) & 1 = 1
    LEFT JOIN {{p}}outbox_destination o ON o.name = p_other AND (m.destinations >> o.destination) & 1 = 1
    WHERE d.name = p_destination AND m.message_type = p_type AND (o.name IS NOT NULL) = p_routed AND NOT EXISTS (
        SELECT FROM {{p}}outbox_lane x WHERE x.destination = o.destination AND x.aggregate_id = m.aggregate_id AND x.head_sequence <= m.aggregate_sequence)
    ORDER BY m.message_id LIMIT 100
$$;
