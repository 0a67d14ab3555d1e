-- Digests of the latest sets of versions that the registry is known to hold unchanged, so that applying one again reads one row.
ALTER TABLE core.registry_revision ADD COLUMN applied TEXT NOT NULL DEFAULT '';

-- A trigger, so that changes by raw SQL and by older releases invalidate the digests too.
CREATE FUNCTION core.registry_forget_applied() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.registry_revision SET applied = '' WHERE applied <> '';
    RETURN NULL;
END
$$;
CREATE TRIGGER event_type_version_forget_applied BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON core.event_type_version
    FOR EACH STATEMENT EXECUTE FUNCTION core.registry_forget_applied();
