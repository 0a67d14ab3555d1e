-- The log's table and its partitions. Unlike pg_partition_tree() it takes no lock.
CREATE OR REPLACE FUNCTION core.log_tables() RETURNS oid[] LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    WITH RECURSIVE tree (oid) AS (SELECT 'core.event_log'::regclass::oid
        UNION SELECT c.oid FROM tree t JOIN pg_inherits i ON i.inhparent = t.oid JOIN pg_class c ON c.oid = i.inhrelid AND c.relispartition)
    SELECT array_agg(t.oid) FROM tree t
$$;
