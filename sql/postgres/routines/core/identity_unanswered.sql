-- The change that nobody has answered with `restore finish` or `restore acknowledge`: the identity before it, and the last write under that identity. No row:
-- there is none. It need not have been noticed by a writer yet.
CREATE OR REPLACE FUNCTION core.identity_unanswered(p_current text) RETURNS TABLE (previous text, newest_at timestamptz)
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    answer record;
BEGIN
    SELECT s.id, s.identity INTO answer FROM core.restore_step s WHERE s.action IN ('installed', 'finished', 'acknowledged') ORDER BY s.id DESC LIMIT 1;
    RETURN QUERY SELECT c.previous, c.newest_at FROM core.identity_change c WHERE c.after_step >= answer.id AND c.newest_at IS NOT NULL
        ORDER BY c.generation, c.at LIMIT 1;
    IF FOUND THEN RETURN; END IF;
    previous := CASE WHEN core.identity_difference(answer.identity, p_current) IS NOT NULL THEN answer.identity ELSE core.identity_known() END;
    IF core.identity_difference(previous, p_current) IS NULL THEN RETURN; END IF;
    newest_at := coalesce(core.newest_write(), (SELECT max(s.at) FROM core.restore_step s));
    RETURN NEXT;
END
$$;
