-- A message's failed attempts with their causes, oldest first; with p_destination, only those there.
-- One row of NULLs if it has none; no row if there is no such message.
-- No locks. Index: the unique one on message_id, then outbox_attempt_pkey.
CREATE OR REPLACE FUNCTION {{p}}outbox_attempts(p_message uuid, p_destination text DEFAULT NULL)
    RETURNS TABLE (destination text, attempt bigint, at timestamptz, worker text, error_code text, error_text text,
        cause text, error_class text, error_location text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT d.name, a.attempt, a.at, a.worker, a.error_code, {{p}}outbox_public_cause(a.error_code, a.error_text),
        a.cause, a.error_class, a.error_location
    FROM {{p}}outbox_message m
    LEFT JOIN {{p}}outbox_attempt a ON a.aggregate_id = m.aggregate_id AND a.aggregate_sequence = m.aggregate_sequence
        AND (p_destination IS NULL
            OR a.destination = (SELECT o.destination FROM {{p}}outbox_destination o WHERE o.name = p_destination))
    LEFT JOIN {{p}}outbox_destination d ON d.destination = a.destination
    WHERE m.message_id = p_message
    ORDER BY a.at, d.name, a.attempt
$$;
