-- What a resend would do in a range of aggregates: a row for each that has a selected message, kept or purged. No locks. Indexes: the primary keys,
-- outbox_lane_dead and outbox_lane_leased.
CREATE OR REPLACE FUNCTION {{p}}outbox_resend_plan(p_destination text, p_low bigint, p_high bigint, p_tenant text, p_since timestamptz, p_lost boolean, p_message uuid)
    RETURNS TABLE (aggregate_id bigint, first_sequence bigint, selected bigint, messages bigint, corrected bigint, dead bigint, leased bigint, purged bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
    in_flight bigint[] := ARRAY(SELECT l.aggregate_id FROM {{p}}outbox_lane l WHERE l.destination = d AND l.state = 'L' AND l.due_at > statement_timestamp());
BEGIN
    RETURN QUERY SELECT a.aggregate_id, c.first, c.selected, t.messages, t.corrected,
        (SELECT count(*) FROM {{p}}outbox_lane l WHERE l.destination = d AND l.tenant_id = a.tenant_id AND l.aggregate_id = a.aggregate_id AND l.state = 'X'),
        (a.aggregate_id = ANY (in_flight))::int::bigint, g.purged
    FROM {{p}}outbox_aggregate a
    CROSS JOIN LATERAL (SELECT min(v.aggregate_sequence) AS first, count(*) AS selected FROM {{p}}outbox_delivered v
        WHERE v.aggregate_id = a.aggregate_id AND v.destination = d AND v.delivered_at >= p_since AND (p_message IS NULL OR v.message_id = p_message)
            AND (NOT p_lost OR EXISTS (SELECT FROM {{p}}outbox_lost x
                WHERE x.destination = d AND x.aggregate_id = v.aggregate_id AND x.aggregate_sequence = v.aggregate_sequence))) c
    CROSS JOIN LATERAL (SELECT count(*) AS purged FROM {{p}}outbox_purged_last p
        WHERE p_message IS NULL AND p.aggregate_id = a.aggregate_id AND p.destination = d AND p.delivered_at >= p_since AND (p.lost OR NOT p_lost)) g
    CROSS JOIN LATERAL (SELECT count(*) AS messages, count(*) FILTER (WHERE EXISTS (SELECT FROM {{p}}outbox_revision r
            WHERE r.aggregate_id = v.aggregate_id AND r.aggregate_sequence = v.aggregate_sequence AND r.at > v.delivered_at)) AS corrected
        FROM {{p}}outbox_delivered v WHERE c.first IS NOT NULL AND v.aggregate_id = a.aggregate_id AND v.destination = d AND v.aggregate_sequence >= c.first) t
    WHERE a.aggregate_id > p_low AND a.aggregate_id <= p_high AND (p_tenant IS NULL OR a.tenant_id = p_tenant COLLATE "C") AND c.selected + g.purged > 0
    ORDER BY a.aggregate_id;
END
$$;
