-- Takes an exclusive lock, for which other sessions queue while it waits, and so waits only briefly. The weaker lock before it delays nobody,
-- and waits long enough for PostgreSQL to cancel an autovacuum. The short timeout stays for the caller, which must have a SET lock_timeout.
CREATE OR REPLACE FUNCTION core.partition_lock(VARIADIC p_tables text[]) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    name text;
BEGIN
    FOREACH name IN ARRAY p_tables LOOP EXECUTE format('LOCK TABLE ONLY %s IN SHARE UPDATE EXCLUSIVE MODE', name); END LOOP;
    PERFORM set_config('lock_timeout', '100ms', true);
    FOREACH name IN ARRAY p_tables LOOP EXECUTE format('LOCK TABLE ONLY %s IN ACCESS EXCLUSIVE MODE', name); END LOOP;
END
$$;
