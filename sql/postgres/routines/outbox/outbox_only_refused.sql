-- Those of these dead letters that cannot have had an effect. No locks.
-- It looks up each message, and its lane in outbox_lane_dead.
CREATE OR REPLACE FUNCTION {{p}}outbox_only_refused(p_destination text, p_messages jsonb) RETURNS SETOF uuid
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
    SELECT m.message_id FROM {{p}}outbox_destination_number(p_destination) d (destination) CROSS JOIN jsonb_array_elements_text(p_messages) j (id)
    CROSS JOIN LATERAL (SELECT o.message_id, o.tenant_id, o.aggregate_id, o.aggregate_sequence FROM {{p}}outbox_message o WHERE o.message_id = j.id::uuid LIMIT 1) m
    CROSS JOIN LATERAL (SELECT o.destination, o.head_sequence, o.attempts FROM {{p}}outbox_lane o
        WHERE o.destination = d.destination AND o.tenant_id = m.tenant_id AND o.aggregate_id = m.aggregate_id AND o.state = 'X' LIMIT 1) l
    WHERE m.aggregate_sequence = l.head_sequence
        AND {{p}}outbox_head_was_refused(l.destination, m.aggregate_id, m.aggregate_sequence, l.attempts)
$$;
