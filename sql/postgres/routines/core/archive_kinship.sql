-- How this database relates to the archive's owner. same: the very server process. successor: restarted, promoted, or a standby. detached: made a copy
-- on purpose. copy: anything else. Before the first claim, the owner is the database that `trilha init` or `trilha restore` last recorded. No locks.
CREATE OR REPLACE FUNCTION core.archive_kinship() RETURNS text LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    here CONSTANT jsonb := core.archive_host();
    was jsonb := (SELECT c.host FROM core.archive_claim c WHERE c.confirmed IS NOT NULL ORDER BY c.confirmed DESC LIMIT 1);
BEGIN
    IF EXISTS (SELECT FROM core.copy_detached d WHERE d.archive_claim >= (SELECT coalesce(max(c.confirmed), 0) FROM core.archive_claim c)) THEN
        RETURN 'detached';
    END IF;
    IF was IS NULL THEN
        SELECT jsonb_build_object('system', substring(s.identity FROM 'system (-?\d+)'), 'database', substring(s.identity FROM 'database \d+, table \d+'))
        INTO was FROM core.restore_step s WHERE s.action IN ('installed', 'finished', 'acknowledged') ORDER BY s.id DESC LIMIT 1;
    END IF;
    RETURN CASE WHEN here ->> 'system' <> was ->> 'system' OR here ->> 'database' <> was ->> 'database' THEN 'copy'
        WHEN pg_is_in_recovery() OR (here ->> 'timeline')::bigint > (was ->> 'timeline')::bigint THEN 'successor'
        WHEN (here ->> 'timeline')::bigint < (was ->> 'timeline')::bigint THEN 'copy'
        WHEN here ->> 'started' = was ->> 'started' THEN 'same'
        -- The port tells a copy from the original only for a role that may not see the data directory.
        WHEN here ->> 'timeline' = was ->> 'timeline' AND coalesce(here ->> 'directory' <> was ->> 'directory', here ->> 'port' <> was ->> 'port') THEN 'copy'
        ELSE 'successor' END;
END
$$;
