-- Whether a selection matches a message that a move's handler got under a former name, in a range of aggregates.
-- resend.sql in sql/postgres/queries describes the arguments. No locks. Indexes: the primary keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_resend_former(p_former text, p_low bigint, p_high bigint, p_tenant text,
    p_since timestamptz, p_until timestamptz, p_lost boolean, p_abandons boolean, p_pattern text, p_move text)
    RETURNS boolean
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off
    SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_former);
BEGIN
    RETURN EXISTS (
        SELECT
        FROM {{p}}outbox_delivery y
        CROSS JOIN LATERAL (
            SELECT o.aggregate_sequence, o.tenant_id, o.message_type, o.destinations, o.created_at
            FROM {{p}}outbox_message o
            WHERE o.aggregate_id = y.aggregate_id AND o.aggregate_sequence BETWEEN y.sequence_from AND y.sequence_to
                AND (o.destinations >> d) & 1 = 1
            OFFSET 0) g
        WHERE y.aggregate_id > p_low AND y.aggregate_id <= p_high AND y.destination = d
            AND y.delivered_at >= p_since AND (p_until IS NULL OR y.delivered_at < p_until)
            AND (p_tenant IS NULL OR g.tenant_id = p_tenant COLLATE "C")
            AND {{p}}outbox_pattern_takes(p_pattern, g.message_type)
            AND (NOT p_lost OR EXISTS (
                SELECT
                FROM {{p}}outbox_lost x
                WHERE x.destination = d AND x.aggregate_id = y.aggregate_id
                    AND x.aggregate_sequence = g.aggregate_sequence))
            AND p_former = (
                SELECT s.destination_name
                FROM {{p}}outbox_move s
                JOIN {{p}}outbox_destination t ON t.name = s.destination_name
                WHERE s.type_pattern = p_pattern AND s.move = p_move AND (g.destinations >> t.destination) & 1 = 1
                ORDER BY CASE WHEN s.since <= g.created_at THEN s.step ELSE -1 - s.step END DESC, t.destination
                LIMIT 1))
    OR (p_abandons AND EXISTS (
        SELECT
        FROM {{p}}outbox_purged_last p
        JOIN {{p}}outbox_aggregate a ON a.aggregate_id = p.aggregate_id
        WHERE p.aggregate_id > p_low AND p.aggregate_id <= p_high AND p.destination = d AND p.delivered_at >= p_since
            AND (p.lost OR NOT p_lost) AND (p_tenant IS NULL OR a.tenant_id = p_tenant COLLATE "C")));
END
$$;
