-- Installs the routines of a partitioned log, and sets core.partition_open_from() to the start of the open partition.
-- Returns whether anything changed. The caller has locked core.event_log_partition.
CREATE OR REPLACE FUNCTION core.partition_adapt_routines() RETURNS boolean LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    open_from CONSTANT bigint := (SELECT coalesce(max(p.first_sequence), 0) FROM core.event_log_partition p WHERE p.month IS NOT NULL);
    installed CONSTANT boolean := core.partition_install_variants('partitioned');
BEGIN
    IF core.partition_open_from() = open_from THEN RETURN installed; END IF;
    EXECUTE format('CREATE OR REPLACE FUNCTION core.partition_open_from() RETURNS bigint LANGUAGE sql IMMUTABLE AS %L', format('SELECT %s::bigint', open_from));
    RETURN true;
END
$$;
