-- When the log was last written to.
-- NULL: the log is empty. Index: the right end of the primary keys.
CREATE OR REPLACE FUNCTION core.newest_write() RETURNS timestamptz LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT e.criado_em FROM core.event_position e ORDER BY e.sequence_number DESC LIMIT 1
$$;
