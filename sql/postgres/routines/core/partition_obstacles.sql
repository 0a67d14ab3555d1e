-- What prevents the conversion, each with its fix. Such an object would stay with the first partition and miss all later events.
CREATE OR REPLACE FUNCTION core.partition_obstacles() RETURNS SETOF text LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT a.finding FROM core.log_attachments('convert') a ORDER BY 1
$$;
