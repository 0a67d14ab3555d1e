-- Sequence numbers of one partition.
CREATE OR REPLACE FUNCTION core.partition_span() RETURNS bigint LANGUAGE sql IMMUTABLE AS $$ SELECT 1000000000::bigint $$;
