-- Returns a new fencing token.
-- A restored counter gives out its numbers again; the clock does not.
CREATE OR REPLACE FUNCTION core.fencing_token_next() RETURNS bigint
    LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT greatest(nextval('core.fencing_token'), (extract(epoch FROM clock_timestamp()) * 1000000)::bigint)
$$;
