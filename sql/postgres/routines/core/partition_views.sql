-- The views that read the log's table itself.
CREATE OR REPLACE FUNCTION core.partition_views() RETURNS SETOF pg_class LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT v.* FROM pg_class v WHERE v.relkind = 'v' AND v.oid IN (SELECT r.ev_class FROM pg_depend d JOIN pg_rewrite r ON r.oid = d.objid
        WHERE d.classid = 'pg_rewrite'::regclass AND d.refclassid = 'pg_class'::regclass AND d.refobjid = 'core.event_log'::regclass) ORDER BY v.oid
$$;
