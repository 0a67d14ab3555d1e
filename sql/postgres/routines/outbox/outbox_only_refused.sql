-- Those of these dead letters that cannot have had an effect: every attempt is recorded and was a refusal, and their aggregate was never resent. No locks.
-- It looks up each message, and its lane in outbox_lane_dead.
CREATE OR REPLACE FUNCTION {{p}}outbox_only_refused(p_destination text, p_messages jsonb) RETURNS SETOF uuid
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
    SELECT m.message_id FROM {{p}}outbox_destination_number(p_destination) d (destination) CROSS JOIN jsonb_array_elements_text(p_messages) j (id)
    CROSS JOIN LATERAL (SELECT o.message_id, o.tenant_id, o.aggregate_id, o.aggregate_sequence FROM {{p}}outbox_message o WHERE o.message_id = j.id::uuid LIMIT 1) m
    CROSS JOIN LATERAL (SELECT o.destination, o.head_sequence, o.attempts FROM {{p}}outbox_lane o
        WHERE o.destination = d.destination AND o.tenant_id = m.tenant_id AND o.aggregate_id = m.aggregate_id AND o.state = 'X' LIMIT 1) l
    WHERE m.aggregate_sequence = l.head_sequence
        AND (SELECT bool_and(coalesce(a.error_code IN ('WEBHOOK_REFUSED', 'WEBHOOK_CREDENTIALS', 'WEBHOOK_FORBIDDEN', 'WEBHOOK_GONE', 'WEBHOOK_NOT_FOUND',
            'WEBHOOK_ADDRESS', 'COMMAND_REFUSED', 'KAFKA_MESSAGE_TOO_LARGE', 'KAFKA_RECORD_REFUSED', 'PAYLOAD_INVALID', 'PAYLOAD_NOT_OBJECT',
            'PAYLOAD_TOO_LARGE', 'EVENT_TYPE_NOT_FOUND', 'EVENT_TYPE_DEPRECATED', 'EVENT_TYPE_WITHOUT_SCHEMA', 'SERVICE_FORBIDDEN', 'SERVICE_UNPROVEN',
            'MAPPING_INVALID', 'MESSAGE_MALFORMED') OR (a.error_code = 'WEBHOOK_STATUS' AND a.error_text LIKE 'the receiver answered 4%'), false))
            AND count(*) = max(a.attempt) AND count(*) >= l.attempts
            FROM {{p}}outbox_attempt a WHERE (a.aggregate_id, a.aggregate_sequence, a.destination) = (m.aggregate_id, m.aggregate_sequence, l.destination))
        AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_operation o WHERE o.aggregate_id = m.aggregate_id AND o.action = 'trilha.outbox-message.resent' OFFSET 0)
$$;
