-- Counts the lane heads that were claimed and have no receipt since their failure. The destination may have the unknown ones; the event log has
-- refused the others at every attempt. No locks. Reads the destination's lanes once.
CREATE OR REPLACE FUNCTION {{p}}outbox_unreconciled(p_destination text, p_messages jsonb, OUT unknown bigint, OUT refused bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT count(*) FILTER (WHERE h.refused IS NOT TRUE), count(*) FILTER (WHERE h.refused) FROM (
        SELECT (SELECT bool_and(a.error_code IN ('PAYLOAD_INVALID', 'PAYLOAD_NOT_OBJECT', 'PAYLOAD_TOO_LARGE', 'EVENT_TYPE_NOT_FOUND', 'EVENT_TYPE_DEPRECATED',
                    'EVENT_TYPE_WITHOUT_SCHEMA')) AND count(*) = max(a.attempt)
                FROM {{p}}outbox_attempt a WHERE (a.aggregate_id, a.aggregate_sequence, a.destination) = (m.aggregate_id, m.aggregate_sequence, l.destination))
            AND NOT EXISTS (SELECT FROM {{p}}outbox_operation o WHERE o.aggregate_id = m.aggregate_id AND o.action = 'trilha.outbox-message.resent') AS refused
        FROM jsonb_array_elements_text(p_messages) j (id) JOIN {{p}}outbox_message m ON m.message_id = j.id::uuid
        JOIN {{p}}outbox_lane l ON l.destination = (SELECT {{p}}outbox_destination_number(p_destination)) AND l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id
        WHERE NOT (l.state = 'R' AND l.lease_token = 0) AND NOT EXISTS (SELECT FROM {{p}}outbox_receipt f
            WHERE f.message_id = m.message_id AND f.destination = l.destination AND f.recorded_at >= coalesce(l.failed_at, '-infinity'))) h
$$;
