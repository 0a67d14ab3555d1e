-- The rule for jumps that is in force. distance NULL: to the clock. announced_until NULL: no move is announced now. No locks.
CREATE OR REPLACE FUNCTION {{p}}outbox_jump_rule_get(OUT distance bigint, OUT announced_until timestamptz)
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT r.distance, CASE WHEN r.announced_until > clock_timestamp() THEN r.announced_until END
    FROM {{p}}outbox_jump_rule r ORDER BY r.id DESC LIMIT 1
$$;
