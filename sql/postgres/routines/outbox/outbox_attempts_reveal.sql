-- A message's attempts with their whole texts, oldest first, then its answers, which have no attempt number. Writes the audit row.
CREATE OR REPLACE FUNCTION {{p}}outbox_attempts_reveal(p_message uuid, p_user text, p_reason text)
    RETURNS TABLE (destination text, attempt bigint, at timestamptz, worker text, error_code text, content text, status bigint, duration_ms bigint)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    m record;
BEGIN
    SELECT o.aggregate_id, o.aggregate_sequence INTO m FROM {{p}}outbox_message o WHERE o.message_id = p_message;
    IF NOT FOUND THEN RETURN; END IF;
    INSERT INTO {{p}}outbox_operation (action, aggregate_id, aggregate_sequence, message_id, user_name, reason, reconciliation)
    VALUES ('trilha.outbox-message.revealed', m.aggregate_id, m.aggregate_sequence, p_message, p_user, p_reason, 'error texts and answers');
    RETURN NEXT; -- a row of NULLs: the message exists
    RETURN QUERY SELECT d.name, x.attempt, x.at, x.worker, x.error_code, x.error_text, x.status, x.duration_ms FROM (
        SELECT a.destination, a.attempt, a.at, a.worker, a.error_code, a.error_text, NULL::bigint AS status, NULL::bigint AS duration_ms
        FROM {{p}}outbox_attempt a WHERE (a.aggregate_id, a.aggregate_sequence) = (m.aggregate_id, m.aggregate_sequence)
        UNION ALL SELECT w.destination, NULL, w.at, NULL, w.error_code, w.body, w.status, w.duration_ms
        FROM {{p}}outbox_answer w WHERE (w.aggregate_id, w.aggregate_sequence) = (m.aggregate_id, m.aggregate_sequence)) x
    JOIN {{p}}outbox_destination d ON d.destination = x.destination ORDER BY x.attempt IS NULL, x.at, d.name, x.attempt;
END
$$;
