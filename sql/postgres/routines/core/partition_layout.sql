-- The log's layout: plain, converting or partitioned. Reads only catalogs.
CREATE OR REPLACE FUNCTION core.partition_layout() RETURNS text LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE WHEN c.relkind = 'p' THEN 'partitioned'
        WHEN EXISTS (SELECT FROM pg_trigger t WHERE t.tgrelid = c.oid AND t.tgname = 'event_log_key') THEN 'converting' ELSE 'plain' END
    FROM pg_class c WHERE c.oid = 'core.event_log'::regclass
$$;
