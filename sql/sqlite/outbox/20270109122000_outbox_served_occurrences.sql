-- The destinations of each schedule's earlier occurrence. One is served if a build has a handler of the message there,
-- or if a live worker delivers to it without declaring handlers, as for a webhook.
CREATE VIEW {{p}}outbox_schedule_awaited AS
SELECT s.name, t.destination, m.aggregate_id, m.aggregate_sequence,
    EXISTS (
        SELECT 1
        FROM {{p}}outbox_runs_at r
        WHERE r.destination_name = t.name AND (r.type_pattern = m.message_type OR (substr(r.type_pattern, -1) = '*'
            AND substr(m.message_type, 1, length(r.type_pattern) - 1) || '*' = r.type_pattern)))
    OR EXISTS (
        SELECT 1
        FROM {{p}}outbox_worker w
        WHERE instr(w.holds, '"' || t.name || '":') AND w.expected_us > (julianday('now') - 2440587.5) * 86400000000
            AND NOT EXISTS (
                SELECT 1 FROM {{p}}outbox_runs_at r WHERE r.build = w.build AND r.destination_name = t.name))
    AS is_served
FROM {{p}}outbox_schedule s
CROSS JOIN {{p}}outbox_message m ON m.message_id = s.awaited_message_id
CROSS JOIN {{p}}outbox_destination t ON (m.destinations >> t.destination) & 1 = 1;

-- The schedules whose earlier occurrence runs or retries. PostgreSQL's outbox_occurrence_runs gives the reasons.
DROP VIEW {{p}}outbox_schedule_running;
CREATE VIEW {{p}}outbox_schedule_running AS
SELECT DISTINCT a.name
FROM {{p}}outbox_schedule_awaited a
CROSS JOIN {{p}}outbox_lane l ON l.destination = a.destination AND l.aggregate_id = a.aggregate_id
WHERE l.head_sequence <= a.aggregate_sequence AND l.state <> 'X' AND l.error_code IS NOT 'COPY_HELD'
    AND (a.is_served OR NOT (
        EXISTS (SELECT 1 FROM {{p}}outbox_schedule_awaited o WHERE o.name = a.name AND o.is_served)
        OR EXISTS (
            SELECT 1
            FROM {{p}}outbox_declared_schedule d
            JOIN {{p}}outbox_runs_at r ON r.type_pattern = d.message_type OR (substr(r.type_pattern, -1) = '*'
                AND substr(d.message_type, 1, length(r.type_pattern) - 1) || '*' = r.type_pattern)
            WHERE d.name = a.name AND r.role <> 'retired')));
