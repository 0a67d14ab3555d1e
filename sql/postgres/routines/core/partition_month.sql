-- The month whose partition should be open.
-- A month's partition opens an hour early. The previous one then has no event of this month, and archiving its month empties it.
CREATE OR REPLACE FUNCTION core.partition_month() RETURNS date LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT date_trunc('month', (clock_timestamp() + interval '1 hour') AT TIME ZONE 'UTC')::date
$$;
