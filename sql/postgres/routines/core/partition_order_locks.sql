-- The append procedures take the append lock and then the log's; a plain INSERT takes them the other way round. With an exclusive lock waiting
-- between them, the three would block each other on nearly every attempt. So until the swap, the procedures lock the log first too.
CREATE OR REPLACE FUNCTION core.partition_order_locks() RETURNS boolean LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RETURN core.partition_install_variants('converting');
END
$$;
