-- One bit for each destination that had refused every attempt when the correction was made. A webhook gives such a
-- revision its own id.
ALTER TABLE {{p}}outbox_revision ADD COLUMN refused_by INTEGER;

-- The lanes whose head cannot have had an effect. The rule is that of PostgreSQL's outbox_head_was_refused.
CREATE VIEW {{p}}outbox_refusing_lane AS
SELECT l.destination, l.aggregate_id, l.head_sequence
FROM {{p}}outbox_lane l
WHERE l.state <> 'L'
    AND (
        SELECT min(coalesce(a.error_code IN ('WEBHOOK_REFUSED', 'WEBHOOK_CREDENTIALS', 'WEBHOOK_FORBIDDEN',
                'WEBHOOK_GONE', 'WEBHOOK_NOT_FOUND', 'WEBHOOK_ADDRESS', 'COMMAND_REFUSED', 'KAFKA_MESSAGE_TOO_LARGE',
                'KAFKA_RECORD_REFUSED', 'PAYLOAD_INVALID', 'PAYLOAD_NOT_OBJECT', 'PAYLOAD_TOO_LARGE',
                'EVENT_TYPE_NOT_FOUND', 'EVENT_TYPE_DEPRECATED', 'EVENT_TYPE_WITHOUT_SCHEMA', 'SERVICE_FORBIDDEN',
                'SERVICE_UNPROVEN', 'MAPPING_INVALID', 'MESSAGE_MALFORMED')
            OR (a.error_code = 'WEBHOOK_STATUS' AND a.error_text LIKE 'the receiver answered 4%'),
                false))
            AND count(*) = max(a.attempt)
            AND count(*) >= l.attempts
        FROM {{p}}outbox_attempt a
        WHERE (a.aggregate_id, a.aggregate_sequence, a.destination) = (l.aggregate_id, l.head_sequence, l.destination))
    AND NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_operation o
        WHERE o.aggregate_id = l.aggregate_id AND o.action = 'trilha.outbox-message.resent');

-- The id puts it before the rule that hides all other texts.
INSERT INTO {{p}}outbox_public_cause (id, code_pattern)
SELECT min(id) - 1, 'KAFKA_TOPIC_COMPACTED'
FROM {{p}}outbox_public_cause;
