-- Sets the distance of jumps, or announces a move for the next p_announce_ms. NULL keeps a value, and 0 removes it. Only for the owner. Blocks no writer.
CREATE OR REPLACE FUNCTION {{p}}outbox_jump_rule_set(p_distance bigint, p_announce_ms bigint, p_user text, p_reason text) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    latest {{p}}outbox_jump_rule;
BEGIN
    LOCK TABLE {{p}}outbox_jump_rule IN SHARE ROW EXCLUSIVE MODE;
    SELECT r.* INTO latest FROM {{p}}outbox_jump_rule r ORDER BY r.id DESC LIMIT 1;
    IF p_distance IS NOT NULL THEN latest.distance := nullif(p_distance, 0); END IF;
    IF p_announce_ms IS NOT NULL THEN latest.announced_until := clock_timestamp() + nullif(p_announce_ms, 0) * interval '1 millisecond'; END IF;
    INSERT INTO {{p}}outbox_jump_rule (id, distance, announced_until, user_name, reason)
    VALUES (coalesce(latest.id, 0) + 1, latest.distance, latest.announced_until, p_user, p_reason);
END
$$;
