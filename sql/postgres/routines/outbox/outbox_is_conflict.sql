-- Whether a failure is one with which a destination refuses a number that it has seen before.
CREATE OR REPLACE FUNCTION {{p}}outbox_is_conflict(p_code text, p_text text) RETURNS boolean LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT p_code IN ('AGGREGATE_SEQUENCE_REUSED', 'INBOX_CONFLICT', 'COMMAND_REFUSED') OR (p_code = 'WEBHOOK_REFUSED' AND p_text ~ 'answered (409|422)')
$$;
