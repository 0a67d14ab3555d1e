-- Forgets which type files were applied.
-- A trigger, so that changes by raw SQL invalidate the digests too.
CREATE OR REPLACE FUNCTION core.registry_forget_applied() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE core.registry_applied SET applied = '' WHERE applied <> '';
    RETURN NULL;
END
$$;
