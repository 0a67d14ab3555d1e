-- An inbox answers a resent message with a conflict if the message was erased since it was delivered. The destination has that message, so it counts as
-- delivered again and the lane goes on, unless a reconciliation has found it missing since. A breaker that such answers opened is probed at once.
CREATE VIEW {{p}}outbox_erased_conflict AS
SELECT l.destination, l.aggregate_id, l.head_sequence, l.failed_us FROM {{p}}outbox_lane l
WHERE (l.error_code IN ('AGGREGATE_SEQUENCE_REUSED', 'INBOX_CONFLICT', 'COMMAND_REFUSED')
        OR (l.error_code = 'WEBHOOK_REFUSED' AND (l.error_text LIKE '%answered 409%' OR l.error_text LIKE '%answered 422%')))
    AND l.state <> 'L' AND EXISTS (SELECT 1 FROM {{p}}outbox_revision r CROSS JOIN {{p}}outbox_message m CROSS JOIN {{p}}outbox_destination d
        WHERE r.aggregate_id = l.aggregate_id AND r.aggregate_sequence = l.head_sequence AND m.message_id = r.message_id AND m.payload = '{"trilha_apagado":{}}'
            AND d.destination = l.destination AND instr(', ' || r.accepted || ',', ', ' || d.name || ',') > 0
            AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_receipt f
                WHERE f.message_id = m.message_id AND f.destination = l.destination AND f.fact = 'Unknown' AND f.recorded_us > r.at_us));

CREATE TRIGGER {{p}}outbox_erased_conflict_passes INSTEAD OF DELETE ON {{p}}outbox_erased_conflict BEGIN
    INSERT INTO {{p}}outbox_delivery (aggregate_id, destination, sequence_from, sequence_to, delivered_us)
    VALUES (OLD.aggregate_id, OLD.destination, OLD.head_sequence, OLD.head_sequence, OLD.failed_us) ON CONFLICT DO NOTHING;
    UPDATE {{p}}outbox_lane SET state = 'R', head_sequence = head_sequence + 1, attempts = 0, due_us = OLD.failed_us, error_code = NULL, error_text = NULL, failed_us = NULL
    WHERE destination = OLD.destination AND aggregate_id = OLD.aggregate_id;
    DELETE FROM {{p}}outbox_lane WHERE destination = OLD.destination AND aggregate_id = OLD.aggregate_id AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_message m
        WHERE m.aggregate_id = OLD.aggregate_id AND m.aggregate_sequence > OLD.head_sequence AND (m.destinations >> OLD.destination) & 1 = 1);
    UPDATE {{p}}outbox_breaker SET version = version + 1, probe_us = OLD.failed_us WHERE destination = OLD.destination AND probe_us > OLD.failed_us;
END;

-- One trigger runs both repairs of a conflict, because the order of two triggers is undefined.
DROP TRIGGER {{p}}outbox_lane_renumbers;
CREATE TRIGGER {{p}}outbox_lane_renumbers AFTER UPDATE OF failed_us ON {{p}}outbox_lane
WHEN NEW.failed_us IS NOT NULL AND NEW.failed_us IS NOT OLD.failed_us BEGIN
    DELETE FROM {{p}}outbox_erased_conflict WHERE destination = NEW.destination AND aggregate_id = NEW.aggregate_id;
    UPDATE {{p}}outbox_conflict SET step = step WHERE destination = NEW.destination AND aggregate_id = NEW.aggregate_id;
END;
