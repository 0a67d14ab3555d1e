-- Guards the archive's boundary.
-- Readers use a file from the moment it is verified, before any row is removed.
CREATE OR REPLACE FUNCTION core.archive_guard_boundary() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    LOCK TABLE core.event_log IN ACCESS SHARE MODE;
    PERFORM core.refuse_obstacles('remove'), core.archive_require_whole(NEW);
    RETURN NEW;
END
$$;
