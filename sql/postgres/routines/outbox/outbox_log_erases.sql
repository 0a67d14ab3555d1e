-- Whether the event log in this database has a type that seals, or the key of a subject. False if the outbox's owner may not read the log.
-- No locks. Reads the newest p_versions type versions, and two keys: the first row of subject_key is the key of subject ids.
CREATE OR REPLACE FUNCTION {{p}}outbox_log_erases(p_versions bigint) RETURNS boolean
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    erases boolean;
BEGIN
    EXECUTE 'SELECT EXISTS (SELECT FROM core.subject_key OFFSET 1)
        OR EXISTS (SELECT FROM (SELECT t.schema FROM core.event_type_version t ORDER BY t.seq DESC LIMIT $2) v WHERE v.schema ~ $1)'
    INTO erases USING '"selar"[[:space:]]*:', p_versions;
    RETURN erases;
EXCEPTION WHEN insufficient_privilege OR undefined_table THEN
    RETURN false;
END
$$;
