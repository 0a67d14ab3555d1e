-- Counts the lane heads that were claimed and have no receipt since their failure. The destination may have the unknown ones; the event log has
-- refused the others at every attempt. No locks. It looks up each message and each dead lane, whatever the statistics say: the planner cannot reorder a
-- subquery with a limit. Other lanes have no index by aggregate, so the destination's are read once if some head is not dead.
CREATE OR REPLACE FUNCTION {{p}}outbox_unreconciled(p_destination text, p_messages jsonb, OUT unknown bigint, OUT refused bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
    WITH asked AS MATERIALIZED (
        SELECT m.*, d.destination, l.state, l.failed_at
        FROM {{p}}outbox_destination_number(p_destination) d (destination) CROSS JOIN jsonb_array_elements_text(p_messages) j (id)
        CROSS JOIN LATERAL (SELECT o.message_id, o.tenant_id, o.aggregate_id, o.aggregate_sequence FROM {{p}}outbox_message o WHERE o.message_id = j.id::uuid LIMIT 1) m
        LEFT JOIN LATERAL (SELECT o.state, o.failed_at FROM {{p}}outbox_lane o
            WHERE o.destination = d.destination AND o.tenant_id = m.tenant_id AND o.aggregate_id = m.aggregate_id AND o.state = 'X' LIMIT 1) l ON true),
    claimed AS MATERIALIZED (
        SELECT jsonb_object_agg(l.aggregate_id, l.failed_at) FROM {{p}}outbox_lane l
        WHERE l.destination = (SELECT {{p}}outbox_destination_number(p_destination)) AND l.state <> 'X' AND NOT (l.state = 'R' AND l.lease_token = 0)
            AND (l.aggregate_id IN (SELECT a.aggregate_id FROM asked a)) IS TRUE)
    SELECT count(*) FILTER (WHERE h.refused IS NOT TRUE), count(*) FILTER (WHERE h.refused) FROM (
        SELECT (SELECT bool_and(a.error_code IN ('PAYLOAD_INVALID', 'PAYLOAD_NOT_OBJECT', 'PAYLOAD_TOO_LARGE', 'EVENT_TYPE_NOT_FOUND', 'EVENT_TYPE_DEPRECATED',
                    'EVENT_TYPE_WITHOUT_SCHEMA')) AND count(*) = max(a.attempt)
                FROM {{p}}outbox_attempt a WHERE (a.aggregate_id, a.aggregate_sequence, a.destination) = (m.aggregate_id, m.aggregate_sequence, m.destination))
            AND NOT EXISTS (SELECT FROM {{p}}outbox_operation o WHERE o.aggregate_id = m.aggregate_id AND o.action = 'trilha.outbox-message.resent') AS refused
        FROM asked m
        WHERE (m.state = 'X' OR jsonb_exists((TABLE claimed), m.aggregate_id::text)) AND NOT EXISTS (SELECT FROM {{p}}outbox_receipt f
            WHERE f.message_id = m.message_id AND f.destination = m.destination
                AND f.recorded_at >= coalesce(m.failed_at, ((TABLE claimed) ->> m.aggregate_id::text)::timestamptz, '-infinity') OFFSET 0) OFFSET 0) h
$$;
