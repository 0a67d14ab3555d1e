-- Whether a lane's head cannot have had an effect: each of its p_attempts is recorded and was a refusal, and its aggregate was never resent. NULL: it has none.
-- No locks. The caller has set the search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_head_was_refused(p_destination smallint, p_aggregate bigint, p_head bigint, p_attempts bigint) RETURNS boolean
    LANGUAGE sql STABLE AS $$
    SELECT (SELECT bool_and(coalesce(a.error_code IN ('WEBHOOK_REFUSED', 'WEBHOOK_CREDENTIALS', 'WEBHOOK_FORBIDDEN', 'WEBHOOK_GONE', 'WEBHOOK_NOT_FOUND',
            'WEBHOOK_ADDRESS', 'COMMAND_REFUSED', 'KAFKA_MESSAGE_TOO_LARGE', 'KAFKA_RECORD_REFUSED', 'PAYLOAD_INVALID', 'PAYLOAD_NOT_OBJECT',
            'PAYLOAD_TOO_LARGE', 'EVENT_TYPE_NOT_FOUND', 'EVENT_TYPE_DEPRECATED', 'EVENT_TYPE_WITHOUT_SCHEMA', 'SERVICE_FORBIDDEN', 'SERVICE_UNPROVEN',
            'MAPPING_INVALID', 'MESSAGE_MALFORMED') OR (a.error_code = 'WEBHOOK_STATUS' AND a.error_text LIKE 'the receiver answered 4%'), false))
            AND count(*) = max(a.attempt) AND count(*) >= p_attempts
            FROM {{p}}outbox_attempt a WHERE (a.aggregate_id, a.aggregate_sequence, a.destination) = (p_aggregate, p_head, p_destination))
        AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_operation o WHERE o.aggregate_id = p_aggregate AND o.action = 'trilha.outbox-message.resent' OFFSET 0)
$$;
