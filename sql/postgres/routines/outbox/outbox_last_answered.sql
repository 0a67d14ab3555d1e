-- For each open circuit breaker, the message with the newest answer that has the breaker's error code. No locks. Reads the answers once for each.
CREATE OR REPLACE FUNCTION {{p}}outbox_last_answered() RETURNS TABLE (destination text, message_id uuid)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT d.name, m.message_id FROM {{p}}outbox_breaker b JOIN {{p}}outbox_destination d ON d.destination = b.destination
    CROSS JOIN LATERAL (SELECT w.aggregate_id, w.aggregate_sequence FROM {{p}}outbox_answer w WHERE w.destination = b.destination AND w.error_code = b.error_code
        ORDER BY w.at DESC LIMIT 1) x
    JOIN {{p}}outbox_message m ON (m.aggregate_id, m.aggregate_sequence) = (x.aggregate_id, x.aggregate_sequence)
    WHERE b.opened_at IS NOT NULL ORDER BY d.name COLLATE "C"
$$;
