-- A message's failed attempts, oldest first. One row of NULLs if it has none; no row if there is no such message.
CREATE OR REPLACE FUNCTION {{p}}outbox_attempts(p_message uuid)
    RETURNS TABLE (destination text, attempt bigint, at timestamptz, worker text, error_code text, error_text text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT a.destination, a.attempt, a.at, a.worker, a.error_code, a.error_text FROM {{p}}outbox_attempt_causes(p_message) a
$$;
