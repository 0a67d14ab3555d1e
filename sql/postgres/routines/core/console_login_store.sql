-- Stores a login to the console.
-- A NULL value removes the login. Logins that have ended go too.
CREATE OR REPLACE FUNCTION core.console_login_store(p_id text, p_value text, p_seconds bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    DELETE FROM core.console_login l WHERE l.id = p_id;
    DELETE FROM core.console_login l WHERE l.id IN (SELECT e.id FROM core.console_login e WHERE e.ends_at <= clock_timestamp() FOR UPDATE SKIP LOCKED);
    INSERT INTO core.console_login (id, value, ends_at) SELECT p_id, p_value, clock_timestamp() + p_seconds * interval '1 second' WHERE p_value IS NOT NULL;
$$;
