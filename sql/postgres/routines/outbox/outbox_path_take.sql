-- From the commit on this outbox accepts and delivers these types; with the holder's last path its cuts are closed. Refused while the holder's backlog is being copied, or when its
-- table changed since (p_override: knowingly not). Lanes that a relay put aside are woken; returns how many. Locks: the path's row, which a relay that puts a
-- lane aside holds for its settle; reads every lane once.
CREATE OR REPLACE FUNCTION {{p}}outbox_path_take(p_pattern text, p_override boolean, p_user text, p_reason text) RETURNS bigint
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    taken text;
    woken bigint;
    i record;
BEGIN
    PERFORM 1 FROM {{p}}outbox_import o ORDER BY o.name FOR UPDATE; -- before the path, as a batch takes them
    DELETE FROM {{p}}outbox_path h WHERE h.type_pattern = p_pattern RETURNING h.holder INTO taken;
    IF taken IS NULL THEN RAISE EXCEPTION 'nobody holds this path: `trilha outbox paths` lists those that are held' USING ERRCODE = 'TL021'; END IF;
    FOR i IN SELECT o.name, o.finished_at FROM {{p}}outbox_import o WHERE o.holder = taken AND NOT p_override LOOP
        IF i.finished_at IS NULL THEN
            RAISE EXCEPTION 'the import % is not finished: go on with it, or override', i.name USING ERRCODE = 'TL020';
        END IF;
        PERFORM {{p}}outbox_import_still(i.name);
    END LOOP;
    UPDATE {{p}}outbox_import o SET closed = true WHERE o.holder = taken AND o.finished_at IS NOT NULL
        AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_path h WHERE h.holder = taken);
    UPDATE {{p}}outbox_lane l SET due_at = clock_timestamp(), error_code = NULL, error_text = NULL WHERE l.state = 'R' AND l.error_code = 'PATH_HELD';
    GET DIAGNOSTICS woken = ROW_COUNT;
    PERFORM {{p}}outbox_hint();
    INSERT INTO {{p}}outbox_upkeep (action, subject, row_count, user_name, reason)
    VALUES ('trilha.outbox-path.taken', p_pattern || ' from ' || taken || CASE WHEN p_override THEN ' (override)' ELSE '' END, woken, p_user, p_reason);
    RETURN woken;
END
$$;
