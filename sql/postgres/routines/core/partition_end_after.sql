-- The end of a partition that has between one and two spans of room after p_number.
CREATE OR REPLACE FUNCTION core.partition_end_after(p_number bigint) RETURNS bigint LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT (p_number / core.partition_span() + 2) * core.partition_span()
$$;
