-- Row security that is enabled on the archive's tables would hide the archive, and readers would skip its events without an error. These policies have no
-- effect until then. The catalogue has no event's data, and every read asks it, so it stays readable. A hidden row of core.archived_event is an error.
CREATE OR REPLACE FUNCTION core.archive_refuse_hiding() RETURNS boolean LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RAISE EXCEPTION 'row level security of core.archived_event would hide archived events from this role; %',
        'run `trilha archive restore --all --yes` as the log''s owner, or disable it' USING ERRCODE = 'TL066';
END
$$;
