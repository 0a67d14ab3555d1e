-- The table of a partition.
-- NULL: the table was dropped, detached or never created.
CREATE OR REPLACE FUNCTION core.partition_table(p_id integer) RETURNS regclass LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT i.inhrelid::regclass FROM pg_inherits i WHERE i.inhrelid = to_regclass('core.event_log_' || p_id) AND i.inhparent = 'core.event_log'::regclass
$$;
