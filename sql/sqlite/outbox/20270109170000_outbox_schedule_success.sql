-- When an occurrence was last delivered to all its destinations. It is kept here, because a purge removes the message.
ALTER TABLE {{p}}outbox_schedule ADD COLUMN succeeded_us INTEGER;

-- The two latest occurrences of each schedule, as PostgreSQL's outbox_occurrences.
CREATE VIEW {{p}}outbox_occurrence AS
SELECT s.name, m.message_id, m.aggregate_id, (
    SELECT iif(count(*) = count(y.delivered_us), max(y.delivered_us), NULL)
    FROM {{p}}outbox_destination t
    LEFT JOIN {{p}}outbox_delivery y ON y.aggregate_id = m.aggregate_id AND y.destination = t.destination
        AND m.aggregate_sequence BETWEEN y.sequence_from AND y.sequence_to
    WHERE (m.destinations >> t.destination) & 1 = 1 AND NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_operation o
        WHERE o.message_id = m.message_id AND +o.action = 'trilha.outbox-message.discarded')) AS succeeded_us
FROM {{p}}outbox_schedule s
CROSS JOIN {{p}}outbox_message m ON m.message_id IN (s.last_message_id, s.awaited_message_id);
