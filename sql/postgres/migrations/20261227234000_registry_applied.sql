-- Digests of the latest sets of versions that the registry is known to hold unchanged, so that applying one again reads one row.
-- It has one row. Every append reads core.registry_revision, so adding a column there would deadlock with running publishers.
CREATE TABLE core.registry_applied (
    only_row BOOLEAN NOT NULL DEFAULT true,
    applied  TEXT    NOT NULL,

    CONSTRAINT registry_applied_pkey PRIMARY KEY (only_row),
    CONSTRAINT registry_applied_only_row_check CHECK (only_row)
);
INSERT INTO core.registry_applied (applied) VALUES ('');

-- A trigger, so that changes by raw SQL and by older releases invalidate the digests too.
CREATE FUNCTION core.registry_forget_applied() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.registry_applied SET applied = '' WHERE applied <> '';
    RETURN NULL;
END
$$;
CREATE TRIGGER event_type_version_forget_applied BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON core.event_type_version
    FOR EACH STATEMENT EXECUTE FUNCTION core.registry_forget_applied();
