-- Where the open partition begins. Maintenance replaces the constant, by which a kept plan leaves out the closed partitions. Any value is correct.
CREATE OR REPLACE FUNCTION core.partition_open_from() RETURNS bigint LANGUAGE sql IMMUTABLE AS $$SELECT 0::bigint$$;
