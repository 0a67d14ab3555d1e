-- Another dispatcher delivers these types: from its commit on none of them is accepted by enqueue or sent by a relay; what a relay has under way may
-- still arrive. A transaction that asked before may still enqueue one; it waits as all of them do. False: held by the same holder already.
CREATE OR REPLACE FUNCTION {{p}}outbox_path_hold(p_pattern text, p_holder text, p_user text, p_reason text) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    other text;
BEGIN
    INSERT INTO {{p}}outbox_path (type_pattern, holder, user_name, reason) VALUES (p_pattern, p_holder, p_user, p_reason) ON CONFLICT DO NOTHING;
    IF FOUND THEN
        INSERT INTO {{p}}outbox_upkeep (action, subject, user_name, reason)
        VALUES ('trilha.outbox-path.held', p_pattern || ' by ' || p_holder, p_user, p_reason);
        RETURN true;
    END IF;
    SELECT h.holder INTO other FROM {{p}}outbox_path h WHERE h.type_pattern = p_pattern;
    IF other IS DISTINCT FROM p_holder THEN
        RAISE EXCEPTION '% holds these types: take them over from it first', other USING ERRCODE = 'TL016';
    END IF;
    RETURN false;
END
$$;
