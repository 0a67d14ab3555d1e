-- The name under which 0.7.0 calls outbox_attempts.
-- replaced in: 0.8.0
CREATE OR REPLACE FUNCTION {{p}}outbox_attempt_causes(p_message uuid)
    RETURNS TABLE (destination text, attempt bigint, at timestamptz, worker text, error_code text, error_text text,
        cause text, error_class text, error_location text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT a.* FROM {{p}}outbox_attempts(p_message) a
$$;
