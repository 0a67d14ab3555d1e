-- A time in microseconds since 1970.
CREATE OR REPLACE FUNCTION {{p}}outbox_to_us(p_at timestamptz) RETURNS bigint LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT (extract(epoch FROM p_at) * 1000000)::bigint
$$;
