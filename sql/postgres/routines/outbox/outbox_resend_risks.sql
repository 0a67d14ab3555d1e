-- Of the messages that outbox_resend would send for p_lanes: those from before p_before that are not known to be lost, and those that were erased since
-- their delivery. No locks. Index: the primary keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_resend_risks(p_destination text, p_lanes jsonb, p_before timestamptz) RETURNS TABLE (too_old bigint, erased bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
BEGIN
    RETURN QUERY SELECT count(*) FILTER (WHERE least(m.created_at, v.delivered_at) < p_before AND NOT EXISTS (SELECT FROM {{p}}outbox_lost x
            WHERE x.destination = d AND x.aggregate_id = v.aggregate_id AND x.aggregate_sequence = v.aggregate_sequence)),
        count(*) FILTER (WHERE m.payload = '{"trilha_apagado":{}}' AND EXISTS (SELECT FROM {{p}}outbox_revision r
            WHERE r.aggregate_id = v.aggregate_id AND r.aggregate_sequence = v.aggregate_sequence AND r.at > v.delivered_at))
    FROM jsonb_array_elements(p_lanes) e
    CROSS JOIN LATERAL (SELECT y.* FROM {{p}}outbox_delivered y
        WHERE y.aggregate_id = (e ->> 0)::bigint AND y.destination = d AND y.aggregate_sequence >= (e ->> 1)::bigint OFFSET 0) v
    CROSS JOIN LATERAL (SELECT o.created_at, o.payload FROM {{p}}outbox_message o
        WHERE o.aggregate_id = v.aggregate_id AND o.aggregate_sequence = v.aggregate_sequence OFFSET 0) m;
END
$$;
